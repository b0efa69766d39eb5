#include "peer/executor/backup/restic/repository.h"

#include <string.h>

int repository_answer(const json_t *value, struct step_result *result, struct err *err)
{
    if (json_dumpb(value, NULL, 0, JSON_COMPACT) >= REPOSITORY_ANSWER_BYTES)
        return err_set(err, KPEER_ELIMIT, "there are too many claims or backups");
    char *text = json_dumps(value, JSON_COMPACT);
    result->blob = (uint8_t *)text;
    result->blob_bytes = text ? strlen(text) : 0;
    return text ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

int repository_answer_report(json_t *report, size_t spare_bytes, struct step_result *result, struct err *err)
{
    json_t *rows = json_object_get(report, "claims");

    while (json_array_size(rows) &&
           json_dumpb(report, NULL, 0, JSON_COMPACT) + spare_bytes >= REPOSITORY_ANSWER_BYTES)
        json_array_remove(rows, json_array_size(rows) - 1);
    return repository_answer(report, result, err);
}
