/*
 * Values that name a place, each brought into one form or refused with what was probably meant: files,
 * repositories of packages, registries, images. Used by config_value.c alone.
 */
#ifndef KPEER_CONFIG_PLACE_H
#define KPEER_CONFIG_PLACE_H

#include "peer/config/config.h"

/* As config_set, for one type each; `field` has the key's size. */
int place_set_path(void *field, const struct config_key *key, const char *text, struct err *err);
int place_set_mirror(void *field, const struct config_key *key, const char *text, struct err *err);
int place_set_source(void *field, const struct config_key *key, const char *text, struct err *err);
int place_set_repository(void *field, const struct config_key *key, const char *text, struct err *err);
int place_set_registry(void *field, const struct config_key *key, const char *text, struct err *err);
int place_set_second(void *field, const struct config_key *key, const char *text, struct err *err);
int place_set_image(void *field, const struct config_key *key, const char *text, struct err *err);

/* What config_value.c has for them: any printable text that fits. */
int config_set_text(void *field, const struct config_key *key, const char *text, struct err *err);

#endif
