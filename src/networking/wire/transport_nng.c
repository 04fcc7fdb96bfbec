#include "networking/wire/transport_nng.h"

#include <nng/nng.h>
#include <pthread.h>

enum { TICK_MS = 1000 };

static nng_aio *ticker; /* lives as long as nng's threads */

/* nng wakes one thread for each callback that is due, and glibc's pthread_cond_signal can lose that
   wakeup on a busy machine (its bug 25847). The callback then waits for the next one, which never
   comes in a client that is waiting for this one. So a callback is due every second. */
static void tick(void *unused)
{
    (void)unused;
    if (nng_aio_result(ticker) == 0)
        nng_sleep_aio(TICK_MS, ticker);
}

static void nng_start(void)
{
    if (nng_aio_alloc(&ticker, tick, NULL) == 0)
        nng_sleep_aio(TICK_MS, ticker);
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
