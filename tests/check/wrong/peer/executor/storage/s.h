#include "peer/executor/api/h.h"
#include "peer/executor/drain/d.h"
