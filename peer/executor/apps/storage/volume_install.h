/*
 * Makes the complete copies of a move or restore the directories of their volumes: all of them, or none.
 *
 * Renaming the scratch directory decides that. Whoever opens the store next finishes the rest, without the
 * order. An entry of the scratch directory is a copy, or a symbolic link whose text is the id of another
 * volume on this host. The data that is replaced becomes a released volume.
 */
#ifndef KPEER_STORAGE_VOLUME_INSTALL_H
#define KPEER_STORAGE_VOLUME_INSTALL_H

#include "peer/base/volumes.h"

/* Installs everything in the scratch directory. Without one, it only calls volume_install_finish. */
int volume_install_all(struct volume_store *store, struct err *err);

/* Finishes an installation that was interrupted, if there is one. */
int volume_install_finish(struct volume_store *store, struct err *err);

#endif
