#include "protocol/trust/t.h"
#include "protocol/base/gone.h"
