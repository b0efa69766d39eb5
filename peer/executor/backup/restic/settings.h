/*
 * How hosts reach the repository. Two Secrets in kpeer's namespace each hold one JSON object.
 *
 * The settings are for masters, which also keep a copy, because a restore rolls the Secret back:
 *
 *   location                 backup.repository of the master `from`, with the fields of credentials.h
 *   password, key_id         the user's key of the repository; the password also locks the cluster's backup
 *   offered                  [PASSWORD]: from the credentials file or a prompt, and not verified
 *   known                    {PASSWORD: shown}: earlier passwords, for their locations and backups
 *   hosts                    {password, key_id, fast}: a second key, for the other hosts; see fast_key.h
 *   opened                   the location that has both keys
 *   shown                    the user has the password
 *   printed                  it was written into a pipe or a file, which no user may have read
 *   pruned                   when and by which policy old backups were last deleted
 *
 * The kubelets of `readers` may read the order: the location, its credentials, the second key, `server` (the
 * master), its `address` and `port`, `claims` (catalog.h), and `snapshots` (history_last_snapshots).
 *
 * The built-in repository has settings of its own: builtin.h.
 */
#ifndef KPEER_BACKUP_RESTIC_SETTINGS_H
#define KPEER_BACKUP_RESTIC_SETTINGS_H

#include "peer/executor/backup/restic/restic.h"

#define SETTINGS_KEY "backup.json" /* in each Secret */

/* Adds this host's own settings, if it has any. */
int settings_configure(const struct exec_ctx *ctx, json_t *settings, struct err *err);

/* For `kpeer config set`: stores the credentials file in a third Secret, under `name`, which the settings
 * then have as `credentials`. An empty name deletes it. */
int settings_share_credentials(struct exec_ctx *ctx, const char *name, struct err *err);

/* With the admin kubeconfig: the settings of the repository that restores read. The location is empty if
 * there is none. The caller releases *out, also after a failure. */
int settings_load(struct exec_ctx *ctx, json_t **out, struct err *err);

/* The same for the repository that this pass of a backup writes to. */
int settings_load_for(struct exec_ctx *ctx, enum backup_pass pass, json_t **out, struct err *err);

/* Runs restic init. */
int settings_create(struct exec_ctx *ctx, json_t *settings, struct err *err);

/* Whether a command runs on a worker that cannot see the repository's directory. */
bool settings_is_on_master_only(const struct exec_ctx *ctx, const json_t *settings);

/* Fails if backups are off, or if the location is a directory that holds no repository. */
int settings_check(struct exec_ctx *ctx, const json_t *settings, struct err *err);

int settings_store(struct exec_ctx *ctx, const json_t *settings, struct err *err);
int settings_store_copy(const struct exec_ctx *ctx, const json_t *settings, struct err *err);

/* Before a snapshot of etcd: stores the location, credentials and password of a repository that has not been
 * opened yet. A master that is restored from that snapshot can then open it. This does not contact the
 * repository, and leaves it to settings_open to report a failure. */
void settings_store_new(struct exec_ctx *ctx);

/* Creates the repository at a new location, or with `create` at any, and removes stale locks. */
int settings_open(struct exec_ctx *ctx, json_t *settings, bool create, struct err *err);

/* For a restore: the repository may be read-only or locked. */
int settings_open_to_read(struct exec_ctx *ctx, json_t *settings, struct err *err);

/* What the user should correct although the repository has opened; NULL: nothing. */
const char *settings_warning(const json_t *settings);

/* On the master. If backups are off, it deletes the order. Only `hosts`, {NAME: true}, may read it.
 * A host with the value false cannot read data from a directory. `claims` may be NULL. The order also gets
 * the fields of `order` in the settings. */
int settings_write_order(struct exec_ctx *ctx, const json_t *settings, json_t *hosts, json_t *claims,
                         struct err *err);

/* On any host. *out as above. */
int settings_read_order(struct exec_ctx *ctx, json_t **out, struct err *err);

/* The same for restic_run. For a directory on another host, it waits for the server, and names that. */
int settings_connect(struct exec_ctx *ctx, json_t **out, struct err *err);

#endif
