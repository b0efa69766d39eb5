/*
 * Adds the virtual IP to the API server's certificate. The key and all other fields stay, so one file
 * changes, and the API server reloads it without a restart. kubeadm's renewal keeps the address; after
 * anything else has replaced the certificate, it is added again.
 */
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sodium.h>
#include <string.h>

#include "peer/base/file.h"
#include "peer/executor/floating/floating.h"
#include "peer/executor/kubeadm/kubeadm.h"
#include "peer/executor/pki/x509.h"
#include "peer/executor/patience.h"
#include "peer/executor/turn.h"

#define CERTIFICATE KUBE_PKI "/apiserver.crt"
#define TURN_MS     1000 /* another step may be replacing certificates; the caller tries again */

static bool lacks_address(X509 *cert, const char *address)
{
    return cert && X509_check_ip_asc(cert, address, 0) != 1;
}

static bool add_address(X509 *cert, const char *address)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_IPADD, address, 0);
    bool listed = names && name && sk_GENERAL_NAME_push(names, name) > 0;
    bool added = listed && X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, X509V3_ADD_REPLACE) == 1;

    if (!listed)
        GENERAL_NAME_free(name);
    GENERAL_NAMES_free(names);
    return added;
}

static int reissue_certificate(const struct exec_ctx *ctx, X509 *cert, const char *address, struct err *err)
{
    cleanup_text char *secret = files_text(ctx, KUBE_CA_KEY, X509_TEXT_MAX);
    cleanup_key EVP_PKEY *key = secret ? x509_read_key(secret, strlen(secret)) : NULL;
    cleanup_bio BIO *pem = BIO_new(BIO_s_mem());
    uint64_t serial = 0;
    char *text = NULL;

    if (!key || X509_verify(cert, key) != 1)
        return err_set(err, KPEER_EREFUSED,
                       "cannot add %s to " CERTIFICATE ": " KUBE_CA_KEY " has not signed it", address);
    randombytes_buf(&serial, sizeof serial);
    if (!pem || !add_address(cert, address) ||
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial >> 1 | 1) != 1 ||
        X509_sign(cert, key, EVP_sha256()) <= 0 || PEM_write_bio_X509(pem, cert) != 1)
        return err_set(err, KPEER_EIO, "cannot add %s to " CERTIFICATE, address);
    long bytes = BIO_get_mem_data(pem, &text);
    return file_put(exec_at(ctx, CERTIFICATE), text, (size_t)bytes, 0644, (uid_t)-1, (gid_t)-1, err);
}

int floating_certify(struct exec_ctx *ctx, const char *address, struct err *err)
{
    cleanup_x509 X509 *seen = x509_load(exec_at(ctx, CERTIFICATE));
    struct exec_ctx quiet = *ctx;
    int taken = -1;

    quiet.progress = NULL;
    patience_begin(&quiet, TURN_MS);
    if (!lacks_address(seen, address) || turn_take(&quiet, &taken, NULL) != 0)
        return 0;
    cleanup_x509 X509 *cert = x509_load(exec_at(ctx, CERTIFICATE));
    int rc = lacks_address(cert, address) ? reissue_certificate(ctx, cert, address, err) : 0;
    file_close(&taken);
    return rc;
}
