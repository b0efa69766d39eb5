/* Stored state, and the snapshot of the members. */
#ifndef KPEER_NODE_STORE_H
#define KPEER_NODE_STORE_H

#include "protocol/node/base/part.h"
#include "protocol/wire/pack.h"

#define MEMBERS_VERSION 1

extern const struct part part_store;

/* Stored state is an array of `fields` values, of which the first is its version. The reader keeps any fault.
 * False: nothing is stored. */
bool node_open_stored(struct pack_reader *r, const struct stored *s, uint32_t fields, uint32_t version);
void node_store(struct node *n, enum store_key key, const uint8_t *bytes, size_t size);
void node_persist(struct node *n, enum store_key key, struct pack_writer *w);
/* Writes all statements of a kind that we keep. */
void node_put_statements(const struct node *n, struct pack_writer *w, enum statement_kind kind);
void node_persist_members(struct node *n);

#endif
