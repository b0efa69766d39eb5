/*
 * Prints hints (protocol/base/hint.h) and wrapped text. On a terminal each command of a hint gets a line of
 * its own, from which it can be copied; elsewhere a hint stays one line. Commands are the only callers.
 */
#ifndef KPEER_ADVICE_H
#define KPEER_ADVICE_H

#include <stddef.h>
#include <stdio.h>

/* Writes the hint after the first `indent` columns of the line, without a final newline. `columns` is the
 * terminal's width, 0 where there is none (writer_columns). No command is ever wrapped. */
void advice_put(FILE *to, size_t columns, size_t indent, const char *hint);

/* The same for a text without commands, wrapped between words. */
void advice_put_text(FILE *to, size_t columns, size_t indent, const char *text);

#endif
