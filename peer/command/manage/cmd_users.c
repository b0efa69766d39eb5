/* `kpeer users`. A change goes to the register (peer/base/users.h) first, and then to Kubernetes. */
#include <sodium.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/base/users.h"
#include "peer/command/base/kubeconfig.h"
#include "peer/command/base/local.h"
#include "peer/command/base/operate.h"
#include "peer/command/hosts/config_set.h"
#include "peer/config/config_value.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"
#include "protocol/wire/field.h"
#include "protocol/wire/settings.h"

enum { ANSWER_MS = 25000, NAME_LENGTH = 40, NAMESPACE_LENGTH = 63, MS_PER_S = 1000 };
enum { SHORTEST_S = 600, LONGEST_S = 3650 * 86400 }; /* Kubernetes sets the lower limit */

struct users {
    struct call *call;
    json_t *admin, *agent, *answer;
    const char *settings; /* in `agent` */
};

static void close_users(struct users *u)
{
    json_decref(u->admin);
    json_decref(u->agent);
    json_decref(u->answer);
}
#define cleanup_users __attribute__((cleanup(close_users)))

static int read_register(struct users *u, struct err *err)
{
    if (operate_need_root(u->call, err) || command_ask(u->call, "settings", NULL, ANSWER_MS, &u->agent, err))
        return err->code;
    u->settings = jpath_text(u->agent, "cluster.text");
    return u->call->cfg.dry_run ? err_set(err, KPEER_EINVAL, "users has no dry run: unset dry_run") : 0;
}

static bool is_registered(const struct users *u, const char *name)
{
    return settings_find(u->settings, TEXTF(USERS_PREFIX "%s", name), &(struct settings_line){0});
}

/* Releases `order`, and sets u->answer. */
static int run_order(struct users *u, json_t *order, struct err *err)
{
    cleanup_free char *text = json_dumps(order, JSON_COMPACT);
    cleanup_step struct step_result res = {0};

    json_decref(order);
    if (!text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (!u->admin && kubeconfig_fetch(u->call, &u->admin, err))
        return err->code;
    const struct executor_staging staging = {.kubeconfig = jpath_text(u->admin, "kubeconfig")};
    struct step step = {.kind = STEP_USERS, .blob = (const uint8_t *)text, .blob_bytes = strlen(text)};
    if (local_step(&u->call->cfg, &step, &staging, &res, err))
        return err->code;
    u->answer = json_loadb((const char *)res.blob, res.blob_bytes, 0, NULL);
    return u->answer ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}

static int print_users(struct users *u, const struct writer *out, struct err *err)
{
    static const char *const fields[] = {"name", "role", "namespace", "expires", "state", "account"};
    static const struct writer_column columns[] = {{"NAME", false},    {"ROLE", false},  {"NAMESPACE", false},
                                                   {"EXPIRES", false}, {"STATE", false}, {"ACCOUNT", true}};

    if (run_order(u, json_pack("{s:s}", "verb", "list"), err))
        return err->code;
    json_t *users = json_object_get(u->answer, "users");
    for (struct settings_line line = {.rest = u->settings}; settings_next(&line);) {
        const char *name = text_after(line.key, USERS_PREFIX);
        bool is_lost = name && field_name(name);

        json_each_while (item, users, is_lost)
            is_lost = !jpath_is(item, "name", name);
        if (is_lost)
            json_array_append_new(users, json_pack("{s:s,s:s}", "name", name, "state", "lost"));
    }
    if (writer_is_data(out))
        return writer_value(out, u->answer, err);
    size_t rows = json_array_size(users), width = COUNT_OF(fields);
    cleanup_free struct writer_cell *cells = calloc(rows + 1, width * sizeof *cells);
    for (size_t i = 0; cells && i < rows * width; i++)
        writer_safe(cells[i].text, sizeof cells[i].text,
                    jpath_text(json_array_get(users, i / width), fields[i % width]));
    return cells ? writer_table(out, columns, width, cells, rows, err)
                 : err_set(err, KPEER_ENOMEM, "out of memory");
}

int cmd_users_list(struct call *call, struct err *err)
{
    cleanup_users struct users u = {.call = call};

    return read_register(&u, err) ? err->code : print_users(&u, &call->out, err);
}

void cmd_users_review(struct call *call)
{
    cleanup_users struct users u = {.call = call};
    struct err err = {0};

    if (read_register(&u, &err) || !strstr(u.settings, USERS_REGISTER))
        return;
    (void)fputs("A removal that only the lost hosts knew of is undone. Check who has access:\n", stderr);
    if (print_users(&u, &(struct writer){.to = stderr}, &err))
        (void)fputs("  sudo kpeer users\n", stderr);
}

static int check_name(const char *what, const char *name, size_t limit, struct err *err)
{
    if (field_name(name) && !strchr(name, '.') && strlen(name) <= limit)
        return 0;
    err_set(err, KPEER_EINVAL, "invalid %s name \"%.70s\"", what, name);
    return err_hint(err, "use up to %zu lowercase letters, digits and inner hyphens", limit);
}

static int check_grant(const char *role, const char *space, struct err *err)
{
    if (!role || !text_is_one_of(role, (const char *const[]){"view", "edit", "admin", NULL}))
        return err_set(err, KPEER_EINVAL, "users add needs --role view, --role edit or --role admin");
    if (space && strcmp(role, "view") != 0 && (text_after(space, "kube-") || text_after(space, "kpeer-"))) {
        err_set(err, KPEER_EREFUSED, "write access to the namespace %.70s can control the whole cluster",
                space);
        return err_hint(err, "choose another namespace, or omit --namespace to grant that");
    }
    return space ? check_name("namespace", space, NAMESPACE_LENGTH, err) : 0;
}

static int read_lifetime(const char *text, json_int_t *seconds, struct err *err)
{
    uint64_t ms = 0;

    *seconds = config_long_duration(text ? text : "90d", &ms, NULL) ? 0 : (json_int_t)(ms / MS_PER_S);
    if (*seconds < SHORTEST_S || *seconds > LONGEST_S || (text && strchr(text, 'M'))) /* meant as months */
        return err_set(err, KPEER_EINVAL, "--expires must be a duration from 10m to 3650d, such as 90d");
    return 0;
}

static int print_grant(const struct users *u, const char *role, const char *space, struct err *err)
{
    const char *name = u->call->args[1], *fix = jpath_text(u->answer, "unconfined");
    bool writes = strcmp(role, "view") != 0;

    if (kubeconfig_print_for(u->call, u->admin, name, space, jpath_text(u->answer, "token"), err))
        return err->code;
    (void)fprintf(stderr, "%s has the role %s in %s until %s\n", name, role, space ? space : "all namespaces",
                  jpath_text(u->answer, "expires"));
    if (writes && !space)
        (void)fprintf(stderr, "kpeer: warning: without --namespace, %s can become root on every host\n",
                      name);
    if (writes && space && *fix)
        (void)fprintf(stderr,
                      "kpeer: warning: %s does not enforce Pod Security, so %s can become root on every "
                      "host\n  try: %s\n",
                      space, name, fix);
    return 0;
}

static int add_user(struct call *call, struct err *err)
{
    cleanup_users struct users u = {.call = call};
    const char *name = call->args[1], *role = command_flag(call, "role"),
               *space = command_flag(call, "namespace");
    const char *id = TEXTF("%0*x", USERS_ID_DIGITS, randombytes_random());
    json_int_t seconds = 0;

    for (size_t i = 0; i < call->own_count; i++)
        if (call->own[i].value != command_flag(call, call->own[i].name))
            return err_set(err, KPEER_EINVAL, "give --%s only once", call->own[i].name);
    if (check_name("user", name, NAME_LENGTH, err) || check_grant(role, space, err) ||
        read_lifetime(command_flag(call, "expires"), &seconds, err) || read_register(&u, err))
        return err->code;
    if (is_registered(&u, name)) {
        err_set(err, KPEER_EREFUSED, "the user %s already exists", name);
        return err_hint(err, "to replace its kubeconfig, first: `sudo kpeer users remove %s`",
                        HINT_WORD(name));
    }
    if (config_set_edits(call, TEXTF("+" USERS_REGISTER "=1\n+" USERS_PREFIX "%s=%s\n", name, id), err))
        return err->code;
    json_t *order = json_pack("{s:s,s:s,s:s++,s:s,s:s*,s:I}", "verb", "add", "name", name, "account", name,
                              ".", id, "role", role, "namespace", space, "seconds", seconds);
    if (run_order(&u, order, err) == 0 && print_grant(&u, role, space, err) == 0)
        return 0;
    (void)config_set_edits(call, TEXTF("-" USERS_PREFIX "%s=\n", name), &(struct err){0});
    return err_wrap(err, "cannot add the user %s", name);
}

static int remove_user(struct call *call, struct err *err)
{
    cleanup_users struct users u = {.call = call};
    const char *name = call->args[1];

    if (check_name("user", name, NAME_LENGTH, err) || read_register(&u, err) ||
        config_set_edits(call, TEXTF("-" USERS_PREFIX "%s=\n", name), err))
        return err->code;
    if (run_order(&u, json_pack("{s:s,s:s}", "verb", "remove", "name", name), err))
        return err_wrap(err, "the removal is recorded, but %s may still have access", name);
    if (!is_registered(&u, name) && !json_object_get(u.answer, "found")) {
        err_set(err, KPEER_ENOTFOUND, "there is no user %s", name);
        return err_hint(err, "to list the users: `sudo kpeer users`");
    }
    if (writer_is_data(&call->out))
        return writer_value_new(&call->out, json_pack("{s:s}", "removed", name), err);
    (void)fprintf(call->out.to,
                  "Removed %s. The kubeconfig stops working within 10 seconds.\nPods, tokens and other "
                  "objects that this user created remain.\n",
                  name);
    return 0;
}

const struct command cmd_users[] = {
    {.name = "users add",
     .summary = "create a user, and print its kubeconfig",
     .run = add_user,
     .args = "NAME",
     .min_args = 1,
     .max_args = 1,
     .flags = FLAGS({"role", "ROLE", "view, edit or admin (required)"},
                    {"namespace", "NAME", "only in this namespace, which is created if it is missing"},
                    {"expires", "DURATION", "how long the kubeconfig works (90d)"}),
     .example = "  sudo kpeer users add alice --role edit --namespace shop > alice.conf"},
    {.name = "users remove",
     .summary = "revoke a user's kubeconfig",
     .run = remove_user,
     .args = "NAME",
     .min_args = 1,
     .max_args = 1,
     .example = "  sudo kpeer users remove alice"},
    {0},
};
