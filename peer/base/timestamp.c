#include "peer/base/timestamp.h"

#include <string.h>
#include <time.h>

int64_t timestamp_parse(const char *text)
{
    struct tm local = {0};
    struct tm zone = {0};
    const char *fraction = strptime(text, "%Y-%m-%dT%H:%M:%S", &local);

    if (!fraction || !strptime(fraction + strspn(fraction, ".0123456789"), "%z", &zone))
        return 0;
    return timegm(&local) - zone.tm_gmtoff;
}
