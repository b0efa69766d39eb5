#include "peer/executor/kube/objects.h"

#include <stdarg.h>
#include <string.h>
#include <time.h>

const char *apps_text(const json_t *from, ...)
{
    va_list ap;
    va_start(ap, from);
    for (const char *name; (name = va_arg(ap, const char *)) != NULL;)
        from = json_object_get(from, name);
    va_end(ap);
    return json_is_string(from) ? json_string_value(from) : "";
}

bool apps_is_kind(const json_t *item, const char *kind)
{
    return strcmp(apps_text(item, "kind", NULL), kind) == 0;
}

const char *apps_name(const json_t *object)
{
    return apps_text(object, "metadata", "name", NULL);
}

const char *apps_annotation(const json_t *object, const char *key)
{
    return apps_text(object, "metadata", "annotations", key, NULL);
}

json_t *apps_now(void)
{
    char now[32];
    struct tm tm;
    strftime(now, sizeof now, APPS_TIME_FORMAT, gmtime_r(&(time_t){time(NULL)}, &tm));
    return json_string(now);
}

json_t *apps_event(const char *kind, const char *space, const char *name, const char *uid, const char *reason,
                   const char *message)
{
    json_auto_t *now = apps_now();
    return json_pack("{s:s,s:s,s:{s:s,s:s},s:{s:s,s:s,s:s,s:s,s:s},s:s,s:s,s:s,s:{s:s},s:O,s:O,s:i}", //
                     "apiVersion", "v1", "kind", "Event", "metadata", "generateName", "kpeer-", "namespace",
                     space, "involvedObject", "apiVersion", "v1", "kind", kind, "name", name, "namespace",
                     space, "uid", uid, "type", "Warning", "reason", reason, "message", message, //
                     "source", "component", "kpeer", "firstTimestamp", now, "lastTimestamp", now, "count", 1);
}
