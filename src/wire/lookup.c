#include "wire/lookup.h"

#include <stdio.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/mem.h"
#include "wire/address.h"

enum { NAP_MS = 2 };

struct lookup {
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    struct addrinfo *found;
    int rv;
    atomic_bool over; /* set by the thread and by its caller; the second to do so cleans up */
};

static void *lookup_main(void *arg)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct lookup *lookup = arg;
    lookup->rv = getaddrinfo(lookup->host, lookup->port, &hints, &lookup->found);
    if (!atomic_exchange(&lookup->over, true))
        return NULL;
    if (lookup->rv == 0)
        freeaddrinfo(lookup->found);
    gm_mem_free(lookup);
    return NULL;
}

static int lookup_await(struct lookup *lookup, pthread_t thread, uint32_t wait_ms,
                        const atomic_bool *stop, struct addrinfo **out)
{
    const uint64_t until_ns = gm_clock_monotonic_ns() + (uint64_t)wait_ms * 1000000;
    while (!atomic_load(&lookup->over) && (stop == NULL || !atomic_load(stop)) &&
           gm_clock_monotonic_ns() < until_ns)
        gm_clock_wait_ms(NAP_MS);
    if (!atomic_exchange(&lookup->over, true)) {
        (void)pthread_detach(thread);
        return EAI_AGAIN;
    }
    (void)pthread_join(thread, NULL);
    const int rv = lookup->rv;
    *out = lookup->found;
    gm_mem_free(lookup);
    return rv;
}

int gm_lookup(const char *host, const char *port, uint32_t wait_ms, const atomic_bool *stop,
              struct addrinfo **out)
{
    const struct addrinfo numeric = {.ai_socktype = SOCK_STREAM,
                                     .ai_flags = AI_NUMERICSERV | AI_NUMERICHOST};
    pthread_t thread;
    if (getaddrinfo(host, port, &numeric, out) == 0)
        return 0;
    struct lookup *lookup = gm_mem_new(1, sizeof *lookup);
    if (lookup == NULL)
        return EAI_MEMORY;
    (void)snprintf(lookup->host, sizeof lookup->host, "%s", host);
    (void)snprintf(lookup->port, sizeof lookup->port, "%s", port != NULL ? port : "0");
    if (pthread_create(&thread, NULL, lookup_main, lookup) == 0)
        return lookup_await(lookup, thread, wait_ms, stop, out);
    gm_mem_free(lookup);
    return EAI_MEMORY;
}
