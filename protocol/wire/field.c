#include "protocol/wire/field.h"

#include <sodium.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "protocol/base/address.h"

#define DIGITS       "0123456789"
#define LOWER_DIGITS "abcdefghijklmnopqrstuvwxyz" DIGITS
#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZ" LOWER_DIGITS

static bool is_lower_or_digit(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

/* RFC 1123: labels of a-z, 0-9 and inner hyphens, joined by dots. */
bool field_name(const char *s)
{
    char before = '.';

    if (!*s)
        return false;
    for (; *s; before = *s++) {
        if (!is_lower_or_digit(*s) && *s != '-' && *s != '.')
            return false;
        if (!is_lower_or_digit(*s) && !is_lower_or_digit(before) && !(*s == '-' && before == '-'))
            return false;
    }
    return is_lower_or_digit(before);
}

/* An address that a single other host can be reached at. */
static bool is_reachable(const struct address *a)
{
    if (a->n == 4)
        return a->b[0] != 0 && a->b[0] != 127 && a->b[0] < 224;
    return a->n == 16 && a->b[0] != 0xff && !address_is_loopback(a) && !sodium_is_zero(a->b, 16);
}

bool field_address(const char *s)
{
    struct address a;

    return address_parse(s, &a) == 0 && is_reachable(&a);
}

/* The kernel allows more in a name; what is beyond this has no place in a configuration. */
bool field_interface(const char *s)
{
    return *s && *s != '.' && *s != '-' && !s[strspn(s, ALPHANUMERIC "_.-")];
}

bool field_endpoint(const char *s)
{
    struct address a;
    uint16_t port = 0;

    return address_parse_endpoint(s, &a, &port, NULL) == 0 && port != 0 && is_reachable(&a);
}

bool field_cidr(const char *s)
{
    struct network net;

    return network_parse(s, &net, NULL) == 0 && network_is_base(&net);
}

/* vMAJOR.MINOR.PATCH, and perhaps -pre.release or +build. */
bool field_version(const char *s)
{
    if (*s++ != 'v')
        return false;
    for (int part = 0; part < 3; part++) {
        if (part && *s++ != '.')
            return false;
        size_t digits = strspn(s, DIGITS);
        if (digits == 0 || (*s == '0' && digits > 1))
            return false;
        s += digits;
    }
    return !*s || (strchr("-+", *s) && !s[strspn(s, ALPHANUMERIC ".-+")] && !strchr(".-+", s[strlen(s) - 1]));
}

static bool hex_ok(const char *s, size_t digits)
{
    return strlen(s) == digits && strspn(s, "0123456789abcdef") == digits;
}

bool field_hash(const char *s)
{
    return strncmp(s, "sha256:", 7) == 0 && hex_ok(s + 7, 64);
}

/* kubeadm's pattern: [a-z0-9]{6}\.[a-z0-9]{16} */
bool field_token(const char *s)
{
    return strspn(s, LOWER_DIGITS) == 6 && s[6] == '.' && strspn(s + 7, LOWER_DIGITS) == 16 && !s[23];
}

bool field_cluster_id(const char *s)
{
    return hex_ok(s, 32);
}
