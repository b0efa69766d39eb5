#include "peer/executor/storage/s.h"
