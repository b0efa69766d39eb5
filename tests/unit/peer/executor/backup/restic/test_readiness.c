/* Which pods and workloads a restore waits for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/backup/restic/readiness.h"
#include "peer/executor/kube/api/api.h"
#include "tests/unit/objects.h"

#define WRAP(name) __typeof__(name) fake_##name __asm__("__wrap_" #name)
#define USES_DB    "spec: {volumes: [persistentVolumeClaim: {claimName: db}]}"
#define NAMED      "metadata: {namespace: shop, name: x}"
#define SET        "statefulsets: [{" NAMED ", spec: {replicas: 2, volumeClaimTemplates: [metadata: {name: data}]}"

static json_t *lists; /* by resource */

WRAP(api_list);
int fake_api_list(struct exec_ctx *ctx, unsigned how, const char *path, json_t *items, struct err *err)
{
    char *resource = TEXTF("%s", strrchr(path, '/') + 1);

    text_split(resource, '?');
    json_array_extend(items, json_object_get(lists, resource));
    return 0;
}

static void test_what_is_not_ready_is_named(void **state)
{
    static const struct {
        const char *scope, *objects, *expected;
    } cases[] = {
        {"shop/db", "pods: [{" NAMED ", " USES_DB "}]", "pod/x: pending"},
        {"shop/db", "pods: [{" NAMED ", " USES_DB ", status: {conditions: [{type: Ready, status: 'True'}]}}]",
         ""},
        {"shop/db", "pods: [{metadata: {namespace: shop, deletionTimestamp: now}, " USES_DB "}]", "unused"},
        {"blog/db", "pods: [{" NAMED ", " USES_DB "}]", "unused"},
        {"shop/other", "pods: [{" NAMED ", " USES_DB "}]", "unused"},
        {"sho", "pods: [{" NAMED "}]", "unused"},
        {"shop",
         "pods: [{" NAMED ", status: {containerStatuses: [state: {waiting: {reason: ErrImagePull}}]}}]",
         "pod/x: ErrImagePull"},
        {"shop", "pods: [{" NAMED ", status: {conditions: [{type: PodScheduled, message: no room}]}}]",
         "pod/x: no room"},
        {"shop/db", "deployments: [{" NAMED ", spec: {replicas: 1, template: {" USES_DB "}}}]",
         "deployment/x: 0 of 1 pods are ready"},
        {"shop", "daemonsets: [{" NAMED "}]", "daemonset/x: its controller has not seen it yet"},
        {"shop/data-x-1", SET ", status: {readyReplicas: 1}}]", "statefulset/x: 1 of 2 pods are ready"},
        {"shop/data-x-1", SET ", status: {readyReplicas: 2, observedGeneration: 1}}]",
         "statefulset/x: its controller has not created its pods yet"},
        {"shop/data-x-1",
         SET
         ", status: {readyReplicas: 2, observedGeneration: 1}}], pods: [{" NAMED
         ", spec: {volumes: [persistentVolumeClaim: {claimName: data-x-1}]}, status: {conditions: [{type: "
         "Ready, status: 'True'}]}}]",
         ""},
        {"shop/db",
         "deployments: [{" NAMED ", spec: {replicas: 0, template: {" USES_DB
         "}}, status: {observedGeneration: 1}}]",
         ""},
        {"shop/data-x-2", SET "}]", "unused"},
        {"shop/data-x-y-0", SET "}]", "unused"},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_t *answer = object_of("{}");
        char found[200] = "";
        lists = object_of("{%s}", cases[i].objects);
        assert_int_equal(readiness_check(NULL, object_of("{%s: true}", cases[i].scope), answer, NULL), 0);
        json_each (item, json_object_get(answer, "unready"))
            text_append(found, sizeof found, ", ", "%s: %s", jpath_text(item, "name"),
                        jpath_text(item, "reason"));
        if (jpath_is(answer, "unused.0", cases[i].scope))
            text_append(found, sizeof found, ", ", "unused");
        assert_string_equal(found, cases[i].expected);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_is_not_ready_is_named)};

    return cmocka_run_group_tests(tests, NULL, objects_free);
}
