/* A backup's name is its time in UTC, such as 2026-12-28T21:23:05Z. Pure. */
#ifndef KPEER_BACKUP_NAME_H
#define KPEER_BACKUP_NAME_H

#include <stdbool.h>
#include <stdint.h>

#define BACKUP_NAME_BYTES 32
#define BACKUP_LATEST     "latest"

/* The result lives as long as that of TEXTF. */
#define BACKUP_NAME(made_s) backup_name_format((char[BACKUP_NAME_BYTES]){0}, (int64_t)(made_s))
char *backup_name_format(char out[static BACKUP_NAME_BYTES], int64_t made_s);

/* Unix seconds; 0 if this is not a complete name. */
int64_t backup_name_time(const char *name);

/* Converts user input to BACKUP_LATEST, a name or the start of one. It may be any time of RFC 3339. */
bool backup_name_parse(const char *text, char out[static BACKUP_NAME_BYTES]);

/* `wanted` is from backup_name_parse, or empty for any. */
bool backup_name_matches(const char *name, const char *wanted);

#endif
