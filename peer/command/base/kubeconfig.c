#include "peer/command/base/kubeconfig.h"

#include <stdbool.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/mem.h"

#define FETCH_MS     60000
#define SERVER_BYTES 128
#define SERVER_LINE  "server: https://%s\n"

static bool is_known(const char *key)
{
    static const char *const keys[] = {
        "apiVersion", "kind",           "preferences", "current-context", "name",
        "clusters",   "cluster",        "server",      "contexts",        "certificate-authority-data",
        "context",    "user",           "namespace",   "users",           "client-certificate-data",
        "token",      "client-key-data"};

    for (size_t i = 0; i < COUNT_OF(keys); i++)
        if (strcmp(keys[i], key) == 0)
            return true;
    return false;
}

static int check_keys(json_t *value, struct err *err)
{
    int code = 0;

    json_each_while (item, value, !code)
        code = check_keys(item, err);
    json_each_member_while (key, child, value, !code) {
        if (!is_known(key)) {
            err_set(err, KPEER_EREFUSED, "the kubeconfig differs from kubeadm's format: %.40s", key);
            return err_hint(
                err, "it could make kubectl run a program; see /etc/kubernetes/admin.conf on the master");
        }
        code = check_keys(child, err);
    }
    return code;
}

int kubeconfig_check(const char *text, struct err *err)
{
    json_auto_t *documents = NULL, *lines = NULL; /* with lines, no duplicate key can hide a value */

    if (yamljson_load_plain(text, strlen(text), &documents, &lines, err) != 0)
        return err_wrap(err, "the kubeconfig cannot be read");
    return check_keys(documents, err);
}

int kubeconfig_fetch(const struct call *call, json_t **answer, struct err *err)
{
    int code = command_ask(call, "kubeconfig", NULL, FETCH_MS, answer, err);

    if (!code && !json_is_string(json_object_get(*answer, "kubeconfig")))
        return err_set(err, KPEER_EINVAL, "the agent's answer has no kubeconfig");
    return code ? code : kubeconfig_check(jpath_text(*answer, "kubeconfig"), err);
}

static const char *find_master_address(const json_t *group)
{
    const json_t *master =
        jpath_find(json_object_get(group, "members"), "id", jpath_text(group, "cluster.founder"));

    return jpath_text(master, "address");
}

/* "ADDRESS:PORT", with the port of the cluster's endpoint. Empty if either is not known. */
static const char *format_server(const json_t *group, const char *address, char out[static SERVER_BYTES])
{
    const char *port = strrchr(jpath_text(group, "cluster.endpoint"), ':');

    out[0] = '\0';
    if (address[0] && port)
        text_format(out, SERVER_BYTES, strchr(address, ':') ? "[%s]%s" : "%s%s", address, port);
    return out;
}

static bool has_master_at_endpoint(const json_t *group)
{
    char server[SERVER_BYTES];

    json_each (member, json_object_get(group, "members"))
        if (jpath_is(member, "role", "master") && jpath_is(member, "state", "alive") &&
            jpath_is(group, "cluster.endpoint", format_server(group, jpath_text(member, "address"), server)))
            return true;
    return false;
}

int kubeconfig_adapt_for_outside(const struct call *call, json_t *admin, bool *changed, struct err *err)
{
    json_auto_t *group = NULL;
    char server[SERVER_BYTES];

    if (command_ask(call, "members", NULL, FETCH_MS, &group, err))
        return err->code;
    const char *text = jpath_text(admin, "kubeconfig");
    const char *old_line = TEXTF(SERVER_LINE, jpath_text(group, "cluster.endpoint"));
    const char *found = strstr(text, old_line);

    format_server(group, find_master_address(group), server);
    *changed = found && server[0] && !has_master_at_endpoint(group);
    if (!*changed)
        return 0;
    json_t *adapted =
        json_sprintf("%.*s" SERVER_LINE "%s", (int)(found - text), text, server, found + strlen(old_line));
    return json_object_set_new(admin, "kubeconfig", adapted) ? err_set(err, KPEER_ENOMEM, "out of memory")
                                                             : 0;
}

int kubeconfig_print_for(const struct call *call, const json_t *admin, const char *user, const char *space,
                         const char *token, struct err *err)
{
    const char *text = jpath_text(admin, "kubeconfig");
    json_auto_t *source = NULL, *group = NULL;

    if (yamljson_load_first(text, strlen(text), &source, err) ||
        command_ask(call, "members", NULL, FETCH_MS, &group, err))
        return err->code;
    /* Only members have the NAT rule that leads the cluster's endpoint to a live master. */
    const char *virtual_ip = call->cfg.executor.virtual_ip;
    const char *server = format_server(group, virtual_ip[0] ? virtual_ip : find_master_address(group),
                                       (char[SERVER_BYTES]){0});
    const char *cluster = TEXTF("kpeer-%.8s", jpath_text(group, "cluster.id")),
               *name = TEXTF("%s@%s", user, cluster);
    if (!server[0])
        return err_set(err, KPEER_ESTATE, "this host does not know the master's address");
    /* Every API server's certificate has the name "kubernetes", so the address can be edited. */
    json_t *file =
        json_pack("{s:s,s:s,s:[{s:s,s:{s:s,s:s,s:s}}],s:[{s:s,s:{s:s}}],s:[{s:s,s:{s:s,s:s,s:s*}}],s:s}",
                  "apiVersion", "v1", "kind", "Config", "clusters", "name", cluster, "cluster", "server",
                  TEXTF("https://%s", server), "tls-server-name", "kubernetes", "certificate-authority-data",
                  jpath_text(source, "clusters.0.cluster.certificate-authority-data"), "users", "name", name,
                  "user", "token", token, "contexts", "name", name, "context", "cluster", cluster, "user",
                  name, "namespace", space, "current-context", name);
    const struct writer out = {.to = call->out.to,
                               .format = call->format == WRITE_JSON ? WRITE_JSON : WRITE_YAML};
    return writer_value_new(&out, file, err);
}
