/* Kubernetes' quantities. Pure; any step may use it. */
#ifndef KPEER_KUBE_QUANTITY_H
#define KPEER_KUBE_QUANTITY_H

#include <stdint.h>

/* The value of "1Gi", "5G", "100m" or "1e3"; 0 if the text is invalid or negative. */
double quantity_parse(const char *text);

/* The same for a size, which is at most INT64_MAX. */
uint64_t quantity_parse_bytes(const char *text);

#endif
