#include "peer/command/rollout.h"

#include <string.h>

#include "peer/command/awaited.h"

#define ANSWER_MS     5000
#define BACKUP_TRIES  30 /* the hourly backup may be running */
#define BACKUP_GAP_MS 2000

void rollout_fini(struct rollout *r)
{
    json_decref(r->cluster);
    json_decref(r->hosts);
    *r = (struct rollout){.call = r->call};
}

int rollout_list(struct rollout *r, struct err *err)
{
    json_auto_t *answer = NULL;
    int code = command_ask(r->call, "members", NULL, ANSWER_MS, &answer, err);
    const json_t *members = json_object_get(answer, "members");

    if (code)
        return code;
    rollout_fini(r);
    r->cluster = json_incref(json_object_get(answer, "cluster"));
    r->hosts = json_array();
    for (size_t i = 0; json_is_object(r->cluster) && i < json_array_size(members); i++) {
        json_t *m = json_array_get(members, i);
        bool is_master = strcmp(writer_text(m, "role"), "master") == 0;

        if (strcmp(writer_text(m, "state"), "left") != 0 &&
            strcmp(writer_text(m, "cluster"), writer_text(r->cluster, "id")) == 0)
            json_array_insert(r->hosts, is_master ? r->masters++ : json_array_size(r->hosts), m);
    }
    if (r->masters)
        return 0;
    err_set(err, KPEER_ESTATE, "there is no cluster yet");
    return err_hint(err, "`sudo kpeer up`");
}

bool rollout_is_alive(const json_t *host)
{
    return strcmp(writer_text(host, "state"), "alive") == 0;
}

int rollout_need_all(const struct rollout *r, struct err *err)
{
    for (size_t i = 0; i < json_array_size(r->hosts); i++) {
        if (rollout_is_alive(json_array_get(r->hosts, i)))
            continue;
        err_set(err, KPEER_ESTATE, "%s does not respond", writer_text(json_array_get(r->hosts, i), "name"));
        return err_hint(err, "switch it on, or remove it: `sudo kpeer evict HOST`; " ROLLOUT_AGAIN);
    }
    return 0;
}

int rollout_ask(const struct rollout *r, const json_t *host, const char *task, uint32_t timeout_ms,
                json_t **answer, struct err *err)
{
    json_auto_t *unused = NULL;
    int code = awaited_ask(
        r->call, "configure", json_pack("{s:s, s:s}", "member", writer_text(host, "id"), "task", task),
        &(struct awaited_step){.name = "upgrade", .timeout_ms = timeout_ms}, answer ? answer : &unused, err);

    return code ? err_wrap(err, "%s", writer_text(host, "name")) : 0;
}

int rollout_take_backup(const struct rollout *r, struct err *err)
{
    int code = KPEER_ESTATE;

    rollout_say(r, NULL, "taking a backup");
    for (int i = 0; code == KPEER_ESTATE && i < BACKUP_TRIES; i++) {
        json_auto_t *answer = NULL;

        command_pause(i ? BACKUP_GAP_MS : 0);
        code = awaited_ask(r->call, "backup", json_pack("{s:b}", "key", false),
                           &(struct awaited_step){.name = "backup", .timeout_ms = ROLLOUT_HOST_MS}, &answer,
                           err);
    }
    return code ? err_wrap(err, "the backup failed") : 0;
}

void rollout_say(const struct rollout *r, const json_t *host, const char *text)
{
    if (!writer_is_data(&r->call->out))
        fprintf(r->call->out.to, "%s%s%s\n", host ? writer_text(host, "name") : "", host ? ": " : "", text);
    fflush(r->call->out.to);
}
