/*
 * Fills a configuration from all its sources; later ones win: default, cluster, file, environment, flag.
 * Commands, the agent and tests use this module.
 */
#ifndef KPEER_CONFIG_LOAD_H
#define KPEER_CONFIG_LOAD_H

#include "peer/config/config.h"

struct config_source {
    const char *file; /* --config; NULL: KPEER_CONFIG, else the default file, which may be missing */
    char *const *env; /* NAME=VALUE, NULL-ended; NULL: none */
    const struct config_setting *flags;
    size_t flag_count;
    const char *kubeadm_file; /* NULL: the default (config_kubeadm.h) */
    bool lenient; /* for an agent that ran yesterday: a misnamed variable is no reason to refuse */
};

/* Fills `out` from all sources. KPEER_EINVAL names the place; KPEER_EIO a file that cannot be read (a missing
 * file is one only where it was named). `out` is untouched on an error. */
int config_load(struct config *out, const struct config_source *src, struct err *err);

/* Defaults alone. */
void config_default(struct config *out);

/* The first variable from env[*at] on whose name begins with KPEER_ and which kpeer does not know: err->text
 * names it, *at is behind it. False: there is none. */
bool config_unknown_variable(char *const *env, size_t *at, struct err *err);

#endif
