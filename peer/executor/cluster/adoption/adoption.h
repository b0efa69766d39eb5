/*
 * The steps that take over a cluster which kubeadm made without kpeer, and give it back. docs/dev/adoption.md
 * has the design.
 *
 *   plan.c     what is there, and whether it can be adopted
 *   cure.c     prepares a sick cluster for the agent's fixes
 *   tools.c    installs the programs that kpeer needs
 *   objects.c  kpeer's objects in the cluster
 *   release.c  takes kpeer off a host, whose Node keeps running
 */
#ifndef KPEER_CLUSTER_ADOPTION_H
#define KPEER_CLUSTER_ADOPTION_H

#include <jansson.h>

#include "peer/executor/base/context.h"

/* Answers the plan as JSON in the blob; peer/config/config_adoption.h describes it. Changes nothing.
 * KPEER_ENOTFOUND: this host is in no cluster. KPEER_ESTATE: it is a member. KPEER_EREFUSED: it cannot be
 * adopted. */
step_function adoption_plan;

/* Copies Kubernetes' files and etcd's data to /var/backups, before the agent changes them. The blob is a
 * string with its NUL. If that is not empty, the kubelet gets it as --node-ip. */
step_function adoption_cure;

/* The names of the packages that adoption_install_tools would install, as a new array. */
json_t *adoption_find_missing_tools(const struct exec_ctx *ctx);

/* A package that cannot be installed is only a warning, since the Node works without it. */
step_function adoption_install_tools;

/* Whether this host creates kpeer's objects: it is an adopted master, and this is no dry run. */
bool adoption_owns_objects(const struct exec_ctx *ctx);

/* Replaces prove_node on such a host: it first creates the objects, if the cluster lacks them. */
step_function adoption_prove;

/* With the master's `role`, this is the last member, and the objects are removed too. With `force`, a failure
 * of that is only reported. */
step_function adoption_release;

/* Reports each object that stays because applications use it. */
int adoption_remove_objects(struct exec_ctx *ctx, struct err *err);

#endif
