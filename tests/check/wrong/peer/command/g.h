#include "protocol/base/b.h"
