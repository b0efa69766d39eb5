/*
 * What kubelet wants of containerd's configuration, versions 2 to 4 (and a version 1 that says nothing but
 * that CRI is off, as Docker's packages bring it): config.toml and the files that it imports, in the order in
 * which containerd reads them. Pure: texts in, texts out.
 */
#ifndef KPEER_CONTAINERD_CONTAINERD_H
#define KPEER_CONTAINERD_CONTAINERD_H

#include <stdbool.h>
#include <stddef.h>

#include "protocol/base/err.h"

#define CONTAINERD_FILES_MAX 32

/* One file: the first is config.toml, which may be empty. */
struct containerd_file {
    char *path, *old;    /* as it lies there; all are freed by containerd_fini */
    char *text;          /* as containerd_mend made it */
    bool only_if_absent; /* a hosts.toml that containerd_mend added; one that the user wrote is kept */
};

struct containerd_config {
    struct containerd_file files[CONTAINERD_FILES_MAX];
    size_t count;
    bool replaces; /* containerd 1: what a file says of a plugin takes the place of all that earlier ones say;
                      containerd 2 joins it value by value */
    bool defaults_config_path; /* containerd 2.2.0 and 2.2.1 set registry.config_path even beside mirrors */
    bool can_sync_pulls;       /* it has image_pull_with_sync_fs: from 1.7.14 on */
    bool can_sync_transfers;   /* its transfer service has sync_fs, which replaces that: from 2.4.4 on */
};

struct containerd_wish {
    bool systemd;            /* kubelet's cgroup driver is systemd's; false: as the files have it */
    const char *pause;       /* kubeadm's pause image; NULL: not known */
    const char *cni_bins;    /* where CNI plugins are, if the files say another folder; NULL: as it is */
    bool other_default_bins; /* this containerd does not look there unless a file says so */
    bool syncs_layers;       /* as containerd_sync_layers */
};

struct containerd_faults {
    bool disabled; /* the CRI plugin is off */
    bool type;     /* a file names the runtime and not its type: containerd 1 starts no pod then */
    bool cgroups;  /* another cgroup driver than kubelet's */
    bool pause;    /* another pause image than kubeadm's */
    bool cni;      /* looks for CNI plugins elsewhere */
    bool cni_conf; /* looks for the pod network's configuration elsewhere */
    bool mirrors;  /* registry.mirrors beside a config_path: the CRI plugin does not load */
    bool unsynced; /* does not sync the layers that it pulls */
};

/* Adds a file with a copy of its text; KPEER_ELIMIT: there are too many. */
int containerd_add(struct containerd_config *c, const char *path, const char *text, size_t n,
                   struct err *err);
void containerd_fini(struct containerd_config *c);
#define cleanup_containerd __attribute__((cleanup(containerd_fini)))

/* toml_set on the text of a file. */
int containerd_set(struct containerd_file *f, const char *path, const char *value, struct err *err);

/* Whether the registry table at this path has TLS settings, which containerd 1 refuses beside config_path. */
bool containerd_has_old_tls(const struct containerd_file *f, const char *table);

/* Takes the faults out of the files in which they stand, all else stays as it was. KPEER_EINVAL: not
 * understood, or containerd does not start with it. */
int containerd_mend(struct containerd_config *c, const struct containerd_wish *wish,
                    struct containerd_faults *out, struct err *err);

/* Part of containerd_mend (containerd_mirrors.c); adds a file for each registry. */
int containerd_move_mirrors(struct containerd_config *c, bool *fault, struct err *err);

/* Makes containerd sync the layers that it pulls, as far as its version can, and changes nothing else. */
int containerd_sync_layers(struct containerd_config *c, struct err *err);

/* The sandbox image that the files set ("" if none), and the index of the file that sets it. */
int containerd_sandbox(struct containerd_config *c, char *image, size_t image_bytes, size_t *file,
                       struct err *err);

/* Sets the sandbox image and nothing else. */
int containerd_set_sandbox(struct containerd_config *c, const char *image, struct err *err);

/* The table of registry settings that is in effect, or where it belongs. */
struct containerd_registry {
    size_t file;
    char table[64];        /* its path, by the plugin's name in that file */
    char config_path[256]; /* its value; empty: not set */
};
int containerd_find_registry(struct containerd_config *c, struct containerd_registry *out, struct err *err);

#endif
