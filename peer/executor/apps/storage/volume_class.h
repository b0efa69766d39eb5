/*
 * The StorageClass `local`. Only the acting master changes it.
 *
 * A dynamic class has kpeer as its provisioner. kpeer 0.2 created a static class, which has no
 * provisioner and relies on spare volumes. It is converted, unless the user has customized it.
 */
#ifndef KPEER_STORAGE_VOLUME_CLASS_H
#define KPEER_STORAGE_VOLUME_CLASS_H

#include "peer/executor/kube/apps_look.h"

/* The class among l->items; NULL: there is none. */
json_t *volume_class_find(const struct apps_look *l, const char *name);
const json_t *volume_class(const struct apps_look *l);

/* `object` may be NULL, or of any kind. */
bool volume_class_is_dynamic(const json_t *object);
bool volume_class_is_static(const json_t *object);
bool volume_class_is_ours(const json_t *object); /* either of them */

/* Sets *deleted, and reports it, if an administrator has deleted the class. */
int volume_class_was_deleted(struct apps_look *l, bool *deleted, struct err *err);

/* Creates the class, converts a static one, and lets another default class take
 * precedence. */
int volume_class_keep(struct apps_look *l, struct err *err);

#endif
