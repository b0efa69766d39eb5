#include "peer/base/backup_name.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/base/timestamp.h"
#include "protocol/base/mem.h"

#define PATTERN "0000-00-00T00:00:00"

char *backup_name_format(char out[static BACKUP_NAME_BYTES], int64_t made_s)
{
    struct tm tm;

    if (!gmtime_r(&(time_t){made_s}, &tm) || !strftime(out, BACKUP_NAME_BYTES, "%FT%TZ", &tm))
        out[0] = '\0';
    return out;
}

int64_t backup_name_time(const char *name)
{
    bool is_name = strlen(name) == strlen(PATTERN "Z") && name[strlen(PATTERN)] == 'Z';

    return is_name ? timestamp_parse(name) : 0;
}

/* Applies an offset such as +01:00 to a complete time. */
static bool convert_to_utc(char name[static BACKUP_NAME_BYTES], const char *offset)
{
    int64_t local_s = backup_name_time(TEXTF("%sZ", name));
    unsigned hours = 0, minutes = 0;
    int length = 0;

    if (offset[0] == '+' || offset[0] == '-')
        (void)sscanf(offset + 1, "%2u:%2u%n", &hours, &minutes, &length);
    int64_t offset_s = ((int64_t)hours * 60 + minutes) * (offset[0] == '-' ? -60 : 60);
    backup_name_format(name, local_s - offset_s);
    return local_s && length && !offset[length + 1];
}

bool backup_name_parse(const char *text, char out[static BACKUP_NAME_BYTES])
{
    size_t length = 0;

    if (!text[0] || strcmp(text, BACKUP_LATEST) == 0)
        return mem_copy_text(out, BACKUP_NAME_BYTES, BACKUP_LATEST) == 0;
    for (; PATTERN[length]; length++, text++) {
        int c = *text == ' ' ? 'T' : toupper((unsigned char)*text);
        if ((isdigit(c) ? '0' : c) != PATTERN[length])
            break;
        out[length] = (char)c;
    }
    out[length] = '\0';
    if (!PATTERN[length] && *text == '.')
        text += 1 + strspn(text + 1, "0123456789");
    bool is_utc = !text[0] || strcasecmp(text, "Z") == 0;
    return PATTERN[length] ? length && is_utc : convert_to_utc(out, is_utc ? "+00:00" : text);
}

bool backup_name_matches(const char *name, const char *wanted)
{
    return strcmp(wanted, BACKUP_LATEST) == 0 || text_after(name, wanted);
}
