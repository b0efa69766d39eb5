/* A configuration file while it is parsed. Only for config_yaml*.c. */
#ifndef KPEER_CONFIG_READING_H
#define KPEER_CONFIG_READING_H

#include <yaml.h>

#include "peer/config/config.h"

#define READING_MAPS_MAX 16

struct reading {
    yaml_parser_t parser;
    struct config *cfg;
    const char *file;
    const char *text;
    bool seen[CONFIG_KEYS_MAX]; /* by index in the schema: a key given twice is a fault */
    bool seen_map[READING_MAPS_MAX];
    struct err *err;
};

#define cleanup_event __attribute__((cleanup(yaml_event_delete)))

/* Puts FILE:LINE:COLUMN before the error that is there. */
int tell_mark(struct reading *r, yaml_mark_t mark);

/* Sets the error, with FILE:LINE:COLUMN before it; returns KPEER_EINVAL. */
int refuse_at(struct reading *r, yaml_mark_t mark, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Refuses anchors, aliases and tags. The caller deletes the event. */
int next_event(struct reading *r, yaml_event_t *event);

bool is_null(const yaml_event_t *e);

/* Labels as Kubernetes writes them, after the start of their map. */
int read_labels(struct reading *r, const struct config_key *key);

/* The whole value of `registries`. */
int read_registries(struct reading *r, const struct config_key *key);

/* Reports the error that libyaml found. */
int not_readable(struct reading *r, yaml_mark_t behind, const char *why);

#endif
