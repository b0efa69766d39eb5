#include "peer/executor/backup/restic/fast_key.h"

#include <openssl/evp.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/mem.h"

#define SCRYPT_N       2 /* the least that restic accepts */
#define SALT_BYTES     64
#define BLOCK_BYTES    16
#define MASTER_BYTES   512 /* of the master key's JSON */
#define DATA_BYTES     (BLOCK_BYTES + MASTER_BYTES + crypto_onetimeauth_poly1305_BYTES)
#define PASSWORD_BYTES 16
#define ID_BYTES       (2 * crypto_hash_sha256_BYTES + 1)

/* What scrypt derives from a password. */
struct user_key {
    uint8_t encrypt[32];
    uint8_t mac_k[BLOCK_BYTES];
    uint8_t mac_r[BLOCK_BYTES];
};

static bool run_cipher(const EVP_CIPHER *cipher, const uint8_t *key, const uint8_t *iv, const uint8_t *in,
                       size_t bytes, uint8_t *out)
{
    EVP_CIPHER_CTX *state = EVP_CIPHER_CTX_new();
    int written = 0;
    bool is_done = state && EVP_EncryptInit_ex(state, cipher, NULL, key, iv) &&
                   EVP_EncryptUpdate(state, out, &written, in, (int)bytes) && (size_t)written == bytes;

    EVP_CIPHER_CTX_free(state);
    return is_done;
}

/* `data` starts with the IV. This appends the AES-256-CTR ciphertext and its Poly1305-AES tag. */
static bool seal_master_key(const char *master, const struct user_key *key, uint8_t data[static DATA_BYTES])
{
    const size_t bytes = strlen(master);
    uint8_t *ciphertext = data + BLOCK_BYTES;
    uint8_t mac_key[crypto_onetimeauth_poly1305_KEYBYTES];

    memcpy(mac_key, key->mac_r, BLOCK_BYTES);
    bool is_done =
        run_cipher(EVP_aes_256_ctr(), key->encrypt, data, (const uint8_t *)master, bytes, ciphertext) &&
        run_cipher(EVP_aes_128_ecb(), key->mac_k, NULL, data, BLOCK_BYTES, mac_key + BLOCK_BYTES) &&
        crypto_onetimeauth_poly1305(ciphertext + bytes, ciphertext, bytes, mac_key) == 0;
    sodium_memzero(mac_key, sizeof mac_key);
    return is_done;
}

static void derive_bytes(const char *master, const char *purpose, uint8_t *out, size_t bytes)
{
    crypto_generichash(out, bytes, (const uint8_t *)master, strlen(master), (const uint8_t *)purpose,
                       strlen(purpose));
}

static json_t *encode_base64(const uint8_t *data, size_t bytes)
{
    char text[sodium_base64_ENCODED_LEN(DATA_BYTES, sodium_base64_VARIANT_ORIGINAL)];

    return json_string(sodium_bin2base64(text, sizeof text, data, bytes, sodium_base64_VARIANT_ORIGINAL));
}

/* The salt and the IV are derived from the master key. So every master makes the same file, and a repository
 * does not collect keys. NULL: a library has failed. The caller frees it. */
static char *format_key(const char *master, const char *password)
{
    const size_t data_bytes = BLOCK_BYTES + strlen(master) + crypto_onetimeauth_poly1305_BYTES;
    uint8_t salt[SALT_BYTES];
    uint8_t data[DATA_BYTES];
    struct user_key key;

    derive_bytes(master, "kpeer fast key: salt", salt, sizeof salt);
    derive_bytes(master, "kpeer fast key: IV", data, BLOCK_BYTES);
    bool is_sealed = EVP_PBE_scrypt(password, strlen(password), salt, sizeof salt, SCRYPT_N, 1, 1, 0,
                                    (uint8_t *)&key, sizeof key) &&
                     seal_master_key(master, &key, data);
    sodium_memzero(&key, sizeof key);
    if (!is_sealed)
        return NULL;
    json_auto_t *file = json_pack("{s:s,s:s,s:i,s:i,s:i,s:o,s:o}", "username", "kpeer", "kdf", "scrypt", "N",
                                  SCRYPT_N, "r", 1, "p", 1, "salt", encode_base64(salt, sizeof salt), "data",
                                  encode_base64(data, data_bytes));
    return json_dumps(file, JSON_COMPACT | JSON_SORT_KEYS);
}

/* The file is written beside keys/, because restic tries to open everything in there. */
static bool store_key(const char *location, const char *master, const char *password,
                      char id[static ID_BYTES])
{
    cleanup_free char *text = format_key(master, password);
    const char *fresh = TEXTF("%s/key.new", location);
    uint8_t digest[crypto_hash_sha256_BYTES];

    if (!text)
        return false;
    crypto_hash_sha256(digest, (const uint8_t *)text, strlen(text));
    mem_hex(id, digest, sizeof digest);
    const char *path = TEXTF("%s/keys/%s", location, id);
    if (access(path, F_OK) == 0)
        return true;
    return file_put_text(fresh, text, S_IRUSR, NULL) == 0 && rename(fresh, path) == 0 &&
           file_sync_folder(path, NULL) == 0;
}

/* As JSON that does not depend on restic's version. NULL after a failure. */
static char *read_master_key(struct exec_ctx *ctx, const json_t *settings)
{
    const struct restic_call call = {.args = RESTIC_ARGS("cat", "masterkey", "--no-lock")};
    cleanup_result struct spawn_result res = {0};

    if (restic_run(ctx, settings, &call, &res, &(struct err){0}))
        return NULL;
    json_auto_t *master = json_loads(strchrnul(res.out, '{'), 0, NULL);
    sodium_memzero(res.out, res.out_bytes);
    return json_object_get(master, "encrypt") ? json_dumps(master, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
}

bool fast_key_is_missing(const json_t *settings)
{
    const char *path =
        TEXTF("%s/keys/%s", jpath_text(settings, "location"), jpath_text(settings, "hosts.key_id"));

    return jpath_flag(settings, "hosts.fast") && access(path, F_OK) != 0;
}

void fast_key_add(struct exec_ctx *ctx, json_t *settings)
{
    const char *location = jpath_text(settings, "location");
    uint8_t derived[PASSWORD_BYTES];
    char password[2 * sizeof derived + 1];
    char id[ID_BYTES];

    if (location[0] != '/' || jpath_flag(settings, "hosts.fast"))
        return;
    cleanup_text char *master = read_master_key(ctx, settings);
    if (!master || strlen(master) > MASTER_BYTES)
        return;
    if (jpath_flag(settings, "builtin") && store_key(location, master, jpath_text(settings, "password"), id))
        json_object_set_new(settings, "key_id", json_string(id));

    /* It is not derived from the user's password, which this key would make easier to guess. */
    derive_bytes(master, "kpeer fast key: password", derived, sizeof derived);
    mem_hex(password, derived, sizeof derived);
    if (store_key(location, master, password, id))
        json_object_set_new(settings, "hosts",
                            json_pack("{s:s,s:s,s:b}", "password", password, "key_id", id, "fast", true));
}
