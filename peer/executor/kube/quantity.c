#include "peer/executor/kube/quantity.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"

static const struct {
    const char *suffix;
    double factor;
} units[] = {{"", 1},        {"n", 1e-9},    {"u", 1e-6},    {"m", 1e-3},   {"k", 1e3},     {"M", 1e6},
             {"G", 1e9},     {"T", 1e12},    {"P", 1e15},    {"E", 1e18},   {"Ki", 0x1p10}, {"Mi", 0x1p20},
             {"Gi", 0x1p30}, {"Ti", 0x1p40}, {"Pi", 0x1p50}, {"Ei", 0x1p60}};

double quantity_parse(const char *text)
{
    char *suffix = NULL;
    double number = strtod(text, &suffix);
    for (size_t i = 0; i < COUNT_OF(units) && number > 0; i++)
        if (strcmp(suffix, units[i].suffix) == 0)
            return number * units[i].factor;
    return 0;
}

uint64_t quantity_parse_bytes(const char *text)
{
    double bytes = quantity_parse(text);

    return bytes < (double)INT64_MAX ? (uint64_t)bytes : INT64_MAX;
}
