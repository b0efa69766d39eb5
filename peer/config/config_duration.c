/* Lengths of time as people write them. */
#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "peer/config/config_near.h"
#include "peer/config/config_value.h"
#include "protocol/base/mem.h"

#define TOO_LONG (UINT64_MAX / 4)

/* The unit that a word means in milliseconds; 0: none. */
static uint64_t unit_ms(const char *word)
{
    static const struct {
        const char *words;
        uint64_t ms;
    } units[] = {{"ms msec msecs millisecond milliseconds", 1},
                 {"s sec secs second seconds", 1000},
                 {"m min mins minute minutes", 60000},
                 {"h hr hrs hour hours", 3600000},
                 {"d day days", 86400000},
                 {"w week weeks", 604800000}};

    for (size_t i = 0; i < COUNT_OF(units); i++)
        if (config_is_among(word, units[i].words))
            return units[i].ms;
    return 0;
}

/* "30m", "1.5 h": a number and its unit in whole milliseconds, behind which *text goes on. False: it is none.
 */
static bool read_part(const char **text, uint64_t *ms)
{
    const char *at = *text;
    uint64_t whole = 0, parts = 0, scale = 1, unit;
    size_t digits = strspn(at, "0123456789"), n;
    char word[16];

    for (size_t i = 0; i < digits; i++)
        whole = whole < TOO_LONG / 10 ? whole * 10 + (uint64_t)(at[i] - '0') : TOO_LONG;
    at += digits;
    if (digits && *at == '.' && isdigit((unsigned char)at[1]))
        for (at++; isdigit((unsigned char)*at) && scale < 1000000; at++, scale *= 10)
            parts = parts * 10 + (uint64_t)(*at - '0');
    at += strspn(at, " ");
    for (n = 0; isalpha((unsigned char)at[n]) && n < sizeof word - 1; n++)
        word[n] = at[n];
    word[n] = '\0';
    unit = digits && n ? unit_ms(word) : 0;
    if (!unit || parts * unit % scale)
        return false;
    *ms = whole < TOO_LONG / unit ? whole * unit + parts * unit / scale : TOO_LONG;
    *text = at + n + strspn(at + n, ". ");
    return true;
}

static int no_duration(const char *text, struct err *err)
{
    size_t digits = strspn(text, "0123456789");

    if (digits && digits < 9 && !text[digits] && text[strspn(text, "0")])
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a duration: it has no unit (try %ss or %sm)",
                       text, text, text);
    return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a duration (try 500ms, 10s, 5m or 1h)", text);
}

int config_long_duration(const char *text, uint64_t *out_ms, struct err *err)
{
    const char *at = text;
    uint64_t sum = 0, ms;

    do {
        if (!read_part(&at, &ms))
            return no_duration(text, err);
        sum = sum < TOO_LONG ? sum + ms : TOO_LONG;
    } while (*at);
    *out_ms = sum;
    return 0;
}

int config_duration(const char *text, uint32_t *out_ms, struct err *err)
{
    uint64_t sum = 0;

    if (config_long_duration(text, &sum, err))
        return KPEER_EINVAL;
    if (sum > UINT32_MAX)
        return err_set(err, KPEER_EINVAL, "the duration \"%.40s\" is too long", text);
    *out_ms = (uint32_t)sum;
    return 0;
}

void config_duration_text(uint32_t ms, char out[static CONFIG_DURATION_BYTES])
{
    static const struct {
        uint32_t ms;
        const char *unit;
    } units[] = {{3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    size_t i = 0;

    while (units[i].ms > 1 && (ms == 0 || ms % units[i].ms))
        i++;
    snprintf(out, CONFIG_DURATION_BYTES, "%u%s", ms / units[i].ms, units[i].unit);
}
