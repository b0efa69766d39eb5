/* Locations and credentials files as the users of restic write them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <unistd.h>

#include "peer/base/credentials.h"
#include "peer/base/location.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define HERE      "/proc/self/cwd"
#define S3        "s3:host.example/bucket"
#define REST      "rest:https://nas/x"
#define KEY(text) "-----BEGIN OPENSSH PRIVATE KEY-----\n" text "\n-----END OPENSSH PRIVATE KEY-----\n"

static struct err err;

static int set_up(void **state)
{
    open_root();
    put_file("/password", "\xEF\xBB\xBF s3cret $'\r\n", 0600);
    put_file("/ca", "-----BEGIN CERTIFICATE-----\n", 0644);
    return chdir(root);
}

/* The error or the doubt; else empty. */
static const char *find_problem(const char *location, const char *text, json_t *settings)
{
    put_file("/env", text, 0600);
    if (location_check(location, &err) || credentials_read(location, "env", settings, &err))
        return err.text;
    return json_string_value(json_object_get(settings, "doubt"));
}

static void test_what_is_read(void **state)
{
    static const char *const rows[][3] = {
        {"/x", "RESTIC_PASSWORD=\"pw\"  # it's mine", "[\"pw\",\"\\\"pw\\\"  # it's mine\"]"},
        {"/x", "#!/bin/sh\nset -a\nexport\tRESTIC_PASSWORD=p#w\t# c\nexport A B", "[\"p#w\","},
        {"/x", "; systemd\nRESTIC_PASSWORD=two words", "[\"two words\","},
        {"/x", "RESTIC_PASSWORD='$(a) # b'", "[\"$(a) # b\","},
        {"/x", "RESTIC_PASSWORD_FILE=" HERE "/password\nRESTIC_PASSWORD=b", "[\"s3cret $'\","},
        {"/x", "RESTIC_REPOSITORY=/x/\nRESTIC_CACHE_DIR=$HOME/c\nB2_ACCOUNT_ID=", "\"env\":[]"},
        {S3, "[a]\nregion=a\n[default]\nregion = eu\noutput = json\n[b]\nregion=b",
         "[\"AWS_DEFAULT_REGION=eu\"]"},
        {"s3://host.example/bucket", "RESTIC_CACERT=" HERE "/ca", "{\"RESTIC_CACERT\":\"-----BEGIN"},
        {REST, "RESTIC_REPOSITORY=rest:https://u:p%2F@w@nas/x/", "\"u:p%2F@w@\""},
        {REST, "RESTIC_REST_USERNAME=u\nRESTIC_REST_PASSWORD='p/@'", "\"u:p%2F%40@\""},
        {"b2:bucket:x", "B2_ACCOUNT_ID=a\nB2_ACCOUNT_KEY=b\nB2_ACCOUNT_KEY=c", "=a\",\"B2_ACCOUNT_KEY=c\"]"},
        {"sftp://u@h:2222//x@y", KEY("b3BlbnNzaC1rZXktdjEAAAAABG5vbmUA"), "KEY-----\\n\""},
        {"sftp:u@h:2026/x", "", "\"offered\":[]"},
        {"azure:container:/", "AZURE_ACCOUNT_SAS='a=b&c'", "SAS=a=b&c\""},
    };

    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        json_auto_t *settings = json_object();
        assert_string_equal(find_problem(rows[i][0], rows[i][1], settings), "");
        cleanup_free char *text = json_dumps(settings, JSON_COMPACT);
        if (!strstr(text, rows[i][2]))
            fail_msg("%s\ngot %s", rows[i][1], text);
    }
}

static void test_a_problem_has_its_cause_and_no_secret(void **state)
{
    static const char *const rows[][3] = {
        {"/x", "\nRESTIC_PASSWORD=$(cat s3cret)", "env:2: kpeer does not expand"},
        {"/x", "RESTIC_PASSWORD=\"${s3cret}\"", "single quotes"},
        {"/x", "RESTIC_PASSWORD=`s3cret`", "single quotes"},
        {"/x", "RESTIC_PASSWORD='s3cret", "single quotes"},
        {"/x", "RESTIC_PASSWORD=s3cret; export RESTIC_PASSWORD", "single quotes"},
        {"/x", "export RESTIC_PASSWORD=s3cret AWS_X=1", "single quotes"},
        {"/x", "RESTIC_PASSWORD='s3cret '", "blank"},
        {"/x", "RESTIC_PASSWORD= # s3cret", "single quotes"},
        {"/x", "RESTIC_PASSWORD=s3cret\xE4", "UTF-8"},
        {"/x", "RESTIC_PASSWORD=''", "empty"},
        {"/x", "RESTIC_PASSWORD_COMMAND='echo s3cret'", "does not run"},
        {"/x", "RESTIC_PASSWORD_FILE=~/f", "absolute path"},
        {"/x", "RESTIC_PASSWORD_FILE=" HERE "/absent", "/absent"},
        {"/x", "RESTIC_PASWORD=s3cret", "RESTIC_PASWORD is not"},
        {"/x", "# restic\rRESTIC_PASSWORD=s3cret\r", "CR only"},
        {"/x", "RESTIC_PASSWORD=\xC2\xA0s3cret", "no-break space"},
        {"/x", "s3cret", "RESTIC_PASSWORD_FILE"},
        {"/x", "s3cret==", "not a variable"},
        {S3, "AWS_ACCESS_KEY_ID=s3cret", "needs both"},
        {S3, "RESTIC_CACERT=" HERE "/password", "no PEM certificate"},
        {S3, KEY("s3cret"), "for sftp:"},
        {"sftp:h:x", KEY("s3cret"), "passphrase"},
        {"rclone:r:x", "[r]\npass = s3cret", "RCLONE_CONFIG"},
        {"rclone:r:x", "", "RCLONE_CONFIG"},
        {"b2:bucket", "", "B2_ACCOUNT_ID"},
        {REST, "RESTIC_REPOSITORY=rest:https://u:s3cret@other/x", "differs"},
        {REST, "RESTIC_REPOSITORY=rest:https://u:s3cret/@nas/x", "percent-encode"},
        {"rest:https://u:s3cret@nas/", "", "move the credentials"},
        {"sftp://u:s3cret@nas/x", "", "takes no password"},
        {"sftp:u:s3cret@nas:/x", "", "takes no password"},
        {"rclone::webdav,url='https://h',pass=s3cret:x", "", "move the credentials"},
        {"s3://bucket", "", "HOST/BUCKET"},
        {"s3://bucket/prefix", "", "HOST/BUCKET"},
        {"s3:https://host.example/", "", "HOST/BUCKET"},
        {"//nas/share", "", "mount the share"},
        {"sftp:u@h:2222:/x", "", "HOST:PORT"},
        {"sftp:u@h:22/x", "", "HOST:PORT"},
        {"sftp://u@h:/x", "", "HOST:PORT"},
        {"gs://bucket/x", "", "TYPE:NAME:PATH"},
        {"nas:/export", "", "absolute path"},
    };

    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        json_auto_t *settings = json_object();
        const char *problem = find_problem(rows[i][0], rows[i][1], settings);
        if (!strstr(problem, rows[i][2]) || strcasestr(problem, "s3cret"))
            fail_msg("%s with %s\ngot %s", rows[i][0], rows[i][1], problem);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_read),
        cmocka_unit_test(test_a_problem_has_its_cause_and_no_secret),
    };

    return cmocka_run_group_tests(tests, set_up, remove_root);
}
