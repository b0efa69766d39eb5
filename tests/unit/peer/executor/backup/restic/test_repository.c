/* The parts of the backup repository that need no restic. lifecycle_tests/repository.py has the rest. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <unistd.h>

#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/inventory.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/server.h"
#include "peer/executor/backup/restic/settings.h"
#include "protocol/base/mem.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define ABC        "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" /* SHA-256 of "abc" */
#define END        " HTTP/1.1\r\n\r\n"
#define BODY(text) " HTTP/1.1\r\nContent-Length: 3\r\n\r\n" text

static struct executor_config cfg;
static struct exec_ctx ctx = {.cfg = &cfg};
static struct server_rules rules;
static struct err err;

static void expect_reply(const char *request, const char *part)
{
    BIO *client, *server;
    char reply[1024] = "";

    assert_true(BIO_new_bio_pair(&client, 0, &server, 0));
    server = BIO_push(BIO_new(BIO_f_buffer()), server);
    BIO_puts(client, request);
    server_answer(server, &rules);
    BIO_read(client, reply, sizeof reply - 1);
    BIO_free_all(server);
    BIO_free(client);
    if (!strstr(reply, part))
        fail_msg("%s\ngot %s", request, reply);
}

static void test_hosts_can_only_read_and_add(void **state)
{
    static const char *const exchanges[][2] = {
        {"POST /data/" ABC BODY("abc") "GET /data/" END, "[{\"name\":\"" ABC "\",\"size\":3}]"},
        {"POST /data/" ABC BODY("abd"), " 400 "},
        {"POST /data/" ABC BODY("ab"), " 400 "},
        {"DELETE /data/" ABC END, " 403 "},
        {"GET /data/" ABC " HTTP/1.1\r\nRange: bytes=1-\r\n\r\n", "Length: 2\r\n\r\nbc"},
        {"GET /data/" ABC " HTTP/1.1\r\nRange: bytes=9-1\r\n\r\n", " 416 "},
        {"POST /config" BODY("abc"), " 403 "},
        {"POST /keys/" ABC BODY("abc"), " 403 "},
        {"POST /locks/" ABC BODY("abc") "DELETE /locks/" ABC END "GET /locks/" END, "\r\n[]"},
        {"GET /data/../other" END, " 404 "},
        {"GET /other" END, " 404 "},
        {"GET //" END, " 404 "},
    };

    open_root();
    put_file("/data/00/.keep", "", 0600);
    put_file("/other", "private", 0600);
    assert_int_equal(chdir(root), 0);
    for (size_t i = 0; i < COUNT_OF(exchanges); i++)
        expect_reply(exchanges[i][0], exchanges[i][1]);
    assert_string_equal(get_file("/data/ba/" ABC), "abc");
    rules.space = (struct space_guard){root, UINT64_MAX / 2};
    expect_reply("POST /index/" ABC BODY("abc"), " 507 ");
    assert_int_equal(rmdir("kpeer-uploads"), 0);
}

static void test_a_pause_is_shorter_than_a_probe_allows(void **state)
{
    static const struct {
        const char *kind;
        int period, failures, limit_ms;
    } probes[] = {{"httpGet", 10, 3, 5000},
                  {"httpGet", 1, 3, 2500},
                  {"tcpSocket", 10, 1, 500},
                  {"exec", 2, 2, 1500},
                  {"exec", 10, 1, 0}};

    for (size_t i = 0; i < COUNT_OF(probes); i++) {
        json_t *claim = object_of("limit_ms: 5000");
        inventory_limit_pause(claim,
                              object_of("spec: {containers: [{}, livenessProbe: {%s: {}, periodSeconds: %d, "
                                        "timeoutSeconds: 1, failureThreshold: %d}]}",
                                        probes[i].kind, probes[i].period, probes[i].failures));
        assert_int_equal(json_integer_value(json_object_get(claim, "limit_ms")), probes[i].limit_ms);
    }
}

static void test_only_a_snapshot_from_its_own_host_counts(void **state)
{
    static const char *const errors[] = {"", "a: full", "a: it reported no snapshot", "b: it is down",
                                         "c: it is not a member, or there are too many claims"};
    json_t *claims = jpath_at(
        object_of(
            "of: [{id: p, host: a}, {id: q, host: a}, {id: r, host: a}, {id: s, host: b}, {id: t, host: c}]"),
        "of");

    assert_int_equal(
        catalog_add_results(
            claims,
            "[]\na timeout\nb it is down\na {\"p\":{\"snapshot\":\"0a\"},\"q\":{\"error\":\"full\"},"
            "\"r\":{\"snapshot\":\"\"},\"s\":{\"snapshot\":\"0b\"}}",
            7),
        4);
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        assert_string_equal(jpath_text(json_array_get(claims, i), "error"), errors[i]);
        assert_int_equal(json_integer_value(jpath_at(json_array_get(claims, i), "made_s")), i ? 0 : 7);
    }
}

static int read_credentials(const char *name, const char *text, mode_t mode, json_t *settings)
{
    put_file(name, text, mode);
    mem_clip_text(cfg.backup_repository, sizeof cfg.backup_repository, "s3:host/bucket");
    mem_clip_text(cfg.backup_credentials, sizeof cfg.backup_credentials, in_root(name));
    return settings_configure(&ctx, settings, &err);
}

static void test_credentials_as_people_write_them(void **state)
{
    json_auto_t *settings = json_object(),
                *env = json_pack("[s,s]", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=a=b");

    open_root();
    assert_int_equal(
        read_credentials("/good",
                         "\xEF\xBB\xBF# S3\r\nexport "
                         "AWS_ACCESS_KEY_ID=\"id\"\r\n\r\n[default]\naws_secret_access_key = a=b\n"
                         "RESTIC_PASSWORD='two words'\n-----BEGIN X-----\r\nYQ==\r\n-----END X-----",
                         0600, settings),
        0);
    assert_true(json_equal(json_object_get(settings, "env"), env));
    assert_string_equal(json_string_value(json_array_get(json_object_get(settings, "offered"), 0)),
                        "two words");
    assert_string_equal(jpath_text(settings, "ssh_key"), "-----BEGIN X-----\nYQ==\n-----END X-----\n");
    assert_int_equal(read_credentials("/other", "\nLD_PRELOAD=secret\n", 0600, settings), KPEER_EINVAL);
    assert_true(strstr(err.text, "/other:2") && !strstr(err.text, "secret"));
    assert_int_equal(read_credentials("/open", "", 0640, settings), KPEER_EINVAL);
}

static void test_an_agent_cannot_ask_for_the_password(void **state)
{
    assert_int_equal(repository_query(&ctx, &(struct step){0}, NULL, &err), KPEER_EREFUSED);
}

static void test_which_claims_are_one_application(void **state)
{
#define USES(claim) "{persistentVolumeClaim: {claimName: " claim "}},"
#define RELEASE     "labels: {app.kubernetes.io/instance: r}"
    static const int expected[] = {1, 1, 1, 2, 3, 3, 4, 5, 5, 3};
    json_t *claims = object_of("[claim: a/db-0, claim: a/db-1, claim: a/wal, claim: b/db-0, claim: "
                               "a/primary, claim: a/replica, claim: a/other, {claim: a/x, group: g}, "
                               "{claim: a/y, group: g}, {claim: a/z, manifest: {metadata: {" RELEASE "}}}]");

    inventory_find_applications(
        claims,
        object_of("[{metadata: {namespace: a, uid: p}, spec: {volumes: [" USES("wal") USES("db-1") USES(
            "nfs") "]}},"
                   "{metadata: {namespace: a, uid: q, " RELEASE "}, spec: {volumes: [" USES(
                       "primary") "]}},"
                                  "{metadata: {namespace: a, uid: s, " RELEASE "}, spec: {volumes: [" USES(
                                      "replica") "]}},"
                                                 "{metadata: {namespace: a, uid: t}, spec: {volumes: [" USES(
                                                     "other") USES("nfs") "]}}]"));
    for (size_t i = 0; i < COUNT_OF(expected); i++)
        for (size_t k = 0; k < i; k++)
            assert_int_equal(json_equal(json_object_get(json_array_get(claims, i), "application"),
                                        json_object_get(json_array_get(claims, k), "application")),
                             expected[i] == expected[k]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_which_claims_are_one_application, objects_free),
        cmocka_unit_test_teardown(test_hosts_can_only_read_and_add, remove_root),
        cmocka_unit_test(test_a_pause_is_shorter_than_a_probe_allows),
        cmocka_unit_test(test_only_a_snapshot_from_its_own_host_counts),
        cmocka_unit_test_teardown(test_credentials_as_people_write_them, remove_root),
        cmocka_unit_test(test_an_agent_cannot_ask_for_the_password),
    };

    return cmocka_run_group_tests(tests, NULL, objects_free);
}
