/*
 * The closed list of typed steps that the agent may ask of the executor, and the answers.
 *
 * A step is data: a number, a kind and the fields that this kind needs, no more. The core makes steps, the
 * agent carries them over a socket pair, the executor checks each field again (step_check) before it acts.
 * There is no path, argument vector or shell line among them. Pure: bytes in, bytes out.
 */
#ifndef KPEER_STEP_H
#define KPEER_STEP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/wire/disk.h"
#include "protocol/base/address.h"
#include "protocol/base/err.h"
#include "protocol/base/secret.h"
#include "protocol/wire/task.h"

#define STEP_NAME_BYTES                                                                                      \
    64 /* a host or Node name (RFC 1123 label or subdomain up to 63 bytes) and its NUL                       \
        */
#define STEP_ADDRESS_BYTES    ADDRESS_TEXT_BYTES
#define STEP_INTERFACE_BYTES  16 /* IFNAMSIZ */
#define STEP_CIDR_BYTES       NETWORK_TEXT_BYTES
#define STEP_VERSION_BYTES    32          /* "v1.20.2" */
#define STEP_HASH_BYTES       72          /* "sha256:" and 64 hex digits */
#define STEP_TOKEN_BYTES      24          /* "abcdef.0123456789abcdef" */
#define STEP_ID_BYTES         33          /* 32 hex digits */
#define STEP_RECORD_MAX       (64 * 1024) /* a committed record with its signatures, encoded */
#define STEP_BLOB_MAX         (64 * 1024) /* what an answer may bring: an admin kubeconfig */
#define STEP_GROUP_KEY_BYTES  (GROUP_KEY_BYTES + GROUP_ID_BYTES + 4) /* key, group and epoch */
#define STEP_BACKUP_KEY_BYTES 32
#define STEP_CLAIMS_BYTES     12288
#define STEP_FINDINGS_MAX     64
#define STEP_DETAIL_BYTES     400
#define STEP_FRAME_MAX        (160 * 1024) /* the largest frame on the socket pair */

enum step_kind {
    STEP_NONE = 0,
#define STEP(kind, ...) kind,
#include "protocol/wire/steps.def"
#undef STEP
    STEP_KIND_COUNT
};

/* Properties of a kind of step. */
enum step_flag {
    STEP_EXCLUSIVE = 1 << 0,      /* changes the host: such steps run one at a time */
    STEP_JOURNALED = 1 << 1,      /* the journal records its start and end */
    STEP_DIAGNOSTIC = 1 << 2,     /* only reads: has low priority, and runs with an unreadable journal */
    STEP_BACKGROUND = 1 << 3,     /* runs regularly on a healthy host: events report only its failure */
    STEP_DISRUPTIVE = 1 << 4,     /* changes or stops Kubernetes here: the health check pauses */
    STEP_STARTS_KUBELET = 1 << 5, /* refused while an administrator keeps the kubelet or runtime stopped */
    STEP_RESTORES_API = 1 << 6,   /* with STEP_STARTS_KUBELET: allowed even if the Node was deleted */
    STEP_ADDRESS_BOUND = 1 << 7,  /* as a host's main step, canceled when the host's address changes */
    STEP_NO_DEADLINE = 1 << 8,    /* the executor does not kill it when its time is up */
    STEP_PREPARES_HOST = 1 << 9,  /* may be the first change to a new host: refused if preflight would fail */
};

enum step_images {
    STEP_IMAGES_CURRENT,
    STEP_IMAGES_DUE,        /* STEP_IMAGES_SYNC has work */
    STEP_IMAGES_NEED_ADMIN, /* it needs the admin kubeconfig for images.archives */
    STEP_IMAGES_ADDED,      /* it has loaded images from there */
    STEP_IMAGES_STANDBY,    /* it has work only with `force`: the control plane's images for a worker */
};

#define FLOATING_PHASE_VIRTUAL_IP "virtual-ip"
#define FLOATING_PHASE_HELD       "held"
#define FLOATING_PHASE_PROBLEM    "problem"

/* Which fields of struct step a kind carries; a frame with more or fewer is refused. */
enum step_field {
    STEP_F_ROLE = 1 << 0,
    STEP_F_NODE_NAME = 1 << 1,
    STEP_F_ADDRESS = 1 << 2,
    STEP_F_INTERFACE = 1 << 3,
    STEP_F_ENDPOINT = 1 << 4,
    STEP_F_POD_CIDR = 1 << 5,
    STEP_F_SERVICE_CIDR = 1 << 6,
    STEP_F_VERSION = 1 << 7,
    STEP_F_CA_HASH = 1 << 8,
    STEP_F_TOKEN = 1 << 9,
    STEP_F_TTL = 1 << 10,
    STEP_F_POD_ADDRESS = 1 << 11,
    STEP_F_CLUSTER_ID = 1 << 12,
    STEP_F_RECORD = 1 << 13,
    STEP_F_GROUP_KEY = 1 << 14,
    STEP_F_MINOR = 1 << 15,
    STEP_F_BLOB = 1 << 16,
    STEP_F_BACKUP = 1 << 17,
    STEP_F_BACKUP_KEY = 1 << 18,
    STEP_F_WANTED = 1 << 19,
    STEP_F_FORCE = 1 << 20,
    STEP_F_TASK = 1 << 21, /* with `boot` */
    STEP_F_FORMING = 1 << 22,
    STEP_F_PASS = 1 << 23, /* with `has_backups` */
};

/* What a backup is working on. protocol/node/operations/operation_backup.c has the sequence. */
enum backup_pass {
    PASS_CONFIGURED, /* it writes to backup.repository */
    PASS_GATHER,     /* the master collects the hosts' copies of the built-in repository, before a backup */
    PASS_RESCUE,     /* the same before a restore */
    PASS_BUILTIN,    /* it writes to the built-in repository, and updates the copies */
};

/* The pod network of a Node. */
enum step_network {
    STEP_NETWORK_UNKNOWN = 0,
    STEP_NETWORK_FLANNEL, /* kpeer's own */
    STEP_NETWORK_OTHER,
    STEP_NETWORK_NONE, /* none is installed */
};

enum step_role { STEP_ROLE_WORKER = 0, STEP_ROLE_MASTER = 1 };

/* A backup as hosts tell each other of it; its file is known by the digest. */
struct step_backup {
    uint64_t made_s; /* Unix seconds */
    uint64_t bytes;
    uint8_t digest[32]; /* SHA256 */
};

struct step {
    uint32_t id; /* chosen by the asker, repeated in each answer; never 0 */
    enum step_kind kind;
    uint32_t timeout_ms; /* the asker's limit for the whole step; 0: the executor's own default */
    bool other_network;  /* of any kind: the cluster's pod network is not kpeer's Flannel */
    bool force;          /* drain despite blockers; UPGRADE_CLOSE: do not wait for workloads */
    bool is_forming;     /* there is no cluster yet */
    enum step_role role;
    char node_name[STEP_NAME_BYTES];
    char address[STEP_ADDRESS_BYTES];      /* the proven address: advertise address and node-ip */
    char interface[STEP_INTERFACE_BYTES];  /* the interface that carries it */
    char endpoint[STEP_ADDRESS_BYTES + 8]; /* ADDRESS:PORT or [ADDRESS]:PORT of the control plane */
    char pod_cidr[STEP_CIDR_BYTES];
    char service_cidr[STEP_CIDR_BYTES];
    char kubernetes_version[STEP_VERSION_BYTES];
    char ca_hash[STEP_HASH_BYTES];
    char token[STEP_TOKEN_BYTES]; /* secret: wipe after use, never log */
    enum task_kind task;
    char boot[TASK_BOOT_DIGITS + 1];
    enum backup_pass pass;
    bool has_backups; /* the agent knows of one with volumes, even if a restored API does not */
    uint32_t ttl_s;
    uint32_t minor; /* of Kubernetes, that the group takes where nobody asks for another; 0: none yet */
    char pod_address[STEP_ADDRESS_BYTES];
    char cluster_id[STEP_ID_BYTES];
    char wanted[STEP_VERSION_BYTES]; /* of Kubernetes, a form of protocol/base/wanted.h; may be empty */
    uint8_t group_key[STEP_GROUP_KEY_BYTES]; /* key, group and epoch (protocol/trust/keytext.h); secret */
    const uint8_t *record; /* encoded committed record (protocol/formation/record.h); borrowed */
    size_t record_bytes;
    const uint8_t *blob; /* FOLLOW, PROGRAM_OFFER: a kubeconfig, secret; BACKUP: who shares its key; RESTORE,
                            LEAD_TO_SUCCESSOR: a succession; PROMOTE, DEMOTE, ETCD_TIDY: planes; borrowed */
    size_t blob_bytes;
    struct step_backup backup;
    uint8_t backup_key[STEP_BACKUP_KEY_BYTES]; /* secret */
};

/* What a host is; part of the peer record, so all that is in here is told to the group. */
#define FACTS_ID_BYTES 16
#define FACTS_NETS_MAX 16
#define FACTS_MACS_MAX 8

struct facts {
    char hostname[STEP_NAME_BYTES];
    uint8_t
        machine_id[FACTS_ID_BYTES]; /* BLAKE2b of the text: equal ids are seen, the id itself is not told */
    uint8_t product_uuid[FACTS_ID_BYTES]; /* likewise; all zero where the host has none */
    uint32_t cpus;
    uint32_t memory_mb;
    char kubernetes_version[STEP_VERSION_BYTES]; /* of the kubeadm at hand, "v1.20.2"; empty: none found */
    char runtime[STEP_NAME_BYTES];               /* "containerd 1.6.20"; empty: none found */
    char os[STEP_NAME_BYTES];                    /* "Debian GNU/Linux 12 (bookworm)" */
    uint32_t
        config_digest; /* bit 0: encrypt_secrets; the others: of kubeadm.yaml and patches, 0 without them */
};

/* The host's own networks and hardware addresses; told to the group as well. */
struct host_nets {
    size_t net_count;
    char net[FACTS_NETS_MAX][STEP_CIDR_BYTES]; /* the host's own connected networks */
    size_t mac_count;
    uint8_t mac[FACTS_MACS_MAX][6];
};

enum finding_level { FINDING_GREEN = 0, FINDING_WARN = 1, FINDING_RED = 2 };

struct finding {
    enum finding_level level;
    char check[32];                 /* stable name: "memory", "swap", "kubeadm", … */
    char detail[STEP_DETAIL_BYTES]; /* what was seen and why it matters */
    char next[ERR_HINT_BYTES];      /* what to do */
    enum reason_kind reason;
    char host[STEP_NAME_BYTES]; /* NEW_POD: the Node that it concerns; empty: the cluster */
};

/* What a STEP_APPS has left unfinished. It then runs again within 30 s, also without a change in the API. */
enum apps_left { APPS_LEFT_NOTHING, APPS_LEFT_SOMETHING, APPS_LEFT_RESERVATIONS };

/* Which member of the union in struct step_result a kind of step answers. */
enum step_family {
    STEP_FAMILY_NONE,
    STEP_FAMILY_HOST,
    STEP_FAMILY_HEALTH,
    STEP_FAMILY_CREDENTIALS,
    STEP_FAMILY_CERTIFICATES,
    STEP_FAMILY_REPEAT,
    STEP_FAMILY_BACKUP,
};

struct host_result {
    bool have_facts;
    struct facts facts;
};

struct health_result {
    char pod_address[STEP_ADDRESS_BYTES]; /* of this host's probe pod */
    enum step_images images;              /* HEALTH, IMAGES_SYNC */
    struct disk_usage disk;               /* HEALTH */
    bool needs_turn;    /* HEALTH: STEP_REPAIR would restart a pod that other hosts have too */
    uint64_t changed_s; /* HEALTH: Unix time of the latest change or restart that can affect new pods */
};

struct credentials_result {
    char token[STEP_TOKEN_BYTES];  /* TOKEN_MINT: secret */
    char ca_hash[STEP_HASH_BYTES]; /* CA */
};

struct certificates_result {
    uint64_t until_s; /* Unix seconds when the first expires; 0: there are none */
    uint64_t renew_s; /* from when on STEP_RENEW or STEP_FOLLOW is due; 0: never */
};

struct repeat_result {
    uint32_t again_s;         /* FAILOVER: run it again after this delay; 0: no need */
    enum apps_left apps_left; /* APPS */
    /* APPS: JSON, see inventory_summarize; empty: the API did not list them */
    char claims[STEP_CLAIMS_BYTES];
    bool has_local_claims; /* APPS: some of those are kpeer's own */
};

/* The answer that ends a step. */
struct step_result {
    uint32_t id;
    enum step_kind kind;
    int code;                  /* 0 or one of enum kpeer_code */
    char text[ERR_TEXT_BYTES]; /* on failure: what, why. BACKUP, UPGRADE_LOOK: else a warning */
    char hint[ERR_HINT_BYTES]; /* on failure: what to do next */
    struct reason reason;
    uint32_t took_ms;
    struct finding findings[STEP_FINDINGS_MAX];
    size_t finding_count;      /* FIX, PREFLIGHT, VERIFY, HEALTH; also why another step refused to begin */
    enum step_network network; /* APPLY, PROVE, HEALTH, ADOPT; INSPECT: OTHER if a CNI file is there */
    bool floating;             /* INSPECT, HEALTH: the cluster has floating addresses */
    bool manifests;            /* INSPECT: some are pending; MANIFESTS_APPLY: some were applied */
    /* KUBECONFIG: secret; IMAGES_*: JSON; RESTORE, LEAD_TO_SUCCESSOR: a succession; HEALTH: the names of the
     * manifests that have hand edits. Owned by the result, freed and wiped by step_result_fini. */
    uint8_t *blob;
    size_t blob_bytes;
    union { /* by step_family(kind); all zero for a kind without a family */
        struct host_result host;
        struct health_result health;
        struct credentials_result credentials;
        struct certificates_result certificates;
        struct repeat_result repeat;
        struct step_backup backup;
    };
};

/* Something worth showing while a step runs. */
/* Phases that code acts on. */
#define STEP_PHASE_OUTPUT   "output"   /* another program's line: only the log and `kpeer events` show it */
#define STEP_PHASE_REVERTED "reverted" /* an undo counts these two */
#define STEP_PHASE_KEPT     "left unchanged"

struct step_progress {
    uint32_t id;
    enum step_kind kind;
    char phase[32];          /* "certs", "wait-control-plane"; may be empty */
    char line[256];          /* one line of output, escaped, without secrets; may be empty */
    int32_t percent;         /* 0..100, or -1 where it is not known */
    enum reason_kind reason; /* of a line that code acts on */
};

/* "kubeadm-init" and the like, as events show it; never NULL. */
const char *step_word(enum step_kind kind);
const char *step_describe(const char *word); /* for messages */

bool step_has(enum step_kind kind, enum step_flag flag);

enum step_family step_family(enum step_kind kind);

/* The set of enum step_field that `kind` carries. */
uint32_t step_fields(enum step_kind kind);

/* Empties the texts that its kind does not carry. */
void step_trim(struct step *step);

/* Checks every field that the kind carries: names are RFC 1123, addresses and CIDRs parse, versions, hashes
 * and tokens match kubeadm's own patterns, the endpoint is an address and a port. KPEER_EINVAL names the
 * field. */
int step_check(const struct step *step, struct err *err);

/* Frames on the socket pair: one msgpack array each, its first element the frame's type. A frame never
 * exceeds STEP_FRAME_MAX. Encoders return the bytes in a buffer that the caller frees (it may hold secrets:
 * sodium_memzero first), decoders refuse anything that is not exactly one well-formed frame; what they point
 * to inside `bytes` (step.record) is borrowed from it. */
enum step_frame {
    STEP_FRAME_STEP = 1,
    STEP_FRAME_CANCEL = 2,
    STEP_FRAME_PROGRESS = 3,
    STEP_FRAME_RESULT = 4,
    STEP_FRAME_CONTENT = 5, /* either way: protocol/wire/content.h */
};

int step_frame_type(const uint8_t *bytes, size_t n, enum step_frame *type, struct err *err);
int step_encode(const struct step *step, uint8_t **out, size_t *out_bytes, struct err *err);
int step_decode(const uint8_t *bytes, size_t n, struct step *step, struct err *err);
int step_cancel_encode(uint32_t id, uint8_t **out, size_t *out_bytes, struct err *err);
int step_cancel_decode(const uint8_t *bytes, size_t n, uint32_t *id, struct err *err);
int step_progress_encode(const struct step_progress *p, uint8_t **out, size_t *out_bytes, struct err *err);
int step_progress_decode(const uint8_t *bytes, size_t n, struct step_progress *p, struct err *err);
int step_result_encode(const struct step_result *r, uint8_t **out, size_t *out_bytes, struct err *err);
int step_result_decode(const uint8_t *bytes, size_t n, struct step_result *r, struct err *err);
void step_result_fini(struct step_result *r);

/* Facts and findings as part of another value: of these an array, STEP_FINDINGS_MAX at most; the reader tells
 * of faults. */
struct pack_writer;
struct pack_reader;
extern const struct schema facts_schema;
void step_put_findings(struct pack_writer *w, const struct finding *findings, size_t count);
size_t step_read_findings(struct pack_reader *r, struct finding findings[static STEP_FINDINGS_MAX]);

#endif
