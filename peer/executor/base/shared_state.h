/*
 * What the files shared*.c have in common: the folder of what is shared, where files that were checked lie
 * under their digests, and talking with the agent.
 */
#ifndef KPEER_SHARED_STATE_H
#define KPEER_SHARED_STATE_H

#include "peer/executor/base/shared.h"

/* Whether the disk takes so many bytes more and is not full then. */
bool store_has_room(const struct exec_ctx *ctx, uint64_t bytes);

/* Copies what the agent brought, and hashes the copy. KPEER_EAUTH: it is something else; nothing is left of
 * it. */
int store_take(struct exec_ctx *ctx, const struct content_item *item, struct err *err);

/* How much of a file the agent has received so far. */
uint64_t store_received_bytes(const struct exec_ctx *ctx, const struct content_item *item);

/* Gives a file there its name as a list, in the place of an earlier one's. */
int store_name_list(struct exec_ctx *ctx, const char *name, const struct content_item *item, struct err *err);

/* Says something to the agent: a note, or a word on one file and a list's name, either of which may be
 * missing (NULL, ""). */
int shared_send(struct exec_ctx *ctx, struct content_note *note, struct err *err);
int shared_say(struct exec_ctx *ctx, enum content_word word, const char *name,
               const struct content_item *item, struct err *err);

/* Waits a moment for a word of the agent's. *some: there is one. KPEER_ECANCELED, KPEER_ETIMEOUT. */
int shared_hear(struct exec_ctx *ctx, struct content_note *note, bool *some, struct err *err);

#endif
