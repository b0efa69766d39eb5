/* kpeer reboot and kpeer poweroff. */
#include "peer/base/text.h"
#include "peer/command/base/operate.h"
#include "peer/command/base/unmanaged.h"

#define NAMES_BYTES ((size_t)COMMAND_REBOOT_ARGS * STEP_NAME_BYTES)

static bool is_reboot(const struct operating *op)
{
    return op->order.kind == OPERATION_REBOOT;
}

/* The hosts that take part, in their order; `shows` also prints them. */
static json_t *list_hosts(const struct operating *op, bool shows)
{
    const json_t *all = json_object_get(op->plan, "hosts");
    json_t *hosts = json_array();

    json_each (host, all) {
        const char *name = jpath_text(host, "name"), *role = jpath_text(host, "role");

        if (jpath_flag(host, "skipped") && !jpath_flag(host, "finished"))
            continue;
        json_array_append_new(hosts,
                              json_pack("{s:s, s:s, s:s, s:O}", "name", name, "id", jpath_text(host, "id"),
                                        "role", role, "needed", json_object_get(host, "needed")));
        if (shows && json_array_size(hosts) == 1 && op->order.options & OPTION_DRY_RUN)
            operate_say(op, is_reboot(op) ? "would drain and reboot, one at a time:" : "would switch off:");
        if (shows)
            operate_say(op, TEXTF("%2zu. %s (%s%s)", json_array_size(hosts), name, role,
                                  jpath_flag(host, "self") ? ", this host" : ""));
    }
    return hosts;
}

static bool has_same_names(const struct operating *op)
{
    uint8_t running[STEP_BLOB_MAX];
    size_t bytes = operate_data(op, running);

    return bytes == op->order.data_bytes && memcmp(running, op->order.data, bytes) == 0;
}

/* Writes each argument with its NUL, as operation_reboot.c expects. */
static int encode_names(const struct call *call, uint8_t out[static NAMES_BYTES], size_t *bytes,
                        struct err *err)
{
    size_t used = 0;

    for (int i = 0; i < call->arg_count; i++) {
        size_t size = strlen(call->args[i]) + 1;

        if (size == 1 || size > STEP_NAME_BYTES) {
            err_set(err, KPEER_EINVAL, "reboot: \"%.40s\" is not a host's name or ID", call->args[i]);
            return err_hint(err, "to list the hosts: `sudo kpeer members`");
        }
        memcpy(out + used, call->args[i], size);
        used += size;
    }
    *bytes = used;
    return 0;
}

static int confirm_hosts(struct operating *op, struct err *err)
{
    json_auto_t *hosts = list_hosts(op, true);

    operate_show_notes(op);
    unmanaged_warn(op->call, is_reboot(op) ? "drain and reboot them yourself" : "switch them off yourself");
    *(size_t *)op->ctx = strlen(jpath_text(op->plan, "notes"));
    if (!(op->order.options & OPTION_ASK) || !json_array_size(hosts))
        return 0;
    return command_confirm(op->call,
                           is_reboot(op) ? "Drain and reboot these hosts, one at a time?"
                                         : "Stop all pods and switch these hosts off?",
                           "nothing was changed", "add --yes", err);
}

static int run_power(struct call *call, enum operation_kind kind, struct err *err)
{
    bool dry_run = command_flag(call, "dry-run");
    size_t shown_bytes = 0; /* of the notes */
    uint8_t names[NAMES_BYTES];
    cleanup_operating struct operating op = {call,
                                             {.kind = kind, .options = operate_options(call), .data = names},
                                             .review = confirm_hosts,
                                             .is_same = has_same_names,
                                             .ctx = &shown_bytes};

    if (encode_names(call, names, &op.order.data_bytes, err))
        return err->code;
    /* With names, the plan waits for confirm_hosts even with --yes: see refuse_unnamed_hosts. */
    if (!dry_run && (call->arg_count || !command_flag(call, "yes")))
        op.order.options |= OPTION_ASK;
    if (command_duration(call, "timeout", &op.order.timeout_ms, err) || operate_need_root(call, err) ||
        operate_run(&op, err))
        return err->code;
    json_auto_t *hosts = list_hosts(&op, false);
    if (writer_is_data(&call->out))
        return writer_value_new(&call->out,
                                json_pack("{s:O, s:b, s:s}", "hosts", hosts, "dry_run", dry_run, "message",
                                          jpath_text(op.plan, "notes")),
                                err);
    if (!is_reboot(&op) && strlen(jpath_text(op.plan, "notes")) > shown_bytes)
        operate_show_notes(&op);
    operate_say(&op, !json_array_size(hosts) ? "no host needs a reboot"
                     : dry_run               ? "nothing was changed; repeat it without --dry-run"
                     : !is_reboot(&op) ? "the hosts switch off in a few seconds; switch them on in any order"
                     : jpath_is(op.plan, "state", "finished")
                         ? "all these hosts have rebooted"
                         : "this host reboots in a few seconds, and is uncordoned when it is ready");
    return 0;
}

int cmd_reboot(struct call *call, struct err *err)
{
    return run_power(call, OPERATION_REBOOT, err);
}

int cmd_poweroff(struct call *call, struct err *err)
{
    return run_power(call, OPERATION_POWEROFF, err);
}
