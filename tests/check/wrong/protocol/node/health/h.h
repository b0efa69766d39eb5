#include "protocol/node/joining/joining_state.h"
