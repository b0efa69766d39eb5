/* Every kind of call between members. docs/dev/protocol.md describes them. */
#include "protocol/node/main/main_state.h"

/* A newer kpeer may append arguments, which are skipped. */
#define ARGUMENTS(fields) SCHEMA(rpc, fields, .fields_max = 32)
#define NO_ARGUMENTS                                                                                         \
    {                                                                                                        \
        .fields_max = 32                                                                                     \
    }

static const struct schema_field task[] = {SCHEMA_FIELD(rpc, task, .schema = &task_order_schema)};
static const struct schema_field operation[] = {
    SCHEMA_FIELD(rpc, operation, .schema = &operation_order_schema)};
static const struct schema_field volumes[] = {SCHEMA_FIELD(rpc, recheck)};
static const struct schema_field timeout[] = {SCHEMA_FIELD(rpc, timeout_ms)};
static const struct schema_field backup[] = {SCHEMA_FIELD(rpc, plan)};
static const struct schema_field share[] = {SCHEMA_FIELD(rpc, box)};
static const struct schema_field masters[] = {SCHEMA_FIELD(rpc, wanted, .max = MASTERS_WANTED_MAX)};
static const struct schema_field member[] = {SCHEMA_FIELD(rpc, member.b)};
static const struct schema_field edits[] = {SCHEMA_BLOB(rpc, edits.text, edits.bytes, SETTINGS_BYTES)};
static const struct schema_field new_pod[] = {SCHEMA_FIELD(rpc, new_pod.phase),
                                              SCHEMA_FIELD(rpc, new_pod.host)};
static const struct schema_field promote[] = {
    SCHEMA_FIELD(rpc, promote.backup.made_s, .max = UINT32_MAX),
    SCHEMA_FIELD(rpc, promote.backup.bytes, .max = (uint64_t)1 << 40),
    SCHEMA_FIELD(rpc, promote.backup.digest),
    SCHEMA_PACKED(rpc, promote.key, promote.key_bytes),
};

const struct rpc_method rpc_methods[RPC_KINDS] = {
    [RPC_TASK] = {ARGUMENTS(task), task_serve, operation_task_reply},
    [RPC_OPERATION] = {ARGUMENTS(operation), operation_serve, operation_reply},
    [RPC_VOLUMES] = {ARGUMENTS(volumes), volumes_serve, volumes_reply},
    [RPC_KUBECONFIG] = {NO_ARGUMENTS, serve_kubeconfig_call, serve_kubeconfig_reply},
    [RPC_VERIFY] = {ARGUMENTS(timeout), verify_serve, test_calls_reply},
    [RPC_VERIFY_HOST] = {ARGUMENTS(timeout), verify_serve_host, NULL},
    [RPC_SHARE] = {ARGUMENTS(share), unseal_serve, unseal_reply},
    [RPC_MASTERS] = {ARGUMENTS(masters), masters_serve_wanted, forward_reply},
    [RPC_PROMOTE] = {ARGUMENTS(promote), masters_serve_promote, masters_plan_reply},
    [RPC_MASTERS_MISSING] = {NO_ARGUMENTS, masters_word_serve, masters_word_reply},
    [RPC_ROTATE] = {NO_ARGUMENTS, masters_errand_serve, forward_reply},
    [RPC_EVICT] = {ARGUMENTS(member), masters_errand_serve, forward_reply},
    [RPC_FORGET] = {ARGUMENTS(member), masters_errand_serve, forward_reply},
    [RPC_BACKUP] = {SCHEMA(rpc, backup, .fields_min = -1, .fields_max = 32), masters_errand_serve,
                    repository_take_reply},
    [RPC_IMAGES] = {NO_ARGUMENTS, images_serve, NULL},
    [RPC_SETTINGS] = {ARGUMENTS(edits), settings_serve, settings_reply},
    [RPC_NEW_POD] = {ARGUMENTS(new_pod), new_pod_serve, test_calls_reply},
    [RPC_BACKUP_STATUS] = {NO_ARGUMENTS, repository_serve_status, repository_take_status},
};
