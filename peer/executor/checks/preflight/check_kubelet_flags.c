/*
 * Flags that the kubelet is started with. One that this version does not know, written for an earlier one,
 * ends it as soon as it starts. Whether it knows them it is asked itself.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/system/look.h"
#include "peer/executor/base/system/mend.h"
#include "peer/executor/base/system/unit.h"
#include "peer/executor/base/system/unit_command.h"
#include "peer/executor/checks/preflight/check.h"
#include "peer/executor/checks/preflight/host.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/host/node/kubelet_hooks.h"
#include "peer/executor/kube/last_words.h"
#include "protocol/base/mem.h"

#define ROUNDS    12 /* it names one flag at a time */
#define WORD_NAME 64

/* Each kubelet knows those of kubeadm's own drop-in; its file of flags it writes anew when this host joins.
 */
static void read_flags(const struct exec_ctx *ctx, bool member, struct unit_command *c)
{
    static const char *const known[] = {"--bootstrap-kubeconfig=", "--kubeconfig=", "--config="};
    size_t kept = 0;

    unit_command_kubelet(ctx, c);
    for (size_t i = 0; i < c->count; i++) {
        bool drop = !member && strcmp(c->words[i].file, UNIT_KUBEADM_FLAGS) == 0;

        drop = drop || strcmp(c->words[i].file, KUBELET_HOOK_FLAGS) == 0;
        for (size_t k = 0; k < COUNT_OF(known); k++)
            drop = drop || strncmp(c->words[i].text, known[k], strlen(known[k])) == 0;
        if (!drop)
            c->words[kept++] = c->words[i];
    }
    c->count = kept;
}

/* 0: it takes them all; KPEER_EIO: it does not, `said` is why. It reads all flags before it tells its
 * version, and nothing else. */
static int ask_kubelet(struct exec_ctx *ctx, const struct unit_command *c, char said[static LAST_WORDS_BYTES])
{
    const char *argv[UNIT_WORDS_MAX + 3] = {""};
    cleanup_result struct spawn_result res = {0};
    int code;

    for (size_t i = 0; i < c->count; i++)
        argv[i + 1] = c->words[i].text;
    argv[c->count + 1] = "--version";
    code = mend_run(ctx, TOOL_KUBELET, argv, true, &res, NULL);
    said[0] = '\0';
    if (code == KPEER_EIO && res.errout)
        last_words_of(res.errout, said);
    return code;
}

/* Which word a refusal is about; c->count: none of them. */
static size_t find_refused(const struct unit_command *c, const char *said)
{
    char name[WORD_NAME];

    for (size_t i = 0; i < c->count; i++) {
        const char *word = c->words[i].text, *at;
        size_t n = strcspn(word, "=");

        if (n == 0 || n >= sizeof(name))
            continue;
        memcpy(name, word, n);
        name[n] = '\0';
        at = strstr(said, name);
        if (at && at[n] != '-' && !isalnum((unsigned char)at[n]) && (at == said || strchr(" \"", at[-1])))
            return i;
    }
    return c->count;
}

static void tell_refused(struct check_run *s, const char *file, const char *names, const char *said)
{
    char next[ERR_HINT_BYTES];

    if (names[0]) {
        text_format(next, sizeof(next), "remove %.60s from %.80s", names, file);
        check_tell_red(s, s->replaces_kubernetes, next, "the kubelet refuses %.60s", names);
    } else {
        check_tell_red(s, s->replaces_kubernetes,
                       check_repair_or(s, "see what the kubelet is started with: `systemctl cat kubelet`"),
                       "the kubelet refuses its flags: %s", said);
    }
}

/* What somebody else than kubeadm gives the kubelet; text NULL: nothing. */
static struct unit_word value_of(const struct unit_command *c, const char *name)
{
    struct unit_word word = unit_command_value(c, name);

    return word.text && strcmp(word.file, UNIT_KUBEADM_FLAGS) != 0 ? word : (struct unit_word){0};
}

/* kpeer gives the runtime that driver, except on an adopted host. */
static bool runtime_uses_systemd(struct check_run *s)
{
    const char *driver = "";

    if (!s->ctx->cfg->is_adopted)
        return unit_systemd(s->ctx);
    (void)kubeadm_cgroup_driver(s->ctx, &driver, &(struct err){0});
    return strcmp(driver, "systemd") == 0;
}

/* A flag that it knows may still be wrong here, and wins over what kubeadm tells it. */
static bool find_wrong(struct check_run *s, const struct unit_command *c)
{
    struct unit_word socket = value_of(c, "--container-runtime-endpoint");
    struct unit_word driver = value_of(c, "--cgroup-driver"), name = value_of(c, "--hostname-override");
    char next[ERR_HINT_BYTES];

    if (socket.text && strncmp(socket.text, "unix://", 7) == 0)
        socket.text += 7;
    if (socket.text && socket.text[0] == '/' && look_runtime(s->ctx) && !files_exists(s->ctx, socket.text)) {
        text_format(next, sizeof(next), "remove --container-runtime-endpoint from %.80s", socket.file);
        check_tell(s, FINDING_RED, next, "the kubelet is set to use %.50s, which does not exist",
                   socket.text);
    } else if (driver.text && strcmp(driver.text, "systemd") != 0 && runtime_uses_systemd(s)) {
        text_format(next, sizeof(next), "remove --cgroup-driver from %.80s", driver.file);
        check_tell(s, FINDING_RED, next,
                   "the kubelet is set to use the cgroup driver %.12s, the runtime systemd's", driver.text);
    } else if (name.text && !s->member && strcmp(name.text, s->facts->hostname) != 0) {
        text_format(next, sizeof(next), "remove --hostname-override from %.80s", name.file);
        check_tell(s, FINDING_WARN, next, "the kubelet is set to call this host %.40s", name.text);
    } else {
        return false;
    }
    return true;
}

/* Asks again without each flag that was refused, to name all of them that are in one file. */
static bool find_unknown(struct check_run *s, struct unit_command *c)
{
    char said[LAST_WORDS_BYTES], names[104] = "";
    const char *file = "";
    int code = ask_kubelet(s->ctx, c, said);

    if (code == 0)
        return false;
    for (int round = 0; code == KPEER_EIO && round < ROUNDS; round++) {
        size_t at = find_refused(c, said);

        if (at == c->count || (file[0] && strcmp(file, c->words[at].file) != 0))
            break;
        file = c->words[at].file;
        text_append(names, sizeof(names), " ", "%.*s", (int)strcspn(c->words[at].text, "="),
                    c->words[at].text);
        memmove(&c->words[at], &c->words[at + 1], (--c->count - at) * sizeof(c->words[0]));
        code = ask_kubelet(s->ctx, c, said);
    }
    if (code == 0 || code == KPEER_EIO)
        tell_refused(s, file, names, said);
    return true;
}

static void look_flags(struct check_run *s)
{
    struct unit_command c;

    read_flags(s->ctx, s->member, &c);
    if (c.count && !find_unknown(s, &c) && !find_wrong(s, &c))
        check_tell(s, FINDING_GREEN, "", "the kubelet knows its flags");
}

bool host_has_kubelet_flags(const struct exec_ctx *ctx)
{
    struct unit_command c;

    read_flags(ctx, false, &c);
    return c.count > 0;
}

int host_check_kubelet_flags(struct exec_ctx *ctx, struct err *err)
{
    struct unit_command c;
    struct finding found = {.level = FINDING_GREEN};
    struct check_run s = {.ctx = ctx, .findings = &found, .check = &check_kubelet_flags};

    read_flags(ctx, false, &c);
    if (!c.count || !find_unknown(&s, &c) || found.level != FINDING_RED)
        return 0;
    err_set(err, KPEER_EPREFLIGHT, "%s", found.detail);
    return err_hint(err, "%s", found.next);
}

const struct check check_kubelet_flags = {
    .name = "kubelet-flags",
    .why = "the kubelet could not start any pod",
    .look = look_flags,
};
