/* A catalog entry's image in containerd. Used by sync.c. */
#ifndef KPEER_IMAGES_LOADED_INSTALL_H
#define KPEER_IMAGES_LOADED_INSTALL_H

#include <jansson.h>

#include "peer/executor/images/runtime.h"

/* Imports the image from this host's blobs. KPEER_ENOSPC: the kubelet would then evict pods. */
int install_image(struct runtime *runtime, const json_t *entry, struct err *err);

/* Whether the kubelet's garbage collection must keep the image. */
int install_pin(struct runtime *runtime, const json_t *entry, bool pinned, struct err *err);

/* Removes the image. Its tag stays if it names another image by now, or if Kubernetes needs it. */
int install_remove(struct runtime *runtime, const json_t *entry, struct err *err);

#endif
