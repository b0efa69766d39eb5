#include "peer/executor/host/firewall/nftables.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/jpath.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/firewall/input_copy.h"
#include "protocol/base/mem.h"

#define TABLE "kpeer_node_ports"
/* Debian's firewalld does not depend on the program nft. It uses the same library, through Python. */
#define PYTHON        "/usr/bin/python3"
#define PYTHON_MODULE "/usr/lib/python3/dist-packages/nftables"
#define NFT_IN_PYTHON                                                                                        \
    "import nftables, sys\n"                                                                                 \
    "nft = nftables.Nftables()\n"                                                                            \
    "nft.set_json_output(True)\n"                                                                            \
    "status, output, error = nft.cmd(sys.stdin.read())\n"                                                    \
    "print(output)\n"                                                                                        \
    "sys.exit(error if status else 0)\n"

enum { RUN_MS = 20000 };

/* `command` is a query in nft's own syntax, or a change in JSON. */
static int run_nft(struct exec_ctx *ctx, const char *command, struct spawn_result *res, struct err *err)
{
    const char *nft = exec_tool(ctx, TOOL_NFT);
    const char *const query[] = {nft, "-j", command, NULL};
    const char *const change[] = {nft, "-j", "-f", "/dev/stdin", NULL};
    const char *const python[] = {PYTHON, "-I", "-c", NFT_IN_PYTHON, NULL};
    struct spawn_request request = {.input = command, .input_bytes = strlen(command), .timeout_ms = RUN_MS};

    if (exec_has_program(nft))
        request.argv = command[0] == '{' ? change : query;
    else if (files_exists(ctx, "/etc/firewalld") || files_exists(ctx, PYTHON_MODULE))
        request.argv = python;
    else
        return err_set(err, KPEER_ENOTFOUND, "there is no program nft");
    request.program = request.argv[0];
    return spawn_check(&request, res, err);
}

static json_t *query_nft(struct exec_ctx *ctx, const char *query, struct err *err)
{
    cleanup_result struct spawn_result res = {0};

    if (run_nft(ctx, query, &res, err) != 0)
        return NULL;
    json_t *listing = json_loads(res.out, 0, NULL);
    if (!listing)
        err_set(err, KPEER_EIO, "the output of \"nft -j %s\" is too long, or not JSON", query);
    return listing;
}

json_t *nftables_list_chains(struct exec_ctx *ctx)
{
    json_auto_t *listing = ctx->cfg->root[0] ? NULL : query_nft(ctx, "list chains", NULL);
    json_t *chains = json_array();

    json_each (object, json_object_get(listing, "nftables"))
        if (json_object_get(object, "chain"))
            json_array_append(chains, json_object_get(object, "chain"));
    return chains;
}

bool nftables_has_firewalld(const json_t *chains)
{
    json_each (chain, chains)
        if (jpath_is(chain, "table", "firewalld") && jpath_is(chain, "family", "inet") &&
            jpath_is(chain, "hook", "input"))
            return true;
    return false;
}

static json_t *describe_table(void)
{
    return json_pack("{s:{s:s,s:s}}", "table", "family", "inet", "name", TABLE);
}

/* In one transaction. Without objects, the table is removed. */
static int replace_table(struct exec_ctx *ctx, const json_t *objects, struct err *err)
{
    json_auto_t *commands = json_pack("[{s:o},{s:o}]", "add", describe_table(), "delete", describe_table());
    cleanup_result struct spawn_result res = {0};

    if (objects)
        json_array_append_new(commands, json_pack("{s:o}", "add", describe_table()));
    json_each (object, objects)
        json_array_append_new(commands, json_pack("{s:O}", "add", object));
    json_auto_t *input = json_pack("{s:O}", "nftables", commands);
    cleanup_free char *text = json_dumps(input, JSON_COMPACT);
    return text ? run_nft(ctx, text, &res, err) : err_set(err, KPEER_ENOMEM, "out of memory");
}

/* The name of an empty chain has a hash of the other objects, by which the kernel's copy is recognized. */
int nftables_copy_firewalld(struct exec_ctx *ctx, const json_t *chains, const struct input_scope *scope,
                            bool *has_changed, struct err *err)
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char hex[2 * sizeof hash + 1];
    json_auto_t *listing = query_nft(ctx, "list table inet firewalld", err);

    if (!listing)
        return KPEER_EIO;
    json_auto_t *objects = input_copy_nft(listing, TABLE, scope);
    cleanup_free char *text = json_dumps(objects, JSON_COMPACT);
    if (!text)
        return err_set(err, KPEER_EIO, "firewalld's table has no input chain");
    crypto_generichash(hash, sizeof hash, (const uint8_t *)text, strlen(text), NULL, 0);
    mem_hex(hex, hash, sizeof hash);
    const char *name = TEXTF("kpeer_%s", hex);
    if (jpath_find(chains, "name", name))
        return 0;
    json_array_append_new(
        objects, json_pack("{s:{s:s,s:s,s:s}}", "chain", "family", "inet", "table", TABLE, "name", name));
    *has_changed = true;
    return replace_table(ctx, objects, err);
}

int nftables_remove_copy(struct exec_ctx *ctx, const json_t *chains, struct err *err)
{
    return jpath_find(chains, "table", TABLE) ? replace_table(ctx, NULL, err) : 0;
}
