/*
 * Values as people type and paste them, in the one form that the rest of kpeer reads.
 *
 * Keyboards, chats and web pages turn blanks, dashes, quotes and digits into look-alikes. Each value that a
 * person writes goes through typed_value, or through typed_trim if it is a path. Pure, and nothing is
 * allocated, so that secrets can stay in guarded memory. Anybody may use this module.
 */
#ifndef KPEER_TYPED_H
#define KPEER_TYPED_H

#include <stdbool.h>
#include <stddef.h>

#define TYPED_SIGN_BYTES 48

/* In place, all of them. Signs in their plain form: blanks, dashes, quotes, full-width letters; what cannot
 * be seen goes. */
void typed_plain(char *text);

/* Without the blanks, and then the pair of quotes, around it: for paths, which may hold any sign. */
void typed_trim(char *text);

/* Both: for every other value. */
void typed_value(char *text);

/* The first character that is not ASCII, as `"é" (U+00E9)`; false: there is none. */
bool typed_foreign(const char *text, char out[static TYPED_SIGN_BYTES]);

#endif
