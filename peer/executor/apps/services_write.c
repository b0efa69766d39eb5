/* Publishes the addresses that services.c has decided on, and an event for each refusal. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/apps/services.h"
#include "peer/executor/custom/yamljson.h"
#include "protocol/base/mem.h"
#include "protocol/base/phrases.h"

#define REQUEST_MS  20000
#define STATUS_PATH "/api/v1/namespaces/%s/services/%s/status"

/* A Service that was edited to port 6443 takes the cluster's endpoint away, but not the loopback address. */
static int request_locally(struct exec_ctx *ctx, const char *const *argv, const json_t *input,
                           struct spawn_result *res, struct err *err)
{
    const struct api_call call = {
        .argv = argv, .object = input, .timeout_ms = REQUEST_MS, .once = true, .loopback = true};
    return api_call(ctx, &call, res, err);
}

static json_t *ingress_of(const char *note)
{
    char list[SERVICES_NOTE_BYTES], *rest = list;
    json_t *ingress = json_array();
    mem_clip_text(list, sizeof list, services_addresses_in(note));
    for (const char *ip; (ip = strsep(&rest, ",")) != NULL;)
        if (ip[0])
            json_array_append_new(ingress, json_pack("{s:s}", "ip", ip));
    return ingress;
}

static json_t *text_or_null(const char *text)
{
    return text[0] ? json_string(text) : json_null();
}

static json_t *version_of(const struct service *s)
{
    return json_object_get(json_object_get(s->item, "metadata"), "resourceVersion");
}

/* A merge patch. One that adds an address fails if the Service has changed since its ports were checked. */
static json_t *patch_of(const struct service *s)
{
    json_t *annotations = json_pack("{s:o}", SERVICES_NOTE, text_or_null(s->wanted));
    if (strcmp(s->wanted_check, s->check) != 0)
        json_object_set_new(annotations, SERVICES_CHECK, text_or_null(s->wanted_check));
    return json_pack("{s:{s:o,s:O*},s:{s:{s:o}}}", "metadata", "annotations", annotations, "resourceVersion",
                     s->gains ? version_of(s) : NULL, "status", "loadBalancer", "ingress",
                     ingress_of(s->wanted));
}

static void set_annotation(json_t *annotations, const char *key, const char *value)
{
    if (value[0])
        json_object_set_new(annotations, key, json_string(value));
    else
        json_object_del(annotations, key);
}

/* kubectl before 1.24 cannot patch a status. The listed item is trimmed, so the Service is read again. */
static int replace_status(struct exec_ctx *ctx, const struct service *s, struct err *err)
{
    cleanup_result struct spawn_result res = {0};
    const char *path = TEXTF(STATUS_PATH, s->space, s->name);
    int rc = request_locally(ctx, (const char *const[]){"get", "--raw", path, NULL}, NULL, &res, err);
    if (rc != 0)
        return rc;
    json_auto_t *whole = json_loadb(res.out, res.out_bytes, JSON_ALLOW_NUL, NULL);
    json_t *metadata = json_object_get(whole, "metadata");
    if (!json_is_object(metadata))
        return err_set(err, KPEER_EINVAL, "the response for %s is not a Service", path);
    json_object_set(metadata, "resourceVersion", version_of(s));
    set_annotation(yamljson_object(metadata, "annotations"), SERVICES_NOTE, s->wanted);
    set_annotation(yamljson_object(metadata, "annotations"), SERVICES_CHECK, s->wanted_check);
    json_object_set_new(whole, "status",
                        json_pack("{s:{s:o}}", "loadBalancer", "ingress", ingress_of(s->wanted)));
    return request_locally(ctx, (const char *const[]){"replace", "--raw", path, "-f", "-", NULL}, whole, NULL,
                           err);
}

static bool gets_patch(const struct service *s, const json_t *patch)
{
    json_auto_t *own = s->decided ? patch_of(s) : NULL;
    return json_equal(own, patch);
}

/* Writes `first`, and in the same call every later Service that gets the same patch. */
static int write_group(struct exec_ctx *ctx, struct service *first, const struct service *end,
                       struct err *err)
{
    json_t *items = json_array();
    json_auto_t *list = json_pack("{s:s,s:s,s:o}", "apiVersion", "v1", "kind", "List", "items", items);
    json_auto_t *patch = patch_of(first);
    cleanup_free char *text = json_dumps(patch, JSON_COMPACT);
    if (!list || !text)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    for (const struct service *s = first; s < end; s++) {
        if (!gets_patch(s, patch))
            continue;
        exec_say(ctx, "services", -1, "%s/%s: %s", s->space, s->name,
                 s->wanted[0] ? s->wanted : "no address");
        json_array_append_new(items, json_pack("{s:s,s:s,s:{s:s,s:s}}", "apiVersion", "v1", "kind", "Service",
                                               "metadata", "name", s->name, "namespace", s->space));
    }
    int rc = request_locally(
        ctx,
        (const char *const[]){"patch", "-f", "-", "--subresource=status", "--type=merge", "-p", text, NULL},
        list, NULL, err);
    bool old_kubectl = rc == KPEER_EIO && strstr(err->text, "--help");
    if (old_kubectl)
        rc = 0;
    for (struct service *s = first; s < end; s++) {
        if (!gets_patch(s, patch))
            continue;
        int code = old_kubectl ? replace_status(ctx, s, rc == 0 ? err : NULL) : 0;
        rc = rc != 0 ? rc : code;
        s->decided = false;
    }
    return rc;
}

static json_t *make_event(const json_t *item, const char *reason, const char *what, const char *why)
{
    return apps_event("Service", apps_text(item, "metadata", "namespace", NULL), apps_name(item),
                      apps_text(item, "metadata", "uid", NULL), reason, TEXTF("%s%s", what, why));
}

void services_warn(struct exec_ctx *ctx, const json_t *item, const char *reason, const char *why)
{
    json_auto_t *event = make_event(item, reason, "no address: ", why);
    (void)request_locally(ctx, (const char *const[]){"create", "-f", "-", NULL}, event, NULL, NULL);
}

static json_t *make_port_event(const struct service *s, const char *what, const char *why)
{
    return make_event(s->item, strstr(why, PHRASE_USED_BY) ? "PortInUse" : "PortNotChecked", what, why);
}

/* NULL: there is nothing new to report. */
static json_t *event_of(const struct service *s)
{
    const char *left_out = strstr(s->wanted_check, "; ");
    if (services_addresses_in(s->wanted) != s->wanted && strcmp(s->wanted, s->note) != 0)
        return make_port_event(s, "no address: ", s->wanted + strlen(SERVICES_REFUSED));
    if (left_out && strcmp(s->wanted_check, s->check) != 0)
        return make_port_event(s, "a host's address is omitted: ", left_out + 2);
    return NULL;
}

static json_t *list_events(const struct service *all, size_t count)
{
    json_t *items = json_array();
    for (const struct service *s = all; s < all + count; s++)
        if (s->decided)
            json_array_append_new(items, event_of(s));
    return json_pack("{s:s,s:s,s:o}", "apiVersion", "v1", "kind", "List", "items", items);
}

static bool differs(const struct service *s)
{
    return strcmp(s->wanted, s->note) != 0 || strcmp(services_addresses_in(s->wanted), s->has) != 0 ||
           strcmp(s->wanted_check, s->check) != 0;
}

int services_write(struct exec_ctx *ctx, struct service *all, size_t count, struct err *err)
{
    int rc = 0;
    for (struct service *s = all; s < all + count; s++)
        s->decided &= differs(s);
    json_auto_t *events = list_events(all, count);
    /* A namespace that is being deleted takes no events, and that must not keep a port open. */
    if (json_array_size(json_object_get(events, "items")) > 0)
        (void)request_locally(ctx, (const char *const[]){"create", "-f", "-", NULL}, events, NULL, NULL);
    for (int gains = 0; gains <= 1; gains++) {
        for (struct service *s = all; s < all + count; s++) {
            struct err why = {0};
            if (!s->decided || s->gains != gains || write_group(ctx, s, all + count, &why) == 0)
                continue;
            rc = why.code;
            *err = why;
            if (rc != KPEER_EIO || api_classify(why.text, NULL) == API_UNAVAILABLE)
                return rc;
        }
    }
    return rc;
}

const char *services_addresses_in(const char *note)
{
    return strncmp(note, SERVICES_REFUSED, strlen(SERVICES_REFUSED)) == 0 ? "" : note;
}
