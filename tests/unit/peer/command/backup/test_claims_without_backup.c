/* From the API's claims and the last backup's report to the lines of `kpeer backup` and `kpeer status`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/executor/backup/restic/inventory.h"
#include "peer/executor/kube/api/api.h"
#include "peer/report/backups.h"
#include "tests/unit/objects.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)
#define LOCAL      "local-0123456789ab"

static json_t *claims; /* NULL: the API is down */

WRAP(api_list);
int fake_api_list(struct exec_ctx *ctx, unsigned how, const char *path, json_t *items, struct err *err)
{
    return claims ? json_array_extend(items, claims) : KPEER_EIO;
}

static int clear_claims(void **state)
{
    claims = object_of("[]");
    return 0;
}

static void add_claim(const char *name, const char *volume, const char *metadata)
{
    json_t *claim =
        object_of("{metadata: {namespace: shop, name: %s}, spec: {volumeName: '%s'}}", name, volume);

    json_object_update(json_object_get(claim, "metadata"), object_of("{%s}", metadata));
    json_array_append(claims, claim);
}

/* `repository` is as in the status. */
static const char *report_lines(const json_t *repository)
{
    static char lines[2 * ERR_TEXT_BYTES];
    struct claim_summary summary;
    char text[ERR_TEXT_BYTES];

    inventory_summarize(NULL, NULL, summary.json);
    json_auto_t *groups = report_claims_without_backup(&summary, repository, false);
    lines[0] = '\0';
    json_each (group, groups)
        text_append(lines, sizeof lines, "\n", "%s", backup_repository_lacking(text, group));
    return lines;
}

static void test_only_claims_that_need_a_backup_count(void **state)
{
    add_claim("pending", "", "");
    add_claim("excluded", "nas", "annotations: {kpeer/backup: 'false'}");
    add_claim("ephemeral", LOCAL, "ownerReferences: [kind: Pod]");
    add_claim("test", LOCAL, "namespace: kpeer-system");
    assert_string_equal(report_lines(json_null()), "");
    add_claim("db", LOCAL, "ownerReferences: [kind: StatefulSet]");
    assert_string_equal(report_lines(json_null()),
                        "1 claim has no backup, because no backup repository is set: shop/db");
}

static void test_a_repository_covers_only_what_it_has(void **state)
{
    add_claim("saved", LOCAL, "");
    add_claim("failed", LOCAL, "");
    add_claim("new", LOCAL, "");
    add_claim("media", "local-pv-1234", "");
    assert_string_equal(
        report_lines(object_of("claims: [{claim: shop/saved, made: then}, claim: shop/failed, "
                               "{claim: shop/deleted, made: then}]")),
        "2 claims have no backup yet: shop/failed, shop/new\n"
        "1 claim has no backup, because kpeer backs up only its own volumes: shop/media");
}

static void test_claims_whose_names_do_not_fit_are_counted(void **state)
{
    json_t *repository = object_of("claims: []");

    for (int i = 0; i < 1000; i++) {
        add_claim(TEXTF("a%d", i), LOCAL, "");
        add_claim(TEXTF("b%d", i), "nas", "");
        if (i < 997)
            json_array_append(json_object_get(repository, "claims"),
                              object_of("{claim: shop/a%d, made: then}", i));
    }
    assert_non_null(strstr(report_lines(json_null()), "shop/a3, shop/a4 and 995 more\n1000 claims have"));
    assert_non_null(text_after(report_lines(repository), "3 claims have no backup yet\n"));
}

static void test_a_failed_list_is_no_empty_one(void **state)
{
    struct claim_summary summary = {.json = "stale"};

    claims = NULL;
    inventory_summarize(NULL, NULL, summary.json);
    assert_string_equal(summary.json, "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, clear_claims, objects_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_claims_that_need_a_backup_count),
        TEST(test_a_repository_covers_only_what_it_has),
        TEST(test_claims_whose_names_do_not_fit_are_counted),
        TEST(test_a_failed_list_is_no_empty_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
