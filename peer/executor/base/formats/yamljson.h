/*
 * YAML as Kubernetes reads it: into JSON, with aliases, merge keys and the scalars of YAML 1.1. Pure.
 */
#ifndef KPEER_YAMLJSON_H
#define KPEER_YAMLJSON_H

#include <jansson.h>
#include <stdbool.h>

#include "peer/base/jpath.h"
#include "protocol/base/err.h"

#define YAMLJSON_PATH_BYTES      512
#define YAMLJSON_MAX_BYTES       (1024 * 1024)
#define YAMLJSON_MANIFEST_DEPTH  200
#define YAMLJSON_MANIFEST_VALUES 2000000

/* *documents: an array without the empty documents. *lines (may be NULL): for each of them an object of line
 * numbers by path, such as "apiServer.extraArgs[0].name"; "" is the document itself. Arguments and
 * environment variables stay text even without quotes. KPEER_EINVAL: "NAME:LINE: reason". */
int yamljson_load(const char *name, const char *bytes, size_t n, json_t **documents, json_t **lines,
                  struct err *err);

/* The same for a part of a user's manifest that follows `skipped` lines. As for kubectl, it can be large and
 * have duplicate keys. */
int yamljson_load_manifest(const char *name, size_t skipped, const char *bytes, size_t n, json_t **documents,
                           struct err *err);

/* How much of the limits all parts of one input have used. */
struct yamljson_usage {
    size_t values;
    size_t alias_bytes;
};

/* Only checks the syntax and the limits of such a part, and adds it to *used. */
int yamljson_measure_manifest(const char *name, size_t skipped, const char *bytes, size_t n,
                              struct yamljson_usage *used, struct err *err);

/* As yamljson_load, for a text that may come from another host. It is bounded before anything is built, and
 * aliases are refused, so that a small file cannot become a large one: KPEER_ELIMIT. Without `lines`, the
 * last of duplicate keys counts, as for kubectl and the kubelet. */
int yamljson_load_plain(const char *bytes, size_t n, json_t **documents, json_t **lines, struct err *err);

/* The first document of such a text; NULL if there is none, or on failure. */
int yamljson_load_first(const char *bytes, size_t n, json_t **document, struct err *err);

/* A map, or an array of documents, as YAML. *out is freed by mem_free_secret. */
int yamljson_emit(const json_t *documents, char **out, size_t *n, struct err *err);

/* An array of documents in JSON's notation, in which patches are stored. The caller frees *out. */
int yamljson_dump(const json_t *documents, char **out, struct err *err);

/* Any value as text: a string as it is, others as compact JSON, NULL as "". Lives as long as a TEXTF. */
#define YAMLJSON_SHOW(value) yamljson_show((char[YAMLJSON_PATH_BYTES]){0}, value)
const char *yamljson_show(char out[static YAMLJSON_PATH_BYTES], const json_t *value);

/* The object or array at `key`, added if it is missing; NULL when out of memory. */
json_t *yamljson_object(json_t *parent, const char *key);
json_t *yamljson_array(json_t *parent, const char *key);

#endif
