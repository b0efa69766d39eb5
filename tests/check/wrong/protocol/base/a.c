#include "protocol/base/b.h"
#include "discovery/c.h"
#include "peer/d.h"
#include "b.h"
#include <string.h>

static int take(void)
{
    return 0;
}
