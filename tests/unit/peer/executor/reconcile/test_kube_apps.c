/*
 * Volumes and kubelet certificates in a check of the cluster, with an API that lists the test's objects
 * and records writes. Services are in test_kube_services.c.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sodium.h>

#include "peer/executor/cluster/kube.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "peer/executor/kube/objects.h"
#include "peer/executor/reconcile/reconcile.h"
#include "protocol/wire/apps.h"
#include "tests/unit/temp_root.h"

#define SERVICE(name, made, port, more, note, status)                                                        \
    "{\"kind\": \"Service\", \"metadata\": {\"name\": \"" name                                               \
    "\", \"namespace\": \"default\", \"uid\": \"u-" name "\", \"creationTimestamp\": \"2026-01-0" made       \
    "T00:00:00Z\", \"annotations\": {" note "}}, \"spec\": {\"type\": \"LoadBalancer\"" more                 \
    ", \"ports\": [{\"port\": " port ", \"protocol\": \"TCP\"}]}, \"status\": {\"loadBalancer\": {" status   \
    "}}}"
#define LIST(list) "{\"items\": [" list "]}"

static char told[8192];
static const char *unlisted; /* a kind whose list fails */
static struct executor_config cfg;
static struct exec_ctx ctx;
static struct step_result result;

static void note(void *arg, const struct step_progress *p)
{
    size_t n = strlen(told);
    snprintf(told + n, sizeof told - n, "%s\n", p->line);
}

static int setup(void **state)
{
    static const char *const folders[] = {"run", "etc", "etc/kubernetes"};
    open_root();
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
    memset(&cfg, 0, sizeof cfg);
    cfg.services = true;
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    put_program("etc/kubernetes/admin.conf", "");
    ctx = (struct exec_ctx){.cfg = &cfg, .step_id = 1, .progress = note, .deadline_ms = clock_ms() + 60000};
    told[0] = '\0';
    unlisted = NULL;
    return 0;
}

static int teardown(void **state)
{
    free(result.blob);
    memset(&result, 0, sizeof result);
    return remove_tree(root);
}

static bool identified = true; /* node1, whose pod has not answered */
static bool has_twin;          /* node2 speaks from node1's address */
static bool limited;           /* the master's Node is not verified */

/* A list for each kind, whose items have no kind, as the API server sends it. */
static void put_objects(const char *objects)
{
    static const char *const kinds[][2] = {{"Service", "services"},
                                           {"Node", "nodes"},
                                           {"PersistentVolume", "persistentvolumes"},
                                           {"PersistentVolumeClaim", "persistentvolumeclaims"},
                                           {"StorageClass", "storageclasses"},
                                           {"CertificateSigningRequest", "certificatesigningrequests"}};
    json_auto_t *all = json_loads(objects, 0, NULL);
    json_t *items = json_object_get(all, "items");
    assert_non_null(items);
    for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
        json_auto_t *list = json_pack("{s:s+,s:[]}", "kind", kinds[k][0], "List", "items");
        for (size_t i = 0; i < json_array_size(items); i++) {
            json_t *item = json_array_get(items, i);
            if (jpath_is(item, "kind", kinds[k][0]) && json_object_del(item, "kind") == 0)
                json_array_append(json_object_get(list, "items"), item);
        }
        assert_int_equal(json_dump_file(list, in_root(kinds[k][1]), 0), 0);
    }
    if (unlisted)
        assert_int_equal(unlink(in_root(unlisted)), 0);
}

/* node2 and node1 are heard; `report` is the latter's, and the former has none. */
static void look(const char *objects, const struct apps_report *report, bool waited)
{
    struct err err = {0};
    struct pack_writer w;
    struct step step = {.kind = STEP_APPS};
    struct apps_host hosts[] = {{.name = "node2", .address = "192.168.56.12", .due = true},
                                {.name = "node1", .address = "192.168.56.11"}};
    uint8_t *bytes = NULL;
    hosts[1].identified = identified;
    hosts[0].identified = has_twin;
    if (has_twin)
        memcpy(hosts[0].address, hosts[1].address, sizeof hosts[0].address);
    if (report) {
        assert_int_equal(apps_report_encode(report, &bytes, &hosts[1].note_bytes, NULL), 0);
        hosts[1].note = bytes;
    }
    pack_writer_init(&w, STEP_BLOB_MAX);
    pack_put_array(&w, limited ? 5 : 2);
    pack_put_bool(&w, waited);
    pack_put_array(&w, 2);
    apps_put_host(&w, &hosts[0]);
    apps_put_host(&w, &hosts[1]);
    if (limited) {
        pack_put_array(&w, 0);
        pack_put_uint(&w, 0);
        pack_put_bool(&w, true);
    }
    assert_int_equal(pack_writer_end(&w, NULL), 0);
    step.blob = w.bytes;
    step.blob_bytes = w.used;
    put_objects(objects);
    free(result.blob);
    memset(&result, 0, sizeof result);
    if ((kube_apps(&ctx, &step, &result, &err) != 0) != (unlisted != NULL))
        fail_msg("%s", err.text);
    pack_writer_fini(&w);
    free(bytes);
}

static void wrote(const char *file, const char *text)
{
    if (!strstr(get_file(file), text))
        fail_msg("no \"%s\" in %s: \"%s\"; calls: %s", text, file, get_file(file), get_file("calls"));
}

static void test_one_kind_does_not_block_another(void **state)
{
    cfg.volumes = true;
    unlisted = "services";
    look(LIST(SERVICE("web", "1", "80", "", "", "")), NULL, true);
    wrote("POST", "\"kind\":\"StorageClass\"");
    assert_true(result.blob_bytes > 0); /* the hosts are asked for volumes */
    unlisted = "storageclasses";
    put_program("POST", "");
    look(LIST(SERVICE("web", "1", "80", "", "", "")), &(struct apps_report){.asked = {1, {80}}}, true);
    wrote("PATCH", "/services/web/status");
    assert_null(
        strstr(get_file("POST"), "StorageClass")); /* a class that could not be listed is not missing */
}

/* ---- volumes ---- */

#define CLASS(name, provisioner, is_default)                                                                 \
    "{\"kind\": \"StorageClass\", \"metadata\": {\"name\": \"" name                                          \
    "\", \"annotations\": {\"storageclass.kubernetes.io/is-default-class\": \"" is_default                   \
    "\"}}, \"provisioner\": \"" provisioner "\"}"
#define LOCAL CLASS("local", "kubernetes.io/no-provisioner", "true")

static void test_a_deleted_class_stays_deleted(void **state)
{
    cfg.volumes = true;
    look(LIST(""), NULL, true);
    wrote("POST", "is-default-class\":\"true\"");
    wrote("POST", "\"name\":\"kpeer-created-storage-class\"");
    put_program("kpeer-created-storage-class", "{}");
    put_program("POST", "");
    look(LIST(""), NULL, true);
    assert_string_equal(get_file("POST"), "");
    assert_non_null(strstr(told, "the StorageClass local was deleted and stays deleted"));
}

static void test_another_default_class_comes_first(void **state)
{
    cfg.volumes = true;
    look(LIST(CLASS("other", "example.com/disks", "true")), NULL, true);
    wrote("POST", "is-default-class\":\"false\"");
    look(LIST(LOCAL "," CLASS("other", "example.com/disks", "true")), NULL, true);
    wrote("calls", "PATCH " APPS_CLASSES_PATH "/local");
}

/* ---- certificates ---- */

/* A kubelet's request, as kubectl shows it. */
static const char *request_of(const char *user, const char *common_name, const char *names)
{
    static char text[8192];
    char encoded[4096], *pem = NULL;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509_REQ *request = X509_REQ_new();
    X509_NAME *subject = X509_REQ_get_subject_name(request);
    STACK_OF(X509_EXTENSION) *extensions = sk_X509_EXTENSION_new_null();
    BIO *bio = BIO_new(BIO_s_mem());
    X509_NAME_add_entry_by_txt(subject, "O", MBSTRING_ASC, (const uint8_t *)"system:nodes", -1, -1, 0);
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const uint8_t *)common_name, -1, -1, 0);
    sk_X509_EXTENSION_push(extensions, X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, names));
    assert_int_equal(X509_REQ_add_extensions(request, extensions), 1);
    assert_int_equal(X509_REQ_set_pubkey(request, key), 1);
    assert_true(X509_REQ_sign(request, key, EVP_sha256()) > 0);
    assert_int_equal(PEM_write_bio_X509_REQ(bio, request), 1);
    long n = BIO_get_mem_data(bio, &pem);
    sodium_bin2base64(encoded, sizeof encoded, (const uint8_t *)pem, (size_t)n,
                      sodium_base64_VARIANT_ORIGINAL);
    snprintf(text, sizeof text,
             LIST("{\"kind\": \"CertificateSigningRequest\", \"metadata\": {\"name\": \"csr-1\"}, \"spec\": "
                  "{\"signerName\": \"kubernetes.io/kubelet-serving\", \"username\": \"%s\", \"request\": "
                  "\"%s\"}, \"status\": {}}"),
             user, encoded);
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    BIO_free(bio);
    X509_REQ_free(request);
    EVP_PKEY_free(key);
    return text;
}

static bool approved(const char *user, const char *common_name, const char *names)
{
    (void)remove(in_root("calls"));
    look(request_of(user, common_name, names), NULL, true);
    return strstr(get_file("calls"), "PATCH " APPS_REQUESTS_PATH "/csr-1/approval") != NULL;
}

static void test_a_kubelet_gets_a_certificate_for_itself_alone(void **state)
{
    static const char node1[] = "system:node:node1", own[] = "DNS:node1,IP:192.168.56.11";
    assert_true(approved(node1, node1, own));
    assert_false(approved(node1, node1, "DNS:node1,IP:192.168.56.12"));
    assert_false(approved(node1, node1, "DNS:node2,IP:192.168.56.11"));
    assert_false(approved(node1, node1, "DNS:node1,URI:https://node1"));
    assert_false(approved(node1, "system:node:node2", own));
    assert_false(approved("system:node:node2", node1, own));
    assert_false(approved("system:node:node9", "system:node:node9", "DNS:node9"));
    assert_false(approved("admin", node1, own));
    identified = false;
    assert_false(approved(node1, node1, own));
    identified = has_twin = true;
    assert_false(approved(node1, node1, own));
    has_twin = false;
}

static void test_an_unverified_master_only_approves(void **state)
{
    cfg.volumes = limited = true;
    assert_true(approved("system:node:node1", "system:node:node1", "DNS:node1,IP:192.168.56.11"));
    limited = false;
    assert_string_equal(get_file("POST"), "");
    assert_int_equal(result.blob_bytes, 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_one_kind_does_not_block_another),
        TEST(test_a_deleted_class_stays_deleted),
        TEST(test_another_default_class_comes_first),
        TEST(test_a_kubelet_gets_a_certificate_for_itself_alone),
        TEST(test_an_unverified_master_only_approves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
