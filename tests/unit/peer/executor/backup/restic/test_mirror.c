/* A copy of the built-in repository, against the real server in another process. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/executor/backup/restic/mirror.h"
#include "peer/executor/backup/restic/rest.h"
#include "peer/executor/backup/restic/server.h"
#include "tests/unit/temp_root.h"

static struct executor_config cfg;
static struct exec_ctx ctx = {.cfg = &cfg};
static struct server_rules rules;
static struct mirror mirror;
static struct err err;

/* Where `side` has the file with this content. Good for one more call. */
static const char *path_of(const char *side, const char *type, const char *content)
{
    static char paths[2][256];
    static size_t turn;
    uint8_t digest[crypto_hash_sha256_BYTES];
    char name[REST_NAME_DIGITS + 1];
    struct rest_file file;

    crypto_hash_sha256(digest, (const uint8_t *)content, strlen(content));
    mem_hex(name, digest, sizeof digest);
    assert_true(rest_parse(TEXTF("/%s/%s", type, name), &file));
    char *path = paths[turn++ % 2];
    text_format(path, sizeof paths[0], "/%s/%s", side, file.path);
    return path;
}

static void add_file(const char *side, const char *type, const char *content)
{
    put_file(path_of(side, type, content), content, 0600);
}

static bool has_file(const char *side, const char *type, const char *content)
{
    return strcmp(get_file(path_of(side, type, content)), content) == 0;
}

static void add_repository(const char *side)
{
    put_file(TEXTF("/%s/config", side), "one", 0600);
    add_file(side, "keys", "key");
    add_file(side, "data", "old");
    add_file(side, "snapshots", "first");
}

static void prune_on_master(const char *type, const char *content)
{
    assert_int_equal(chdir(in_root("/master")), 0);
    json_auto_t *before = mirror_list();
    assert_int_equal(unlink(in_root(path_of("master", type, content))), 0);
    assert_int_equal(mirror_record_deleted(before, &err), 0);
}

static BIO *open_chain(int fd)
{
    return BIO_push(BIO_new(BIO_f_buffer()), BIO_new_socket(fd, BIO_CLOSE));
}

static int run(int (*direction)(const struct mirror *m, struct err *err))
{
    int pair[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_int_equal(chdir(in_root("/master")), 0);
    rules.takes_keys = access("config", F_OK) != 0;
    pid_t server = fork();
    if (server == 0) {
        close(pair[0]);
        server_answer(open_chain(pair[1]), &rules);
        _exit(0);
    }
    close(pair[1]);
    assert_int_equal(chdir(in_root("/copy")), 0);
    mirror.io = open_chain(pair[0]);
    int code = direction(&mirror, &err);
    BIO_free_all(mirror.io);
    assert_int_equal(waitpid(server, NULL, 0), server);
    return code;
}

static void synchronize(void)
{
    assert_int_equal(run(mirror_check), 0);
    assert_int_equal(run(mirror_push), 0);
    assert_int_equal(run(mirror_pull), 0);
}

static int make_directories(void **state)
{
    open_root();
    put_file("/master/.keep", "", 0600);
    put_file("/copy/.keep", "", 0600);
    rules = (struct server_rules){.hides_data = false};
    mirror = (struct mirror){.ctx = &ctx, .master_bytes = INT64_MAX};
    return 0;
}

static void test_a_copy_follows_additions_and_deletions(void **state)
{
    add_repository("master");
    synchronize();
    assert_true(has_file("copy", "data", "old") && has_file("copy", "keys", "key"));
    assert_string_equal(get_file("/copy/config"), "one");

    prune_on_master("data", "old");
    add_file("master", "data", "new");
    synchronize();
    assert_true(has_file("copy", "data", "new"));
    assert_false(has_file("copy", "data", "old") || has_file("master", "data", "old"));
}

static void test_an_empty_master_gets_the_copy(void **state)
{
    add_repository("copy");
    synchronize();
    assert_true(has_file("master", "data", "old") && has_file("master", "keys", "key"));
    assert_true(has_file("master", "snapshots", "first") && has_file("copy", "snapshots", "first"));
    assert_string_equal(get_file("/master/config"), "one");
}

static void test_a_backup_that_the_master_has_missed_keeps_its_pruned_data(void **state)
{
    add_repository("master");
    add_repository("copy");
    add_file("copy", "snapshots", "missed");
    prune_on_master("data", "old");
    synchronize();
    assert_true(has_file("master", "snapshots", "missed"));
    assert_true(has_file("master", "data", "old") && has_file("copy", "data", "old"));
}

static void test_a_master_without_room_gets_only_the_keys(void **state)
{
    add_repository("copy");
    mirror.master_bytes = 1;
    assert_int_equal(run(mirror_push), KPEER_ENOSPC);
    assert_true(has_file("master", "keys", "key") && !has_file("master", "data", "old"));
    assert_int_equal(run(mirror_pull), 0);
    assert_true(has_file("copy", "data", "old"));
}

static void test_a_copy_without_room_stays_as_it_is(void **state)
{
    add_repository("master");
    synchronize();
    prune_on_master("data", "old");
    add_file("master", "data", "new");
    mirror.reserve_bytes = UINT64_MAX / 2;
    assert_int_equal(run(mirror_pull), KPEER_ENOSPC);
    assert_true(has_file("copy", "data", "old") && !has_file("copy", "data", "new"));
}

static void test_damage_does_not_spread_and_is_repaired(void **state)
{
    add_repository("master");
    synchronize();
    put_file(path_of("master", "data", "old"), "rot", 0600);
    put_file(path_of("master", "data", "new"), "rot", 0600);
    add_file("master", "snapshots", "second");
    assert_int_equal(run(mirror_pull), KPEER_EAUTH);
    assert_true(has_file("copy", "data", "old") && has_file("copy", "snapshots", "second"));
    assert_string_equal(get_file(path_of("copy", "data", "new")), "");

    assert_int_equal(chdir(in_root("/master")), 0);
    mirror_remove_damaged();
    synchronize();
    assert_true(has_file("master", "data", "old"));
}

static void test_another_repository_is_not_merged(void **state)
{
    add_repository("master");
    put_file("/copy/config", "two", 0600);
    assert_int_equal(run(mirror_check), KPEER_ESTATE);
}

static void test_an_excluded_host_reads_no_data_and_sets_no_key(void **state)
{
    rules.hides_data = true;
    add_repository("copy");
    assert_int_equal(run(mirror_push), KPEER_EIO);
    assert_false(has_file("master", "keys", "key"));

    add_repository("master");
    add_file("master", "data", "secret");
    assert_int_equal(run(mirror_pull), KPEER_EIO);
    assert_false(has_file("copy", "data", "secret"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directories, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_copy_follows_additions_and_deletions),
        TEST(test_an_empty_master_gets_the_copy),
        TEST(test_a_backup_that_the_master_has_missed_keeps_its_pruned_data),
        TEST(test_a_master_without_room_gets_only_the_keys),
        TEST(test_a_copy_without_room_stays_as_it_is),
        TEST(test_damage_does_not_spread_and_is_repaired),
        TEST(test_another_repository_is_not_merged),
        TEST(test_an_excluded_host_reads_no_data_and_sets_no_key),
    };

    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
