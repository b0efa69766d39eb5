/*
 * Names that a host has from the image that it was installed from: of a system, of a board. Nobody chose
 * them, and each host from that image has the same. Pure; rename.c is the caller.
 */
#ifndef KPEER_IMAGE_NAME_H
#define KPEER_IMAGE_NAME_H

#include <stdbool.h>

/* "raspberrypi", "ubuntu2204", "debian-12", "orangepi5-plus", "bookworm.lan"; not "ubuntu-web". */
bool image_name_is(const char *name);

/* "localhost": no host can have it in a cluster, not even one alone. */
bool image_name_is_none(const char *name);

#endif
