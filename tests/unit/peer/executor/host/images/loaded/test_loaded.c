/* Loaded images: archives go through the real tar, into a stand-in API server and a stand-in ctr. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/statvfs.h>

#include "peer/command/hosts/images_hosts.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/base/patience.h"
#include "peer/executor/cluster/bundle/bundle.h"
#include "peer/executor/host/images/loaded/blobs.h"
#include "peer/executor/host/images/loaded/catalog.h"
#include "peer/executor/host/images/loaded/loaded.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "protocol/base/mem.h"
#include "tests/unit/fake_api.h"
#include "tests/unit/temp_root.h"

/* Shell functions that write an archive's files into the current directory. */
static const char builders[] =
    "sum() { printf %s \"$1\" | sha256sum | cut -c1-64; }\n"
    "config() { printf "
    "'{\"os\":\"linux\",\"architecture\":\"%s\",\"rootfs\":{\"diff_ids\":[\"sha256:%s\",\"sha256:%s\"]}}' $1 "
    "$(sum $2) $(sum $2); }\n"
    "docker() { c=$(config $1 $2); printf %s $c > $(sum $c).json; printf $2 > a.tar; ln -s a.tar b.tar\n"
    "  printf '[{\"Config\":\"%s.json\",\"RepoTags\":[\"app:1\"],\"Layers\":[\"a.tar\",\"b.tar\"]}]' $(sum "
    "$c) > manifest.json; }\n"
    "blob() { mkdir -p blobs/sha256; printf %s $1 > blobs/sha256/$(sum $1)\n"
    "  printf '{\"digest\":\"sha256:%s\",\"size\":%s%s}' $(sum $1) ${#1} \"$2\"; }\n"
    "image() { blob $(printf '{\"config\":%s,\"layers\":[%s,%s]}' $(blob $(config $1 $2)) $(blob $2) $(blob "
    "$2)); }\n"
    "index() { printf '{\"manifests\":[%s]}' $1; }\n"
    "oci() { index $(blob $(index $1) ',\"annotations\":{\"org.opencontainers.image.ref.name\":\"app:1\"}') "
    "> index.json; }\n"
    "pack() { tar -cf ../app.tar \"$@\" .; }\n";

static const char standin_ctr[] =
    "#!/bin/sh\ncd \"${0%/*}\"; shift 3; echo \"$*\" >> ctr.log\n"
    "case $1 in\n"
    "check) echo REF TYPE DIGEST STATUS UNPACKED; cat rows;;\n"
    "import) echo app:1 x $(tar -xO index.json | grep -o 'sha256:[0-9a-f]*') complete true > rows;;\n"
    "rm) case $3 in *app:1) : > rows; esac\n"
    "esac\n";

static struct executor_config cfg;
static struct executor_staging staging;
static struct exec_ctx ctx;
static struct runtime runtime;
static struct step_result result;
static struct err err;
static json_t *map;
static json_t *node;
static unsigned free_mib;

int __wrap_statvfs(const char *path, struct statvfs *out);
int __wrap_statvfs(const char *path, struct statvfs *out)
{
    (void)path;
    *out = (struct statvfs){.f_frsize = 1 << 20, .f_blocks = 10000, .f_bavail = free_mib};
    return 0;
}

static void serve_api(const struct web_request *request, struct web_answer *out)
{
    json_auto_t *body = json_loads(request->body, 0, NULL);
    json_auto_t *list = json_pack("{s:s, s:[O, {s:{s:{s:s}}}]}", "kind", "NodeList", "items", node, "status",
                                  "nodeInfo", "architecture", "s390x");
    json_t *object = strstr(request->path, "/configmaps/") ? map
                     : strstr(request->path, "/nodes/")    ? node
                                                           : list;

    json_object_update_recursive(object, body);
    out->status = WEB_OK;
    out->body = json_dumps(object, 0);
}

static int set_up(void **state)
{
    (void)state;
    open_root();
    fake_api_open();
    fake_api_handler = serve_api;
    cfg = (struct executor_config){.staging = &staging};
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, root);
    mem_copy_text(cfg.tools[TOOL_CTR], sizeof cfg.tools[0], in_root("/ctr"));
    mem_copy_text(cfg.tools[TOOL_KUBEADM], sizeof cfg.tools[0], in_root("/kubeadm"));
    put_program("/ctr", standin_ctr);
    put_program("/kubeadm", "#!/bin/sh\ncase $* in *images*) echo registry.k8s.io/pause:3.10;; *) echo "
                            "'{\"clientVersion\":{\"gitVersion\":\"v1.33.4\"}}' ; esac\n");
    put_file("/rows", "", 0600);
    put_file(KUBE_KUBELET, FAKE_API_KUBECONFIG, 0600);
    put_file("/run/empty", "", 0600);
    ctx = (struct exec_ctx){.cfg = &cfg};
    patience_begin(&ctx, 0);
    assert_int_equal(runtime_open(&ctx, "", &runtime, &err), 0);
    map = json_object();
    node = json_pack("{s:{s:{s:s}}}", "status", "nodeInfo", "architecture", runtime.architecture);
    free_mib = 9000;
    return 0;
}

static int tear_down(void **state)
{
    json_decref(map);
    json_decref(node);
    step_result_fini(&result);
    return remove_root(state);
}

static int run_step(step_function *function, const char *blob)
{
    const struct step step = {
        .node_name = "node1", .blob = (const uint8_t *)blob, .blob_bytes = strlen(blob)};
    static char file[PATH_MAX];

    mem_copy_text(file, sizeof file, in_root("/app.tar"));
    staging.file = file;
    step_result_fini(&result);
    return function(&ctx, &step, &result, &err);
}

static void run_script(const char *script)
{
    const char *const argv[] = {"sh", "-ec",
                                TEXTF("%s own=%s; cd %s; rm -rf in; mkdir in; cd in; %s", builders,
                                      runtime.architecture, root, script),
                                NULL};
    assert_int_equal(spawn_do(&(struct spawn_request){.program = "sh", .argv = argv}, &err), 0);
}

static void sync_host(void)
{
    put_file("/ctr.log", "", 0600);
    assert_int_equal(run_step(loaded_sync, "-"), 0);
}

static void load_image(const char *script)
{
    run_script(script);
    if (run_step(loaded_add, ""))
        fail_msg("%s: %s", script, err.text);
}

static size_t count_entries(void)
{
    return json_object_size(json_object_get(map, "data"));
}

static size_t count_blobs(void)
{
    cleanup_list struct file_list list = file_list(BLOBS_ROOT(&ctx, "blobs/sha256"), "*");
    return list.count;
}

static bool is_due(void)
{
    step_result_fini(&result);
    loaded_check(&ctx, "node1", &result);
    return result.health.images == STEP_IMAGES_DUE;
}

static bool ctr_ran(const char *words)
{
    return strstr(get_file("/ctr.log"), words) != NULL;
}

static void test_formats(void **state)
{
    static const struct {
        const char *script;
        size_t entries;
    } cases[] = {
        {"docker $own one; pack", 1},
        {"docker $own one; pack -z", 1},
        /* pzstd's skippable frame, with the size of the next frame */
        {"docker $own one; { printf 'P*M\\30\\4\\0\\0\\0size'; tar -c --zstd .; } > ../app.tar", 1},
        {"docker $own one; gzip a.tar; mv a.tar.gz a.tar; pack", 1},
        {"oci $(image riscv64 two),$(image $own one); pack", 1},
        {"oci $(image s390x two),$(image $own one); pack", 2},
        {"oci $(image s390x two),$(image $own one); rm blobs/*/$(sum two); pack", 1},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_object_clear(map);
        load_image(cases[i].script);
        sync_host();
        assert_int_equal(count_entries(), cases[i].entries);
        assert_int_equal(count_blobs(), 3 * cases[i].entries);
        assert_false(is_due());
    }
}

static void test_names(void **state)
{
    static const char *const cases[][3] = {
        {"oci $(image $own one); sed -i s/app:1/app:1@sha256:$(sum x)/ index.json", NULL,
         "docker.io/library/app:1"},
        {"oci $(image $own one); sed -i s,app:1,quay.io/a/app, index.json", NULL, "quay.io/a/app:latest"},
        {"oci $(image $own one); sed -i s,app:1,quay.io/a/app@sha256:$(sum x), index.json", NULL, NULL},
        {"index $(image $own one) > index.json", "new:2", "docker.io/library/new:2"},
        {"index $(image $own one),$(image $own two) > index.json", "new:2", NULL},
        {"docker $own one; sed -i 's/.app:1.//' manifest.json", "new:2", "docker.io/library/new:2"},
        {"docker $own one; sed -i s,app,localhost/app, manifest.json", NULL, "localhost/app:1"},
        {"docker $own one; sed -i s,app,localhost/app, manifest.json", "app:1", "docker.io/library/app:1"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_object_clear(map);
        run_script(TEXTF("%s; pack", cases[i][0]));
        staging.images = &cases[i][1];
        int code = run_step(loaded_add, "");
        staging.images = NULL;
        assert_int_equal(code, cases[i][2] ? 0 : KPEER_EINVAL);
        assert_int_equal(count_entries(), code == 0);
        const json_t *entry = json_object_iter_value(json_object_iter(json_object_get(map, "data")));
        assert_true(code || strstr(json_string_value(entry), TEXTF("\"%s\"", cases[i][2])));
    }
}

static void test_bad_archives_change_nothing(void **state)
{
    static const char *const cases[][2] = {
        {"seq 999 > ../app.tar", "not a tar file"},
        {"docker $own one; pack -z; truncate -s -20 ../app.tar", "damaged"},
        {"printf 'PK\\3\\4' > ../app.tar", "it is a zip file"},
        {"mkdir etc; pack", "not an image archive"},
        {"docker $own one; echo x > a.tar; pack", "a.tar does not match its checksum"},
        {"docker $own one; echo >> $(sum $c).json; pack", "json does not match its checksum"},
        {"docker $own one; seq 99 | gzip | head -c 30 > a.tar; pack", "cannot be decompressed"},
        {"docker $own one; mv a.tar ..; ln -s $PWD/../a.tar .; pack", "a.tar is missing"},
        {"docker $own one; rm a.tar; mkfifo a.tar; pack", "a.tar is missing"},
        {"docker $own one; echo [ > manifest.json; pack", "not valid JSON"},
        {"docker $own one; sed -i 's/,.b.tar.//' manifest.json; pack", "wrong number of layers"},
        {"docker $own one; sed -i 's/.app:1.//' manifest.json; pack", "no image with a name"},
        {"docker riscv64 one; pack", "app:1 is built for linux/riscv64"},
        {"oci $(image riscv64 one); pack", "app:1 is built for linux/riscv64"},
        {"oci $(image $own one); rm blobs/*/$(sum one); pack", "is missing"},
        {"oci $(image $own one); printf two > blobs/sha256/$(sum one); pack", "checksum"},
        {"oci $(image $own one); sed -i s/app:1/latest/ index.json; pack", "no image with a name"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        run_script(cases[i][0]);
        if (run_step(loaded_add, "") != KPEER_EINVAL || !strstr(err.text, cases[i][1]) || !err.hint[0])
            fail_msg("%s: %s", cases[i][0], err.text);
        assert_int_equal(count_entries() + count_blobs(), 0);
        assert_false(files_exists(&ctx, "/executor/images/extracted"));
    }
}

static void test_replace_restore_and_remove(void **state)
{
    (void)state;
    assert_false(is_due());
    load_image("docker $own one; pack");
    assert_true(is_due());
    sync_host();
    assert_true(ctr_ran("import") && ctr_ran("pinned=pinned"));

    load_image("docker $own two; pack");
    sync_host();
    assert_true(ctr_ran("import") && ctr_ran("rm --sync sha256:") && !is_due());
    assert_int_equal(count_blobs(), 3);

    put_file("/rows", "", 0600);
    assert_true(is_due());
    sync_host();
    assert_true(ctr_ran("import") && !is_due());

    assert_int_equal(run_step(loaded_remove, "{\"docker.io/library/app:2\":true}"), KPEER_ENOTFOUND);
    assert_int_equal(run_step(loaded_remove, "{\"docker.io/library/app:1\":true}"), 0);
    sync_host();
    assert_string_equal(get_file("/rows"), "");
    assert_int_equal(count_blobs(), 0);
    assert_false(is_due());
}

static void test_a_users_own_image_is_left_alone(void **state)
{
    (void)state;
    load_image("docker $own one; pack");
    sync_host();
    put_file("/rows", TEXTF("app:1 x sha256:%064d complete true\n", 0), 0600);
    sync_host();
    assert_false(ctr_ran("import"));
    assert_int_equal(run_step(loaded_remove, "{\"docker.io/library/app:1\":true}"), 0);
    sync_host();
    assert_string_not_equal(get_file("/rows"), "");
}

static void test_a_lost_catalog_only_unpins(void **state)
{
    (void)state;
    load_image("docker $own one; pack");
    sync_host();
    json_object_clear(map);
    sync_host();
    assert_true(ctr_ran("pinned=\n") && !ctr_ran("rm "));
}

static void test_layers_are_stored_once(void **state)
{
    (void)state;
    load_image("docker $own one; pack");
    run_script("mkdir -p .." PARTS_BLOBS "; cp ../executor/images/blobs/*/* .." PARTS_BLOBS);
    sync_host();
    run_script("test ../executor/images/blobs/sha256/$(sum one) -ef .." PARTS_BLOBS "$(sum one)");
    loaded_forget(&ctx);
    assert_int_equal(count_blobs(), 0);
    sync_host(); /* no member is needed while containerd has them */
    assert_true(count_blobs() == 3 && !is_due());
}

static void test_a_full_disk(void **state)
{
    (void)state;
    load_image("docker $own one; pack");
    free_mib = 1600;
    assert_int_equal(run_step(loaded_add, ""), KPEER_ENOSPC);
    sync_host();
    assert_true(!ctr_ran("import") && is_due());
    assert_non_null(strstr(result.findings[0].detail, "too full"));
    free_mib = 9000;
    sync_host();
    assert_true(ctr_ran("import") && !is_due());
}

static void test_a_host_that_cannot_store_images_reports_it(void **state)
{
    (void)state;
    load_image("docker $own one; pack");
    run_script("rm -r ../executor/images; touch ../executor/images");
    assert_int_not_equal(run_step(loaded_sync, "-"), 0);
    json_auto_t *report = catalog_read_report(node);
    const json_t *failure = json_object_iter_value(json_object_iter(json_object_get(report, "failed")));
    assert_non_null(json_object_get(report, "revision"));
    assert_non_null(strstr(jpath_text(failure, "error"), "/executor/images"));
}

static void test_the_agent_cannot_load(void **state)
{
    (void)state;
    cfg.staging = NULL;
    assert_int_equal(run_step(loaded_add, ""), KPEER_EREFUSED);
    assert_int_equal(run_step(loaded_remove, "{}"), KPEER_EREFUSED);
    assert_int_equal(run_step(loaded_list, ""), KPEER_EREFUSED);
}

static void test_the_archives_directory(void **state)
{
    (void)state;
    mem_copy_text(cfg.images.archives, sizeof cfg.images.archives, root);
    run_script("docker $own one; sed -i s,app,registry.k8s.io/pause, manifest.json; tar -cf ../k8s.tar *");
    sync_host();
    assert_true(count_entries() == 0 && !is_due());

    run_script("docker $own one; pack; rm .." KUBE_ADMIN);
    sync_host();
    assert_int_equal(result.health.images, STEP_IMAGES_NEED_ADMIN);
    assert_true(is_due());
    assert_non_null(strstr(result.findings[0].detail, "app.tar: this host did not get the admin"));
    assert_int_equal(run_step(loaded_sync, FAKE_API_KUBECONFIG), 0);
    assert_true(ctr_ran("import") && !is_due() && result.finding_count == 0);

    put_file(KUBE_ADMIN, FAKE_API_KUBECONFIG, 0600);
    load_image("docker $own two; pack");
    sync_host();
    run_script("docker $own three; pack -z; seq 999 > ../bad.tar");
    sync_host();
    assert_true(!ctr_ran("import") && !is_due());
    assert_non_null(strstr(result.findings[0].detail, "bad.tar: the archive is damaged"));
}

static void test_the_state_of_a_host(void **state)
{
    static const char *const cases[][5] = {
        {"", "amd64", "{revision: b, have: {k: x}}", "state: alive"},
        {"waiting", "amd64", "{revision: a, have: {k: x}, failed: {k: {}}}", "state: alive"},
        {"waiting", "amd64", "{}", "state: alive, fault: {text: containerd is down}", "containerd is down"},
        {"working", "amd64", "{progress: importing}", "state: alive"},
        {"failed", "amd64", "{revision: b, failed: {k: {}}}", "state: alive"},
        {"down", "amd64", "{progress: importing}", "state: failed"},
        {"skipped", "arm64", "{}", "state: alive"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const char *text =
            TEXTF("{revision: b, images: {k: {image: app, architecture: amd64, id: x}}, hosts: [{name: h, "
                  "architecture: %s, report: %s}], members: [{name: h, %s}]}",
                  cases[i][1], cases[i][2], cases[i][3]);
        json_auto_t *documents = NULL;
        assert_int_equal(yamljson_load("case", text, strlen(text), &documents, NULL, &err), 0);
        const json_t *list = json_array_get(documents, 0);
        json_auto_t *all = images_hosts_describe(list, jpath_at(list, "members"), jpath_at(list, "images"));
        const json_t *image = json_array_get(jpath_at(all, "images"), 0);
        assert_string_equal(jpath_text(json_array_get(jpath_at(image, "missing"), 0), "state"), cases[i][0]);
        assert_true(!cases[i][4] ||
                    jpath_is(json_array_get(jpath_at(image, "missing"), 0), "reason", cases[i][4]));
        assert_int_equal(json_array_size(jpath_at(image, "hosts")), i == 0);
    }
}

/* ---- the images of a bundle ---- */

#define PROGRAMS "/root/usr/bin"

/* `before` runs first in each call of ctr. An export is a copy of app.tar. */
static int save_bundle(const char *image, const char *before)
{
    json_decref(map);
    map = json_pack("{s:[], s:[]}", "images", "warnings");
    run_script("rm -rf ../socket ../images ../certs.d; mkdir -p .." PROGRAMS "; cp ../kubeadm .." PROGRAMS);
    put_file("/ctr.log", "", 0600);
    put_program(PROGRAMS "/containerd", TEXTF("#!/bin/sh\n: > %s/socket; exec sleep 600\n", root));
    put_program(PROGRAMS "/ctr", TEXTF("#!/bin/sh\ncd %s; shift 4; echo \"$*\" >> ctr.log\n%s\n"
                                       "if [ $2 = export ]; then shift $(($# - 2)); cp app.tar $1; fi\n",
                                       root, before));
    staging.images = (const char *const[]){image, NULL};
    int code = bundle_save_images(&ctx, map, &err);
    staging.images = NULL;
    return code;
}

static void test_a_bundle_verifies_its_images(void **state)
{
    static const char *const cases[][2] = {
        {"pack -b1; truncate -s -1024 ../app.tar", "truncated"},
        {"pack -b1; truncate -s -1 ../app.tar", "truncated"},
        {"pack; truncate -s 2000 ../app.tar", "truncated"},
        {": > ../app.tar", "truncated"},
        {"rm blobs/*/$(sum one); pack", "is missing"},
        {"printf two > blobs/sha256/$(sum one); pack", "checksum"},
        {"oci $(image riscv64 one); pack", "is built for linux/riscv64"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        run_script(TEXTF("oci $(image $own one); %s", cases[i][0]));
        if (save_bundle(NULL, "") == 0 || !strstr(err.text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], err.text);
    }
    run_script("docker $own one; echo x > a.tar; pack -z");
    assert_int_equal(save_bundle(TEXTF("%s/app.tar", root), ""), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "app.tar: the archive is damaged"));

    run_script("oci $(image $own one); pack -b1");
    assert_int_equal(save_bundle(TEXTF("%s/app.tar", root), ""), 0);
    assert_string_equal(json_string_value(json_array_get(jpath_at(map, "images"), 0)),
                        "docker.io/library/app:1");
    assert_true(ctr_ran("export --local") && !ctr_ran("export --platform"));
    assert_int_equal(save_bundle(NULL, "[ $3 != --local ] || "
                                       "{ echo 'ctr: flag provided but not defined: -local' >&2; exit 1; }"),
                     0);
}

static void test_a_bundle_without_the_optional_image(void **state)
{
    static const struct {
        const char *image, *answer;
        int code;
    } cases[] = {
        {"kube-network-policies", "not found", 0},
        {"kube-network-policies",
         "pull access denied, repository does not exist or may require authorization", 0},
        {"kube-network-policies", "403 Forbidden", 0},
        {"kube-network-policies", "i/o timeout", KPEER_EIO},
        {"pause", "403 Forbidden", KPEER_ENOTFOUND},
    };
    (void)state;
    run_script("oci $(image $own one); pack");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const char *fail =
            TEXTF("case $* in *fetch*%s*) echo 'ctr: %s' >&2; exit 1; esac", cases[i].image, cases[i].answer);
        assert_int_equal(save_bundle(NULL, fail), cases[i].code);
        assert_int_equal(json_array_size(jpath_at(map, "warnings")), cases[i].code == 0);
    }
}

static void test_a_bundle_takes_user_images_through_registries(void **state)
{
    (void)state;
    strcpy(cfg.images.mirror, "mirror.test/k8s");
    cfg.registries[0] = (struct registry_entry){"docker.io", {"https://hub.test"}, .mirror_count = 1};
    cfg.registry_count = 1;
    put_file(RUNTIME_CERTS_D "/quay.io/hosts.toml", "own", 0600);
    run_script("oci $(image $own one); pack");
    assert_int_equal(save_bundle("acme/etcd:3", ""), 0);
    assert_true(ctr_ran(TEXTF("fetch --hosts-dir %s/certs.d docker.io/acme/etcd:3", root)));
    assert_true(ctr_ran("mirror.test/k8s/pause:") && !ctr_ran("k8s/etcd:3") && !ctr_ran("k8s/acme"));
    assert_non_null(strstr(get_file("/certs.d/docker.io/hosts.toml"), "[host.\"https://hub.test\"]"));
    assert_string_equal(get_file("/certs.d/quay.io/hosts.toml"), "own");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_formats),
        TEST(test_names),
        TEST(test_bad_archives_change_nothing),
        TEST(test_replace_restore_and_remove),
        TEST(test_a_users_own_image_is_left_alone),
        TEST(test_a_lost_catalog_only_unpins),
        TEST(test_layers_are_stored_once),
        TEST(test_a_full_disk),
        TEST(test_a_host_that_cannot_store_images_reports_it),
        TEST(test_the_agent_cannot_load),
        TEST(test_the_archives_directory),
        TEST(test_the_state_of_a_host),
        TEST(test_a_bundle_verifies_its_images),
        TEST(test_a_bundle_without_the_optional_image),
        TEST(test_a_bundle_takes_user_images_through_registries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
