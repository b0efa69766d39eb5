/* Names of images, and what runtimes, registries and archives print: as they are, and bent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/host/images/parse_images.h"
#include "peer/executor/host/network/policy.h"
#include "peer/executor/host/images/parts.h"
#include "peer/executor/host/images/pool.h"
#include "peer/base/reference.h"
#include "peer/executor/host/network/flannel.h"
#include "protocol/base/mem.h"

#define HEX64 "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define A     "sha256:a123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define B     "sha256:b123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* ---- names ---- */

static void test_is_image(void **state)
{
    static const char *const good[] = {"k8s.gcr.io/pause:3.2", "pause:3.2",
                                       "docker.io/flannel/flannel:v0.22.3", "localhost/a:b",
                                       "10.0.0.1:5000/a/b-c/d__e:V1.2-3_4"};
    static const char *const bad[] = {
        "",        "pause",          "pause:",   ":3.2",  "/pause:3.2", "a//b:1",   "-a:1",
        "a:-1",    "a:.1",           "A/b:1",    "a b:1", "a:1 2",      "a:1\n",    "a/../b:1",
        "--all:1", "h:99999999/a:1", "h.:x/a:1", "a@" A,  "a:1@" A,     "h.io/a/:1"};
    for (size_t i = 0; i < COUNT_OF(good); i++)
        assert_true(reference_is_image(good[i]));
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        if (reference_is_image(bad[i]))
            fail_msg("\"%s\" passed as an image", bad[i]);
    char longer[300];
    memset(longer, 'a', sizeof longer);
    memcpy(longer + sizeof longer - 3, ":1", 3);
    assert_false(reference_is_image(longer));
}

static void test_is_prefix_and_digest(void **state)
{
    assert_true(reference_is_prefix("registry.aliyuncs.com/google_containers"));
    assert_true(reference_is_prefix("192.168.56.12:5000"));
    assert_false(reference_is_prefix("https://r.example"));
    assert_false(reference_is_prefix("r.example/"));
    assert_false(reference_is_prefix("--plain-http"));
    assert_false(reference_is_prefix(""));
    assert_false(reference_is_prefix("r.example:"));
    assert_true(reference_is_digest(A));
    assert_false(reference_is_digest("sha256:" HEX64 "0"));
    assert_false(reference_is_digest("sha256:A123"));
    assert_false(reference_is_digest("md5:" HEX64));
}

static void test_full_and_same(void **state)
{
    char full[REFERENCE_BYTES];
    assert_true(reference_full("flannel/flannel:v1", full));
    assert_string_equal(full, "docker.io/flannel/flannel:v1");
    assert_true(reference_full("nginx:alpine", full));
    assert_string_equal(full, "docker.io/library/nginx:alpine");
    assert_true(reference_full("localhost:5000/a:1", full));
    assert_string_equal(full, "localhost:5000/a:1");
    assert_true(reference_same("k8s.gcr.io/pause:3.6", "registry.k8s.io/pause:3.6"));
    assert_true(reference_same("flannel/flannel:v1", "docker.io/flannel/flannel:v1"));
    assert_false(reference_same("k8s.gcr.io/pause:3.6", "registry.k8s.io/pause:3.7"));
    assert_false(reference_same("k8s.gcr.io/pause:3.6", "docker.io/pause:3.6"));
    assert_false(reference_same("", ""));
    assert_true(reference_is_public("pause:1"));
    assert_false(reference_is_public("k8s.gcr.io.example/pause:1"));
}

static void expect_sources(const char *name, const char *mirror, const char *const *wanted)
{
    struct reference_sources got;
    size_t n = 0;
    reference_sources(name, mirror, &got);
    for (; wanted[n]; n++) {
        assert_true(n < got.count);
        assert_string_equal(got.names[n], wanted[n]);
    }
    assert_int_equal(got.count, n);
}

static void test_sources(void **state)
{
    static struct executor_config aliyun = {.image_repository = "registry.aliyuncs.com/google_containers"};
    char name[REFERENCE_BYTES];

    policy_image(&aliyun, name);
    assert_non_null(strstr(name, "/google_containers/kube-network-policies:"));
    expect_sources("k8s.gcr.io/coredns/coredns:v1.8.6", "m.example/k8s",
                   (const char *const[]){
                       "m.example/k8s/coredns:v1.8.6", "m.example/k8s/coredns/coredns:v1.8.6",
                       "k8s.gcr.io/coredns/coredns:v1.8.6", "registry.k8s.io/coredns/coredns:v1.8.6", NULL});
    expect_sources("registry.k8s.io/pause:3.9", "m.example/k8s",
                   (const char *const[]){"m.example/k8s/pause:3.9", "registry.k8s.io/pause:3.9",
                                         "k8s.gcr.io/pause:3.9", NULL});
    expect_sources("flannel/flannel:v1", "m.example",
                   (const char *const[]){"m.example/flannel/flannel:v1", "m.example/flannel:v1",
                                         "docker.io/flannel/flannel:v1", NULL});
    expect_sources("m.example/k8s/pause:3.9", "m.example/k8s",
                   (const char *const[]){"m.example/k8s/pause:3.9", NULL});
    expect_sources("r.example/x/pause:3.9", NULL, (const char *const[]){"r.example/x/pause:3.9", NULL});
    expect_sources("registry.k8s.io/net/policy:1", "registry.aliyuncs.com/g",
                   (const char *const[]){"registry.aliyuncs.com/g/policy:1",
                                         "registry.aliyuncs.com/g/net/policy:1",
                                         "registry.k8s.io/net/policy:1", "k8s.gcr.io/net/policy:1", NULL});
    expect_sources("no image", "m.example", (const char *const[]){NULL});
}

/* ---- listings ---- */

#define TITLES "REF                  TYPE                   DIGEST STATUS         SIZE            UNPACKED \n"
#define TYPE   "application/vnd.docker.distribution.manifest.v2+json "

static void test_ctr(void **state)
{
    static const char text[] =
        TITLES "docker.io/kpeer/web:1 " TYPE A " complete (3/3) 30.1 MiB/30.1 MiB   true\n"
               "k8s.gcr.io/etcd:3.4.13-0 " TYPE B " incomplete (1/3) 1.1 MiB/30.1 MiB   false\n"
               "k8s.gcr.io/pause:3.2 " TYPE B " incomplete (1/3) 1.1 MiB/30.1 MiB   true\n"
               "sha256:" HEX64 " " TYPE A " complete (3/3) 30.1 MiB/30.1 MiB   true\n"
               "k8s.gcr.io/short\n\n"
               "k8s.gcr.io/odd:1 " TYPE "sha256:1234 complete (3/3) 30.1 MiB/30.1 MiB   true\n";
    struct image_rows rows;
    struct err err = {0};
    assert_int_equal(parse_images_ctr(text, strlen(text), &rows, &err), 0);
    assert_int_equal(rows.count, 3);
    assert_true(rows.rows[0].whole);
    assert_string_equal(rows.rows[0].digest, A);
    assert_string_equal(rows.rows[0].id, "");
    assert_false(image_rows_find(&rows, "k8s.gcr.io/etcd:3.4.13-0")->whole);
    assert_true(image_rows_find(&rows, "k8s.gcr.io/pause:3.2")->whole);
    assert_non_null(image_rows_find(&rows, "kpeer/web:1"));
    assert_null(image_rows_find(&rows, "k8s.gcr.io/pause:3.3"));
    image_rows_fini(&rows);
    assert_int_equal(parse_images_ctr("", 0, &rows, &err), 0);
    assert_int_equal(rows.count, 0);
    image_rows_fini(&rows);
    assert_int_equal(parse_images_ctr("rubbish\n", 8, &rows, &err), KPEER_EINVAL);
    assert_int_equal(parse_images_ctr("REF TYPE DIGEST SIZE X\n", 23, &rows, &err), KPEER_EINVAL);
}

static void test_many_rows(void **state)
{
    size_t used = strlen(TITLES), room = used + (size_t)(PARSE_IMAGES_ROWS + 10) * 256;
    char *text = malloc(room);
    struct image_rows rows;
    assert_non_null(text);
    memcpy(text, TITLES, used);
    for (int i = 0; i < PARSE_IMAGES_ROWS + 10; i++)
        used += (size_t)snprintf(text + used, room - used,
                                 "r.example/a:%d " TYPE A " complete (1/1) 1 true\n", i);
    assert_int_equal(parse_images_ctr(text, used, &rows, NULL), 0);
    assert_int_equal(rows.count, PARSE_IMAGES_ROWS);
    image_rows_fini(&rows);
    free(text);
}

static void test_crictl(void **state)
{
    static const char text[] =
        "{\"images\":[{\"id\":\"" A
        "\",\"repoTags\":[\"k8s.gcr.io/pause:3.2\",\"r.example/pause:3.2\",7,\"x\"],"
        "\"repoDigests\":[\"k8s.gcr.io/pause@" B "\",\"r.example/pause@" A "\",\"none\"]},"
        "{\"id\":\"odd\",\"repoTags\":[\"k8s.gcr.io/etcd:1\"]},{},3]}";
    struct image_rows rows;
    struct err err = {0};
    assert_int_equal(parse_images_crictl(text, strlen(text), &rows, &err), 0);
    assert_int_equal(rows.count, 3);
    assert_string_equal(image_rows_find(&rows, "k8s.gcr.io/pause:3.2")->digest, B);
    assert_string_equal(image_rows_find(&rows, "r.example/pause:3.2")->digest, A);
    assert_string_equal(image_rows_find(&rows, "k8s.gcr.io/pause:3.2")->id, A);
    assert_string_equal(image_rows_find(&rows, "k8s.gcr.io/etcd:1")->id, "");
    image_rows_fini(&rows);
    assert_int_equal(parse_images_crictl("{}", 2, &rows, &err), 0);
    image_rows_fini(&rows);
    static const char *const bad[] = {"",  "[]",   "{\"images\":3}",
                                      "{", "null", "{\"images\":[],\"images\":[]}"};
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_int_equal(parse_images_crictl(bad[i], strlen(bad[i]), &rows, &err), KPEER_EINVAL);
}

static void test_sandbox(void **state)
{
    static const char text[] = "{\"config\":{\"sandboxImage\":\"registry.k8s.io/pause:3.6\"}}";
    char name[REFERENCE_BYTES];
    assert_true(parse_images_sandbox(text, strlen(text), name));
    assert_string_equal(name, "registry.k8s.io/pause:3.6");
    assert_false(parse_images_sandbox("{\"config\":{\"sandboxImage\":\"; rm\"}}", 33, name));
    assert_false(parse_images_sandbox("{}", 2, name));
    assert_false(parse_images_sandbox("", 0, name));
}

/* What `containerd config dump` prints, as 2.1 and 1.7 write it. */
static void test_pinned(void **state)
{
    static const char *const texts[] = {
        "version = 3\nimports = ['/etc/containerd/conf.d/*.toml']\n[plugins]\n"
        "  [plugins.'io.containerd.cri.v1.images']\n    snapshotter = 'overlayfs'\n"
        "    [plugins.'io.containerd.cri.v1.images'.pinned_images]\n      sandbox = "
        "'registry.k8s.io/pause:3.10'\n",
        "version = 2\n[plugins]\n  [plugins.\"io.containerd.grpc.v1.cri\"]\n    sandbox_image = "
        "\"registry.k8s.io/pause:3.10\"\n"};
    char name[REFERENCE_BYTES];
    for (size_t i = 0; i < 2; i++) {
        name[0] = '\0';
        assert_true(parse_images_pinned(texts[i], name));
        assert_string_equal(name, "registry.k8s.io/pause:3.10");
    }
    assert_false(parse_images_pinned("", name));
    assert_false(parse_images_pinned("version = 3\n[", name));
}

static void test_docker(void **state)
{
    static const char text[] =
        "{\"Repository\":\"flannel/flannel\",\"Tag\":\"v1\",\"Digest\":\"\\u003cnone\\u003e\",\"ID\":\"" A
        "\"}\n"
        "{\"Repository\":\"<none>\",\"Tag\":\"<none>\",\"ID\":\"" B "\"}\n\n"
        "{\"Repository\":\"k8s.gcr.io/pause\",\"Tag\":\"3.2\",\"Digest\":\"" B "\",\"ID\":\"" A "\"}";
    struct image_rows rows;
    struct err err = {0};
    assert_int_equal(parse_images_docker(text, strlen(text), &rows, &err), 0);
    assert_int_equal(rows.count, 2);
    assert_string_equal(image_rows_find(&rows, "docker.io/flannel/flannel:v1")->id, A);
    assert_string_equal(image_rows_find(&rows, "docker.io/flannel/flannel:v1")->digest, "");
    assert_string_equal(image_rows_find(&rows, "k8s.gcr.io/pause:3.2")->digest, B);
    image_rows_fini(&rows);
    assert_int_equal(parse_images_docker("REPOSITORY TAG\n", 15, &rows, &err), KPEER_EINVAL);
}

/* ---- manifests, archives, digests ---- */

static int manifest(const char *text, struct image_manifest *m)
{
    return parse_images_manifest(text, strlen(text), "amd64", m, NULL);
}

static void test_manifest(void **state)
{
    struct image_manifest m;
    assert_int_equal(manifest("{\"config\":{\"digest\":\"" A "\"},\"layers\":[]}", &m), 0);
    assert_false(m.is_index);
    assert_string_equal(m.next, A);
    assert_int_equal(
        manifest("{\"manifests\":[{\"digest\":\"" B "\",\"platform\":{\"os\":\"linux\",\"architecture\":"
                 "\"arm64\"}},{\"digest\":\"" A "\",\"platform\":{\"os\":\"linux\",\"architecture\":"
                 "\"amd64\"}}]}",
                 &m),
        0);
    assert_true(m.is_index);
    assert_string_equal(m.next, A);
    assert_int_equal(manifest("{\"manifests\":[{\"digest\":\"" B "\"}]}", &m), 0);
    assert_string_equal(m.next, B);
    assert_int_equal(manifest("{\"manifests\":[{\"digest\":\"" B
                              "\",\"platform\":{\"os\":\"linux\",\"architecture\":"
                              "\"arm64\"}}]}",
                              &m),
                     KPEER_ENOTFOUND);
    static const char *const bad[] = {"",
                                      "{}",
                                      "[]",
                                      "{\"config\":{\"digest\":\"sha256:1\"}}",
                                      "{\"config\":3}",
                                      "{\"manifests\":[{\"digest\":7}]}",
                                      "{\"schemaVersion\":1,\"fsLayers\":[]}"};
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_int_not_equal(manifest(bad[i], &m), 0);
}

static int parts(const char *text, struct image_parts *out)
{
    return parts_parse(text, strlen(text), out, NULL);
}

static void test_parts(void **state)
{
#define PART(digest, size) "{\"digest\":\"" digest "\",\"size\":" size "}"
    static const char *const bad[] = {"",
                                      "{}",
                                      "{\"layers\":[]}",
                                      "{\"layers\":7,\"config\":" PART(A, "7") "}",
                                      "{\"layers\":[],\"config\":" PART("sha256:1", "7") "}",
                                      "{\"layers\":[],\"config\":" PART(A, "0") "}",
                                      "{\"layers\":[],\"config\":" PART(A, "-1") "}",
                                      "{\"layers\":[3],\"config\":" PART(A, "7") "}",
                                      "{\"layers\":[],\"layers\":[],\"config\":" PART(A, "7") "}"};
    static struct image_parts p;
    assert_int_equal(parts("{\"config\":" PART(A, "7") ",\"layers\":[" PART(B, "9000000000") "]}", &p), 0);
    assert_int_equal(p.count, 2);
    assert_int_equal(p.item[0].size, 7);
    assert_int_equal(p.item[1].size, 9000000000);
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_int_not_equal(parts(bad[i], &p), 0);
#undef PART
}

/* An index's entry: a digest, and the platform's fields. */
#define ENTRY(digest, fields) "{\"digest\":\"" digest "\",\"platform\":{" fields "}}"
#define OURS(digest)          ENTRY(digest, "\"os\":\"linux\",\"architecture\":\"amd64\"")
#define NO_OURS(digest)       ENTRY(digest, "\"os\":\"linux\",\"architecture\":\"amd64\",\"variant\":\"v4\"")
#define CALLED(digest, name)  ENTRY(digest, "\"os\":\"linux\",\"architecture\":\"" name "\"")

/* Of each containerd takes B, of the third one an old containerd: a mirror has put it beside A, the wanted
 * one. */
static void test_manifests_with_two_faces(void **state)
{
    static const char *const texts[] = {
        "{\"config\":{\"digest\":\"" A "\"},\"Config\":{\"digest\":\"" B "\"}}",
        "{\"config\":{\"digest\":\"" A "\",\"DIGEST\":\"" B "\"}}",
        "{\"manifests\":[" OURS(A) "],\"config\":{\"digest\":\"" B "\"}}",
        "{\"manifests\":[" OURS(A) "],\"manifeſts\":[" OURS(B) "]}",
        "{\"manifests\":[" CALLED(B, "x86_64") "," OURS(A) "]}",
        "{\"manifests\":[" ENTRY(B, "\"architecture\":\"AMD64\"") "," OURS(A) "]}",
        "{\"manifests\":[" ENTRY(B, "\"OS\":\"linux\",\"architecture\":\"amd64\"") "," OURS(A) "]}",
        "{\"manifests\":[" NO_OURS(A) "," OURS(B) "]}",
        "{\"manifests\":[" NO_OURS(A) "," CALLED(B, "386") "]}",
    };
    static const char honest[] =
        "{\"manifests\":[" CALLED(B, "arm") "," OURS(A) "," CALLED(B, "unknown") "]}";
    struct image_manifest m;
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        assert_int_equal(manifest(texts[i], &m), KPEER_EAUTH);
    assert_int_equal(manifest(honest, &m), 0);
    assert_string_equal(m.next, A);
}

static void test_archive(void **state)
{
    static const char docker[] =
        "[{\"Config\":\"abc.json\",\"RepoTags\":[\"k8s.gcr.io/pause:3.2\",\"pause:1\"],"
        "\"Layers\":[]},{\"Config\":\"../etc/shadow\",\"RepoTags\":[\"a:1\"]},"
        "{\"Config\":\"-xf\",\"RepoTags\":[\"a:1\"]},{\"Config\":\"x\",\"RepoTags\":null}]";
    static const char oci[] =
        "{\"manifests\":[{\"digest\":\"" A
        "\",\"annotations\":{\"io.containerd.image.name\":\"k8s.gcr.io/pause:3.2\","
        "\"org.opencontainers.image.ref.name\":\"3.2\"}},{\"digest\":\"bad\",\"annotations\":{"
        "\"org.opencontainers.image.ref.name\":\"a:1\"}},{\"digest\":\"" B "\"}]}";
    static const char pinned[] =
        "[{\"Config\":\"c\",\"RepoTags\":[\"example.org/app:1@" A "\",\"example.org/tool\"]}]";
    struct archive_entries *e = calloc(1, sizeof *e);
    struct err err = {0};
    assert_non_null(e);
    assert_int_equal(parse_images_archive(docker, strlen(docker), e, &err), 0);
    assert_int_equal(e->count, 2);
    assert_string_equal(e->entry[0].member, "abc.json");
    assert_false(e->entry[0].is_manifest);
    assert_string_equal(e->entry[1].name, "docker.io/library/pause:1");
    assert_int_equal(parse_images_archive(oci, strlen(oci), e, &err), 0);
    assert_int_equal(e->count, 1);
    assert_true(e->entry[0].is_manifest);
    assert_string_equal(e->entry[0].member,
                        "blobs/sha256/a123456789abcdef0123456789abcdef0123456789abcdef0123456789"
                        "abcdef");
    assert_int_equal(parse_images_archive(pinned, strlen(pinned), e, &err), 0);
    assert_int_equal(e->count, 2);
    assert_string_equal(e->entry[0].name, "example.org/app:1");
    assert_string_equal(e->entry[1].name, "example.org/tool:latest");
    assert_int_equal(parse_images_archive("{}", 2, e, &err), KPEER_EINVAL);
    assert_int_equal(parse_images_archive("\"x\"", 3, e, &err), KPEER_EINVAL);
    free(e);
}

static void test_digests(void **state)
{
    static const char text[] = "# wanted\n\nk8s.gcr.io/pause:3.2   " A "\r\npause:3.2\t" B " # the hub's\n";
    static const char *const bad[] = {"k8s.gcr.io/pause:3.2\n", "pause " A "\n", "pause:1 sha256:12\n",
                                      "pause:1 " A " x\n", A " pause\n"};
    /* As editors save it and other programs write it. */
    static const struct {
        const char *text;
        size_t n;
    } typed[] = {
#define TEXT(t) {t, sizeof(t) - 1}
        TEXT("\xef\xbb\xbfpause:3.2 " A "\r\n"),
        TEXT("# \u5de5\rpause:3.2\u00a0" A "\r"),
        TEXT("pause:3.2@" A),
        TEXT(A "  pause:3.2"),
        TEXT("\"pause:3.2\",\"" A "\"\r\n"),
#undef TEXT
    };
    struct image_rows rows;
    struct err err = {0};
    assert_int_equal(parse_images_digests(text, strlen(text), &rows, &err), 0);
    assert_int_equal(rows.count, 2);
    assert_string_equal(rows.rows[1].name, "docker.io/library/pause:3.2");
    assert_string_equal(rows.rows[1].digest, B);
    image_rows_fini(&rows);
    for (size_t i = 0; i < COUNT_OF(typed); i++) {
        if (parse_images_digests(typed[i].text, typed[i].n, &rows, &err))
            fail_msg("case %zu: %s", i, err.text);
        assert_int_equal(rows.count, 1);
        assert_string_equal(rows.rows[0].name, "docker.io/library/pause:3.2");
        assert_string_equal(rows.rows[0].digest, A);
        image_rows_fini(&rows);
    }
    for (size_t i = 0; i < COUNT_OF(bad); i++) {
        assert_int_equal(parse_images_digests(bad[i], strlen(bad[i]), &rows, &err), KPEER_EINVAL);
        assert_non_null(strstr(err.text, "line 1"));
    }
}

static void test_hash(void **state)
{
    char digest[STEP_HASH_BYTES];
    parse_images_hash("abc", 3, digest);
    assert_string_equal(digest, "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

static void test_cause(void **state)
{
    char cause[64];
    parse_images_cause(
        "time=x level=info msg=y\nctr: failed to resolve reference \"r.example/a:1\": r.example/a:1: not "
        "found\n\n",
        cause, sizeof cause);
    assert_string_equal(cause, "r.example/a:1: not found");
    assert_non_null(strstr(parse_images_hint(cause), "images.mirror"));
    parse_images_cause(
        "ctr: failed to resolve reference \"r/a:1\": failed to do request: Head \"http://r/v2\": dial tcp "
        "1.2.3.4:5: connect: connection refused",
        cause, sizeof cause);
    assert_string_equal(cause, "dial tcp 1.2.3.4:5: connect: connection refused");
    parse_images_cause("x509: certificate signed by unknown authority", cause, sizeof cause);
    assert_non_null(strstr(parse_images_hint(cause), "images.ca"));
    /* The same words are said of the runtime's own socket, and of a clock that is wrong. */
    static const char *const others[][2] = {
        {"connection error: desc = \"transport: Error while dialing: dial unix "
         "/run/containerd/containerd.sock: "
         "connect: connection refused\"",
         "does containerd run?"},
        {"dial unix /run/containerd/containerd.sock: connect: permission denied",
         "repeat the command as root"},
        {"x509: certificate has expired or is not yet valid: current time 2019-01-01",
         "set this host's clock"},
        {"dial tcp: lookup r.example on 127.0.0.1:53: no such host", "check this host's DNS"}};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_non_null(strstr(parse_images_hint(others[i][0]), others[i][1]));
    parse_images_cause("", cause, sizeof cause);
    assert_string_equal(cause, "");
    parse_images_cause("ctr: failed to resolve reference \"unended", cause, sizeof cause);
    assert_string_equal(cause, "failed to resolve reference \"unended");
    char longer[5000];
    memset(longer, 'x', sizeof longer - 1);
    longer[sizeof longer - 1] = '\0';
    parse_images_cause(longer, cause, sizeof cause);
    assert_int_equal(strlen(cause), sizeof cause - 1);
}

#define LONG_HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* The formats are those of containerd's remotes/docker. The reason comes last, after a URL of any length. */
static void test_refusals_of_public_registries(void **state)
{
    static const char *const cases[][3] = {
        {"ctr: failed to copy: httpReadSeeker: failed open: unexpected status code "
         "https://registry-1.docker.io/v2/flannel/flannel-cni-plugin/manifests/sha256:" LONG_HEX
         ": 429 Too Many Requests - Server message: toomanyrequests: You have reached your pull rate limit.",
         "https://registry-1.docker.io: 429 Too Many Requests", "rate limit"},
        {"ctr: failed to resolve reference \"ghcr.io/a/b:1\": failed to authorize: failed to fetch anonymous "
         "token: "
         "unexpected status from GET request to "
         "https://ghcr.io/token?scope=repository%3Aa%2Fb%3Apull&service=ghcr.io: "
         "401 Unauthorized",
         "https://ghcr.io: 401 Unauthorized", "requires a login"},
        {"ctr: failed to resolve reference \"registry.k8s.io/pause:3.10\": unexpected status from HEAD "
         "request to "
         "https://europe-west3-docker.pkg.dev/v2/k8s-artifacts-prod/images/pause/manifests/3.10: 403 "
         "Forbidden",
         "https://europe-west3-docker.pkg.dev: 403 Forbidden", "blocks this address"},
        {"ctr: failed to copy: httpReadSeeker: failed open: failed to do request: Get "
         "\"https://pkg-containers.githubusercontent.com/ghcr1/blobs/sha256:" LONG_HEX "?sig=" LONG_HEX
         "\": dial tcp 192.0.2.1:443: i/o timeout",
         "pkg-containers.githubusercontent.com: dial tcp 192.0.2.1:443: i/o timeout", "images.mirror"},
    };
    char cause[200];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        parse_images_cause(cases[i][0], cause, sizeof cause);
        if (!strstr(cause, cases[i][1]) || !strstr(parse_images_hint(cause), cases[i][2]))
            fail_msg("%s (%s)", cause, parse_images_hint(cause));
    }
}

/* Whatever is cut off or bent: no crash, no leak, no read beyond the end (the sanitizers see to that). */
static void feed_all(const char *text, size_t n)
{
    char *copy = malloc(n ? n : 1); /* without an end, so that a read beyond it is seen */
    struct archive_entries *entries = calloc(1, sizeof *entries);
    struct image_rows rows;
    struct image_manifest m;
    char name[REFERENCE_BYTES];
    assert_true(copy && entries);
    memcpy(copy, text, n);
    if (parse_images_ctr(copy, n, &rows, NULL) == 0)
        image_rows_fini(&rows);
    if (parse_images_crictl(copy, n, &rows, NULL) == 0)
        image_rows_fini(&rows);
    if (parse_images_docker(copy, n, &rows, NULL) == 0)
        image_rows_fini(&rows);
    if (parse_images_digests(copy, n, &rows, NULL) == 0)
        image_rows_fini(&rows);
    parse_images_sandbox(copy, n, name);
    parse_images_manifest(copy, n, "amd64", &m, NULL);
    parse_images_archive(copy, n, entries, NULL);
    free(entries);
    free(copy);
}

static void test_bent(void **state)
{
    static const char *const texts[] = {
        TITLES "docker.io/kpeer/web:1 " TYPE A " complete (3/3) 30.1 MiB/30.1 MiB   true\n",
        "{\"images\":[{\"id\":\"" A "\",\"repoTags\":[\"a:1\"],\"repoDigests\":[\"a@" B "\"]}]}",
        "{\"manifests\":[{\"digest\":\"" A "\",\"annotations\":{\"io.containerd.image.name\":\"a:1\"}}]}",
        "k8s.gcr.io/pause:3.2 " A "\n",
    };
    for (size_t t = 0; t < COUNT_OF(texts); t++) {
        size_t n = strlen(texts[t]);
        char bent[512];
        assert_true(n < sizeof bent);
        for (size_t i = 0; i <= n; i++)
            feed_all(texts[t], i);
        for (size_t i = 0; i < n; i++) {
            memcpy(bent, texts[t], n);
            bent[i] = (char)(bent[i] ^ (1 << (i % 8)));
            feed_all(bent, n);
        }
    }
}

/* ---- flannel's images, the pool ---- */

static void test_flannel_images(void **state)
{
    static const char text[] =
        "kind: List\nitems:\n- kind: DaemonSet\n  spec: {template: {spec: {initContainers: [{image: "
        "\"a/b:1\"}, {image: \"c:2\"}], containers: [{image: \"a/b:1\"}, {}]}}}\n---\nkind: "
        "Deployment\nspec: {template: {spec: {containers: [{image: \"d:1\"}]}}}\n";
    struct parse_images images;
    assert_int_equal(flannel_read_images(text, strlen(text), &images, NULL), 0);
    assert_int_equal(images.count, 2);
    assert_string_equal(images.names[0], "a/b:1");
    assert_string_equal(images.names[1], "c:2");
    char many[1024] = "kind: DaemonSet\nspec: {template: {spec: {containers: [";
    for (int i = 0; i <= PARSE_IMAGES_MAX; i++)
        snprintf(many + strlen(many), sizeof many - strlen(many), "{image: i%d}%s", i,
                 i < PARSE_IMAGES_MAX ? ", " : "]}}}");
    assert_int_equal(flannel_read_images(many, strlen(many), &images, NULL), 0);
    assert_int_equal(images.count, PARSE_IMAGES_MAX);
    assert_int_not_equal(flannel_read_images("{", 1, &images, NULL), 0);
}

struct count {
    pthread_mutex_t lock;
    int now, most, seen[40];
    pthread_cond_t all_in;
};

static void count_work(void *arg, size_t i)
{
    struct count *c = arg;
    pthread_mutex_lock(&c->lock);
    c->seen[i]++;
    c->now++;
    if (c->now > c->most)
        c->most = c->now;
    pthread_cond_broadcast(&c->all_in);
    while (i < 3 && c->most < 3) /* the first three wait for each other */
        pthread_cond_wait(&c->all_in, &c->lock);
    c->now--;
    pthread_mutex_unlock(&c->lock);
}

static void test_pool(void **state)
{
    struct count c = {.lock = PTHREAD_MUTEX_INITIALIZER, .all_in = PTHREAD_COND_INITIALIZER};
    pool_run(40, 3, count_work, &c);
    for (int i = 0; i < 40; i++)
        assert_int_equal(c.seen[i], 1);
    assert_int_equal(c.most, 3);
    pool_run(0, 3, count_work, &c);
}

/* Each object must have the digest that the one before it names. */
static void test_chain(void **state)
{
    struct image_chain chain = {.at = {.is_index = true}};
    char id[STEP_HASH_BYTES], digest[STEP_HASH_BYTES];

    parse_images_hash("config", 6, id);
    const char *manifest = TEXTF("{\"config\":{\"digest\":\"%s\"}}", id);
    parse_images_hash(manifest, strlen(manifest), digest);
    const char *index = TEXTF("{\"manifests\":[{\"digest\":\"%s\"}]}", digest);

    assert_int_equal(parse_images_follow(index, strlen(index), "amd64", &chain, NULL), 0);
    assert_true(chain.at.is_index);
    assert_int_equal(parse_images_follow(index, strlen(index), "amd64", &chain, NULL), KPEER_EINVAL);
    assert_int_equal(parse_images_follow(manifest, strlen(manifest), "amd64", &chain, NULL), 0);
    assert_false(chain.at.is_index);
    assert_string_equal(chain.at.next, id);
    assert_string_equal(chain.last, digest);
    parse_images_hash(index, strlen(index), digest);
    assert_string_equal(chain.first, digest);

    chain = (struct image_chain){.at = {.is_index = true}, .length = 2};
    assert_int_equal(parse_images_follow(index, strlen(index), "amd64", &chain, NULL), KPEER_EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_is_image),
        cmocka_unit_test(test_chain),
        cmocka_unit_test(test_is_prefix_and_digest),
        cmocka_unit_test(test_full_and_same),
        cmocka_unit_test(test_sources),
        cmocka_unit_test(test_ctr),
        cmocka_unit_test(test_many_rows),
        cmocka_unit_test(test_crictl),
        cmocka_unit_test(test_sandbox),
        cmocka_unit_test(test_docker),
        cmocka_unit_test(test_manifest),
        cmocka_unit_test(test_parts),
        cmocka_unit_test(test_manifests_with_two_faces),
        cmocka_unit_test(test_pinned),
        cmocka_unit_test(test_archive),
        cmocka_unit_test(test_digests),
        cmocka_unit_test(test_hash),
        cmocka_unit_test(test_cause),
        cmocka_unit_test(test_bent),
        cmocka_unit_test(test_flannel_images),
        cmocka_unit_test(test_pool),
        cmocka_unit_test(test_refusals_of_public_registries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
