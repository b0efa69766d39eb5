/*
 * What a member says of itself in its profile: a text for people, and behind it in brackets the step that
 * failed and its code, so that the others need not guess them from the words: "swap is on (preflight:
 * preflight-red)". Agents that do not know this form show it as it is. Pure.
 */
#ifndef KPEER_NOTE_H
#define KPEER_NOTE_H

#include <stddef.h>

#include "protocol/wire/step.h"

struct note {
    char text[128];
    enum step_kind step; /* STEP_NONE: no step failed */
    int code;
};

/* Into `out`, the text cut where there is no room for both. */
void note_write(const struct note *note, char *out, size_t bytes);

/* Any text is a note. */
void note_read(const char *text, struct note *out);

#endif
