#include "tests/unit/recording.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <glob.h>
#include <libgen.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/agent/store.h"
#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "tests/unit/temp_root.h"

#define RELEASES  TEST_DATA "/releases"
#define FILE_MODE (S_IRUSR | S_IWUSR)

static void put_base64(const char *path, const char *text)
{
    cleanup_free uint8_t *bytes = malloc(strlen(text));
    size_t n = 0;

    assert_int_equal(sodium_base642bin(bytes, strlen(text), text, strlen(text), NULL, &n, NULL,
                                       sodium_base64_VARIANT_ORIGINAL),
                     0);
    assert_int_equal(file_put(in_root(path), bytes, n, FILE_MODE, (uid_t)-1, (gid_t)-1, NULL), 0);
}

json_t *recording_unpack(const char *release, const char *name)
{
    json_auto_t *recording = json_load_file(TEXTF(RELEASES "/%s/%s.json", release, name), 0, NULL);

    assert_non_null(recording);
    json_each_member (path, content, json_object_get(recording, "files")) {
        put_file(path, jpath_text(content, "text"), FILE_MODE);
        if (json_object_get(content, "base64"))
            put_base64(path, jpath_text(content, "base64"));
    }
    return json_incref(json_object_get(recording, "facts"));
}

void recording_check_each(const char *name, size_t least, recording_check *check)
{
    glob_t found = {0};

    assert_true(sodium_init() >= 0);
    assert_int_equal(glob(TEXTF(RELEASES "/*/%s.json", name), 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *release = basename(dirname(found.gl_pathv[i]));

        print_message("%s/%s\n", release, name);
        open_root();
        json_auto_t *facts = recording_unpack(release, name);
        check(release, facts);
        assert_int_equal(remove_root(NULL), 0);
    }
    assert_true(found.gl_pathc >= least);
    globfree(&found);
}

/* The lab gives nodeN these hardware addresses, by which the store recognizes its host. */
struct identity *recording_open_identity(const char *host)
{
    const uint8_t number = (uint8_t)(host[strlen("node")] - '0');
    const struct store_host hardware = {
        .mac_count = 2, .mac = {{0x08, 0, 0x27, 0x02, 0, number}, {0x08, 0, 0x27, 0x56, 0, number}}};
    struct store *store = NULL;
    struct identity *identity = NULL;
    bool is_renewed = true;
    char stale[NAME_MAX];

    assert_int_equal(store_open(&store, in_root(RECORDING_STATE "/agent"), NULL), 0);
    assert_int_equal(store_identity(store, &hardware, &identity, &is_renewed, stale, NULL), 0);
    assert_false(is_renewed);
    store_close(store);
    return identity;
}
