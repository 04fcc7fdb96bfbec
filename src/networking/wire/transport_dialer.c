#include "networking/wire/transport_dialer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "networking/wire/transport_nng.h"

enum { PACED_LOOK_MS = 100, CLOSE_WAIT_MS = 100 };

/* ---- the keeper ---- */

static void dialer_free(struct gm_dialer *dialer)
{
    (void)pthread_cond_destroy(&dialer->changed);
    (void)pthread_mutex_destroy(&dialer->lock);
    gm_mem_free(dialer->address);
    gm_mem_free(dialer);
}

static void *keeper_main(void *arg)
{
    struct gm_dialer *dialer = arg;
    (void)pthread_mutex_lock(&dialer->lock);
    while (!dialer->closing || dialer->link != NULL) {
        if (dialer->link != NULL && dialer->ended)
            gm_dialer_drop(dialer);
        else if (dialer->link == NULL && dialer->running != NULL && !dialer->stopped)
            gm_dialer_connect(dialer);
        else
            (void)pthread_cond_wait(&dialer->changed, &dialer->lock);
    }
    (void)pthread_mutex_unlock(&dialer->lock);
    return NULL;
}

/* ---- exchanges, with the lock held ---- */

static bool is_connected(const struct gm_dialer *dialer)
{
    return dialer->link != NULL && dialer->greeted && !dialer->ended;
}

static void exchange_send(struct gm_dialer *dialer, struct exchange *exchange,
                          struct gm_bytes request)
{
    if (!is_connected(dialer))
        return;
    exchange->number = ++dialer->last_number & GM_LINK_NUMBER_MAX;
    if (dialer->asked_ns == 0)
        dialer->asked_ns = gm_clock_monotonic_ns();
    if (gm_link_send(dialer->link, exchange->number, request))
        exchange->state = EXCHANGE_SENT;
}

/* Time that a request spends waiting for the upload limit is not the peer's fault. */
static bool exchange_is_paced(const struct gm_dialer *dialer, const struct exchange *exchange)
{
    return dialer->config.paced && exchange->state == EXCHANGE_SENT &&
           gm_link_is_sending(dialer->link, exchange->number);
}

static int exchange_await(struct gm_dialer *dialer, struct exchange *exchange,
                          struct gm_bytes request, uint32_t wait_ms)
{
    struct timespec until, look;
    gm_clock_deadline(&until, wait_ms);
    for (bool late = false; exchange->state != EXCHANGE_ANSWERED;) {
        if (dialer->stopped)
            return NNG_ECLOSED;
        if (exchange->state == EXCHANGE_LOST)
            return NNG_ECONNRESET;
        if (exchange->state == EXCHANGE_WAITS && !late)
            exchange_send(dialer, exchange, request);
        const bool paced = exchange_is_paced(dialer, exchange);
        if (late && !paced)
            return NNG_ETIMEDOUT;
        if (paced) {
            gm_clock_deadline(&look, PACED_LOOK_MS);
            gm_clock_deadline(&until, (uint64_t)PACED_LOOK_MS + wait_ms);
        }
        const int rv =
            pthread_cond_timedwait(&dialer->changed, &dialer->lock, paced ? &look : &until);
        late = rv == ETIMEDOUT && !paced;
    }
    return 0;
}

static void exchange_end(struct gm_dialer *dialer, struct exchange *exchange)
{
    struct exchange **at = &dialer->running;
    while (*at != exchange)
        at = &(*at)->next;
    *at = exchange->next;
    if (exchange->state == EXCHANGE_SENT && dialer->link != NULL)
        gm_link_forget(dialer->link, exchange->number);
}

/* TCP's keepalive sees no further than a proxy or a reverse proxy, so a tunnel is given up when a
   request has timed out and nothing was answered for as long. Blobs may only be slow: there no byte
   must have moved.
 */
static void tunnel_check(struct gm_dialer *dialer)
{
    const bool tunnel = dialer->proxied || gm_address_is_websocket(dialer->at);
    if (!is_connected(dialer) || !tunnel || dialer->asked_ns == 0)
        return;
    const uint64_t since_ms = dialer->config.kind == GM_PORT_BLOBS ? gm_link_moved_ms(dialer->link)
                                                                   : dialer->asked_ns / 1000000;
    if (gm_clock_monotonic_ns() / 1000000 < since_ms + (uint64_t)1000 * GM_DIALER_SILENCE_S)
        return;
    dialer->died = true;
    gm_link_close(dialer->link);
}

static int exchange_run(struct gm_dialer *dialer, struct exchange *exchange,
                        struct gm_bytes request, uint32_t wait_ms)
{
    if (!dialer->kept && pthread_create(&dialer->keeper, NULL, keeper_main, dialer) != 0)
        return NNG_ENOMEM;
    dialer->kept = true;
    exchange->next = dialer->running;
    dialer->running = exchange;
    (void)pthread_cond_broadcast(&dialer->changed);
    int rv = exchange_await(dialer, exchange, request, wait_ms);
    exchange_end(dialer, exchange);
    if (rv == NNG_ETIMEDOUT)
        tunnel_check(dialer);
    return rv;
}

static enum gm_status exchange_failed(const struct gm_dialer *dialer, int rv, struct gm_error *err)
{
    const char *at = dialer->at[0] != '\0' ? dialer->at : dialer->address;
    if (rv == NNG_ETIMEDOUT && dialer->why[0] != '\0')
        return gm_error_set(err, GM_TIMEOUT, "%s: cannot connect: %s", dialer->address,
                            dialer->why);
    if (rv == NNG_ECONNRESET && dialer->died)
        return gm_error_set(err, GM_PEER, "%s: no answer: the connection is dead", at);
    return gm_nng_error(err, rv, at, "no answer");
}

enum gm_status gm_dialer_exchange(struct gm_dialer *dialer, struct gm_bytes request,
                                  uint32_t wait_ms, struct gm_buf *reply, struct gm_error *err)
{
    struct exchange exchange = {.state = EXCHANGE_WAITS};
    (void)pthread_mutex_lock(&dialer->lock);
    int rv = exchange_run(dialer, &exchange, request, wait_ms);
    const enum gm_status status = rv == 0 ? GM_OK : exchange_failed(dialer, rv, err);
    (void)pthread_mutex_unlock(&dialer->lock);
    if (rv == 0)
        gm_buf_append(reply, exchange.data, exchange.size_bytes);
    gm_mem_free(exchange.data);
    if (status == GM_OK && reply->status != GM_OK)
        return gm_error_set(err, reply->status, "%s: the answer is too long", dialer->address);
    return status;
}

/* ---- life ---- */

enum gm_status gm_dialer_open(const char *address, const struct gm_dialer_config *config,
                              struct gm_dialer **out, struct gm_error *err)
{
    struct gm_dialer *dialer = gm_mem_new(1, sizeof *dialer);
    if (dialer == NULL || (dialer->address = gm_mem_copy_text(address)) == NULL ||
        !gm_clock_locks_init(&dialer->lock, &dialer->changed)) {
        if (dialer != NULL)
            gm_mem_free(dialer->address);
        gm_mem_free(dialer);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", address);
    }
    dialer->config = *config;

    const enum gm_status status = gm_address_list_check(address, err);
    if (status != GM_OK) {
        dialer_free(dialer);
        return status;
    }
    (void)gm_address_first(address, dialer->first);
    gm_dialer_also(dialer, address);
    *out = dialer;
    return GM_OK;
}

/* Those that stay keep their order, so that gm_dialer_next comes by all of them. */
void gm_dialer_also(struct gm_dialer *dialer, const char *addresses)
{
    char known[GM_DIALER_KNOWN_CHARS] = "", one[GM_ADDRESS_CHARS];
    const char *const lists[] = {dialer->address, dialer->known, addresses};
    (void)pthread_mutex_lock(&dialer->lock);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (const char *rest = lists[i]; rest != NULL;) {
            rest = gm_address_first(rest, one);
            if (lists[i] != dialer->known || gm_address_listed(addresses, one) ||
                strcmp(one, dialer->first) == 0)
                gm_address_add(known, sizeof known, one);
        }
    }
    memcpy(dialer->known, known, sizeof known);
    (void)pthread_mutex_unlock(&dialer->lock);
}

void gm_dialer_known(struct gm_dialer *dialer, char out[static GM_ADDRESSES_CHARS])
{
    char one[GM_ADDRESS_CHARS];
    out[0] = '\0';
    (void)pthread_mutex_lock(&dialer->lock);
    for (const char *rest = dialer->known; rest != NULL;) {
        rest = gm_address_first(rest, one);
        gm_address_add(out, GM_ADDRESSES_CHARS, one);
    }
    (void)pthread_mutex_unlock(&dialer->lock);
}

bool gm_dialer_is_connected(struct gm_dialer *dialer)
{
    (void)pthread_mutex_lock(&dialer->lock);
    const bool connected = is_connected(dialer);
    (void)pthread_mutex_unlock(&dialer->lock);
    return connected;
}

bool gm_dialer_has_others(struct gm_dialer *dialer)
{
    (void)pthread_mutex_lock(&dialer->lock);
    const bool others = strchr(dialer->known, ',') != NULL;
    (void)pthread_mutex_unlock(&dialer->lock);
    return others;
}

void gm_dialer_at(struct gm_dialer *dialer, char out[static GM_ADDRESS_CHARS])
{
    (void)pthread_mutex_lock(&dialer->lock);
    memcpy(out, dialer->at, sizeof dialer->at);
    (void)pthread_mutex_unlock(&dialer->lock);
}

void gm_dialer_go(struct gm_dialer *dialer, const char *address)
{
    (void)pthread_mutex_lock(&dialer->lock);
    if (gm_address_listed(dialer->known, address)) {
        (void)snprintf(dialer->first, sizeof dialer->first, "%s", address);
        gm_dialer_leave(dialer);
    }
    (void)pthread_mutex_unlock(&dialer->lock);
}

bool gm_dialer_next(struct gm_dialer *dialer, uint32_t silent_ms)
{
    (void)pthread_mutex_lock(&dialer->lock);
    const uint64_t waited_ns = dialer->link == NULL || dialer->asked_ns == 0
                                   ? 0
                                   : gm_clock_monotonic_ns() - dialer->asked_ns;
    const bool goes =
        waited_ns >= (uint64_t)silent_ms * 1000000 && strchr(dialer->known, ',') != NULL;
    if (goes) {
        gm_dialer_address_after(dialer, dialer->at, dialer->first);
        gm_dialer_leave(dialer);
    }
    (void)pthread_mutex_unlock(&dialer->lock);
    return goes;
}

void gm_dialer_stop(struct gm_dialer *dialer)
{
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->stopped = true;
    if (dialer->connecting != NULL)
        nng_aio_stop(dialer->connecting); /* starts nothing again, should it not have begun */
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
}

static void keeper_end(struct gm_dialer *dialer)
{
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->closing = true;
    struct timespec until;
    gm_clock_deadline(&until, CLOSE_WAIT_MS);
    for (bool waits = is_connected(dialer) && gm_link_leave(dialer->link); waits;)
        waits = pthread_cond_timedwait(&dialer->changed, &dialer->lock, &until) != ETIMEDOUT &&
                is_connected(dialer);
    if (dialer->link != NULL)
        gm_link_close(dialer->link);
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
    (void)pthread_join(dialer->keeper, NULL);
}

void gm_dialer_close(struct gm_dialer *dialer)
{
    if (dialer == NULL)
        return;
    gm_dialer_stop(dialer);
    if (dialer->kept)
        keeper_end(dialer);
    dialer_free(dialer);
}
