/* Settings that are unset take their values from the user's kubeadm.yaml. A member of a cluster no longer
 * reads that file: it keeps the values with which it has joined. */
#ifndef KPEER_CONFIG_KUBEADM_H
#define KPEER_CONFIG_KUBEADM_H

#include "peer/config/config.h"

/* `file` NULL: the default. A value that the setting does not accept is left for preflight to report. */
void config_kubeadm_load(struct config *cfg, const char *file);

/* Stores the values that were taken. Call it when the agent starts, as the owner of the state directory. */
int config_kubeadm_store(const struct config *cfg, struct err *err);

#endif
