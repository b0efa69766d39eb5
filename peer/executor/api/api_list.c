/* The paging rule: `limit` and `continue`, smaller pages where objects are large, and a restart after a 410.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/executor/api/api.h"
#include "protocol/base/mem.h"

#define PAGE_ITEMS   250U
#define PAGE_DIVISOR 10U /* for a page that is too long; one object always fits, since etcd takes 1.5 MiB */
#define PAGE_MS      20000
#define PAGES_MAX    2000
#define STARTS_MAX   3
#define TOKEN_BYTES  2048 /* a continue token, escaped: a revision and a key in base64 */

struct pager {
    const struct api_list *list;
    unsigned limit;
    char token[TOKEN_BYTES]; /* empty on the first page, and after the last */
    json_t *items;
};

static int set_token(struct pager *p, const char *token, struct err *err)
{
    size_t n = 0;
    for (; token && *token; token++) {
        unsigned char c = (unsigned char)*token;
        if (n + sizeof "%00" > sizeof p->token)
            return err_set(err, KPEER_ELIMIT, "the continue token is too long");
        n += (size_t)snprintf(p->token + n, sizeof "%00", isalnum(c) || strchr("-_", c) ? "%c" : "%%%02X", c);
    }
    p->token[n] = '\0';
    return 0;
}

static void trim_item(json_t *item)
{
    json_t *metadata = json_object_get(item, "metadata");
    json_t *annotations = json_object_get(metadata, "annotations");
    json_t *value;
    const char *key;
    void *next;
    json_object_del(metadata, "managedFields");
    json_object_foreach_safe(annotations, next, key, value)
    {
        if (json_string_length(value) > API_ANNOTATION_MAX)
            json_object_del(annotations, key);
    }
}

static int take_page(struct pager *p, const json_t *page, struct err *err)
{
    json_t *items = json_object_get(page, "items");
    if (!json_is_array(items) && !json_is_null(items))
        return err_set(err, KPEER_EINVAL, "the response is not a list");
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        if (!json_is_object(item))
            return err_set(err, KPEER_EINVAL, "the response is not a list of objects");
        trim_item(item);
        if (json_object_set_new(item, "kind", json_string(p->list->kind)) != 0 ||
            json_array_append(p->items, item) != 0)
            return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    return set_token(p, json_string_value(json_object_get(json_object_get(page, "metadata"), "continue")),
                     err);
}

static int read_page(struct exec_ctx *ctx, struct pager *p, struct err *err)
{
    char url[TOKEN_BYTES + 512];
    cleanup_result struct spawn_result res = {0};
    snprintf(url, sizeof url, "%.400s%climit=%u%s%s", p->list->path, strchr(p->list->path, '?') ? '&' : '?',
             p->limit, p->token[0] ? "&continue=" : "", p->token);
    json_auto_t *page = p->list->direct ? api_read_as_admin(ctx, url) : NULL;
    if (page)
        return take_page(p, page, err);
    const struct api_call call = {.argv = (const char *const[]){"get", "--raw", url, NULL},
                                  .timeout_ms = PAGE_MS,
                                  .once = p->list->once,
                                  .loopback = p->list->loopback};
    int rc = api_call(ctx, &call, &res, err);
    if (rc != 0 || ctx->dry_run)
        return rc;
    page = json_loadb(res.out, res.out_bytes, JSON_ALLOW_NUL, NULL);
    return take_page(p, page, err);
}

static int read_pages(struct exec_ctx *ctx, struct pager *p, struct err *err)
{
    unsigned starts = 1;
    for (unsigned pages = 0; pages < PAGES_MAX; pages++) {
        int rc = read_page(ctx, p, err);
        if (rc == KPEER_ELIMIT && p->limit > 1) {
            p->limit = (p->limit + PAGE_DIVISOR - 1) / PAGE_DIVISOR;
        } else if (rc == KPEER_EIO && api_classify(err->text, NULL) == API_EXPIRED && starts++ < STARTS_MAX) {
            p->token[0] = '\0';
            json_array_clear(p->items);
        } else if (rc != 0 || !p->token[0]) {
            return rc;
        }
    }
    return err_set(err, KPEER_ELIMIT, "there are more than %d pages", PAGES_MAX);
}

int api_list(struct exec_ctx *ctx, const struct api_list *list, json_t *items, struct err *err)
{
    json_auto_t *found = json_array();
    struct pager p = {.list = list, .limit = PAGE_ITEMS, .items = found};
    struct err why = {0};
    int rc = read_pages(ctx, &p, &why);
    if (rc == 0 && json_array_extend(items, found) != 0)
        rc = err_set(&why, KPEER_ENOMEM, "out of memory");
    if (rc != 0 && err) {
        *err = why;
        err_wrap(err, "cannot list %s objects", list->kind);
    }
    return rc;
}
