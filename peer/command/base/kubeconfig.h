/*
 * What is in a kubeconfig that the agent hands out. The agent is not root's, and the file comes from another
 * host, but kubectl does what it says with the rights of whoever asked. Only commands use this module.
 */
#ifndef KPEER_KUBECONFIG_H
#define KPEER_KUBECONFIG_H

#include "peer/command/base/command.h"
#include "protocol/base/err.h"

/* KPEER_EREFUSED: there is more in it than kubeadm writes: what kubectl would run (exec), or a file that it
 * would read and send (tokenFile). KPEER_EINVAL, KPEER_ELIMIT: it is no YAML, or too much. */
int kubeconfig_check(const char *text, struct err *err);

/* Asks the agent for the admin kubeconfig, and checks it. *answer is {"kubeconfig": TEXT}; the caller
 * releases it, also after an error. */
int kubeconfig_fetch(const struct call *call, json_t **answer, struct err *err);

/* Makes the kubeconfig in the answer of kubeconfig_fetch work outside the cluster. Only members reach the
 * cluster's endpoint when no running master has that address. *changed: it named that endpoint. */
int kubeconfig_adapt_for_outside(const struct call *call, json_t *admin, bool *changed, struct err *err);

/* Prints a kubeconfig with `token` that works outside the cluster. `admin` is the answer of kubeconfig_fetch;
 * `space` may be NULL. */
int kubeconfig_print_for(const struct call *call, const json_t *admin, const char *user, const char *space,
                         const char *token, struct err *err);

#endif
