/* Files that hosts want from each other, with real folders and the root side's checks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <semaphore.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"
#include "tests/unit/sharing_world.h"

#define FILES 12

static struct content_item item[FILES];
static uint8_t *truth[FILES];
static atomic_int fetched; /* from the internet, by all */
static atomic_int fetched_by[HOSTS_MAX];

static void fetch(void *arg, const size_t *which, size_t count)
{
    struct host *h = arg;
    char path[128];
    for (size_t k = 0; k < count; k++) {
        snprintf(path, sizeof path, "%s/fetched", h->dir);
        assert_int_equal(
            file_put(path, truth[which[k]], item[which[k]].size, 0600, (uid_t)-1, (gid_t)-1, NULL), 0);
        fetched++;
        fetched_by[h - host]++;
        assert_int_equal(shared_add(&h->ctx, path, &item[which[k]], NULL), 0);
    }
}

static const char *const names[FILES] = {"file-0", "file-1", "file-2", "file-3", "file-4",  "file-5",
                                         "file-6", "file-7", "file-8", "file-9", "file-10", "file-11"};

static int get_files(struct host *h)
{
    const struct shared_run run = {.item = item, .count = FILES, .fetch = fetch, .name = names, .arg = h};
    return shared_get(&h->ctx, &run, NULL);
}

static void want(size_t i)
{
    begin_step(i, get_files);
}

/* What lies there is right, whatever happened. */
static size_t count_had(const struct host *h)
{
    size_t had = 0;
    for (size_t i = 0; i < FILES; i++) {
        char path[256];
        cleanup_free char *bytes = NULL;
        size_t n = 0;
        path_of(h, CONTENT_CHECKED, &item[i], path);
        if (file_read(path, 10000000, &bytes, &n, NULL))
            continue;
        assert_int_equal(n, item[i].size);
        assert_memory_equal(bytes, truth[i], n);
        had++;
    }
    return had;
}

/* ---- tests ---- */

static void test_each_file_is_fetched_once(void **state)
{
    char path[96];
    struct stat st;
    open_group(4);
    fetched = 0;
    for (size_t i = 0; i < hosts; i++) {
        fetched_by[i] = 0;
        want(i);
    }
    run_group();
    assert_int_equal(fetched, FILES);
    for (size_t i = 0; i < hosts; i++) {
        assert_int_equal(count_had(&host[i]), FILES);
        /* One may have fetched all before the others began. */
        assert_int_equal(strstr(host[i].said, "iB/s") != NULL, fetched_by[i] < FILES);
        snprintf(path, sizeof path, "%s/" CONTENT_INCOMING, host[i].dir);
        assert_int_equal(rmdir(path), 0); /* nothing is left in it */
    }

    /* Given under another name, the same file. */
    snprintf(path, sizeof path, "%s/here.deb", host[0].dir);
    assert_int_equal(shared_put(&host[0].ctx, &item[3], path, NULL), 0);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_size, item[3].size);
    close_group();
}

static sem_t idle;

static bool meanwhile(void *arg)
{
    sem_post(&idle);
    return false;
}

static void fetch_late(void *arg, const size_t *which, size_t count)
{
    struct timespec end;
    clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec += 60;
    assert_int_equal(sem_timedwait(&idle, &end), 0);
    fetch(arg, which, count);
}

static int fetch_files_late(struct host *h)
{
    const struct shared_run run = {
        .item = item, .count = FILES, .fetch = fetch_late, .name = names, .arg = h};
    return shared_get(&h->ctx, &run, NULL);
}

static int await_files(struct host *h)
{
    bool comes_along[FILES];
    memset(comes_along, true, sizeof comes_along);
    const struct shared_run run = {.item = item,
                                   .count = FILES,
                                   .comes_along = comes_along,
                                   .meanwhile = meanwhile,
                                   .name = names,
                                   .arg = h};
    return shared_get(&h->ctx, &run, NULL);
}

/* Whoever waits for files that another host fetches does something else: here that one waits for it. */
static void test_work_meanwhile(void **state)
{
    assert_int_equal(sem_init(&idle, 0, 0), 0);
    open_group(2);
    begin_step(0, fetch_files_late);
    begin_step(1, await_files);
    run_group();
    assert_int_equal(count_had(&host[1]), FILES);
    close_group();
    sem_destroy(&idle);
}

/* A host that was started anew still has what it had; one that comes a year later gets all of it. */
static void test_it_goes_on(void **state)
{
    open_group(2);
    fetched = 0;
    want(0);
    run_group();
    assert_int_equal(fetched, FILES);
    sharing_close(host[0].sharing);
    close(host[0].agent_fd);
    close(host[0].ctx.agent_fd);
    open_host(&host[0]);
    want(1);
    run_group();
    assert_int_equal(count_had(&host[1]), FILES);
    assert_int_equal(fetched, FILES);
    assert_non_null(strstr(host[1].said, "from host1"));
    close_group();
}

/* One byte of a member's disk is another one: it is named, and the file is taken from somebody else. */
static void test_a_member_with_a_changed_byte(void **state)
{
    char path[256];
    open_group(3);
    fetched = 0;
    want(0);
    run_group();
    want(1);
    run_group();
    for (size_t i = 0; i < FILES; i++) {
        path_of(&host[0], CONTENT_CHECKED, &item[i], path);
        change_byte(path);
    }
    want(2);
    run_group();
    assert_int_equal(count_had(&host[2]), FILES);
    assert_int_equal(fetched, FILES);
    assert_non_null(strstr(host[2].said, "host1 sent a file other than"));
    assert_null(strstr(host[2].said, "host2 sent a file other than"));
    close_group();
}

/* A byte of what this host has kept is another one by the next try: that file is fetched again. */
static void test_own_files_with_a_changed_byte(void **state)
{
    char path[256];
    open_group(1);
    fetched = 0;
    want(0);
    run_group();
    path_of(&host[0], CONTENT_CHECKED, &item[3], path);
    change_byte(path);
    want(0);
    run_group();
    assert_int_equal(count_had(&host[0]), FILES);
    assert_int_equal(fetched, FILES + 1);
    close_group();
}

/* An agent that was taken over gets nothing wrong past the root side. */
static void test_an_agent_that_changes_what_came(void **state)
{
    open_group(2);
    want(0);
    run_group();
    host[1].changes_what_came = true;
    want(1);
    run_group();
    assert_int_equal(count_had(&host[1]), 0);
    assert_non_null(strstr(host[1].said, "not the file that was asked for"));
    close_group();
}

static void test_a_transfer_that_restarts_while_the_step_reads_it(void **state)
{
    open_group(2);
    want(0);
    run_group();
    host[1].restarts_one_file = true;
    want(1);
    run_group();
    assert_false(host[1].restarts_one_file);
    assert_int_equal(count_had(&host[1]), FILES);
    close_group();
}

static void test_full_disks(void **state)
{
    open_group(2);
    want(0);
    run_group();
    disk_is_full = true;
    want(1);
    run_group();
    assert_int_equal(count_had(&host[1]), 0);

    disk_is_full = false;
    disk_is_small = true; /* then nothing is begun that could fill it */
    want(1);
    run_group();
    assert_int_equal(count_had(&host[1]), 0);
    assert_non_null(strstr(host[1].said, "too little free space"));

    /* … as by a large folder of packages on a stick. */
    char path[128];
    snprintf(path, sizeof path, "%s/stick", host[1].dir);
    assert_int_equal(file_put(path, truth[0], item[0].size, 0600, (uid_t)-1, (gid_t)-1, NULL), 0);
    assert_int_equal(shared_add(&host[1].ctx, path, &item[0], NULL), KPEER_ELIMIT);
    close_group();
}

static void test_a_limit(void **state)
{
    uint64_t kept = 0;
    open_group(1);
    want(0);
    run_group();
    host[0].cfg.share_bytes = 1000000;
    shared_prune(&host[0].ctx, false);
    for (size_t i = 0; i < FILES; i++)
        kept += shared_has(&host[0].ctx, &item[i]) ? item[i].size : 0;
    assert_in_range(kept, 300000, 1000000);
    shared_prune(&host[0].ctx, true);
    assert_int_equal(count_had(&host[0]), 0);
    close_group();
}

/* Nobody but root decides what is read: what lies in the agent's folder may be anything. */
static void test_no_link_is_followed(void **state)
{
    char path[256], secret[96];
    open_group(1);
    snprintf(secret, sizeof secret, "%s/secret", host[0].dir);
    assert_int_equal(file_put(secret, truth[0], item[0].size, 0600, (uid_t)-1, (gid_t)-1, NULL), 0);
    path_of(&host[0], CONTENT_INCOMING, &item[0], path);
    assert_int_equal(symlink(secret, path), 0);
    static struct content_note here = {.id = 7, .word = CONTENT_HERE, .from = "host9", .count = 1};
    here.item[0] = item[0];
    tell_step(&host[0], &here);
    want(0);
    run_group();
    assert_non_null(strstr(host[0].said, "file-0 from host9: there is no such file"));
    close_group();
}

static int publish(struct host *h)
{
    return shared_publish(&h->ctx, CONTENT_PACKAGES, "Package: a\n\n", 12, NULL);
}

static int read_lists(struct host *h)
{
    char *text = NULL;
    size_t n = 0;
    int code = shared_lists(&h->ctx, CONTENT_PACKAGES, 0, &text, &n, NULL);
    snprintf(h->said, sizeof h->said, "%s", text ? text : "none");
    free(text);
    return code == KPEER_ENOTFOUND ? 0 : code;
}

/* What a member has a list of is told to whoever asks, also after a new start of its agent. */
static void test_lists(void **state)
{
    open_group(2);
    begin_step(1, read_lists);
    run_group();
    assert_string_equal(host[1].said, "none");
    begin_step(0, publish);
    run_group();
    for (int starts = 0; starts < 2; starts++) {
        begin_step(1, read_lists);
        run_group();
        assert_string_equal(host[1].said, "Package: a\n\n");
        sharing_close(host[0].sharing);
        close(host[0].agent_fd);
        close(host[0].ctx.agent_fd);
        open_host(&host[0]);
    }
    shared_prune(&host[0].ctx, true);
    char path[96];
    snprintf(path, sizeof path, "%s/" CONTENT_CHECKED, host[0].dir);
    assert_int_equal(rmdir(path), 0);
    close_group();
}

static int make_files(void **state)
{
    for (size_t i = 0; i < FILES; i++) {
        uint8_t seed[randombytes_SEEDBYTES] = {(uint8_t)(i + 1)};
        item[i].size = 1000 + i * 70001;
        truth[i] = malloc(item[i].size);
        randombytes_buf_deterministic(truth[i], item[i].size, seed);
        crypto_hash_sha256(item[i].digest.b, truth[i], item[i].size);
    }
    return 0;
}

static int free_files(void **state)
{
    for (size_t i = 0; i < FILES; i++)
        free(truth[i]);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_file_is_fetched_once),
        cmocka_unit_test(test_work_meanwhile),
        cmocka_unit_test(test_it_goes_on),
        cmocka_unit_test(test_a_member_with_a_changed_byte),
        cmocka_unit_test(test_own_files_with_a_changed_byte),
        cmocka_unit_test(test_an_agent_that_changes_what_came),
        cmocka_unit_test(test_a_transfer_that_restarts_while_the_step_reads_it),
        cmocka_unit_test(test_full_disks),
        cmocka_unit_test(test_a_limit),
        cmocka_unit_test(test_no_link_is_followed),
        cmocka_unit_test(test_lists),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, make_files, free_files);
}
