#include "protocol/base/b.h"
#include "peer/executor/e.h"
