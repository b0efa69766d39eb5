/*
 * LOG is from a member of etcd 3.5.16 that was killed right after it had acknowledged a write. With
 * --force-new-cluster, that etcd loses the write, and keeps it once COMMIT is appended.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sodium.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/executor/host/etcd/wal.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define FIRST "/wal/0000000000000000-0000000000000000.wal"

enum { FILE_BYTES = 4096, FRAME_HEAD_BYTES = 8, TORN_BYTES = 1024 };

static const char LOG[] =
    "040000000000008408041000000000001f00000000000081080110d8ead8d9021a1508ecd481eea0a6dd8fb70110c4a4"
    "c8e993d3ce8016000d00000000000083080510b284b27d1a04080010000000006c000000000000840802108faab5db0a"
    "1a62080110011801225a0800100018e9fdbcddb88ffddf11224a7b226964223a31323739303039363330363538313832"
    "3838392c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a32343830225d2c226e616d65223a"
    "2262227d000000006e00000000000082080210ef9699e10a1a64080110011802225c0800100018ecd481eea0a6dd8fb7"
    "01224b7b226964223a31333139353339343239313035383337313138302c227065657255524c73223a5b22687474703a"
    "2f2f3132372e302e302e313a32333830225d2c226e616d65223a2261227d00001000000000000000080310a4a196ec0a"
    "1a060801100018021800000000000000080310e5d08f3c1a0f080210ecd481eea0a6dd8fb70118021000000000000000"
    "080210bbe4f5ae031a060800100218039700000000000081080210cae5b9800a1a8c010800100218042283010881bcc5"
    "8be6dea8b66a12035055541a262f302f6d656d626572732f623731663735333230646330366136632f61747472696275"
    "74657322337b226e616d65223a2261222c22636c69656e7455524c73223a5b22687474703a2f2f6c6f63616c686f7374"
    "3a32333739225d7d2800320038004800500058006000680070007800800100009700000000000081080210ddf5c2c904"
    "1a8c0108001002180522830108818ac68be6dee8f43e12035055541a262f302f6d656d626572732f3131626666343762"
    "38626166336565392f6174747269627574657322337b226e616d65223a2262222c22636c69656e7455524c73223a5b22"
    "687474703a2f2f3132372e302e302e313a32343739225d7d280032003800480050005800600068007000780080010000"
    "1900000000000087080310e5d589cc081a0f080210ecd481eea0a6dd8fb7011803000000000000001900000000000087"
    "080310b588fea6061a0f080210ecd481eea0a6dd8fb7011805000000000000004a00000000000086080210d9a6f4791a"
    "4108001002180622390884bcc58be6dea8b66a12035055541a0a2f302f76657273696f6e2205332e352e302800320038"
    "0048005000580060006800700078008001000000000000002b000000000000850802108ff8e3d60b1a21080010021807"
    "2219220a0a056669727374120131a2060a0885bcc58be6dea8b66a00000000001900000000000087080310fdb0eaf005"
    "1a0f080210ecd481eea0a6dd8fb701180600000000000000190000000000008708031085908bd60c1a0f080210ecd481"
    "eea0a6dd8fb7011807000000000000002a00000000000086080210a2db9d86071a20080010021808221822090a046c61"
    "7374120132a2060a0886bcc58be6dea8b66a000000000000";
static const char COMMIT[] =
    "1900000000000087080310c7b0e887011a0f080210ecd481eea0a6dd8fb701180800000000000000";

static uint8_t bytes[FILE_BYTES];

static size_t decode_at(size_t at, const char *hex)
{
    size_t count = 0;

    assert_int_equal(sodium_hex2bin(bytes + at, sizeof bytes - at, hex, strlen(hex), NULL, &count, NULL), 0);
    return at + count;
}

/* As etcd allocates it, with zeros after the log. Returns the log's length. */
static size_t load_log(void)
{
    memset(bytes, 0, sizeof bytes);
    return decode_at(0, LOG);
}

static void commit_file(size_t size)
{
    assert_int_equal(file_make_dirs(in_root("/wal"), 0700, NULL), 0);
    assert_int_equal(file_put(in_root(FIRST), bytes, size, 0600, (uid_t)-1, (gid_t)-1, NULL), 0);
    assert_int_equal(wal_commit_all(in_root("/wal"), NULL), 0);
}

static void assert_file_has(size_t size)
{
    cleanup_free char *found = NULL;
    size_t count = 0;

    assert_int_equal(file_read(in_root(FIRST), (size_t)2 * FILE_BYTES, &found, &count, NULL), 0);
    assert_int_equal(count, size);
    assert_memory_equal(found, bytes, size);
}

static void test_the_last_entry_is_committed_once(void **state)
{
    size_t end = load_log();

    commit_file(FILE_BYTES);
    end = decode_at(end, COMMIT);
    assert_file_has(end);
    commit_file(FILE_BYTES);
    assert_file_has(FILE_BYTES);
}

static void test_a_torn_write_is_dropped(void **state)
{
    size_t end = load_log();

    bytes[end + 1] = TORN_BYTES >> 8; /* only the frame's length and first byte have reached the disk */
    bytes[end + FRAME_HEAD_BYTES] = 8;
    commit_file(FILE_BYTES);
    assert_file_has(decode_at(end, COMMIT));
}

static void test_a_damaged_log_is_not_changed(void **state)
{
    uint8_t *key = memmem(bytes, load_log(), "first", strlen("first"));

    assert_non_null(key);
    *key ^= 1;
    commit_file(FILE_BYTES);
    assert_file_has(FILE_BYTES);
}

static void test_a_log_may_end_anywhere(void **state)
{
    size_t end = load_log();

    for (size_t size = 0; size < end; size += 37)
        commit_file(size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_entry_is_committed_once),
        cmocka_unit_test(test_a_torn_write_is_dropped),
        cmocka_unit_test(test_a_damaged_log_is_not_changed),
        cmocka_unit_test(test_a_log_may_end_anywhere),
    };

    open_root();
    return cmocka_run_group_tests(tests, NULL, remove_root);
}
