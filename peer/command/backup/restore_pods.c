#include "peer/command/backup/restore_pods.h"

#include "peer/base/jpath.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/base/progress.h"
#include "protocol/base/hint.h"

#define START_MS  120000
#define POLL_MS   2000
#define LINES_MAX 10

static void print_unready(struct progress *progress, const json_t *unready)
{
    const json_t *first = json_array_get(unready, 0);

    json_each_while (item, unready, item_index < LINES_MAX)
        progress_say(progress, TINT_WARN, "not ready: %s in %s: %s", jpath_text(item, "name"),
                     jpath_text(item, "namespace"), jpath_text(item, "reason"));
    if (json_array_size(unready) > LINES_MAX)
        progress_say(progress, TINT_WARN, "not ready: %zu more", json_array_size(unready) - LINES_MAX);
    if (first)
        progress_say(progress, TINT_NONE, "to see why: kubectl -n %s describe %s",
                     HINT_WORD(jpath_text(first, "namespace")), HINT_WORD(jpath_text(first, "name")));
}

json_t *restore_pods_await(struct call *call, json_t *scope)
{
    struct progress progress = {.out = &call->out};
    long long until_ms = progress_now_ms() + START_MS;
    json_t *pods = NULL;
    struct err why = {0};

    command_stop_by_signals();
    for (int round = 0;; round++) {
        json_t *request = json_pack("{s:s,s:O}", "query", "readiness", "scope", scope);
        json_t *answer = NULL;
        if (backup_repository_ask(call, request, &answer, &why) == 0) {
            json_decref(pods);
            pods = answer;
            json_object_set_new(pods, "ready", json_boolean(!jpath_at(pods, "unready.0")));
        }
        if (jpath_flag(pods, "ready") || why.code == KPEER_EREFUSED || command_stopped() ||
            progress_now_ms() >= until_ms)
            break;
        if (round == 0)
            progress_say(&progress, TINT_DIM, "waiting up to two minutes for the pods to be ready");
        command_pause(POLL_MS);
    }
    print_unready(&progress, json_object_get(pods, "unready"));
    if (pods)
        return pods;
    progress_say(&progress, TINT_WARN, "cannot check the pods: %s", why.text);
    return json_pack("{s:b,s:[],s:[]}", "ready", false, "unready", "unused");
}

void restore_pods_report(const json_t *pods, json_t *output)
{
    json_object_set(output, "pods_ready", json_object_get(pods, "ready"));
    json_object_set(output, "unready", json_object_get(pods, "unready"));
}
