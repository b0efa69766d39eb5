/*
 * The whole of a peer's deciding behind one function: node_step(node, event, now) -> actions.
 *
 * Pure: no system call, no clock, no randomness but a generator seeded by the caller, no log. Time is
 * absolute milliseconds of a clock that counts suspended time (CLOCK_BOOTTIME). The agent and the simulator
 * are its callers.
 */
#ifndef KPEER_NODE_H
#define KPEER_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/node/conditions.h"
#include "protocol/base/err.h"
#include "protocol/trust/identity.h"
#include "protocol/formation/member.h"
#include "protocol/formation/record.h"
#include "protocol/base/secret.h"
#include "protocol/wire/settings.h"
#include "protocol/wire/step.h"

struct node;
struct keyring;         /* protocol/trust/keyring.h */
struct operation_order; /* protocol/node/operation_plan.h */
struct operation_plan;  /* likewise */
struct reach_order;     /* protocol/check/survey.h */
struct reach_report;    /* likewise */
struct survey_report;   /* likewise */

/* How a verification ended: what was looked at, in order. */
struct verify_report {
    size_t count;
    const struct finding *finding;
};

/* What the hosts have answered to `kpeer volumes`. */
enum volumes_answer { VOLUMES_SILENT, VOLUMES_SLOW, VOLUMES_LISTED, VOLUMES_DOWN };
struct volumes_host {
    char name[STEP_NAME_BYTES];
    enum volumes_answer answer;
    bool acting;         /* it is the acting master, so its view of the API counts */
    bool checked;        /* this host acts as the master, and has compared them with the API */
    const uint8_t *note; /* protocol/wire/volumes.h; NULL: none */
    size_t note_bytes;
};
struct volumes_report {
    size_t count;
    struct volumes_host host[];
};

/* What a user may give a verification: shorter is no time for a pod, longer holds up everybody else. */
#define NODE_VERIFY_MIN_MS 20000
#define NODE_VERIFY_MAX_MS 600000

#define NODE_CONSOLE_MAX 16

/* Where an identity is at home: what its host was when it became a member. A copy of the disk is elsewhere.
 */
struct home {
    char address[STEP_ADDRESS_BYTES]; /* in the cluster; empty: it is no member yet */
    size_t mac_count;
    uint8_t mac[FACTS_MACS_MAX][6];
    bool master;            /* its control plane is here */
    struct peer_id copy_of; /* the former identity, once it is certain that it is another host's */
    bool clone;             /* another host had its name and its machine-id, before it was a member */
};

/* The identity that this host gave up last, because another host has it as well. Zero id: none. */
struct former {
    struct peer_id id;
    struct home home;
};

/* The cluster that this host was in before kpeer came. */
struct node_adoption {
    char ca_hash[STEP_HASH_BYTES]; /* empty: this host is not adopted */
    bool is_master;
    char
        address[STEP_ADDRESS_BYTES]; /* of the cluster's endpoint, or of a worker's Node; may be an old one */
    char version[STEP_VERSION_BYTES]; /* on the master */
};

struct node_config {
    struct node_adoption adoption;
    char name[STEP_NAME_BYTES];
    char version[STEP_VERSION_BYTES]; /* of kpeer */
    enum role_pref role;
    uint32_t expect;      /* 0: not told */
    bool pinned;          /* the user chose the interface or subnet: a lone host may then found */
    bool is_invited;      /* it got the group's key with an invitation code; read only at the start */
    bool rename;          /* hosts that share a name are renamed, and get machine-ids of their own */
    bool rename_clones;   /* the same, but only where they also share the machine-id */
    bool name_fixed;      /* the user chose it: it stays */
    bool fix;             /* let this host be mended before it is checked */
    bool dry_run;         /* rehearsal; a group is rehearsing or not, all of it */
    uint16_t port;        /* TCP, where this peer listens */
    bool cni_none;        /* the user installs the pod network */
    uint16_t tunnel_port; /* UDP, where Flannel's tunnel is set to be; 0: it is not */
    char pod_cidr[STEP_CIDR_BYTES];
    char service_cidr[STEP_CIDR_BYTES];
    char kubernetes_version[STEP_VERSION_BYTES]; /* wanted; empty: that of the kubeadm at hand */
    char wanted_version[STEP_VERSION_BYTES];     /* as it is configured, a form of protocol/base/wanted.h */
    bool version_lapses; /* wanted_version is only for creating the cluster, and prevents no upgrade */
    bool choose_version; /* nobody asks for a version here: packages are installed as the group needs them */
    bool old_versions;   /* there are packages of versions that upstream no longer has, before 1.24 */
    uint32_t settle_ms;  /* default 3000 */
    uint32_t beat_ms;    /* whoever is silent for two is gone; default 1000 */
    uint32_t lease_ms;   /* default 5000 */
    uint32_t ticket_ttl_ms;  /* default 600000 */
    uint32_t key_overlap_ms; /* how long a rotated key is kept for members that come back; default 7 days */
    /* Whom this host, as a control plane, gives the admin kubeconfig: members by name or id, where that is
     * settled (then none named is nobody); else all. */
    bool console_set;
    char console[NODE_CONSOLE_MAX][STEP_NAME_BYTES];
    size_t console_count;
    bool key_fixed; /* the key is known to everybody (trust by subnet): there is nothing to rotate */
    bool home_here; /* one of this host's addresses is that of its home, though nobody proved it yet */
    struct former former;
    bool upkeep;             /* renew certificates, take backups */
    bool fits_firewall;      /* give the executor the members' addresses */
    bool apps;               /* give Services addresses, claims volumes, kubelets certificates */
    bool floating;           /* virtual_ip or load_balancer_ips is set here */
    uint32_t health_ms;      /* from one look at this host's Node to the next; 0: nobody looks */
    bool repository;         /* backup.repository is set */
    bool builtin_backups;    /* backup.builtin */
    bool notifies;           /* notify.url is set */
    bool sends_heartbeat;    /* notify.heartbeat is set */
    uint32_t backup_ms;      /* from one backup to the next; 0: none is taken without being asked for */
    uint8_t masters;         /* so many are to be masters; 0: not told */
    uint32_t master_away_ms; /* a master that is gone so long is replaced; default 600000 */
    uint32_t withheld; /* capabilities that are not announced, so that a test can have one that is too old */
    /* In the form of protocol/wire/settings.h. Borrowed for the node's life; each may be NULL. */
    struct {
        const char *stored; /* this host's copy of the cluster's settings */
        const char *offer;  /* its values for a new cluster */
        const char *edits;  /* what has changed in its configuration */
        const char *own;    /* the keys for which it has a value of its own, each with a digest of that */
    } settings;
};
void node_config_default(struct node_config *cfg);

/* What must survive a crash. Each is a blob that only the core reads; the agent stores it under a name. */
enum store_key {
    STORE_PROMISES = 0,
    STORE_CLUSTER = 1,
    STORE_MEMBERS = 2,
    STORE_KEYS = 3,
    STORE_HOME = 4,
    STORE_MASTER = 5,  /* protocol/formation/succession.h */
    STORE_MASTERS = 6, /* protocol/node/masters/masters.c; none where there never was more than one */
    STORE_OPERATION = 7,
    STORE_REPOSITORY = 8,
    STORE_ALERTS = 9,
    STORE_OUTLIVED = 10, /* protocol/node/masters/sides.c */
    STORE_KEY_COUNT
};

struct stored {
    const uint8_t *bytes; /* NULL: none */
    size_t n;
};

/* What STORE_HOME says; all zero where nothing is stored. */
int home_read(const struct stored *s, struct home *out, struct err *err);

/* A new node. `identity` and `group_key` are borrowed and must outlive it. `seed` feeds its generator;
 * `instance` is the random number of this start. KPEER_EINVAL or KPEER_EVERSION when a stored blob cannot be
 * read (never a guess), KPEER_EAUTH when this host's cluster has another key. */
int node_new(struct node **out, const struct node_config *cfg, const struct identity *identity,
             const struct secret *group_key, const struct stored stored[static STORE_KEY_COUNT],
             uint64_t instance, const uint8_t seed[static 32], struct err *err);
void node_free(struct node *node);

/* What a beacon says to the core. The datagram round it belongs to discovery/beacon. */
struct hello {
    struct peer_id id;
    uint64_t boot; /* rises with each start of this peer: orders its instances */
    uint64_t instance;
    uint64_t counter; /* rises with each beacon of this instance */
    uint64_t age_ms;  /* since this instance started; of a member: its claim to its identity (home.c) */
    int64_t wall_ms;  /* the sender's wall clock, Unix ms: only to find clocks that differ */
    uint64_t digest;  /* of the sender's gossip view */
    uint32_t members; /* how many live members the sender sees, itself included */
    uint32_t next_ms; /* its next one comes after so long, or a tenth later */
    uint8_t sign_pk[SIGN_PK_BYTES];
    uint8_t box_pk[BOX_PK_BYTES];
    uint16_t port; /* TCP */
    /* The sender's, so that whoever meets it can say so before its profile comes; empty: all have it. */
    char name[STEP_NAME_BYTES];
    /* Whom the sender no longer listens to, because it has heard a later start of the same peer: that start.
     * Zero id: nobody. */
    struct peer_id outbid;
    uint64_t outbid_boot;
    uint64_t outbid_instance;
    /* Whom the sender has just found silent or failed, so that others look at once; told only where not
     * everybody sees it. Or the sender itself, whose agent is being stopped and may be back. Zero id: nobody.
     */
    struct peer_id failed;
    uint64_t failed_instance;
    /* Of the key that it is to be sealed with, or was opened with; no part of the bytes inside. */
    uint32_t epoch;
};

/* The longest pause between two beacons of a member of a group at rest, unless the beat is longer. */
#define NODE_REST_MS 60000

/* What a member tells the one that watches it at each beat, so that all others need be told seldom. */
enum pulse_wish {
    PULSE_NOTHING = 0,
    PULSE_ANSWER = 1, /* a pulse in return, at once */
    PULSE_BEACON = 2, /* a beacon: its sender does not know the one that it is for */
    PULSE_WISHES
};
struct pulse {
    uint64_t instance; /* the sender's, by which its beacons tell who it is */
    uint64_t boot;     /* rises also while it runs, when a copy of it was heard */
    uint64_t counter;  /* one row of numbers for beacons and pulses */
    uint32_t to;       /* the first four bytes of the receiver's id */
    uint64_t digest;
    uint32_t every_ms; /* the next one to the same peer comes after so long, or a tenth later; 0: none does */
    uint32_t next_ms;  /* the sender's next beacon, likewise */
    enum pulse_wish wish;
    uint32_t epoch; /* of the key, as in a hello */
};

enum node_event_kind {
    EV_START,     /* first event */
    EV_TICK,      /* the wake time has come (harmless at any time) */
    EV_HELLO,     /* a beacon was heard, opened and its source address found usable */
    EV_PULSE,     /* a pulse was heard and opened */
    EV_MESSAGE,   /* bytes over a link */
    EV_LINK_DOWN, /* the connection to `peer` closed */
    EV_REFUSED,   /* nobody listens where `peer` was knocked at */
    EV_ADDRESS,   /* our proven address and interface, or empty when there is none any more */
    EV_HOST,      /* what this host is (from INSPECT, networks from the kernel) */
    EV_STEP_PROGRESS,
    EV_STEP_DONE,
    EV_LEAVE,      /* the user asks this host to leave; `force`: local part only */
    EV_KUBECONFIG, /* the user asks for the admin kubeconfig; answered by ACT_REPLY with bytes */
    EV_FIX,        /* the user asks to mend what this host shares with another; answered by ACT_REPLY */
    EV_SURVEY,     /* the user asks how the group looks; answered by ACT_REPLY with a survey */
    EV_REACH,      /* what ACT_REACH asked for is done */
    EV_ROTATE,     /* the user asks for a new key; answered by ACT_REPLY */
    EV_EVICT,      /* the user asks for one without member `who`; answered by ACT_REPLY */
    EV_HANDED,     /* a datagram of kind SEAL_KEY came, under one of our keys */
    EV_RETRY,      /* the user ran `up` again: try what failed once more */
    EV_VERIFY,     /* the user asks for a test pod to be tried; answered by ACT_REPLY with a verification */
    EV_STOPPING,   /* the agent is told to stop, and will without another event */
    EV_BACKUP,     /* the user asks for a backup; answered by ACT_REPLY with it, and (`check`) its key */
    EV_RESTORE,    /* … to restore `backup` here, or (`check`) to open it, by its key `bytes` if he has it;
                      answered likewise */
    EV_OPERATE,    /* the user starts, confirms or cancels `operation`; answered by ACT_REPLY */
    EV_MASTERS,    /* the user wants `masters` of them; answered by ACT_REPLY */
    EV_VOLUMES,    /* the user asks for the volumes of all hosts, and (`check`) that the master compare this
    host's with the API again; answered by ACT_REPLY */
    EV_GONE,       /* whoever made `request` has gone away and waits no more */
    EV_UNHEARD,    /* others are heard, and none of them hears this host any more */
    EV_IMAGES,     /* the user has changed the loaded images; answered by ACT_REPLY */
    EV_SETTINGS,   /* the user edits the cluster's settings by the text `bytes`; answered by ACT_REPLY */
    EV_CONDITIONS, /* this host's `conditions`; at least every ten seconds */
    EV_NEW_POD,    /* `kpeer why` wants a new pod tested on `who`, or on all; answered by ACT_REPLY */
    EV_RECHECK,    /* the user wants the preflight checks repeated; answered by ACT_REPLY */
};

struct node_event {
    enum node_event_kind kind;
    int64_t wall_ms; /* our wall clock, Unix ms; used by EV_START and EV_HELLO */
    const struct hello *hello;
    const struct pulse *pulse;
    char address[STEP_ADDRESS_BYTES];     /* EV_HELLO: where the sender was heard; EV_ADDRESS: our own */
    char interface[STEP_INTERFACE_BYTES]; /* EV_ADDRESS; EV_HOST: it has our address, and `who` does not */
    struct peer_id peer;  /* EV_MESSAGE: as the transport authenticated it; EV_LINK_DOWN, EV_REFUSED */
    const uint8_t *bytes; /* EV_MESSAGE, EV_HANDED, EV_RESTORE */
    const char *who;      /* EV_EVICT: a name or an id; EV_HOST: the configured interface */
    size_t n;
    const struct facts *facts;    /* EV_HOST, or NULL */
    const struct host_nets *nets; /* EV_HOST, or NULL */
    const struct step_progress *progress;
    const struct step_result *result;
    const struct node_config *config; /* with the result of a STEP_SETTINGS; may be NULL */
    const struct reach_report *reach; /* EV_REACH */
    bool force;                       /* EV_LEAVE, EV_RESTORE */
    bool removes_node;                /* EV_LEAVE: also on an adopted host */
    bool keep_key;                    /* EV_EVICT: it is gone for good, and the group's key stays */
    uint32_t timeout_ms;              /* EV_VERIFY */
    uint32_t masters;                 /* EV_MASTERS */
    uint32_t plan;                    /* EV_BACKUP: see backup_order */
    const struct step_backup *backup; /* EV_RESTORE: of zeros: the newest */
    bool check;                       /* EV_BACKUP, EV_RESTORE */
    const struct operation_order *operation;
    const struct conditions *conditions;
    uint64_t request; /* EV_ROTATE, EV_EVICT, EV_LEAVE, EV_KUBECONFIG, EV_FIX, EV_SURVEY, EV_VERIFY,
                         EV_BACKUP, EV_RESTORE: repeated in ACT_REPLY; EV_GONE */
};

enum action_kind {
    ACT_BEACON,  /* announce `hello` on every usable interface now */
    ACT_PULSE,   /* send `pulse` to the host at `address`, where `peer` was heard, and its `port` */
    ACT_SEND,    /* send bytes to peer over its link, or drop them if there is none */
    ACT_PERSIST, /* store bytes under `store`, synced, before any later action; if that fails, stop the agent
                    at once */
    ACT_RUN,     /* ask the executor for `step` */
    ACT_CANCEL,  /* stop step `step.id`; its result still comes */
    ACT_LINK, /* admit `peer`, who is at address:port with its box_pk, and connect as need be; `keep`: always
                 (again, if anything changed) */
    ACT_UNLINK, /* close it and admit it no more */
    ACT_KNOCK,  /* ask the host of the linked `peer` whether anybody listens there; EV_REFUSED if not */
    ACT_HAND,   /* send the datagram to the host at `address`, where it was just heard */
    ACT_EVENT,  /* tell those who watch */
    ACT_REPLY,  /* the answer to a user's request: code, text, hint; bytes when there are any (secret) */
    ACT_REACH,  /* open the survey's listeners, try the others, or close; answered by EV_REACH */
    ACT_RENEW,  /* this identity is another live host's: put identity and state aside, start again with a new
                   one */
    ACT_RETURN, /* the identity that was put aside is this host's after all: start again with it */
    ACT_STOP,   /* this host has left: stop the agent */
};

enum event_kind {
#define EVENT(kind, word) kind,
#include "protocol/node/events.def"
#undef EVENT
    EVENT_KIND_COUNT
};
const char *event_word(enum event_kind kind); /* "member-discovered" */

struct action {
    enum action_kind kind;
    struct peer_id peer;  /* PULSE, SEND, LINK, UNLINK, KNOCK; EVENT: the member it is about, or zero */
    const uint8_t *bytes; /* SEND, HAND, PERSIST, REPLY; owned by the node until its next step */
    size_t n;
    enum store_key store;
    const struct hello *hello;            /* BEACON */
    struct pulse pulse;                   /* PULSE */
    const struct step *step;              /* RUN, CANCEL */
    const struct reach_order *reach;      /* REACH */
    const struct survey_report *survey;   /* REPLY to EV_SURVEY; valid until the next step */
    const struct verify_report *verify;   /* REPLY to EV_VERIFY; likewise */
    const struct step_backup *backup;     /* REPLY to EV_BACKUP, EV_RESTORE; likewise */
    const struct volumes_report *volumes; /* REPLY to EV_VOLUMES; likewise */
    const struct condition *condition;    /* EVENT about one */
    const char *operation;                /* EVENT step-progress of one: its name; otherwise NULL */
    char address[STEP_ADDRESS_BYTES];     /* PULSE, LINK, HAND; EVENT address-proven */
    uint16_t port;
    uint8_t box_pk[BOX_PK_BYTES];
    bool keep;
    enum event_kind event;
    char name[STEP_NAME_BYTES]; /* EVENT: the member's name, or the step's word */
    char text[ERR_TEXT_BYTES];  /* EVENT: detail; REPLY: message */
    char hint[ERR_HINT_BYTES];
    enum reason_kind reason; /* EVENT: node-ready, step-progress */
    uint64_t term;           /* EVENT: elected, record-committed */
    uint32_t took_ms;        /* EVENT: step and phase durations, 0 where none */
    int code;                /* EVENT step-failed; REPLY */
    uint64_t request;        /* REPLY */
};

struct actions {
    const struct action
        *list; /* in the order in which to carry them out; owned by the node until its next step */
    size_t count;
    uint64_t wake_ms; /* call again with EV_TICK at this time at the latest; now: after what waits */
};

/* Takes one event. Returns 0; KPEER_ENOMEM leaves the node unusable (stop it). Bad input from outside is
 * counted and dropped, never an error here. */
int node_step(struct node *node, const struct node_event *event, uint64_t now_ms, struct actions *out);

/* Views for the user interface; valid until the next step. */
/* A fault that a member's health check found, if it concerns applications or has a known cause. */
struct health_report {
    char check[32];  /* the probe that failed; empty: none */
    char text[160];  /* what it saw */
    char cause[400]; /* the system pod that does not run, and its error; may be empty */
    char next[ERR_HINT_BYTES];
    bool node_works; /* only applications are affected, so no command has to wait for a fix */
};

struct member_view {
    struct peer_id id;
    char name[STEP_NAME_BYTES];
    char address[STEP_ADDRESS_BYTES];
    enum member_role role;
    bool was_master; /* and is not one now */
    enum member_state state;
    enum phase phase;
    char version[STEP_VERSION_BYTES];
    char kubernetes_version[STEP_VERSION_BYTES];
    char runtime[STEP_NAME_BYTES];
    bool self;
    uint64_t last_heard_ms;      /* ago; 0 for ourselves */
    uint64_t phase_ms;           /* how long it has been in this phase, as far as seen from here */
    char note[128];              /* what it waits for or why it failed; may be empty */
    enum step_kind step;         /* that failed there, as its note tells; STEP_NONE: it does not */
    int code;                    /* … with this */
    char cluster[STEP_ID_BYTES]; /* that it is part of; empty: none */
    bool heard;                  /* since the agent here started */
    uint32_t expect;             /* hosts, as it was told; 0: it was not */
    struct health_report fault;
};

/* What a host waits for, or what is wrong with it. Conclusions are drawn from this, never from the words. */
enum matter {
    MATTER_NONE = 0,
    MATTER_STEP,     /* a step on this host */
    MATTER_CHECK,    /* the group's check of itself */
    MATTER_HOSTS,    /* more hosts are expected, or none is heard */
    MATTER_SETTLING, /* the hosts agree on who decides, or on the master */
    MATTER_DECIDED,  /* a set of hosts decides without this one, which joins then */
    MATTER_DEADLOCK, /* such a set has lost its majority */
    MATTER_QUORUM,   /* … and so has the set of this host */
    MATTER_ADDRESS,
    MATTER_MASTER, /* is not heard, or lost what made it the master */
    MATTER_TICKET,
    MATTER_PROBE,
    MATTER_EVICTED,
    MATTER_FORMER,   /* its disk was a member's who is missed: see former.c */
    MATTER_CLUSTERS, /* two in one group */
    MATTER_MOVED,    /* this host or the master has another address than the cluster was built with */
    MATTER_FULL,
    MATTER_TWIN,         /* a copy of this host runs, which nothing tells from it */
    MATTER_CERTIFICATES, /* could not be renewed */
    MATTER_UPGRADE,      /* broke off */
    MATTER_BACKUP,       /* nobody has a copy of it */
    MATTER_REPLACED,  /* the cluster was restored on another host: this one's control plane is out of date */
    MATTER_HEALTH,    /* the Node of this host, or what it stands on, is not well any more */
    MATTER_FIREWALL,  /* keeps beacons out, and nobody is heard */
    MATTER_APPS,      /* the first check of Services and DNS has not passed yet */
    MATTER_DEMOTION,  /* a former master cannot remove its control plane */
    MATTER_MANIFESTS, /* the user's manifests, or their pod network */
    MATTER_INVITER,   /* all hosts that are here were invited */
    MATTER_COUNT
};
const char *matter_word(enum matter matter); /* "two-clusters"; empty: none */

#define STATUS_HOSTS_MAX 8

/* Each text may be empty. */
struct floating_status {
    char virtual_ip[STEP_ADDRESS_BYTES];
    char held[200]; /* the addresses that this host answers for */
    char problem[200];
};

/* How the hosts that are left can restore a cluster whose masters are lost. */
struct restore_advice {
    char master[STEP_NAME_BYTES]; /* one that is left, and has the newest data; empty: none is */
    bool needs_force;             /* those hosts are a minority */
    char hint[128];               /* "on HOST: `COMMAND`" */
};

struct node_status {
    enum phase phase;
    enum member_role role;
    char address[STEP_ADDRESS_BYTES];
    char interface[STEP_INTERFACE_BYTES];
    char waiting[ERR_TEXT_BYTES]; /* what this host waits for, in a person's words; may be empty */
    char error[ERR_TEXT_BYTES];   /* last error; may be empty */
    char hint[ERR_HINT_BYTES];
    enum matter waiting_for;
    enum matter wrong; /* what `error` is about */
    const char *check; /* the probe that blocks the group; may be NULL */
    int code;          /* of a step that failed */
    size_t host_count; /* MATTER_QUORUM: who of the set is missing; MATTER_DEADLOCK: who is bound to it */
    struct peer_id host[STATUS_HOSTS_MAX];
    enum step_kind step; /* under way, or failed */
    bool step_runs;
    uint64_t step_ms;                          /* how long it has run, or how long ago it failed … */
    uint64_t quiet_ms;                         /* … and how long it has told nothing new */
    char step_line[STEP_DETAIL_BYTES];         /* the last that it told */
    char lost_address[STEP_ADDRESS_BYTES];     /* that this host had, and has no more; empty: none */
    char lost_interface[STEP_INTERFACE_BYTES]; /* … and where */
    const struct record *other;                /* MATTER_CLUSTERS: the other cluster */
    struct conditions *conditions;             /* gets every error, not only the first; may be NULL */
    struct peer_id unadmitted;                 /* on the master: the host for which a step last failed */
    const struct finding *admission_error;
    struct disk_usage disk;
    bool healthy;        /* ready and nothing amiss */
    uint32_t electorate; /* members of the set this peer is bound to; 0: none */
    bool constituted;
    uint32_t expect;
    uint64_t term;
    struct peer_id leader; /* zero: none known */
    char leader_name[STEP_NAME_BYTES];
    uint64_t lease_left_ms; /* of our own lease */
    uint64_t dropped[8];    /* bad input by reason: see node_drop_word */
    uint32_t steps_running;
    char kubernetes[12];      /* the minor version that this host takes, "1.37"; empty: it is configured */
    char kubernetes_why[160]; /* … and why not a newer one */
    uint64_t
        certificates_s; /* Unix seconds when the first certificate here ends; 0: none, or not known yet */
    uint64_t renewal_s; /* … and when it is renewed */
    struct step_backup backup;            /* the newest that is known here; made_s 0: none */
    size_t backup_copies;                 /* on the master: how many others have it */
    char backup_error[STEP_DETAIL_BYTES]; /* why the last one was not taken; empty: it was */
    uint8_t masters;                      /* there are; 0: there is no cluster yet */
    uint8_t masters_alive;                /* … of which so many are heard */
    uint8_t masters_wanted;
    char masters_missing[200]; /* why there are fewer than are wanted, or too few are heard; may be empty */
    char masters_hint[ERR_HINT_BYTES]; /* what to do about that; empty: more are on their way */
    struct restore_advice restore;     /* all zeros while a majority of the masters is heard */
    struct floating_status floating;
    char hand_edits[96]; /* this host's static pod manifests that were edited by hand; may be empty */
    char etcd_kept[STEP_DETAIL_BYTES]; /* data of etcd that this host needs no more, and why; empty: none is
                                          kept */
};

size_t node_member_count(const struct node *node);
void node_member_view(const struct node *node, size_t i, uint64_t now_ms,
                      struct member_view *out); /* self first, then by name */
void node_status_view(const struct node *node, uint64_t now_ms, struct node_status *out);
/* The acting master's version of Kubernetes; empty: unknown. */
const char *node_master_version(const struct node *node);
/* The committed record, or NULL. */
const struct record *node_record(const struct node *node);

/* What a member states about settings. Both texts are borrowed, and their sizes include the NUL. */
struct stated_settings {
    bool is_offer;             /* `text` is its offer, not its copy of the cluster's settings */
    const uint8_t *text, *own; /* as in struct node_config */
    size_t text_bytes, own_bytes;
};
bool node_settings_of(const struct node *n, const struct peer_id *id, struct stated_settings *out);
/* This host's copy of the cluster's settings. */
const char *node_settings(const struct node *n);

/* Who acts for the cluster: its founder, until another master is elected or takes its place. */
struct acting_master {
    struct peer_id id;
    char name[STEP_NAME_BYTES];
};
const struct acting_master *node_acting(const struct node *node); /* NULL: there is no cluster yet */

const uint8_t *node_group_id(const struct node *node); /* GROUP_ID_BYTES */
/* The keys that this node holds, as of its last step; lives as long as the node. */
const struct keyring *node_keyring(const struct node *node);
const struct peer_id *node_id(const struct node *node);
/* The member that may be the only one to have what this host takes next: a backup, or another kpeer. */
const struct peer_id *node_giver(const struct node *node);
/* The latest operation, its current step and that step's host; each may be NULL. */
const struct operation_plan *node_operation(const struct node *n, const char **doing, const char **host);
/* What a plan whose cleanup is stuck has achieved, such as "claim shop/db is now on node3"; else empty. */
void node_operation_result(const struct operation_plan *p, char out[static ERR_TEXT_BYTES]);
/* The time since this host last stored a change of it, or since the agent started. */
uint64_t node_operation_idle_ms(const struct node *n, uint64_t now_ms);
const char *node_drop_word(size_t i); /* i < 8 */

#endif
