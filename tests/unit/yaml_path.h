/* Values in the YAML documents that a test has read back. */
#ifndef KPEER_TESTS_YAML_PATH_H
#define KPEER_TESTS_YAML_PATH_H

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static json_t *documents;

/* The value at a path such as "discovery/bootstrapToken/caCertHashes/0" in document `i`; NULL: nothing there.
 */
static inline json_t *find(size_t i, const char *path)
{
    json_t *value = json_array_get(documents, i);
    for (size_t n; *path; path += n + (path[n] == '/')) {
        n = strcspn(path, "/");
        value = json_is_array(value) ? json_array_get(value, strtoul(path, NULL, 10))
                                     : json_object_getn(value, path, n);
    }
    return value;
}

static inline const char *at(size_t i, const char *path)
{
    return json_string_value(find(i, path));
}

#endif
