/*
 * Bootstrap tokens of kpeer's own making. Used by this folder and its tests.
 */
#ifndef KPEER_TOKEN_H
#define KPEER_TOKEN_H

#include "protocol/wire/step.h"

/* A token of 6 and 16 characters out of a-z and 0-9, each equally likely, from libsodium's generator. */
void token_random(char token[static STEP_TOKEN_BYTES]);

#endif
