/* The two simplest kinds of value, which the other kinds build on. */
#include "peer/config/config_value.h"

#include <string.h>

#include "peer/config/config_near.h"
#include "peer/config/config_place.h"

int config_truth(const char *text, bool *out, struct err *err)
{
    if (config_is_among(text, "true yes on 1 t y enable enabled"))
        *out = true;
    else if (config_is_among(text, "false no off 0 f n disable disabled"))
        *out = false;
    else
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is neither true nor false", text);
    return 0;
}

int config_set_text(void *field, const struct config_key *key, const char *text, struct err *err)
{
    size_t n = strlen(text);

    for (size_t i = 0; i < n; i++)
        if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f)
            return err_set(err, KPEER_EINVAL, "it has a control character");
    if (n >= key->size)
        return err_set(err, KPEER_EINVAL, "it is too long: %zu characters, at most %zu", n, key->size - 1);
    memset(field, 0, key->size);
    memcpy(field, text, n);
    return 0;
}
