/*
 * UTF-8, character by character. Pure; anybody may use this module.
 */
#ifndef KPEER_UTF8_H
#define KPEER_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The character at `s`, of which `left` bytes are there: how many it takes, 0 where this is not UTF-8
 * (shortest forms alone, no surrogates). */
size_t utf8_get(const void *s, size_t left, uint32_t *character);

/* Writes a character up to U+10FFFF and returns how many bytes it takes. */
size_t utf8_put(uint32_t character, char out[static 4]);

/* False for a control character, and for one that changes the direction of the text. */
bool utf8_is_printable(uint32_t character);

#endif
