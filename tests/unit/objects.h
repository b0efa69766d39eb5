/* Kubernetes objects for tests, written as YAML. */
#ifndef KPEER_TESTS_OBJECTS_H
#define KPEER_TESTS_OBJECTS_H

#include <jansson.h>

/* One YAML document, from a printf format. It lives until objects_free. */
json_t *object_of(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A teardown. */
int objects_free(void **state);

#endif
