#include "networking/wire/lookup.h"

#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "networking/wire/address.h"

enum { NAP_MS = 2 };

struct lookup {
    char host[GM_ADDRESS_CHARS];
    struct gm_host_addresses found;
    enum gm_status status;
    struct gm_error why;
    /* Both the lookup thread and its caller set this flag when they finish, and the second to do so
       frees the struct. */
    atomic_bool over;
};

static void *lookup_main(void *arg)
{
    struct lookup *lookup = arg;
    lookup->status = gm_host_resolve(lookup->host, false, &lookup->found, &lookup->why);
    if (!atomic_exchange(&lookup->over, true))
        return NULL;
    gm_mem_free(lookup->found.all);
    gm_mem_free(lookup);
    return NULL;
}

static enum gm_status lookup_await(struct lookup *lookup, pthread_t thread, uint32_t wait_ms,
                                   const atomic_bool *stop, struct gm_host_addresses *out,
                                   struct gm_error *err)
{
    const uint64_t until_ns = gm_clock_monotonic_ns() + (uint64_t)wait_ms * 1000000;
    while (!atomic_load(&lookup->over) && (stop == NULL || !atomic_load(stop)) &&
           gm_clock_monotonic_ns() < until_ns)
        gm_clock_wait_ms(NAP_MS);
    if (!atomic_exchange(&lookup->over, true)) {
        (void)pthread_detach(thread);
        return gm_host_resolve_timeout_error(err);
    }
    (void)pthread_join(thread, NULL);
    const enum gm_status status = lookup->status;
    *out = lookup->found;
    if (status != GM_OK && err != NULL)
        *err = lookup->why;
    gm_mem_free(lookup);
    return status;
}

enum gm_status gm_lookup(const char *host, uint32_t wait_ms, const atomic_bool *stop,
                         struct gm_host_addresses *out, struct gm_error *err)
{
    pthread_t thread;
    if (gm_host_resolve(host, true, out, NULL) == GM_OK)
        return GM_OK;
    struct lookup *lookup = gm_mem_new(1, sizeof *lookup);
    if (lookup == NULL)
        return gm_error_no_memory(err);
    (void)snprintf(lookup->host, sizeof lookup->host, "%s", host);
    if (pthread_create(&thread, NULL, lookup_main, lookup) == 0)
        return lookup_await(lookup, thread, wait_ms, stop, out, err);
    gm_mem_free(lookup);
    return gm_error_no_memory(err);
}
