/* An LD_PRELOAD library for a worker that the test starts. The plaintext of everything that the
   worker encrypts for sending is appended to the file $GM_TAP. */
#include <dlfcn.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

__attribute__((visibility("default"))) int crypto_aead_chacha20poly1305_ietf_encrypt(
    unsigned char *c, unsigned long long *clen_p, const unsigned char *m, unsigned long long mlen,
    const unsigned char *ad, unsigned long long adlen, const unsigned char *nsec,
    const unsigned char *npub, const unsigned char *k)
{
    typeof(crypto_aead_chacha20poly1305_ietf_encrypt) *seal;
    void *found = dlsym(RTLD_NEXT, __func__);
    const char *path = getenv("GM_TAP");
    const int fd = path == NULL ? -1 : open(path, O_WRONLY | O_APPEND | O_CREAT, 0600);
    if (found == NULL || fd < 0 || write(fd, m, mlen) != (ssize_t)mlen)
        abort();
    (void)close(fd);
    /* ISO C cannot cast an object pointer to a function pointer. */
    memcpy(&seal, &found, sizeof found);
    return seal(c, clen_p, m, mlen, ad, adlen, nsec, npub, k);
}
