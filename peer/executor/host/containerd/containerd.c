#include "peer/executor/host/containerd/containerd.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/executor/base/formats/parse_toml.h"
#include "peer/executor/host/network/cni.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* Plugins as version 2 calls them, and as later ones do. */
#define CRI_2     "io.containerd.grpc.v1.cri"
#define RUNTIME_3 "io.containerd.cri.v1.runtime"
#define IMAGES_3  "io.containerd.cri.v1.images"
#define TRANSFER  "io.containerd.transfer.v1.local"
#define PLUGIN(x) "plugins.\"" x "\""
#define RUNC_TYPE "io.containerd.runc.v2"
#define VERSION   4 /* the newest that is known */
#define WORD      256

/* The settings that matter here. */
enum place {
    DEFAULT_RUNTIME,
    RUNTIME_TYPE,
    SYSTEMD_CGROUP,
    OLD_CGROUP,
    PAUSE,
    BIN_DIR,
    BIN_DIRS,
    CONF_DIR,
    HOSTS_DIR,
    PULL_SYNC,
    TRANSFER_SYNC
};

/* The files that are read, and what they say together. */
struct view {
    struct containerd_config *c;
    unsigned version; /* of the first file */
    char runtime[64];
};

/* Which file it is, where it is not the first. */
static int in_file(const struct containerd_file *f, const struct view *v, int code, struct err *err)
{
    return code && f != v->c->files ? err_wrap(err, "%s", f->path) : code;
}

/* Whether plugins go by the names that they have from version 3 on. containerd takes both in a file that is
 * imported without a version. */
static bool has_new_names(const struct view *v, const struct containerd_file *f)
{
    return f == v->c->files ? v->version >= 3 : strstr(f->text, RUNTIME_3) || strstr(f->text, IMAGES_3);
}

/* The path of a setting, and that of the table into which a new value belongs: its plugin or, in files that
 * are joined value by value, its runtime. */
static void name_setting(const struct view *v, enum place place, bool new_names,
                         char path[static TOML_PATH_BYTES], char owner[static TOML_PATH_BYTES])
{
    static const char *const keys[] = {
        [DEFAULT_RUNTIME] = ".containerd.default_runtime_name",
        [RUNTIME_TYPE] = ".runtime_type",
        [SYSTEMD_CGROUP] = ".options.SystemdCgroup",
        [OLD_CGROUP] = ".systemd_cgroup",
        [PAUSE] = ".sandbox_image",
        [BIN_DIR] = ".cni.bin_dir",
        [BIN_DIRS] = ".cni.bin_dirs",
        [CONF_DIR] = ".cni.conf_dir",
        [HOSTS_DIR] = ".registry.config_path",
        [PULL_SYNC] = ".image_pull_with_sync_fs",
        [TRANSFER_SYNC] = ".sync_fs",
    };
    bool of_images = place == PAUSE || place == HOSTS_DIR || place == PULL_SYNC;
    const char *plugin = !new_names ? PLUGIN(CRI_2) : of_images ? PLUGIN(IMAGES_3) : PLUGIN(RUNTIME_3);
    const char *key = new_names && place == PAUSE ? ".pinned_images.sandbox" : keys[place];
    char runtime[96] = "";

    if (place == TRANSFER_SYNC)
        plugin = PLUGIN(TRANSFER);
    if (place == RUNTIME_TYPE || place == SYSTEMD_CGROUP)
        snprintf(runtime, sizeof(runtime), ".containerd.runtimes.%s", v->runtime);
    snprintf(path, TOML_PATH_BYTES, "%s%s%s", plugin, runtime, key);
    snprintf(owner, TOML_PATH_BYTES, "%s%s", plugin, v->c->replaces ? "" : *runtime ? runtime : key);
}

/* A setting as the files together have it. */
struct setting {
    size_t file; /* that has it or, where none does, into which it belongs */
    char path[TOML_PATH_BYTES];
    bool there;
    bool is_true; /* and no text that says so: containerd does not take that */
    char text[WORD];
};

/* The last file that has a value decides. */
static int find_setting(const struct view *v, enum place place, struct setting *out, struct err *err)
{
    char path[TOML_PATH_BYTES], owner[TOML_PATH_BYTES];
    bool belongs = false;

    *out = (struct setting){.file = 0};
    name_setting(v, place, v->version >= 3, out->path, owner);
    for (size_t i = v->c->count; i-- > 0;) {
        const struct containerd_file *f = &v->c->files[i];
        struct toml_found found, own;

        name_setting(v, place, has_new_names(v, f), path, owner);
        if (toml_find(f->text, path, &found, err) || toml_find(f->text, owner, &own, err))
            return in_file(f, v, KPEER_EINVAL, err);
        if (found.to || (own.below && !belongs)) {
            *out = (struct setting){.file = i, .there = found.to};
            memcpy(out->path, path, sizeof(path));
            out->is_true = found.to && strncmp(f->text + found.from, "true", 4) == 0;
            if (found.to && !toml_get(f->text, path, out->text, sizeof(out->text)))
                return in_file(f, v, err_set(err, KPEER_ELIMIT, "the value of %s is too long", path), err);
        }
        belongs = belongs || own.below;
        if (found.to || (own.below && v->c->replaces))
            return 0;
    }
    return 0;
}

/* Version 1 names plugins otherwise: taken only where it says nothing of them. */
static int check_old(const struct containerd_file *f, struct err *err)
{
    struct toml_found plugins, required;

    if (toml_find(f->text, "plugins", &plugins, err) ||
        toml_find(f->text, "required_plugins", &required, err))
        return KPEER_EINVAL;
    if (!plugins.below && !required.below)
        return 0;
    err_set(err, KPEER_EINVAL, "it is of version 1");
    const char *script =
        TEXTF("containerd config dump >/root/new.toml && mv /root/new.toml %s --backup", HINT_WORD(f->path));
    return err_hint(err, "`sudo sh -c %s`", HINT_WORD(script));
}

static int read_version(const struct containerd_file *f, unsigned absent, unsigned *out, struct err *err)
{
    char text[WORD] = "";
    struct toml_found found;
    int code = toml_find(f->text, "version", &found, err);

    if (code)
        return code;
    *out = absent;
    if (!found.to)
        return 0;
    toml_get(f->text, "version", text, sizeof(text));
    *out = strlen(text) == 1 && f->text[found.from] == *text ? (unsigned)(*text - '0') : 0;
    if (*out < 1 || *out > VERSION)
        return err_set(err, KPEER_EINVAL, "its version \"%.20s\" is not known here", text);
    return 0;
}

static int read_versions(struct view *v, struct err *err)
{
    const struct containerd_file *first = v->c->files;
    int code = read_version(first, *first->text ? 1 : 2, &v->version, err);

    if (code == 0 && v->version == 1)
        code = check_old(first, err);
    for (size_t i = 1; i < v->c->count && code == 0; i++) {
        const struct containerd_file *f = &v->c->files[i];
        unsigned version = 0;

        code = in_file(f, v, read_version(f, 1, &version, err), err);
        if (code == 0 && version > v->version)
            code = err_set(err, KPEER_EINVAL, "%s has version %u, but %s only %u: containerd does not start",
                           f->path, version, first->path, v->version);
    }
    return code;
}

/* The runtime that pods get, and that it is runc's shim, whose option is set. */
static int read_runtime(struct view *v, struct err *err)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    struct setting s;

    strcpy(v->runtime, "runc");
    if (find_setting(v, DEFAULT_RUNTIME, &s, err))
        return KPEER_EINVAL;
    if (s.there && (!s.text[0] || s.text[strspn(s.text, letters)] ||
                    mem_copy_text(v->runtime, sizeof(v->runtime), s.text)))
        return err_set(err, KPEER_EINVAL, "its default runtime is not understood");
    if (find_setting(v, RUNTIME_TYPE, &s, err))
        return KPEER_EINVAL;
    if (strcmp(s.there ? s.text : v->runtime, s.there ? RUNC_TYPE : "runc") == 0)
        return 0;
    err_set(err, KPEER_EINVAL, "the runtime %.40s is not runc, so its cgroup driver is unknown", v->runtime);
    return err_hint(err, "make runc the default runtime, and choose %.40s by a RuntimeClass", v->runtime);
}

/* ---- changes ---- */

/* In the file that decides. */
static int put_setting(const struct view *v, enum place place, const char *value, struct err *err)
{
    struct setting s;

    if (find_setting(v, place, &s, err))
        return KPEER_EINVAL;
    return in_file(&v->c->files[s.file], v, containerd_set(&v->c->files[s.file], s.path, value, err), err);
}

static int put_text(const struct view *v, enum place place, const char *value, struct err *err)
{
    char quoted[WORD];

    if (strlen(value) + 3 > sizeof(quoted) || strpbrk(value, "\"\\\n"))
        return err_set(err, KPEER_EINVAL, "\"%.60s\" cannot be written there", value);
    snprintf(quoted, sizeof(quoted), "\"%s\"", value);
    return put_setting(v, place, quoted, err);
}

/* What any of the files switches off is off. */
static int enable_cri(const struct view *v, bool *fault, struct err *err)
{
    for (size_t i = 0; i < v->c->count; i++) {
        struct containerd_file *f = &v->c->files[i];
        char word[WORD], others[2048] = "";
        struct toml_found found;
        bool has_cri = false;

        if (toml_find(f->text, "disabled_plugins", &found, err))
            return in_file(f, v, KPEER_EINVAL, err);
        for (const char *at = f->text + found.from;
             found.to && (at = toml_next_word(at, word, WORD)) != NULL;) {
            bool is_cri = strcmp(word, "cri") == 0 || strcmp(word, CRI_2) == 0 ||
                          strcmp(word, RUNTIME_3) == 0 || strcmp(word, IMAGES_3) == 0;
            size_t used = strlen(others);

            has_cri = has_cri || is_cri;
            if (!is_cri)
                snprintf(others + used, sizeof(others) - used, "%s'%s'", used ? ", " : "[", word);
        }
        if (has_cri && strlen(others) + 2 < sizeof(others) &&
            containerd_set(f, "disabled_plugins", *others ? strcat(others, "]") : "[]", err))
            return in_file(f, v, KPEER_EINVAL, err);
        *fault = *fault || has_cri;
    }
    return 0;
}

/* A runtime that is named in a file needs its type there too. */
static int set_runtime(const struct view *v, bool systemd, struct containerd_faults *out, struct err *err)
{
    struct setting type, now, old;
    struct toml_found named;

    if (find_setting(v, RUNTIME_TYPE, &type, err) || find_setting(v, SYSTEMD_CGROUP, &now, err) ||
        find_setting(v, OLD_CGROUP, &old, err))
        return KPEER_EINVAL;
    out->cgroups = systemd && (!now.is_true || old.is_true);
    if (!type.there) {
        *strrchr(type.path, '.') = '\0'; /* the runtime itself */
        if (toml_find(v->c->files[type.file].text, type.path, &named, err))
            return KPEER_EINVAL;
        out->type = named.below;
    }
    if ((out->type || (out->cgroups && !type.there)) && put_text(v, RUNTIME_TYPE, RUNC_TYPE, err))
        return KPEER_EINVAL;
    if (out->cgroups && old.is_true && put_setting(v, OLD_CGROUP, "false", err))
        return KPEER_EINVAL;
    return out->cgroups ? put_setting(v, SYSTEMD_CGROUP, "true", err) : 0;
}

/* From 2.1 on there is a list, bin_dirs, beside a bin_dir that is empty; containerd does not take both. */
static int set_bins(const struct view *v, const struct containerd_wish *wish, bool *fault, struct err *err)
{
    const char *bins = wish->cni_bins;
    struct setting one, many;
    char list[WORD];
    bool listed;

    if (find_setting(v, BIN_DIR, &one, err) || find_setting(v, BIN_DIRS, &many, err))
        return KPEER_EINVAL;
    snprintf(list, sizeof(list), "[\"%.200s\"]", bins);
    listed = many.there && strstr(many.text, bins);
    if (many.there && !one.text[0])
        *fault = !listed;
    else
        *fault = one.there ? strcmp(one.text, bins) != 0 : wish->other_default_bins;
    if (!*fault)
        return 0;
    if (!many.there)
        return put_text(v, BIN_DIR, bins, err);
    if (one.text[0] && put_text(v, BIN_DIR, "", err))
        return KPEER_EINVAL;
    return put_setting(v, BIN_DIRS, list, err);
}

static int set_conf_dir(const struct view *v, bool *fault, struct err *err)
{
    struct setting s;

    if (find_setting(v, CONF_DIR, &s, err))
        return KPEER_EINVAL;
    *fault = s.text[0] && strcmp(s.text, CNI_FOLDER) != 0 && strcmp(s.text, CNI_FOLDER "/") != 0;
    return *fault ? put_text(v, CONF_DIR, CNI_FOLDER, err) : 0;
}

/* Without these, a power cut can leave the files of a new image empty. A value in the files stays. */
static int sync_layers(const struct view *v, bool *fault, struct err *err)
{
    const struct {
        enum place place;
        bool is_known;
    } settings[] = {{PULL_SYNC, v->c->can_sync_pulls}, {TRANSFER_SYNC, v->c->can_sync_transfers}};

    for (size_t i = 0; i < COUNT_OF(settings); i++) {
        struct setting s;

        if (find_setting(v, settings[i].place, &s, err))
            return KPEER_EINVAL;
        if (!settings[i].is_known || s.there)
            continue;
        *fault = true;
        if (put_setting(v, settings[i].place, "true", err))
            return KPEER_EINVAL;
    }
    return 0;
}

/* Settings with the names of version 2 need that version. */
static int declare_version(const struct view *v, struct err *err)
{
    struct containerd_file *first = v->c->files;

    if ((v->version != 1 && *first->old) || strcmp(first->old, first->text) == 0)
        return 0;
    return containerd_set(first, "version", "2", err);
}

int containerd_mend(struct containerd_config *c, const struct containerd_wish *wish,
                    struct containerd_faults *out, struct err *err)
{
    struct containerd_faults f = {0};
    struct setting s;
    struct view v = {.c = c};

    if (read_versions(&v, err) || read_runtime(&v, err) || enable_cri(&v, &f.disabled, err) ||
        set_runtime(&v, wish->systemd, &f, err) || find_setting(&v, PAUSE, &s, err))
        return KPEER_EINVAL;
    f.pause = wish->pause && strcmp(s.text, wish->pause) != 0;
    if ((f.pause && put_text(&v, PAUSE, wish->pause, err)) ||
        (wish->cni_bins && set_bins(&v, wish, &f.cni, err)) || set_conf_dir(&v, &f.cni_conf, err) ||
        containerd_move_mirrors(c, &f.mirrors, err))
        return KPEER_EINVAL;
    if ((wish->syncs_layers && sync_layers(&v, &f.unsynced, err)) || declare_version(&v, err))
        return KPEER_EINVAL;
    *out = f;
    return 0;
}

int containerd_sync_layers(struct containerd_config *c, struct err *err)
{
    struct view v = {.c = c};
    bool is_changed = false;

    if (read_versions(&v, err) || sync_layers(&v, &is_changed, err) || declare_version(&v, err))
        return KPEER_EINVAL;
    return 0;
}

int containerd_sandbox(struct containerd_config *c, char *image, size_t image_bytes, size_t *file,
                       struct err *err)
{
    struct setting s;
    struct view v = {.c = c};

    if (read_versions(&v, err) || find_setting(&v, PAUSE, &s, err))
        return KPEER_EINVAL;
    mem_clip_text(image, image_bytes, s.text);
    *file = s.file;
    return 0;
}

int containerd_set_sandbox(struct containerd_config *c, const char *image, struct err *err)
{
    struct view v = {.c = c};

    return read_versions(&v, err) || put_text(&v, PAUSE, image, err) ? KPEER_EINVAL : 0;
}

int containerd_find_registry(struct containerd_config *c, struct containerd_registry *out, struct err *err)
{
    struct setting s;
    struct view v = {.c = c};

    if (read_versions(&v, err) || find_setting(&v, HOSTS_DIR, &s, err))
        return KPEER_EINVAL;
    out->file = s.file;
    *strrchr(s.path, '.') = '\0';
    mem_clip_text(out->table, sizeof(out->table), s.path);
    mem_clip_text(out->config_path, sizeof(out->config_path), s.text);
    return 0;
}
