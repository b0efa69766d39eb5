/* Writes JSON values as YAML: for `-o yaml`, and for what kubeadm, kubectl and the kubelet read. */
#ifndef KPEER_YAMLOUT_H
#define KPEER_YAMLOUT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

/* Writes one document, which begins with "---". It may hold a secret: the emitter's buffer is wiped. */
bool yamlout_write(FILE *to, const json_t *value);

#endif
