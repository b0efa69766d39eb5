#include "peer/config/config.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/reference.h"
#include "peer/base/text.h"
#include "peer/config/mirror.h"
#include "protocol/base/mem.h"
#include "protocol/base/wanted.h"

/* From one look of a member at its own Node to the next: what fails is told within a minute. */
#define HEALTH_BEATS 20

bool config_given_at(const struct config *cfg, size_t offset)
{
    for (size_t i = 0; i < config_schema_count; i++)
        if (config_schema[i].offset == offset)
            return cfg->origin[i] != CONFIG_FROM_DEFAULT;
    return false;
}

void config_env_name(const struct config_key *key, char out[static 64])
{
    snprintf(out, 64, "KPEER_%s", key->key);
    for (char *p = out; *p; p++)
        *p = *p == '.' || *p == '-' ? '_' : (char)toupper((unsigned char)*p);
}

int config_pin(const struct config *cfg, struct evidence_pin *pin, struct err *err)
{
    memset(pin, 0, sizeof *pin);
    mem_copy_text(pin->interface, sizeof pin->interface, cfg->interface);
    pin->have_subnet = cfg->subnet[0] != '\0';
    return pin->have_subnet ? network_parse(cfg->subnet, &pin->subnet, err) : 0;
}

static const struct mirror *mirror_of(const struct config *cfg)
{
    return &mirrors[(size_t)cfg->mirror < mirror_count ? (size_t)cfg->mirror : 0];
}

/* The repository of a runtime that Debian has not; empty for the others. */
static const char *runtime_url(const struct config *cfg, enum packages_runtime runtime)
{
    const struct config_packages *p = &cfg->packages;
    const struct mirror *named = mirror_find(p->runtime_mirror), *m = named ? named : mirror_of(cfg);

    if (runtime != RUNTIME_CRIO && runtime != RUNTIME_CONTAINERD_IO)
        return "";
    if (p->runtime_mirror[0] && !named)
        return p->runtime_mirror;
    if (runtime == RUNTIME_CRIO)
        return m->crio ? m->crio : mirrors[0].crio;
    return m->docker ? m->docker : mirrors[0].docker;
}

static void packages_for_executor(const struct config *cfg, struct packages_config *out)
{
    const struct config_packages *p = &cfg->packages;
    const struct mirror *m = p->mirror[0] ? mirror_find(p->mirror) : mirror_of(cfg);

    out->install = p->install;
    out->layout = (enum packages_layout)p->layout;
    out->runtime = (enum packages_runtime)p->runtime;
    mem_copy_text(out->runtime_url, sizeof out->runtime_url, runtime_url(cfg, out->runtime));
    mem_copy_text(out->docker_url, sizeof out->docker_url, runtime_url(cfg, RUNTIME_CONTAINERD_IO));
    mem_copy_text(out->keyring, sizeof out->keyring, p->keyring);
    mem_copy_text(out->fingerprint, sizeof out->fingerprint, p->key);
    mem_copy_text(out->folder, sizeof out->folder, p->folder);
    if (m) {
        mem_copy_text(out->minor_url, sizeof out->minor_url, m->minor);
        mem_copy_text(out->legacy_url, sizeof out->legacy_url, m->legacy ? m->legacy : "");
    } else {
        mirror_from_url(p->mirror, out->minor_url, out->legacy_url, sizeof out->minor_url);
    }
}

void config_for_node(const struct config *cfg, struct node_config *out)
{
    struct packages_config packages;

    *out = cfg->node;
    mem_copy_text(out->name, sizeof out->name, cfg->name);
    mem_copy_text(out->version, sizeof out->version, KPEER_VERSION);
    out->role = cfg->role;
    out->expect = cfg->expect;
    out->masters = (uint8_t)(2 * cfg->masters + 1);
    out->pinned = cfg->interface[0] || cfg->subnet[0];
    out->rename = cfg->hostnames == HOSTNAMES_AUTO;
    out->rename_clones = cfg->hostnames == HOSTNAMES_CLONES;
    out->name_fixed = cfg->name[0] != '\0';
    out->fix = cfg->fix;
    out->dry_run = cfg->dry_run;
    out->port = cfg->port;
    out->cni_none = cfg->executor.cni == CNI_SETTING_NONE;
    out->tunnel_port = cfg->executor.flannel_port;
    mem_copy_text(out->pod_cidr, sizeof out->pod_cidr, cfg->pod_cidr);
    mem_copy_text(out->service_cidr, sizeof out->service_cidr, cfg->service_cidr);
    /* Any other form is settled by the packages that each host gets: its kubeadm's version is what it offers.
     */
    mem_copy_text(out->wanted_version, sizeof out->wanted_version, cfg->kubernetes);
    packages_for_executor(cfg, &packages);
    out->old_versions = packages.folder[0] || (packages.legacy_url[0] && packages.layout != LAYOUT_MINOR);
    out->choose_version = !cfg->kubernetes[0] && !cfg->dry_run && cfg->fix && cfg->packages.install;
    if (wanted_is_exact(cfg->kubernetes))
        mem_copy_text(out->kubernetes_version, sizeof out->kubernetes_version, cfg->kubernetes);
    out->beat_ms = cfg->heartbeat_ms;
    out->console_set = config_given(cfg, console);
    for (size_t i = 0; i < cfg->console_count; i++)
        if (strcmp(cfg->console[i], "none") != 0) /* nobody: no member is to get it by that name */
            mem_copy_text(out->console[out->console_count++], sizeof out->console[0], cfg->console[i]);
    out->key_fixed = cfg->trust == TRUST_SUBNET;
    out->upkeep = out->apps = out->fits_firewall = !cfg->dry_run;
    out->floating = cfg->executor.virtual_ip[0] || cfg->executor.pool_count;
    out->health_ms = cfg->dry_run ? 0 : HEALTH_BEATS * cfg->heartbeat_ms;
    out->backup_ms = cfg->executor.backup_keep ? cfg->executor.backup_ms : 0;
    out->repository = cfg->executor.backup_repository[0];
    out->builtin_backups = cfg->executor.backup_builtin;
    out->notifies = cfg->executor.notify_url[0];
    out->sends_heartbeat = cfg->executor.notify_heartbeat[0];
}

/* What is set for some images themselves comes before what the mirror has for them; a mirror's name means
 * what that one has. `has`: the field of struct mirror. */
static void prefix_of(const struct config *cfg, const char *set, size_t has, char *out, size_t n)
{
    const struct mirror *named = mirror_find(set), *m = named ? named : mirror_of(cfg);
    const char *prefix = *(const char *const *)(const void *)((const char *)m + has);

    mem_copy_text(out, n, set[0] && !named ? set : prefix ? prefix : "");
}

static void images_for_executor(const struct config *cfg, struct executor_config *out)
{
    struct executor_images *images = &out->images;
    const struct mirror *m = mirror_find(cfg->images.mirror), *second = mirror_find(cfg->images.second);

    prefix_of(cfg, cfg->image_repository, offsetof(struct mirror, images), out->image_repository,
              sizeof out->image_repository);
    prefix_of(cfg, cfg->flannel_images, offsetof(struct mirror, flannel), out->flannel_images,
              sizeof out->flannel_images);
    if (out->bundled) /* a bundle's images have their default names */
        out->image_repository[0] = out->flannel_images[0] = '\0';
    *images = cfg->images;
    if (m)
        mem_copy_text(images->mirror, sizeof images->mirror, m->images ? m->images : "");
    if (second)
        mem_copy_text(images->second, sizeof images->second, second->images ? second->images : "");
    else if (images->second[0] != '/')
        reference_prefix(cfg->images.second, images->second, sizeof images->second);
}

void config_add_registry(struct executor_config *cfg, const struct registry_entry *entry)
{
    for (size_t i = 0; i < cfg->registry_count; i++)
        if (strcmp(cfg->registries[i].host, entry->host) == 0)
            return;
    if (cfg->registry_count < REGISTRIES_MAX)
        cfg->registries[cfg->registry_count++] = *entry;
}

static void mirrors_for_executor(const struct config *cfg, struct executor_config *out)
{
    const struct mirror *m = mirror_of(cfg), *other = mirror_find("china");

    for (size_t i = 0; m->registries && m->registries[i][0] && !out->bundled; i++) {
        struct registry_entry entry = {.mirror_count = 1};

        mem_copy_text(entry.host, sizeof entry.host, m->registries[i][0]);
        mem_copy_text(entry.mirrors[0], sizeof entry.mirrors[0], m->registries[i][1]);
        config_add_registry(out, &entry);
    }
    out->other_mirror = (struct executor_mirror){other->name, other->trusts, other->minor, other->flannel};
}

void config_for_executor(const struct config *cfg, struct executor_config *out)
{
    *out = cfg->executor;
    mem_copy_text(out->state_dir, sizeof out->state_dir, cfg->state_dir);
    out->dry_run = cfg->dry_run;
    mem_copy_text(out->key_file, sizeof out->key_file, cfg->key_file);
    images_for_executor(cfg, out);
    mirrors_for_executor(cfg, out);
    out->has_own_addresses = config_origin_of(cfg, "virtual_ip") > CONFIG_FROM_CLUSTER ||
                             config_origin_of(cfg, "load_balancer_ips") > CONFIG_FROM_CLUSTER;
    packages_for_executor(cfg, &out->packages);
    mem_copy_text(out->kubernetes_version, sizeof out->kubernetes_version, cfg->kubernetes);
    mem_copy_text(out->pod_cidr, sizeof out->pod_cidr, cfg->pod_cidr);
    mem_copy_text(out->service_cidr, sizeof out->service_cidr, cfg->service_cidr);
    out->port = cfg->port;
    out->multicast_port = cfg->multicast_port;
    out->backup_keep_is_default = !config_given(cfg, executor.backup_keep);
    out->alone = cfg->expect == 1;
    out->must_be_master = cfg->role == ROLE_MASTER;
    out->never_fixes = !cfg->fix;
    out->never_renames = cfg->hostnames == HOSTNAMES_KEEP || cfg->name[0];
    out->tell_firewall = cfg->firewall == FIREWALL_TELL;
    mem_copy_text(out->interface, sizeof out->interface, cfg->interface);
    mem_copy_text(out->subnet, sizeof out->subnet, cfg->subnet);
}

bool config_has_state(const struct config *cfg, const char *name)
{
    return access(TEXTF("%s/%s", cfg->state_dir, name), F_OK) == 0;
}

void config_use_bundle(struct config *cfg)
{
    cfg->executor.bundled = config_has_state(cfg, EXECUTOR_BUNDLE);
    if (!cfg->executor.bundled)
        return;
    if (!cfg->packages.folder[0])
        mem_copy_text(cfg->packages.folder, sizeof cfg->packages.folder,
                      TEXTF("%s/" EXECUTOR_BUNDLE "/packages", cfg->state_dir));
    if (!cfg->images.archives[0])
        mem_copy_text(cfg->images.archives, sizeof cfg->images.archives,
                      TEXTF("%s/" EXECUTOR_BUNDLE "/images", cfg->state_dir));
}

int config_socket_path(const struct config *cfg, char out[static 108], struct err *err)
{
    int n = snprintf(out, 108, "%s/kpeer.sock", cfg->run_dir);

    if (n < 0 || n >= 108)
        return err_set(err, KPEER_EINVAL, "run_dir %s: too long for a socket's address", cfg->run_dir);
    return 0;
}

const struct config_key *config_find_key(const char *key)
{
    for (size_t i = 0; i < config_schema_count; i++)
        if (strcmp(config_schema[i].key, key) == 0)
            return &config_schema[i];
    return NULL;
}
