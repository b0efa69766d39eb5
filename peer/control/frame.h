/*
 * JSON trees as bounded msgpack: what travels on the local socket.
 *
 * Through protocol/wire/pack.h: null nil, booleans, integers, texts as binary; a list is the array [0, …], an
 * object [1, key, value, …]. No other value exists there; reals are refused.
 */
#ifndef KPEER_CONTROL_FRAME_H
#define KPEER_CONTROL_FRAME_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "protocol/base/err.h"

#define CONTROL_PREFIX_BYTES 4

/* Length prefix and value, at most `limit` bytes of value; the caller wipes and frees. */
int control_frame_encode(const json_t *value, size_t limit, uint8_t **out, size_t *out_bytes,
                         struct err *err);

/* One value (without the prefix), exactly. *out is a new reference. KPEER_EINVAL for anything else. */
int control_frame_decode(const uint8_t *bytes, size_t n, json_t **out, struct err *err);

/* Bytes on their way through the socket. They may hold a kubeconfig, so they are wiped when moved or freed.
 */
struct control_buffer {
    uint8_t *bytes;
    size_t used, room;
};

/* Makes room for `need` bytes in total. KPEER_ENOMEM. */
int control_buffer_reserve(struct control_buffer *b, size_t need);
void control_buffer_free(struct control_buffer *b);

/* Reads what has arrived of one frame, without blocking, and never beyond its end. Returns the size of the
 * value once it is complete at in->bytes + CONTROL_PREFIX_BYTES, and 0 until then. KPEER_EIO: the connection
 * is closed; KPEER_EINVAL: the size is 0 or above `limit`; KPEER_ENOMEM. */
ssize_t control_frame_receive(int fd, struct control_buffer *in, size_t limit);

#endif
