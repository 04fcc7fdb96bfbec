#include "wire/transport_nng.h"

#include <nng/nng.h>
#include <pthread.h>

static void nng_start(void)
{
    nng_aio *aio;
    if (nng_aio_alloc(&aio, NULL, NULL) == 0)
        nng_aio_free(aio);
}

void gm_nng_init(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, nng_start);
}

enum gm_status gm_nng_error(struct gm_error *err, int rv, const char *address, const char *what)
{
    enum gm_status status = GM_PEER;
    if (rv == NNG_ETIMEDOUT)
        status = GM_TIMEOUT;
    else if (rv == NNG_ENOMEM)
        status = GM_NO_MEMORY;
    else if (rv == NNG_ECLOSED)
        status = GM_CANCELLED;
    else if (rv == NNG_EADDRINUSE || rv == NNG_EPERM)
        status = GM_IO;
    else if (rv == NNG_EADDRINVAL || rv == NNG_ENOTSUP || rv == NNG_EINVAL)
        status = GM_USAGE;
    return gm_error_set(err, status, "%s: %s: %s", address, what, nng_strerror(rv));
}
