#include "protocol/wire/step.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/wire/field.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"
#include "protocol/wire/schema.h"

#define BACKUP_MAX  ((uint64_t)1 << 40)
#define FRAME_DEPTH 4
#define MINOR_MAX   9999
#define TTL_MAX_S   86400 /* kubeadm's own default; a joiner's token is far shorter */

static const struct {
    const char *word;
    uint32_t fields;
    uint32_t flags;
} kinds[STEP_KIND_COUNT] = {
    [STEP_NONE] = {"none", 0, 0},
#define STEP(kind, word, function, fields, flags) [kind] = {word, fields, flags},
#include "protocol/wire/steps.def"
#undef STEP
};

static bool is_wanted(const char *s)
{
    char form[STEP_VERSION_BYTES];
    return !*s || (wanted_normalise(s, form, sizeof form) && strcmp(form, s) == 0);
}

/* The values of each enum step_field, in the order in which a frame carries them. */
static const struct carried {
    uint32_t bit;
    bool (*ok)(const char *s); /* of a text, for step_check … */
    const char *wanted;        /* … and how it says so */
    struct schema_field field;
} carried[] = {
    {STEP_F_ROLE, .field = SCHEMA_FIELD(step, role, .max = STEP_ROLE_MASTER)},
    {STEP_F_NODE_NAME, field_name, "a lower-case host name (RFC 1123)", SCHEMA_FIELD(step, node_name)},
    {STEP_F_ADDRESS, field_address, "the address of a host", SCHEMA_FIELD(step, address)},
    {STEP_F_INTERFACE, field_interface, "the name of an interface", SCHEMA_FIELD(step, interface)},
    {STEP_F_ENDPOINT, field_endpoint, "ADDRESS:PORT", SCHEMA_FIELD(step, endpoint)},
    {STEP_F_POD_CIDR, field_cidr, "a network, ADDRESS/BITS", SCHEMA_FIELD(step, pod_cidr)},
    {STEP_F_SERVICE_CIDR, field_cidr, "a network, ADDRESS/BITS", SCHEMA_FIELD(step, service_cidr)},
    {STEP_F_VERSION, field_version, "a version such as v1.20.2", SCHEMA_FIELD(step, kubernetes_version)},
    {STEP_F_CA_HASH, field_hash, "sha256: and 64 hex digits", SCHEMA_FIELD(step, ca_hash)},
    {STEP_F_TOKEN, field_token, "a bootstrap token", SCHEMA_FIELD(step, token)},
    {STEP_F_POD_ADDRESS, field_address, "the address of a pod", SCHEMA_FIELD(step, pod_address)},
    {STEP_F_CLUSTER_ID, field_cluster_id, "32 hex digits", SCHEMA_FIELD(step, cluster_id)},
    {STEP_F_WANTED, is_wanted, "a version such as v1.20 or v1.20.2, or stable", SCHEMA_FIELD(step, wanted)},
    {STEP_F_FORCE, .field = SCHEMA_FIELD(step, force)},
    {STEP_F_FORMING, .field = SCHEMA_FIELD(step, is_forming)},
    {STEP_F_PASS, .field = SCHEMA_FIELD(step, pass, .max = PASS_BUILTIN)},
    {STEP_F_PASS, .field = SCHEMA_FIELD(step, has_backups)},
    {STEP_F_TTL, .field = SCHEMA_FIELD(step, ttl_s)},
    {STEP_F_MINOR, .field = SCHEMA_FIELD(step, minor)},
    {STEP_F_GROUP_KEY, .field = SCHEMA_FIELD(step, group_key)},
    {STEP_F_RECORD, .field = SCHEMA_BLOB(step, record, record_bytes, STEP_RECORD_MAX, .least = 1)},
    {STEP_F_BLOB, .field = SCHEMA_BLOB(step, blob, blob_bytes, STEP_BLOB_MAX, .least = 1)},
    {STEP_F_BACKUP, .field = SCHEMA_FIELD(step, backup.made_s, .max = UINT32_MAX)},
    {STEP_F_BACKUP, .field = SCHEMA_FIELD(step, backup.bytes, .max = BACKUP_MAX)},
    {STEP_F_BACKUP, .field = SCHEMA_FIELD(step, backup.digest)},
    {STEP_F_TASK, .field = SCHEMA_FIELD(step, task, .max = TASK_KIND_COUNT - 1)},
    {STEP_F_TASK, .field = SCHEMA_FIELD(step, boot)},
    {STEP_F_BACKUP_KEY, .field = SCHEMA_FIELD(step, backup_key)},
};

const char *step_word(enum step_kind kind)
{
    return (unsigned)kind < STEP_KIND_COUNT ? kinds[kind].word : "unknown";
}

const char *step_describe(const char *word)
{
    static const char *const descriptions[STEP_KIND_COUNT] = {
        [STEP_INSPECT] = "inspection",         [STEP_FIX] = "installation and repairs",
        [STEP_PREPARE] = "preparation",        [STEP_PROVE] = "Node verification",
        [STEP_REACH] = "the pod network test", [STEP_PREPARE_REST] = "the image download",
    };

    for (enum step_kind kind = 0; kind < STEP_KIND_COUNT; kind++)
        if (descriptions[kind] && strcmp(word, kinds[kind].word) == 0)
            return descriptions[kind];
    return word;
}

bool step_has(enum step_kind kind, enum step_flag flag)
{
    return (unsigned)kind < STEP_KIND_COUNT && (kinds[kind].flags & flag);
}

uint32_t step_fields(enum step_kind kind)
{
    return (unsigned)kind < STEP_KIND_COUNT ? kinds[kind].fields : 0;
}

enum step_family step_family(enum step_kind kind)
{
    static const enum step_family families[STEP_KIND_COUNT] = {
        [STEP_INSPECT] = STEP_FAMILY_HOST,
        [STEP_PREFLIGHT] = STEP_FAMILY_HOST,
        [STEP_FIX] = STEP_FAMILY_HOST,
        [STEP_RECHECK] = STEP_FAMILY_HOST,
        [STEP_UPGRADE_HOST] = STEP_FAMILY_HOST,
        [STEP_PROVE] = STEP_FAMILY_HEALTH,
        [STEP_HEALTH] = STEP_FAMILY_HEALTH,
        [STEP_REPAIR] = STEP_FAMILY_HEALTH,
        [STEP_IMAGES_SYNC] = STEP_FAMILY_HEALTH,
        [STEP_CA] = STEP_FAMILY_CREDENTIALS,
        [STEP_TOKEN_MINT] = STEP_FAMILY_CREDENTIALS,
        [STEP_CERTIFICATES] = STEP_FAMILY_CERTIFICATES,
        [STEP_RENEW] = STEP_FAMILY_CERTIFICATES,
        [STEP_FOLLOW] = STEP_FAMILY_CERTIFICATES,
        [STEP_APPS] = STEP_FAMILY_REPEAT,
        [STEP_FAILOVER] = STEP_FAMILY_REPEAT,
        [STEP_BACKUP] = STEP_FAMILY_BACKUP,
        [STEP_BACKUP_LOOK] = STEP_FAMILY_BACKUP,
        [STEP_BACKUP_OPEN] = STEP_FAMILY_BACKUP,
        [STEP_REBUILD_CHECK] = STEP_FAMILY_BACKUP,
        [STEP_ADOPT] = STEP_FAMILY_BACKUP,
        [STEP_ROLLBACK_STAGE] = STEP_FAMILY_BACKUP,
        [STEP_NAMESPACE_READ] = STEP_FAMILY_BACKUP,
    };

    return (unsigned)kind < STEP_KIND_COUNT ? families[kind] : STEP_FAMILY_NONE;
}

void step_trim(struct step *step)
{
    for (const struct carried *c = carried; c < carried + COUNT_OF(carried); c++)
        if (c->ok && !(step_fields(step->kind) & c->bit))
            memset((char *)step + c->field.at.offset, 0, c->field.at.size);
}

static int refuse_field(struct err *err, const struct step *step, const char *field, const char *wanted)
{
    return err_set(err, KPEER_EINVAL, "step %s: field %s is not %s", step_word(step->kind), field, wanted);
}

/* A first key has epoch 0 and is nothing to rotate to. */
static bool later_key(const uint8_t raw[static STEP_GROUP_KEY_BYTES])
{
    return !sodium_is_zero(raw, GROUP_KEY_BYTES) &&
           !sodium_is_zero(raw + GROUP_KEY_BYTES + GROUP_ID_BYTES, 4);
}

int step_check(const struct step *step, struct err *err)
{
    uint32_t fields = step_fields(step->kind);

    if (step->kind <= STEP_NONE || step->kind >= STEP_KIND_COUNT)
        return err_set(err, KPEER_EINVAL, "there is no step of kind %d", (int)step->kind);
    if (step->id == 0)
        return refuse_field(err, step, "id", "a number from 1");
    if (fields & STEP_F_ROLE && step->role != STEP_ROLE_WORKER && step->role != STEP_ROLE_MASTER)
        return refuse_field(err, step, "role", "a role");
    if (fields & STEP_F_TTL && (step->ttl_s == 0 || step->ttl_s > TTL_MAX_S))
        return refuse_field(err, step, "ttl_s", "from a second to a day");
    if (fields & STEP_F_MINOR && step->minor > MINOR_MAX)
        return refuse_field(err, step, "minor", "a minor version");
    if (fields & STEP_F_RECORD &&
        (!step->record || !step->record_bytes || step->record_bytes > STEP_RECORD_MAX))
        return refuse_field(err, step, "record", "a committed record");
    if (fields & STEP_F_BLOB && (!step->blob || !step->blob_bytes || step->blob_bytes > STEP_BLOB_MAX))
        return refuse_field(err, step, "blob", "a kubeconfig, a succession or a list");
    if (fields & STEP_F_GROUP_KEY && !later_key(step->group_key))
        return refuse_field(err, step, "group_key", "a later key of a group");
    if (fields & STEP_F_BACKUP && step->backup.bytes > BACKUP_MAX)
        return refuse_field(err, step, "backup", "a backup");
    if (fields & STEP_F_BACKUP_KEY && step->kind != STEP_ROLLBACK_STAGE &&
        step->kind != STEP_NAMESPACE_READ && sodium_is_zero(step->backup_key, sizeof step->backup_key))
        return refuse_field(err, step, "backup_key", "the key of a backup");
    for (const struct carried *c = carried; c < carried + COUNT_OF(carried); c++) {
        const char *value = (const char *)step + c->field.at.offset;

        if (fields & c->bit && c->ok && (!memchr(value, 0, c->field.at.size) || !c->ok(value)))
            return refuse_field(err, step, c->field.name, c->wanted);
    }
    return 0;
}

/* ---- frames ---- */

static uint32_t count_carried(enum step_kind kind)
{
    uint32_t count = 0;

    for (size_t i = 0; i < COUNT_OF(carried); i++)
        count += (step_fields(kind) & carried[i].bit) != 0;
    return count;
}

/* With `other_network`, a true follows them. */
static void put_carried(struct pack_writer *w, const void *value)
{
    const struct step *step = value;

    pack_put_array(w, count_carried(step->kind) + step->other_network);
    for (size_t i = 0; i < COUNT_OF(carried); i++)
        if (step_fields(step->kind) & carried[i].bit)
            schema_put_field(w, &carried[i].field, step);
    if (step->other_network)
        pack_put_bool(w, true);
}

static void read_carried(struct pack_reader *r, void *value)
{
    struct step *step = value;
    uint32_t count = count_carried(step->kind);

    step->other_network = pack_array(r, count, count + 1) > count;
    for (size_t i = 0; i < COUNT_OF(carried); i++)
        if (step_fields(step->kind) & carried[i].bit)
            schema_read_field(r, &carried[i].field, step);
    pack_field(r, "fields");
    if (step->other_network && !pack_bool(r))
        pack_fail(r, KPEER_EINVAL, "there is one too many");
}

static const struct schema_field step_frame[] = {
    SCHEMA_TYPE(STEP_FRAME_STEP),
    SCHEMA_FIELD(step, id, .min = 1),
    SCHEMA_FIELD(step, kind, .min = 1, .max = STEP_KIND_COUNT - 1),
    SCHEMA_FIELD(step, timeout_ms),
    SCHEMA_CUSTOM("fields", put_carried, read_carried),
};
static const struct schema step_schema = SCHEMA(step, step_frame, .depth = FRAME_DEPTH);

struct cancel {
    uint32_t id;
};
static const struct schema_field cancel_frame[] = {
    SCHEMA_TYPE(STEP_FRAME_CANCEL),
    SCHEMA_FIELD(cancel, id, .min = 1),
};
static const struct schema cancel_schema = SCHEMA(cancel, cancel_frame, .depth = FRAME_DEPTH);

static const struct schema_field progress_frame[] = {
    SCHEMA_TYPE(STEP_FRAME_PROGRESS),
    SCHEMA_FIELD(step_progress, id, .min = 1),
    SCHEMA_FIELD(step_progress, kind, .min = 1, .max = STEP_KIND_COUNT - 1),
    SCHEMA_FIELD(step_progress, phase),
    SCHEMA_FIELD(step_progress, line),
    SCHEMA_FIELD(step_progress, percent, .min = -1, .max = 100),
    SCHEMA_FIELD(step_progress, reason),
};
static const struct schema progress_schema = SCHEMA(step_progress, progress_frame, .depth = FRAME_DEPTH);

static const struct schema_field facts_fields[] = {
    SCHEMA_FIELD(facts, hostname), SCHEMA_FIELD(facts, machine_id), SCHEMA_FIELD(facts, product_uuid),
    SCHEMA_FIELD(facts, cpus),     SCHEMA_FIELD(facts, memory_mb),  SCHEMA_FIELD(facts, kubernetes_version),
    SCHEMA_FIELD(facts, runtime),  SCHEMA_FIELD(facts, os),
};
const struct schema facts_schema = SCHEMA(facts, facts_fields);

static const struct schema_field finding_fields[] = {
    SCHEMA_FIELD(finding, level, .max = FINDING_RED),
    SCHEMA_FIELD(finding, check),
    SCHEMA_FIELD(finding, detail),
    SCHEMA_FIELD(finding, next),
    SCHEMA_FIELD(finding, reason),
    SCHEMA_FIELD(finding, host),
};
static const struct schema finding_schema =
    SCHEMA(finding, finding_fields, .fields_min = 4, .fields_max = 16);

/* It is no field of facts_schema, because a profile cannot get more fields. Without facts it is 0. */
static void put_digest(struct pack_writer *w, const void *value)
{
    const struct step_result *result = value;

    pack_put_uint(w, result->host.have_facts ? result->host.facts.config_digest : 0);
}

static void read_digest(struct pack_reader *r, void *value)
{
    struct step_result *result = value;

    result->host.facts.config_digest = (uint32_t)pack_uint(r, result->host.have_facts ? UINT32_MAX : 0);
}

static const struct schema_field large_fields[] = {
    SCHEMA_FIELD(disk_volume, name),
    SCHEMA_FIELD(disk_volume, claim),
    SCHEMA_FIELD(disk_volume, used_bytes, .max = INT64_MAX),
};
static const struct schema large_schema = SCHEMA(disk_volume, large_fields);

static const struct schema_field host_fields[] = {
    SCHEMA_FIELD(step_result, host.facts, .schema = &facts_schema,
                 .present = SCHEMA_AT(step_result, host.have_facts)),
    SCHEMA_CUSTOM("config_digest", put_digest, read_digest),
};
static const struct schema_field health_fields[] = {
    SCHEMA_FIELD(step_result, health.pod_address, .valid = field_address, .optional = true),
    SCHEMA_FIELD(step_result, health.images, .max = STEP_IMAGES_STANDBY),
    SCHEMA_FIELD(step_result, health.disk.size_bytes, .max = INT64_MAX),
    SCHEMA_FIELD(step_result, health.disk.free_bytes, .max = INT64_MAX),
    SCHEMA_FIELD(step_result, health.disk.warning),
    SCHEMA_FIELD(step_result, health.needs_turn),
    SCHEMA_LIST(step_result, health.disk.largest, health.disk.largest_count, .schema = &large_schema),
    SCHEMA_FIELD(step_result, health.changed_s),
};
static const struct schema_field credentials_fields[] = {
    SCHEMA_FIELD(step_result, credentials.token, .valid = field_token, .optional = true),
    SCHEMA_FIELD(step_result, credentials.ca_hash, .valid = field_hash, .optional = true),
};
static const struct schema_field certificates_fields[] = {
    SCHEMA_FIELD(step_result, certificates.until_s, .max = UINT32_MAX),
    SCHEMA_FIELD(step_result, certificates.renew_s, .max = UINT32_MAX),
};
static const struct schema_field repeat_fields[] = {
    SCHEMA_FIELD(step_result, repeat.again_s),
    SCHEMA_FIELD(step_result, repeat.apps_left, .max = APPS_LEFT_RESERVATIONS),
    SCHEMA_FIELD(step_result, repeat.claims),
    SCHEMA_FIELD(step_result, repeat.has_local_claims),
};
static const struct schema_field backup_fields[] = {
    SCHEMA_FIELD(step_result, backup.made_s, .max = UINT32_MAX),
    SCHEMA_FIELD(step_result, backup.bytes, .max = BACKUP_MAX),
    SCHEMA_FIELD(step_result, backup.digest),
};
static const struct schema family_schemas[] = {
    [STEP_FAMILY_HOST] = SCHEMA(step_result, host_fields),
    [STEP_FAMILY_HEALTH] = SCHEMA(step_result, health_fields),
    [STEP_FAMILY_CREDENTIALS] = SCHEMA(step_result, credentials_fields),
    [STEP_FAMILY_CERTIFICATES] = SCHEMA(step_result, certificates_fields),
    [STEP_FAMILY_REPEAT] = SCHEMA(step_result, repeat_fields),
    [STEP_FAMILY_BACKUP] = SCHEMA(step_result, backup_fields),
};

static void put_family(struct pack_writer *w, const void *result)
{
    schema_put(w, &family_schemas[step_family(((const struct step_result *)result)->kind)], result);
}

static void read_family(struct pack_reader *r, void *result)
{
    schema_read(r, &family_schemas[step_family(((struct step_result *)result)->kind)], result);
}

static const struct schema_field result_frame[] = {
    SCHEMA_TYPE(STEP_FRAME_RESULT),
    SCHEMA_FIELD(step_result, id, .min = 1),
    SCHEMA_FIELD(step_result, kind, .min = 1, .max = STEP_KIND_COUNT - 1),
    SCHEMA_FIELD(step_result, code, .min = -64, .max = 0),
    SCHEMA_FIELD(step_result, text),
    SCHEMA_FIELD(step_result, hint),
    SCHEMA_FIELD(step_result, took_ms),
    SCHEMA_LIST(step_result, findings, finding_count, .schema = &finding_schema),
    SCHEMA_FIELD(step_result, network, .max = STEP_NETWORK_NONE),
    SCHEMA_FIELD(step_result, floating),
    SCHEMA_FIELD(step_result, manifests),
    SCHEMA_FIELD(step_result, reason.kind),
    SCHEMA_FIELD(step_result, reason.subject),
    SCHEMA_BLOB(step_result, blob, blob_bytes, STEP_BLOB_MAX),
    SCHEMA_CUSTOM("family", put_family, read_family),
};
static const struct schema result_schema = SCHEMA(step_result, result_frame, .depth = FRAME_DEPTH);

static int refuse_size(size_t n, struct err *err)
{
    return err_set(err, KPEER_ELIMIT, "a frame of %zu bytes is larger than %d", n, STEP_FRAME_MAX);
}

static int decode_frame(const struct schema *s, const uint8_t *bytes, size_t n, void *out, struct err *err)
{
    return n > STEP_FRAME_MAX ? refuse_size(n, err) : schema_decode(s, bytes, n, out, err);
}

int step_frame_type(const uint8_t *bytes, size_t n, enum step_frame *type, struct err *err)
{
    struct pack_reader r;
    uint64_t value;
    int code = n > STEP_FRAME_MAX ? refuse_size(n, err) : pack_open(&r, bytes, n, FRAME_DEPTH, err);

    if (code)
        return code;
    pack_array(&r, 2, 32);
    value = pack_uint(&r, STEP_FRAME_CONTENT);
    if (pack_bad(&r) || value < STEP_FRAME_STEP)
        return err_set(err, KPEER_EINVAL, "not a frame of a known type");
    *type = (enum step_frame)value;
    return 0;
}

int step_encode(const struct step *step, uint8_t **out, size_t *out_bytes, struct err *err)
{
    int code = step_check(step, err);

    return code ? code : schema_encode(&step_schema, step, STEP_FRAME_MAX, out, out_bytes, err);
}

int step_decode(const uint8_t *bytes, size_t n, struct step *step, struct err *err)
{
    return decode_frame(&step_schema, bytes, n, step, err);
}

int step_cancel_encode(uint32_t id, uint8_t **out, size_t *out_bytes, struct err *err)
{
    if (id == 0)
        return err_set(err, KPEER_EINVAL, "a step's number is never 0");
    return schema_encode(&cancel_schema, &(struct cancel){id}, STEP_FRAME_MAX, out, out_bytes, err);
}

int step_cancel_decode(const uint8_t *bytes, size_t n, uint32_t *id, struct err *err)
{
    struct cancel cancel = {0};
    int code = decode_frame(&cancel_schema, bytes, n, &cancel, err);

    if (code == 0)
        *id = cancel.id;
    return code;
}

int step_progress_encode(const struct step_progress *p, uint8_t **out, size_t *out_bytes, struct err *err)
{
    return schema_encode(&progress_schema, p, STEP_FRAME_MAX, out, out_bytes, err);
}

int step_progress_decode(const uint8_t *bytes, size_t n, struct step_progress *p, struct err *err)
{
    return decode_frame(&progress_schema, bytes, n, p, err);
}

void step_put_findings(struct pack_writer *w, const struct finding *findings, size_t count)
{
    pack_put_array(w, count);
    for (size_t i = 0; i < count; i++)
        schema_put(w, &finding_schema, &findings[i]);
}

size_t step_read_findings(struct pack_reader *r, struct finding findings[static STEP_FINDINGS_MAX])
{
    uint32_t count = pack_array(r, 0, STEP_FINDINGS_MAX);

    for (uint32_t i = 0; i < count; i++)
        schema_read(r, &finding_schema, &findings[i]);
    return count;
}

int step_result_encode(const struct step_result *r, uint8_t **out, size_t *out_bytes, struct err *err)
{
    if (r->finding_count > STEP_FINDINGS_MAX || r->blob_bytes > STEP_BLOB_MAX)
        return err_set(err, KPEER_ELIMIT, "a result with too many findings or too large a blob");
    return schema_encode(&result_schema, r, STEP_FRAME_MAX, out, out_bytes, err);
}

int step_result_decode(const uint8_t *bytes, size_t n, struct step_result *result, struct err *err)
{
    int code = decode_frame(&result_schema, bytes, n, result, err);

    if (code)
        return code;
    const uint8_t *borrowed = result->blob;
    result->blob = result->blob_bytes ? malloc(result->blob_bytes) : NULL;
    if (result->blob) {
        memcpy(result->blob, borrowed, result->blob_bytes);
    } else if (result->blob_bytes) {
        step_result_fini(result);
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    return 0;
}

void step_result_fini(struct step_result *r)
{
    mem_free_secret(r->blob, r->blob_bytes);
    sodium_memzero(r, sizeof(*r));
}
