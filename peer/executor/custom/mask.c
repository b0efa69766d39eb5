#include "peer/executor/custom/mask.h"

#include <fnmatch.h>
#include <string.h>

#include "peer/executor/custom/yamljson.h"

#define MASK "******"

static bool is_secret_flag(const json_t *argument)
{
    return fnmatch("*@(secret|token|password|key)", yamljson_text(argument, "name"), FNM_EXTMATCH) == 0 &&
           yamljson_text(argument, "value")[0] != '/';
}

/* NOLINTNEXTLINE(misc-no-recursion): the parser limits the depth */
static void mask_value(json_t *value, bool is_secret)
{
    const char *key;
    json_t *member;

    if (json_is_string(value) && (is_secret || fnmatch("*://*[@?]*", json_string_value(value), 0) == 0))
        json_string_set(value, MASK);
    for (size_t i = 0; i < json_array_size(value); i++)
        mask_value(json_array_get(value, i), is_secret);
    json_object_foreach(value, key, member)
    {
        if (strcmp(key, "name") != 0)
            mask_value(member, is_secret || is_secret_flag(value) ||
                                   fnmatch("@(*env?(s)|*header)", key, FNM_EXTMATCH | FNM_CASEFOLD) == 0);
    }
}

void mask_configuration(json_t *custom)
{
    mask_value(json_object_get(custom, "kubeadm"), false);
}

void mask_quoted_patch(char *text)
{
    char *begin = strstr(text, "map[");
    const char *end = begin ? strrchr(begin, ']') : NULL;

    if (begin && strncmp(begin, "map[string]", strlen("map[string]")) != 0)
        memmove(begin, end ? end + 1 : "", end ? strlen(end) : 1);
}
