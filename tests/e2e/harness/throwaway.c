/* Preloaded into kpeer by tests/e2e/record, so that its keys and codes are recognizable as test values. */
#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define MARK "THROWAWAY-TEST-KEY-"

enum { KEY_BYTES = 32, CODE_SYMBOLS = 32 };

/* These replace libsodium's. */
void randombytes_buf(void *out, size_t size);
uint32_t randombytes_uniform(uint32_t bound);
int crypto_stream_chacha20(uint8_t *out, unsigned long long size, const uint8_t *nonce, const uint8_t *key);

void randombytes_buf(void *out, size_t size)
{
    if (getrandom(out, size, 0) != (ssize_t)size)
        abort();
    if (size == KEY_BYTES)
        memcpy(out, MARK, sizeof MARK - 1);
}

/* The core's generator, which makes rotated keys and the keys of backups. */
int crypto_stream_chacha20(uint8_t *out, unsigned long long size, const uint8_t *nonce, const uint8_t *key)
{
    __typeof__(crypto_stream_chacha20) *real = dlsym(RTLD_NEXT, "crypto_stream_chacha20");
    int code = real(out, size, nonce, key);

    if (size == KEY_BYTES)
        memcpy(out, MARK, sizeof MARK - 1);
    return code;
}

/* A backup's code becomes 0000-0000-0000-0000-0000. */
uint32_t randombytes_uniform(uint32_t bound)
{
    uint32_t value = 0;

    randombytes_buf(&value, sizeof value);
    return bound == CODE_SYMBOLS || bound == 0 ? 0 : value % bound;
}
