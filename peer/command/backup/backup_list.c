/* kpeer backup --list */
#include "peer/base/backup_name.h"
#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/base/operate.h"
#include "protocol/base/mem.h"
#include "protocol/wire/migration.h"

#define COLUMNS_MAX 8

struct table {
    const char *name; /* in JSON */
    struct {
        const char *title, *field;
    } column[COLUMNS_MAX];
};

static const struct table backups_table = {"backups",
                                           {{"BACKUP", "made"},
                                            {"ON THIS HOST", "local"},
                                            {"IN REPOSITORY", "repository"},
                                            {"CLAIMS", "claims"},
                                            {"FAILED", "failed"},
                                            {"INCONSISTENT", "inconsistent"},
                                            {"SIZE", "bytes"},
                                            {"CLUSTER", "cluster"}}};
static const struct table claims_table = {"claims",
                                          {{"BACKUP", "backup"},
                                           {"CLAIM", "claim"},
                                           {"SIZE", "bytes"},
                                           {"DATA OF", "made"},
                                           {"UID", "uid"},
                                           {"CLUSTER", "cluster"},
                                           {"WARNING", "warning"}}};

static void fill_cell(struct writer_cell *cell, const json_t *row, const char *field)
{
    const json_t *value = json_object_get(row, field);
    long long number = json_integer_value(value);
    bool is_other = strcmp(field, "cluster") == 0 && !jpath_flag(row, "own");
    bool is_partial = strcmp(field, "repository") == 0 && jpath_flag(row, "only_volumes");

    writer_safe(cell->text, sizeof cell->text,
                json_is_string(value) ? TEXTF("%s%s", json_string_value(value), is_other ? " (other)" : "")
                : is_partial          ? "only volumes"
                : !json_is_integer(value) ? (json_is_true(value) ? "yes" : "-")
                : strcmp(field, "bytes")  ? TEXTF("%lld", number)
                                          : TEXT_SIZE(number));
}

static int print_table(const struct call *call, const struct table *table, json_t *rows, struct err *err)
{
    struct writer_column columns[COLUMNS_MAX];
    size_t width = 0;

    if (writer_is_data(&call->out))
        return writer_value_new(&call->out, json_pack("{s:O}", table->name, rows), err);
    for (; width < COLUMNS_MAX && table->column[width].title; width++)
        columns[width] = (struct writer_column){table->column[width].title, false};
    cleanup_free struct writer_cell *cells = calloc(json_array_size(rows) * width + 1, sizeof *cells);
    for (size_t i = 0; cells && i < json_array_size(rows); i++)
        for (size_t k = 0; k < width; k++)
            fill_cell(&cells[i * width + k], json_array_get(rows, i), table->column[k].field);
    return cells ? writer_table(&call->out, columns, width, cells, json_array_size(rows), err)
                 : err_set(err, KPEER_ENOMEM, "out of memory");
}

static json_t *new_row(const char *made)
{
    return json_pack("{s:s,s:b,s:b,s:n,s:n,s:n,s:n,s:n,s:b}", "made", made, "local", false, "repository",
                     false, "claims", "failed", "inconsistent", "bytes", "cluster", "own", true);
}

static void add_local(json_t *rows, const char *made)
{
    size_t at = 0;

    while (at < json_array_size(rows) && !jpath_is(json_array_get(rows, at), "made", made))
        at++;
    if (at == json_array_size(rows)) {
        for (at = 0; strcmp(jpath_text(json_array_get(rows, at), "made"), made) > 0;)
            at++;
        json_array_insert_new(rows, at, new_row(made));
    }
    json_object_set_new(json_array_get(rows, at), "local", json_true());
}

/* This host's backups are listed even if the repository cannot be read. */
static int list_backups(const struct call *call, struct err *err)
{
    json_auto_t *status = backup_repository_status(call), *local = NULL, *remote = NULL, *rows = json_array();

    if (backup_repository_ask(call, json_pack("{s:s}", "query", "local"), &local, err))
        return err->code;
    int code = status || call->cfg.executor.backup_repository[0]
                   ? backup_repository_ask(call, json_pack("{s:s}", "query", "backups"), &remote, err)
                   : 0;
    json_each (backup, json_object_get(remote, "backups")) {
        json_t *row = new_row("");
        json_object_update_existing(row, backup);
        json_object_set_new(row, "repository", json_true());
        json_object_set(row, "only_volumes", json_object_get(backup, "only-volumes"));
        json_array_append_new(rows, row);
    }
    json_each (backup, json_object_get(local, "backups"))
        add_local(rows, jpath_text(backup, "made"));
    if (code && err->reason.kind == REASON_NO_BACKUPS) {
        (void)fprintf(stderr, "kpeer: %s; %s\n", err->text, err->hint);
        code = 0;
    }
    int written = print_table(call, &backups_table, rows, err);
    return code ? code : written;
}

int backup_repository_list(struct call *call, struct err *err)
{
    const char *what = call->arg_count ? call->args[0] : NULL;
    char made[BACKUP_NAME_BYTES];
    json_auto_t *answer = NULL;

    if (what && !migration_is_claim(what) && !backup_name_parse(what, made))
        return err_set(err, KPEER_EINVAL, "--list takes a backup or NAMESPACE/CLAIM, not \"%.100s\"", what);
    if (operate_need_root(call, err))
        return err->code;
    if (!what)
        return list_backups(call, err);
    json_t *request = migration_is_claim(what) ? json_pack("{s:s,s:s}", "query", "versions", "claim", what)
                                               : json_pack("{s:s,s:s}", "query", "contents", "made", made);
    return backup_repository_ask(call, request, &answer, err)
               ? err->code
               : print_table(call, &claims_table, json_object_get(answer, "claims"), err);
}
