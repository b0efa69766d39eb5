/* The volumes of all hosts as JSON, for `kpeer volumes` and `kpeer restore`. */
#ifndef KPEER_REPORT_VOLUMES_H
#define KPEER_REPORT_VOLUMES_H

#include <jansson.h>

#include "protocol/node/node.h"

/* {"hosts": […], "volumes": […]}, as kpeer-volumes(1) describes it. A host also has "checked": whether this
 * host, as the acting master, has compared its volumes with the API. NULL: out of memory. */
json_t *report_volumes(const struct volumes_host *hosts, size_t count);

/* The row of the report whose volume `claim` is bound to; NULL: none is listed. */
const json_t *report_live_volume(const json_t *report, const char *claim);

#endif
