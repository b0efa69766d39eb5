#include "peer/d.h"
#include "discovery/c.h"
#include "peer/executor/network/flannel.h"
