#include "peer/report/backups.h"

#include <time.h>

#include "peer/base/backup_name.h"
#include "peer/report/writer.h"

#define OVERDUE_INTERVALS 3

enum column { CLAIM, MADE, BYTES, PAUSE, WARNING, ERROR };

static json_t *add_time(json_t *object, json_int_t made_s)
{
    time_t at = (time_t)made_s, now = time(NULL);

    json_object_update_new(object, made_s > 0
                                       ? json_pack("{s:s,s:I,s:I}", "made", BACKUP_NAME(made_s), "made_s",
                                                   made_s, "age_s", (json_int_t)(now > at ? now - at : 0))
                                       : json_pack("{s:n,s:n,s:n}", "made", "made_s", "age_s"));
    return object;
}

json_t *report_backups(const struct repository_status *status)
{
    if (!status->report && !status->error[0] && !status->configured)
        return json_null();
    json_auto_t *report = json_loadb((const char *)status->report, status->report_bytes, 0, NULL);
    json_t *claims = json_array();
    const json_t *row;

    for (size_t i = 0; (row = json_array_get(json_object_get(report, "claims"), i)) != NULL; i++)
        json_array_append_new(
            claims,
            add_time(json_pack("{s:O,s:O,s:O,s:O,s:O}", "claim", json_array_get(row, CLAIM), "bytes",
                               json_array_get(row, BYTES), "pause_ms", json_array_get(row, PAUSE), "warning",
                               json_array_get(row, WARNING), "error", json_array_get(row, ERROR)),
                     json_integer_value(json_array_get(row, MADE))));
    json_t *all =
        add_time(json_pack("{s:O?,s:O?,s:s?,s:s?,s:o}", "location", json_object_get(report, "location"),
                           "password_shown", json_object_get(report, "password_shown"), "error",
                           status->error[0] ? status->error : NULL, "hint",
                           status->hint[0] ? status->hint : NULL, "claims", claims),
                 writer_number(report, "made_s"));
    long long interval_s = writer_number(report, "interval_s");
    json_object_set_new(
        all, "overdue",
        json_boolean(interval_s && writer_number(all, "age_s") / OVERDUE_INTERVALS > interval_s));
    json_auto_t *verdict = json_loads(status->verdict, 0, NULL);
    long long checked_s = writer_number(verdict, "checked_s");
    json_object_update_new(
        all, json_pack("{s:O?,s:s?,s:O?,s:I}", "settings_warning", json_object_get(report, "warning"),
                       "checked", checked_s ? BACKUP_NAME(checked_s) : NULL, "damage",
                       json_object_get(verdict, "damage"), "inherited", writer_number(verdict, "inherited")));
    return all;
}
