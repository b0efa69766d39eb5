/* How the user's manifests are read, applied and bundled. The errors are those of kubectl and
 * Kubernetes 1.33. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/executor/cluster/bundle/bundle.h"
#include "peer/executor/cluster/manifests/manifests.h"
#include "peer/executor/kube/api/api.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

#define STEP_MS            60000
#define OBJECT(kind, name) "apiVersion: v1\nkind: " kind "\nmetadata: {name: " name "}\n"
#define NAMESPACES         12
#define REJECT             "echo 'The K \"a\" is invalid: ' >&2; exit 1"
#define HEX                "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define CREATED(year)      "{\"metadata\": {\"creationTimestamp\": \"" year "-01-01T00:00:00Z\"}}"

static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step_result result;
static struct err err;

static void put_text(const char *path, const char *text)
{
    put_file(path, text, S_IRWXU);
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" is not in \"%s\"", part, text);
}

static int setup(void **state)
{
    open_root();
    fake_api_open();
    cfg = (struct executor_config){.manifest_count = 1};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, root);
    mem_copy_text(cfg.manifests[0], EXECUTOR_PATH_BYTES, in_root("/site"));
    mem_copy_text(cfg.tools[TOOL_KUBECTL], EXECUTOR_PATH_BYTES, in_root("/standin-kubectl"));
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + STEP_MS};
    put_text("/nodes", "{\"items\": []}");
    put_text("/kube-system", CREATED("2100"));
    return 0;
}

static void test_files_as_people_save_them(void **state)
{
    static const char utf16[] =
        "\xff\xfe{\0a\0p\0i\0V\0e\0r\0s\0i\0o\0n\0:\0 \0v\0,\0k\0i\0n\0d\0:\0 \0K\0,\0"
        "m\0e\0t\0a\0d\0a\0t\0a\0:\0 \0{\0n\0a\0m\0e\0:\0 \0e\0}\0}\0";
    json_auto_t *objects = json_array();

    put_text("/site/1.yaml", "\xef\xbb\xbf---\r\n# empty\r\n---\r\n" OBJECT(
                                 "K", "a") "x: 1\nx: 0o7\n--- # b\n" OBJECT("K", "b"));
    put_text("/site/2/deep.YML", "kind: List\nitems: [{apiVersion: v1, kind: K, metadata: {name: c}}]");
    put_text("/site/3.json",
             "{\n\t\"apiVersion\": \"\\ud83d\\ude00\", \"kind\": \"K\", \"metadata\": {\"name\": \"d\"}}");
    assert_int_equal(
        file_put(in_root("/site/4.yaml"), utf16, sizeof utf16 - 1, S_IRWXU, (uid_t)-1, (gid_t)-1, &err), 0);
    put_text("/site/.git/x.yaml", "[");
    put_text("/site/1.yaml~", "[");
    assert_int_equal(
        manifests_read(&ctx, cfg.manifests[0], false, &(struct manifests_usage){0}, objects, &err), 0);
    assert_int_equal(json_array_size(objects), 5);
    for (int i = 0; i < 5; i++)
        assert_int_equal(*jpath_text(objects, TEXTF("%d.name", i)), 'a' + i);
    assert_has(jpath_text(objects, "0.text"), "x: 1\nx: 0o7\n");
    assert_has(jpath_text(objects, "1.where"), "/site/1.yaml:10");
}

static void test_mistakes_name_file_and_line(void **state)
{
    static const char *const cases[][3] = {
        {"/site/a.yaml", OBJECT("K", "a") "---\na: b\n c: d\n", "/site/a.yaml:6: invalid YAML"},
        {"/site/a.yaml", OBJECT("K", "a") "---\nreplicas: 2\n", "/site/a.yaml:5: not a Kubernetes object"},
        {"/site/a.yaml", "\n---\nname: {{ .Values.name }}\n", "/site/a.yaml:3: a key must be text"},
        {"/site/a.yaml", OBJECT("K", "a") OBJECT("K", "b"), "/site/a.yaml:6: a line with --- is missing"},
        {"/site/a.yaml", OBJECT("K", "2048"), "it has no string metadata.name"},
        {"/site/a.yaml", OBJECT("K", "a") "data: {a: caf\xe9}\n", "/site/a.yaml:4: this is not UTF-8"},
        {"/site/a.yaml", "", "/site has no Kubernetes objects"},
        {"/site/kustomization.yaml", "resources: [b.yaml]", "/site/b.yaml"},
        {"/site/kustomization.yaml", "resources: [.]", "include each other"},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        put_text(cases[i][0], cases[i][1]);
        assert_int_not_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
        assert_has(err.text, cases[i][2]);
        assert_int_not_equal(access(MANIFESTS_PENDING(&ctx), F_OK), 0);
    }
    assert_has(err.hint, "--manifests none");
    put_text("/executor/adopted", ""); /* A disaster recovery does not read them. */
    assert_true(manifests_stage(&ctx, NULL, &result, &err) == 0 && !result.manifests);
}

static void test_errors_quote_no_value(void **state)
{
    static const struct {
        int code;
        const char *error, *kept;
    } cases[] = {
        {KPEER_EREFUSED,
         "Error from server: failed to create typed patch object (default/a; /v1, Kind=Secret): .stringData: "
         "expected map, got &{hunter2}",
         ".stringData: expected map"},
        {KPEER_EREFUSED,
         "Error from server: failed to convert new object (default/a; /v1, Kind=Secret) to proper version: "
         "unable to convert unstructured object to /v1, Kind=Secret: error decoding from json: illegal "
         "base64 data at input byte 7",
         "illegal base64"},
        {KPEER_EREFUSED,
         "The Secret \"a\" is invalid: \n* metadata.labels: Invalid value: \"x\\\" hunter2\": a valid label "
         "must be",
         "Invalid value: ***: a valid label"},
        {KPEER_EREFUSED,
         "The Deployment \"a\" is invalid: spec.template.metadata.labels: Invalid value: "
         "map[string]string{\"a\":\"hunter2\"}: `selector` does not match template `labels`",
         "does not match"},
        {KPEER_EREFUSED,
         "error: error parsing STDIN: error converting YAML to JSON: yaml: cannot decode !!str `hunter2` as "
         "a !!int",
         "cannot decode"},
        {KPEER_EIO, "Error from server (NotFound): namespaces \"a\" not found", "namespaces \"a\" not found"},
        {KPEER_EIO,
         "error: resource mapping not found for name: \"a\" namespace: \"\" from \"STDIN\": no matches for "
         "kind \"K\" in version \"v1\"\nensure CRDs are installed first",
         "kind \"K\" in version \"v1\""},
        {KPEER_EIO,
         "Error from server (InternalError): Internal error occurred: failed calling webhook \"a.x.io\": "
         "failed to call webhook: Post \"https://s.default.svc:443/?timeout=10s\": service \"s\" not found",
         "webhook \"a.x.io\": service \"s\" not found"},
    };

    put_text("/standin-kubectl", "#!/bin/sh\ncat $0.error >&2; exit 1");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        cleanup_result struct spawn_result res = {0};

        put_text("/standin-kubectl.error", cases[i].error);
        assert_int_equal(api_apply_confidential(&ctx, OBJECT("K", "a") "x: hunter2", &res, &err),
                         cases[i].code);
        assert_has(err.text, cases[i].kept);
        assert_null(strstr(err.text, "hunter2"));
    }
}

/* The stand-in rejects the object "bad", and keeps all of its input. */
static int apply_site(void)
{
    put_text("/standin-kubectl.input", "");
    put_text("/standin-kubectl",
             "#!/bin/sh\ntee -a $0.input >$0.last; ! grep -q good $0.last || echo k.example.com/good\n"
             "! grep -q bad $0.last || { echo 'The K \"bad\" is invalid: ' >&2; exit 1; }");
    result = (struct step_result){0};
    (void)unlink(MANIFESTS_PENDING(&ctx));
    assert_int_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
    return manifests_apply(&ctx, &(struct step){0}, &result, &err);
}

static void test_an_applied_object_is_not_applied_again(void **state)
{
    put_text("/site/a.yaml", OBJECT("K", "good") "---\n" OBJECT("K", "bad"));
    assert_int_equal(apply_site(), KPEER_EIO);
    assert_has(err.text, TEXTF("K bad in %s/site/a.yaml:5 is not applied", root));
    put_text("/kpeer-manifests", strchr(strchr(get_file("/PATCH"), '\n'), '{'));

    put_text("/site/a.yaml", "# A new first line.\n---\n" OBJECT("K", "good") "---\n" OBJECT(
                                 "K", "fixed") "---\n" OBJECT("Namespace", "n"));
    assert_int_equal(apply_site(), 0);
    assert_string_equal(get_file("/standin-kubectl.input"),
                        "---\n" OBJECT("Namespace", "n") "---\n" OBJECT("K", "fixed"));
    assert_int_not_equal(access(MANIFESTS_PENDING(&ctx), F_OK), 0);
}

static size_t count_in(const char *file, const char *part)
{
    size_t count = 0;

    for (const char *at = get_file(file); (at = strstr(at, part)) != NULL; at++)
        count++;
    return count;
}

/* Applies an object of the same name in each of many namespaces, with this script as kubectl. */
static int apply_namesakes(const char *script)
{
    for (int i = 0; i < NAMESPACES; i++)
        put_text(TEXTF("/site/%02d.yaml", i), TEXTF(OBJECT("K", "a, namespace: n%02d"), i));
    put_text("/standin-kubectl", TEXTF("#!/bin/sh\ncat >$0.last; echo >>$0.runs\n%s", script));
    assert_int_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
    return manifests_apply(&ctx, &(struct step){0}, &result, &err);
}

static void test_one_rejected_object_among_namesakes(void **state)
{
    assert_int_equal(apply_namesakes("sed -n '/n07/d; s,^metadata.*,k.example.com/a,p' $0.last\n"
                                     "! grep -q n07 $0.last || { " REJECT "; }"),
                     KPEER_EIO);
    assert_has(err.text, "/site/07.yaml:1 is not applied");
    assert_int_equal(count_in("/PATCH", "\"\"") - count_in("/PATCH", "begun"), NAMESPACES - 1);
}

static void test_a_webhook_waits_for_the_resource_that_waits_for_its_crd(void **state)
{
    put_text("/site/a.yaml", OBJECT("ValidatingWebhookConfiguration", "a") "---\n" OBJECT(
                                 "Widget", "a") "---\n" OBJECT("CustomResourceDefinition", "a"));
    put_text("/standin-kubectl",
             "#!/bin/sh\nsed -n 's/^kind: //p' | xargs >>$0.runs\n"
             "[ $(wc -l <$0.runs) = 1 ] || exit 0\n"
             "echo customresourcedefinition/a; echo 'no matches for kind \"Widget\"' >&2; exit 1");
    assert_int_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
    assert_int_equal(manifests_apply(&ctx, &(struct step){0}, &result, &err), 0);
    assert_string_equal(get_file("/standin-kubectl.runs"),
                        "CustomResourceDefinition Widget\nWidget\nValidatingWebhookConfiguration\n");
}

static void test_an_error_names_no_key_of_a_secret(void **state)
{
    static const char *const cases[][2] = {
        {"Error from server: failed to create typed patch object (default/a; /v1, Kind=Secret): .hunter2: "
         "field not declared in schema",
         "field not declared"},
        {"The Secret \"a\" is invalid: data[hunter2]: Invalid value: \"hunter2\": must not be",
         "Invalid value"},
        {"The Secret \"a\" is invalid: hunter2", "run it on that file"},
    };

    put_text("/site/a.yaml", OBJECT("Secret", "a") "hunter2: x");
    put_text("/standin-kubectl", "#!/bin/sh\ncat $0.error >&2; exit 1");
    assert_int_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        put_text("/standin-kubectl.error", cases[i][0]);
        assert_int_equal(manifests_apply(&ctx, &(struct step){0}, &result, &err), KPEER_EIO);
        assert_has(err.text, cases[i][1]);
        assert_null(strstr(err.text, "hunter2"));
    }
}

static void test_a_rejection_ends_the_wait_of_many_objects(void **state)
{
    assert_int_equal(
        apply_namesakes("[ $(grep -c kind $0.last) = 1 ] || echo >>$0.batches\n"
                        "[ $(wc -l <$0.batches) = 1 ] || { " REJECT "; }\n"
                        "echo 'Error from server (NotFound): namespaces \"n\" not found' >&2; exit 1"),
        KPEER_EIO);
    assert_has(err.text, "is invalid");
    assert_true(count_in("/standin-kubectl.runs", "\n") < NAMESPACES);
}

static void test_a_base_is_not_applied_beside_its_overlays(void **state)
{
    json_auto_t *objects = json_array();

    put_text("/site/base/a.yaml", OBJECT("K", "a"));
    put_text("/site/base/kustomization.yaml", "resources: [a.yaml]");
    put_text("/site/overlays/prod/kustomization.yaml", "resources: [../../base]");
    assert_int_equal(
        manifests_read(&ctx, cfg.manifests[0], true, &(struct manifests_usage){0}, objects, &err),
        KPEER_EINVAL);
    assert_has(err.text, "/site/base would be applied twice");
    put_text("/site/overlays/prod/kustomization.yaml", "bases: [../../base]");
    assert_int_equal(
        manifests_read(&ctx, cfg.manifests[0], true, &(struct manifests_usage){0}, objects, &err),
        KPEER_EINVAL);
    assert_int_equal(manifests_read(&ctx, TEXTF("%s/site/overlays", root), true, &(struct manifests_usage){0},
                                    objects, &err),
                     0);
    put_text("/site/kustomization.yaml", "resources: [overlays/prod]");
    assert_int_equal(
        manifests_read(&ctx, cfg.manifests[0], true, &(struct manifests_usage){0}, objects, &err), 0);
}

static void test_nothing_stays_pending_if_the_agent_finishes_while_up_reads(void **state)
{
    put_text("/site/kustomization.yaml", "resources: []");
    assert_int_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
    put_text("/standin-kubectl",
             TEXTF("#!/bin/sh\nrm %s && echo '" OBJECT("K", "a") "'", MANIFESTS_PENDING(&ctx)));
    cfg.staging = &(struct executor_staging){0};
    assert_int_equal(manifests_stage(&ctx, NULL, &result, &err), 0);
    cfg.staging = NULL;
    assert_int_not_equal(access(MANIFESTS_PENDING(&ctx), F_OK), 0);
}

static void test_a_host_that_is_no_console_skips_the_setting_but_not_the_flag(void **state)
{
    static const struct executor_staging typed = {.force = true};

    put_text("/site/a.yaml", OBJECT("K", "good"));
    assert_int_equal(unlink(in_root("/etc/kubernetes/admin.conf")), 0);
    assert_int_equal(apply_site(), 0);
    assert_has(result.text, "not in roles.console");
    cfg.staging = &typed;
    assert_int_equal(apply_site(), KPEER_EAUTH);
}

static void test_a_running_cluster_gets_nothing(void **state)
{
    put_text("/site/a.yaml", OBJECT("K", "good"));
    put_text("/kube-system", CREATED("2001"));
    assert_int_equal(apply_site(), 0);
    assert_has(result.text, "use kubectl");
    assert_string_equal(get_file("/standin-kubectl.input"), "");

    ctx.other_network = true; /* No Node is Ready, so the cluster still waits for its network. */
    assert_true(apply_site() == 0 && result.manifests);
    put_text("/kpeer-manifests", "{\"data\": {\"done\": \"\"}}");
    assert_int_equal(apply_site(), 0);
    assert_string_equal(get_file("/standin-kubectl.input"), "");
}

static void test_a_bundle_has_the_images_of_all_pod_templates(void **state)
{
    json_auto_t *images = json_object(), *manifest = json_pack("{s:[]}", "warnings");

    put_text("/site/a.yaml",
             OBJECT("CronJob", "a") "spec: {jobs: [{initContainers: [{image: 'r:5000/a@sha256:" HEX "'}],\n"
                                    "  containers: [{image: 'b:1@sha256:" HEX
                                    "'}, {image: c}]}], image: other}");
    assert_int_equal(bundle_add_manifests(&ctx, manifest, images, &err), 0);
    assert_int_equal(json_object_size(images), 3);
    assert_non_null(json_object_get(images, "r:5000/a:sha256-" HEX));
    assert_has(get_file("/manifests/manifests.yaml"), "'b:1-sha256-" HEX "'");
    assert_has(jpath_text(manifest, "warnings.0"), "c needs imagePullPolicy");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_files_as_people_save_them, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_mistakes_name_file_and_line, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_errors_quote_no_value, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_an_applied_object_is_not_applied_again, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_one_rejected_object_among_namesakes, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_webhook_waits_for_the_resource_that_waits_for_its_crd, setup,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_an_error_names_no_key_of_a_secret, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_rejection_ends_the_wait_of_many_objects, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_base_is_not_applied_beside_its_overlays, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_nothing_stays_pending_if_the_agent_finishes_while_up_reads,
                                        setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_host_that_is_no_console_skips_the_setting_but_not_the_flag,
                                        setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_running_cluster_gets_nothing, setup, remove_root),
        cmocka_unit_test_setup_teardown(test_a_bundle_has_the_images_of_all_pod_templates, setup,
                                        remove_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
