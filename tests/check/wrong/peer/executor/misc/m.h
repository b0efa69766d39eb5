#include "peer/executor/api/h.h"
