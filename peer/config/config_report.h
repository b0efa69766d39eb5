/*
 * A configuration as data: what `kpeer config print` shows. Read back as a configuration file it gives the
 * same configuration. Commands and tests use this module.
 */
#ifndef KPEER_CONFIG_REPORT_H
#define KPEER_CONFIG_REPORT_H

#include <jansson.h>

#include "peer/config/config.h"

/* One key's value in the form in which a file has it; NULL for one that is not set, or without memory. */
json_t *config_report_value(const struct config *cfg, const struct config_key *key);

/* Such a value in the form that the environment has: lists with commas. */
void config_value_text(const json_t *value, char *out, size_t room);

/* The set keys of config_report_origins, which it takes over, nested as in a file. NULL: out of memory. */
json_t *config_report(json_t *origins);

/* {"KEY": {"value", "origin"}} of all keys, by their full names; a value that is not set is null. */
json_t *config_report_origins(const struct config *cfg);

/* Where the value in force comes from: "default", "cluster", "file", "environment", "flag". */
const char *config_origin_word(const struct config *cfg, const struct config_key *key);

/* Removes the secrets from `value`, and returns it. Only `sudo kpeer config print` shows them. */
json_t *config_hide(const struct config_key *key, json_t *value);
/* The same for all values of config_report_origins, in place. Returns `origins`. */
json_t *config_hide_all(json_t *origins);

#endif
