/* The executor's configuration. peer/config fills it in, and every step reads it. */
#ifndef KPEER_BASE_CONFIG_H
#define KPEER_BASE_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "peer/base/labels.h"
#include "peer/base/registry.h"
#include "protocol/base/err.h"
#include "protocol/base/ipset.h"

#define EXECUTOR_PATH_BYTES   256
#define EXECUTOR_IGNORE_MAX   16
#define EXECUTOR_IGNORE_BYTES 80 /* kubeadm's longest name has 68 letters */
#define EXECUTOR_URL_BYTES    256

/* In the state directory: an unpacked bundle, or empty on a host that gets its files from the members. */
#define EXECUTOR_BUNDLE "bundle"

/* Likewise: the directory of the cluster's settings; in that, those of a backup that is being recovered. */
#define EXECUTOR_SETTINGS  "settings"
#define EXECUTOR_RECOVERED "recovered"

/* Likewise: the user's manifests, until they are applied. */
#define EXECUTOR_MANIFESTS     "manifests.json"
#define EXECUTOR_MANIFESTS_MAX 16
#define EXECUTOR_USE_KUBECTL                                                                                 \
    "the manifests are not applied, because the cluster already exists: use kubectl apply --server-side"

/* Likewise: what the firewall's rules are made from (firewall/firewall_state.h). */
#define EXECUTOR_ADOPTION  "adoption.json"
#define EXECUTOR_FIREWALL  "executor/firewall.json"
#define EXECUTOR_ALLOW_MAX 16

/* Starts the value of a setting whose file is in a Secret. */
#define EXECUTOR_SECRET "secret"

/* The programs that steps may run; an empty path means: by its name on SPAWN_PATH. */
enum executor_tool {
#define TOOL(tool, name) tool,
#include "peer/executor/base/tools.def"
#undef TOOL
    TOOL_COUNT
};

/* How a repository of packages is laid out; AUTO: by the version. */
enum packages_layout { LAYOUT_AUTO = 0, LAYOUT_MINOR, LAYOUT_LEGACY };

/* Which container runtime is installed where there is none. */
enum packages_runtime {
    RUNTIME_CONTAINERD = 0,
    RUNTIME_DOCKER,
    RUNTIME_CRIO,
    RUNTIME_CONTAINERD_IO,
    RUNTIME_NONE
};

#define PACKAGES_EXTRA_MAX   32
#define PACKAGES_EXTRA_BYTES 80

/* Where packages come from. */
struct packages_config {
    bool install;                       /* may packages be installed at all */
    char minor_url[EXECUTOR_URL_BYTES]; /* repository of one minor version, with {minor} in it; empty: none */
    char legacy_url[EXECUTOR_URL_BYTES]; /* repository of all versions; empty: none */
    enum packages_layout layout;
    char
        keyring[EXECUTOR_URL_BYTES]; /* file or URL of the repository's key; empty: where the layout has it */
    char fingerprint[72];            /* what its fingerprint must be, hex digits; empty: any */
    char folder[EXECUTOR_PATH_BYTES]; /* of .deb files, used in place of repositories; empty: none */
    enum packages_runtime runtime;
    char runtime_url[EXECUTOR_URL_BYTES]; /* repository of the runtime, where Debian has none; {minor} or
                                             {distribution} may be in it */
    char docker_url[EXECUTOR_URL_BYTES];  /* A dnf host may need containerd.io with the default runtime. */
    char extra[PACKAGES_EXTRA_MAX][PACKAGES_EXTRA_BYTES]; /* further packages that the user wants */
    size_t extra_count;
};

/* Where images come from and what is asked of them. */
struct executor_images {
    char mirror[128];                   /* prefix, HOST[:PORT][/PATH]; empty: the images' own registries */
    char archives[EXECUTOR_PATH_BYTES]; /* folder of archives; empty: none */
    char ca[EXECUTOR_PATH_BYTES];       /* authority of registries that are not public; empty: the usual */
    char digests[EXECUTOR_PATH_BYTES];  /* file of wanted digests; empty: none */
    char
        second[EXECUTOR_PATH_BYTES]; /* what `verify` compares with: prefix, folder or file; empty: digests */
    uint32_t parallel;               /* pulls side by side */
    uint32_t retries;                /* further tries of an image after the first */
    bool insecure;                   /* plain http to registries that are not public */
};

#define EXECUTOR_AUTO UINT32_MAX /* a number that is set to "auto" */

/* Of network_policy and members_only. AUTO: on in a new cluster; an existing one is left as it is. */
enum policy_setting { POLICY_SETTING_AUTO = 0, POLICY_SETTING_ON, POLICY_SETTING_OFF };

/* AUTO: dead hosts are reported in all clusters, and their pods are evicted early in new ones. */
enum failover_setting { FAILOVER_AUTO = 0, FAILOVER_ON, FAILOVER_OFF };

enum cni_setting { CNI_SETTING_FLANNEL = 0, CNI_SETTING_NONE };

/* Of STEP_NAMESPACE_CREATE: backup/namespace/namespace.h. */
enum namespace_stage {
    NAMESPACE_CHECK,   /* only predict the results */
    NAMESPACE_PREPARE, /* what comes before the data: nothing that starts a pod or gets a new volume */
    NAMESPACE_FINISH,
};

/* Whether a master runs the users' pods; AUTO: its taint is left as it is. */
enum master_pods { MASTER_PODS_AUTO = 0, MASTER_PODS_YES, MASTER_PODS_NO };

/* What `kpeer config apply` gives an executor of its own. No agent can: a step carries neither. */
struct executor_staging {
    const char *file; /* NULL: the default one */
    const char *kubeconfig;
    const char *const *images; /* for a bundle: names, or absolute paths of archives; ends with NULL */
    bool dry_run;
    bool force;     /* also take files that are missing or out of date */
    bool exports;   /* answer the documents of the configuration in force instead */
    bool validates; /* only check the files, without the cluster */
    bool is_member;
    bool only_firewall;        /* of the fixes, for up --invite */
    bool moves_volumes;        /* leave --move-volumes */
    const char *override_hint; /* for a blocked drain, in place of --force */
};

struct executor_config;

/* How an agent's executor follows the cluster's settings. Each step calls `refresh` first. */
struct executor_settings {
    void *ctx; /* NULL: it does not */
    int (*store)(void *ctx, const char *text, bool records, struct err *err);
    void (*refresh)(void *ctx, struct executor_config *cfg);
};

/* What is suggested if the upstream sources are unreachable. */
struct executor_mirror {
    const char *name, *trusts, *packages, *flannel;
};

/* From root's own configuration. The agent can only change the cluster's settings beneath that. */
struct executor_config {
    struct executor_settings settings;
    struct executor_mirror other_mirror;
    bool has_settings;                      /* the cluster has some */
    bool shares_repository;                 /* backup.repository is one of them */
    bool has_own_addresses;                 /* virtual_ip or load_balancer_ips is set on this host */
    const struct executor_staging *staging; /* may be NULL */
    bool by_command;                        /* a command has started this executor, not the agent */
    char state_dir[EXECUTOR_PATH_BYTES];    /* holds the executor's own folder; absolute */
    char key_file[EXECUTOR_PATH_BYTES];     /* of the group key; absolute */
    char tools[TOOL_COUNT][EXECUTOR_PATH_BYTES];
    bool dry_run;                               /* rehearse: say what would be done, change nothing */
    int cni;                                    /* enum cni_setting */
    int network_policy;                         /* enum policy_setting */
    char flannel_manifest[EXECUTOR_PATH_BYTES]; /* a user's manifest; empty: kpeer's own */
    char flannel_version[32];                   /* "v0.28.9" */
    char flannel_backend[16];                   /* "vxlan", "host-gw"; empty: as the manifest has it */
    uint16_t flannel_port;                      /* UDP port of its tunnel; 0: likewise */
    char flannel_images[128];   /* registry that the two Flannel images come from; empty: Flannel's own */
    char image_repository[128]; /* for kubeadm's images; empty: kubeadm's default */
    char
        kubernetes_version[32]; /* wanted: "v1.20.2", "v1.20", "stable"; empty: that of the kubeadm at hand */
    bool version_lapses;        /* that applies only until this host is a Node */
    struct packages_config packages;
    char probe_image[128]; /* image of the probe pods; empty: kube's default */
    char ignore[EXECUTOR_IGNORE_MAX][EXECUTOR_IGNORE_BYTES]; /* kubeadm preflight errors to ignore, by name */
    size_t ignore_count;
    char manifests[EXECUTOR_MANIFESTS_MAX][EXECUTOR_PATH_BYTES]; /* absolute paths, HTTPS URLs or "none" */
    size_t manifest_count;
    char labels[LABELS_MAX][LABEL_TEXT_BYTES]; /* of this host's Node: KEY=VALUE */
    size_t label_count;
    char taints[TAINTS_MAX][LABEL_TEXT_BYTES]; /* KEY[=VALUE]:EFFECT */
    size_t taint_count;
    int pods_on_masters; /* enum master_pods */
    struct registry_entry registries[REGISTRIES_MAX];
    size_t registry_count;
    size_t own_registry_count; /* the first ones; the others are from the cluster or the mirror */
    int64_t credentials_stamp; /* registry_stamp when the configuration was read */
    struct executor_images images;
    uint64_t share_bytes; /* of files that are kept for other members; 0: nothing is shared */
    int failover;         /* enum failover_setting */
    uint32_t failover_delay_ms;
    char backup_repository[EXECUTOR_PATH_BYTES]; /* empty: none */
    char backup_credentials[EXECUTOR_PATH_BYTES];
    uint32_t backup_ms, backup_pause_ms;
    char virtual_ip[ADDRESS_TEXT_BYTES];          /* empty: none */
    char pool[IPSET_PARTS_MAX][IPSET_PART_BYTES]; /* load_balancer_ips */
    size_t pool_count;
    uint32_t backup_keep_daily, backup_keep_weekly, backup_keep_monthly; /* or EXECUTOR_AUTO */
    bool backup_keep_is_default;
    bool backup_builtin;
    char notify_url[512], notify_heartbeat[512], notify_template[512]; /* empty: none */

    uint32_t backup_keep;  /* backups that are kept on this host */
    char pod_cidr[50];     /* of the cluster to be; empty: not known */
    char service_cidr[50]; /* likewise */
    uint16_t port;         /* of kpeer's links (TCP) and seeds (UDP); 0: not known */
    uint16_t multicast_port;
    char interface[16], subnet[50];                       /* These are empty unless the user chose them. */
    int members_only;                                     /* enum policy_setting */
    char allowed[EXECUTOR_ALLOW_MAX][NETWORK_TEXT_BYTES]; /* networks that count as members for it */
    size_t allowed_count;
    bool keep_selinux;
    bool must_be_master;            /* role: master */
    bool is_adopted;                /* its Node was there before kpeer */
    bool never_fixes;               /* fix: false */
    bool alone;                     /* a cluster of one host is wanted: its master runs pods */
    bool bundled;                   /* packages and images come from a bundle, here or on a member */
    bool never_renames;             /* hostnames: keep, or the name is set */
    bool tell_firewall;             /* tell the rules that miss, and add none */
    bool services;                  /* give Services of type LoadBalancer the hosts' addresses */
    uint32_t keep_deleted_ms;       /* the data of a deleted claim */
    bool volumes;                   /* have volumes for claims ready on this host */
    bool encrypt_secrets;           /* a cluster that is created here encrypts Secrets in etcd */
    char root[EXECUTOR_PATH_BYTES]; /* what is looked at as the host's root folder; empty: "/". Tests only */
};

/* The name of a tool as its program is called ("kubeadm"); never NULL. */
const char *executor_tool_name(enum executor_tool tool);

#endif
