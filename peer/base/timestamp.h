/*
 * Times as Kubernetes, etcd, restic and kpeer write them (RFC 3339). Pure; anybody may use this module.
 */
#ifndef KPEER_TIMESTAMP_H
#define KPEER_TIMESTAMP_H

#include <stdint.h>

/* The Unix seconds of the time at the start of `text`, such as 2026-12-28T21:23:05Z or
 * 2026-12-28T22:23:05.123+01:00. 0: there is none. */
int64_t timestamp_parse(const char *text);

#endif
