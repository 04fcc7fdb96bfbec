#include "wire/transport.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/mem.h"
#include "wire/address.h"
#include "wire/transport_link.h"
#include "wire/transport_nng.h"
#include "wire/transport_socket.h"

enum {
    SILENCE_S = 12,         /* who works is to be back within half a minute */
    CONNECT_WAIT_MS = 2000, /* at first: there may be another address */
    GREET_WAIT_MS = 10000,
    PACED_LOOK_MS = 100,
    RETRY_MS_MIN = 50,
    RETRY_MS_MAX = 3000,
    ATTEMPTS_MAX = 16, /* at addresses, one after the other */
    KNOWN_CHARS = 2 * GM_ADDRESSES_CHARS + GM_ADDRESS_CHARS,
};

enum exchange_state { EXCHANGE_WAITS, EXCHANGE_SENT, EXCHANGE_ANSWERED, EXCHANGE_LOST };

/* One that runs; lives on its thread's stack. */
struct exchange {
    struct exchange *next;
    uint32_t number;
    enum exchange_state state;
    uint8_t *data; /* the answer */
    size_t size_bytes;
};

/* Exchanges wait; the keeper, a thread, connects when one does, and again after every loss. */
struct gm_dialer {
    char *address;
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS]; /* that is being tried */
    struct gm_dialer_config config;
    pthread_t keeper;

    pthread_mutex_t lock;    /* guards what follows */
    pthread_cond_t changed;  /* for everybody */
    char known[KNOWN_CHARS]; /* its own addresses, then those it was told of; each once */
    char first[GM_ADDRESS_CHARS], at[GM_ADDRESS_CHARS]; /* to begin with, and of the link */
    uint64_t asked_ns; /* of the first request since the link's last answer; 0: there is none */
    struct exchange *running;
    uint32_t last_number;
    struct gm_link *link;            /* NULL: there is none */
    nng_stream *stream;              /* the link's */
    int socket;                      /* its; -1: not known yet */
    bool greeted, ended;             /* the link's peer has; the link has */
    bool died;                       /* the link has ended because it brought nothing */
    bool answered;                   /* the link's peer has, once at least */
    nng_aio *connecting;             /* NULL: nobody does */
    uint32_t retry_ms;               /* after the next failure */
    char why[GM_ERROR_TEXT_SIZE];    /* the last try failed; "": it did not */
    char trying[GM_ERROR_TEXT_SIZE]; /* the same of this one, so far */
    bool kept;                       /* the keeper runs */
    bool looking_up;                 /* the keeper waits for a name, which nothing can stop */
    bool left;                       /* to the keeper, to free */
    bool stopped, closing;
};

/* ---- what the link tells ---- */

static void link_ready(void *ctx)
{
    struct gm_dialer *dialer = ctx;
    (void)pthread_mutex_lock(&dialer->lock);
    /* Not before: nng 1.5.2 calls some connected that are not yet, and have no far end. */
    dialer->socket = gm_socket_of(dialer->stream);
    gm_socket_watch(dialer->socket, SILENCE_S);
    dialer->greeted = true;
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
}

static void link_arrived(void *ctx, uint32_t number, uint8_t *data, size_t size_bytes)
{
    struct gm_dialer *dialer = ctx;
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->answered = true;
    dialer->asked_ns = 0;
    dialer->retry_ms = RETRY_MS_MIN;
    struct exchange *exchange = dialer->running;
    while (exchange != NULL && (exchange->state != EXCHANGE_SENT || exchange->number != number))
        exchange = exchange->next;
    if (exchange != NULL) {
        exchange->data = data;
        exchange->size_bytes = size_bytes;
        exchange->state = EXCHANGE_ANSWERED;
        (void)pthread_cond_broadcast(&dialer->changed);
    }
    (void)pthread_mutex_unlock(&dialer->lock);
    if (exchange == NULL)
        gm_mem_free(data); /* nobody waits for it any more */
}

static void link_ended(void *ctx)
{
    struct gm_dialer *dialer = ctx;
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->ended = true;
    dialer->died = gm_socket_died(dialer->socket);
    for (struct exchange *at = dialer->running; at != NULL; at = at->next) {
        if (at->state == EXCHANGE_SENT)
            at->state = EXCHANGE_LOST;
    }
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
}

static const struct gm_link_events link_events = {link_ready, link_arrived, link_ended};

/* ---- the keeper, with the lock held, which is let go for what takes long ---- */

static void say(struct gm_dialer *dialer, const char *address, const char *what, const char *why)
{
    char text[2 * GM_ERROR_TEXT_SIZE];
    if (dialer->config.tell == NULL || dialer->stopped)
        return;
    (void)snprintf(text, sizeof text, "%s: %s%s", address, what, why);
    (void)pthread_mutex_unlock(&dialer->lock);
    dialer->config.tell(dialer->config.tell_ctx, text);
    (void)pthread_mutex_lock(&dialer->lock);
}

/* Longer each time, and not as long as others who lost the same broker. */
static void retry_wait(struct gm_dialer *dialer)
{
    struct timespec until;
    const uint64_t some_ms = gm_clock_monotonic_ns() / 1000 % dialer->retry_ms;
    gm_clock_deadline(&until, (dialer->retry_ms + some_ms) / 2);
    dialer->retry_ms = dialer->retry_ms < RETRY_MS_MAX / 2 ? 2 * dialer->retry_ms : RETRY_MS_MAX;
    while (!dialer->stopped &&
           pthread_cond_timedwait(&dialer->changed, &dialer->lock, &until) != ETIMEDOUT)
        continue;
}

static void link_free(struct gm_dialer *dialer)
{
    struct gm_link *link = dialer->link;
    dialer->link = NULL;
    (void)pthread_mutex_unlock(&dialer->lock);
    gm_link_free(link);
    (void)pthread_mutex_lock(&dialer->lock);
}

/* Gives up a link that leads elsewhere than to the first address. */
static void link_leave(struct gm_dialer *dialer)
{
    if (dialer->link == NULL || strcmp(dialer->at, dialer->first) == 0)
        return;
    dialer->greeted = false; /* nothing more is sent there */
    gm_link_close(dialer->link);
}

static void link_drop(struct gm_dialer *dialer)
{
    const bool answered = dialer->answered;
    link_free(dialer);
    if (dialer->died)
        say(dialer, dialer->at, "no heartbeat: reconnecting", "");
    if (!answered)
        retry_wait(dialer);
}

static int stream_dial(nng_stream_dialer *attempt, nng_aio *aio, uint32_t wait_ms)
{
    (void)nng_stream_dialer_set_bool(attempt, NNG_OPT_TCP_NODELAY, true);
    nng_aio_set_timeout(aio, (nng_duration)wait_ms);
    nng_stream_dialer_dial(attempt, aio);
    nng_aio_wait(aio);
    return nng_aio_result(aio);
}

static int link_begin(struct gm_dialer *dialer, nng_stream *stream)
{
    dialer->stream = stream;
    dialer->socket = -1;
    dialer->asked_ns = 0;
    if (gm_link_new(stream, GM_LINK_ASKS, dialer->config.frame_bytes_max, &link_events, dialer,
                    &dialer->link) != GM_OK)
        return NNG_ENOMEM;
    dialer->greeted = dialer->ended = dialer->died = dialer->answered = false;
    gm_link_meter(dialer->link, dialer->config.meter, dialer->config.paced);
    gm_link_start(dialer->link);
    return 0;
}

static int link_open(struct gm_dialer *dialer, nng_stream_dialer *attempt)
{
    nng_aio *aio;
    /* The more often it failed, the longer the line may be. */
    const uint32_t wait_ms = CONNECT_WAIT_MS + 2 * dialer->retry_ms;
    if (nng_aio_alloc(&aio, NULL, NULL) != 0)
        return NNG_ENOMEM;
    dialer->connecting = aio;
    (void)pthread_mutex_unlock(&dialer->lock);
    int rv = stream_dial(attempt, aio, wait_ms);
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->connecting = NULL;
    nng_stream *stream = rv == 0 ? nng_aio_get_output(aio, 0) : NULL;
    nng_aio_free(aio);
    if (stream != NULL && dialer->stopped) {
        nng_stream_free(stream);
        return NNG_ECLOSED;
    }
    return rv == 0 ? link_begin(dialer, stream) : rv;
}

/* Who does not greet is no broker. */
static int greeting_await(struct gm_dialer *dialer)
{
    struct timespec until;
    gm_clock_deadline(&until, GREET_WAIT_MS);
    while (!dialer->greeted && !dialer->ended) {
        if (pthread_cond_timedwait(&dialer->changed, &dialer->lock, &until) == ETIMEDOUT)
            gm_link_close(dialer->link);
    }
    if (dialer->greeted)
        return 0;
    link_free(dialer);
    return NNG_EPROTO;
}

static void why_add(struct gm_dialer *dialer, const char *host, const char *why)
{
    const size_t length = strlen(dialer->trying);
    const bool brackets = strchr(host, ':') != NULL;
    (void)snprintf(dialer->trying + length, sizeof dialer->trying - length, "%s%s%s%s:%s: %s",
                   length > 0 ? ", " : "", brackets ? "[" : "", host, brackets ? "]" : "",
                   dialer->port, why);
}

/* *attempt is one of nng's dialers, which serves for one attempt: after a timeout 1.5.2 may still
   be busy with it. */
static void address_try(struct gm_dialer *dialer, const struct addrinfo *at,
                        nng_stream_dialer **attempt)
{
    char host[GM_ADDRESS_CHARS], address[2 * GM_ADDRESS_CHARS + 16];
    const bool brackets = at->ai_family == AF_INET6;
    if (getnameinfo(at->ai_addr, at->ai_addrlen, host, sizeof host, NULL, 0, NI_NUMERICHOST) != 0)
        return;
    (void)snprintf(address, sizeof address, "tcp://%s%s%s:%s", brackets ? "[" : "", host,
                   brackets ? "]" : "", dialer->port);
    int rv = nng_stream_dialer_alloc(attempt, address);
    if (rv == 0)
        rv = link_open(dialer, *attempt);
    if (rv == 0)
        rv = greeting_await(dialer);
    if (rv != 0)
        why_add(dialer, host, rv == NNG_EPROTO ? "no broker answers there" : nng_strerror(rv));
}

/* What the name stands for now. */
static struct addrinfo *addresses_find(struct gm_dialer *dialer)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    dialer->looking_up = true;
    (void)pthread_mutex_unlock(&dialer->lock);
    int rv = getaddrinfo(dialer->host, dialer->port, &hints, &found);
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->looking_up = false;
    if (rv == 0)
        return found;
    why_add(dialer, dialer->host, gai_strerror(rv));
    return NULL;
}

struct attempts {
    nng_stream_dialer *dialers[ATTEMPTS_MAX];
    int count;
};

/* The addresses of one name, until there is a link. */
static void name_try(struct gm_dialer *dialer, struct attempts *attempts)
{
    struct addrinfo *found = addresses_find(dialer);
    for (const struct addrinfo *at = found;
         at != NULL && dialer->link == NULL && !dialer->stopped && attempts->count < ATTEMPTS_MAX;
         at = at->ai_next)
        address_try(dialer, at, &attempts->dialers[attempts->count++]);
    if (found != NULL)
        freeaddrinfo(found);
}

/* The known address after this one; after the last, the first. */
static void address_after(const struct gm_dialer *dialer, const char *address,
                          char out[static GM_ADDRESS_CHARS])
{
    char one[GM_ADDRESS_CHARS] = "";
    const char *rest = dialer->known;
    while (rest != NULL && strcmp(one, address) != 0)
        rest = gm_address_first(rest, one);
    (void)gm_address_first(rest != NULL ? rest : dialer->known, out);
}

/* All of them in turn, until there is a link. We may be sent elsewhere meanwhile. */
static void addresses_try(struct gm_dialer *dialer, struct attempts *attempts)
{
    char first[GM_ADDRESS_CHARS];
    memcpy(first, dialer->first, sizeof first);
    memcpy(dialer->at, first, sizeof first);
    do {
        if (gm_address_split(dialer->at, dialer->host, dialer->port, NULL) == GM_OK)
            name_try(dialer, attempts);
        if (dialer->link != NULL)
            break;
        address_after(dialer, dialer->at, dialer->at);
    } while (!dialer->stopped && strcmp(dialer->at, first) != 0 &&
             strcmp(dialer->first, first) == 0);
    if (strcmp(dialer->first, first) != 0)
        link_leave(dialer);
}

/* Nng's dialers are freed last, when it has cleaned up after a failure: how the two agree on who is
   the last to hold one is hidden from the thread sanitizer. */
static void connect_once(struct gm_dialer *dialer)
{
    struct attempts attempts = {.count = 0};
    const bool told = dialer->why[0] != '\0';
    dialer->trying[0] = '\0';
    addresses_try(dialer, &attempts);
    if (dialer->link != NULL)
        dialer->trying[0] = '\0';
    memcpy(dialer->why, dialer->trying, sizeof dialer->why);
    if (dialer->link != NULL && told)
        say(dialer, dialer->at, "connected", "");
    if (dialer->link == NULL && !told)
        say(dialer, dialer->address, "cannot connect, and tries again: ", dialer->why);
    if (dialer->link == NULL)
        retry_wait(dialer);
    for (int i = 0; i < attempts.count; i++) {
        if (attempts.dialers[i] != NULL)
            nng_stream_dialer_free(attempts.dialers[i]);
    }
}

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
            link_drop(dialer);
        else if (dialer->link == NULL && dialer->running != NULL && !dialer->stopped)
            connect_once(dialer);
        else
            (void)pthread_cond_wait(&dialer->changed, &dialer->lock);
    }
    const bool left = dialer->left;
    (void)pthread_mutex_unlock(&dialer->lock);
    if (left)
        dialer_free(dialer);
    return NULL;
}

/* ---- exchanges, with the lock held ---- */

static void exchange_send(struct gm_dialer *dialer, struct exchange *exchange,
                          struct gm_bytes request)
{
    if (dialer->link == NULL || !dialer->greeted || dialer->ended)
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

static enum gm_status addresses_check(const char *list, struct gm_error *err)
{
    char address[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    for (const char *rest = list; rest != NULL;) {
        rest = gm_address_first(rest, address);
        GM_TRY(gm_address_split(address, host, port, err));
    }
    return GM_OK;
}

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
    dialer->retry_ms = RETRY_MS_MIN;
    const enum gm_status status = addresses_check(address, err);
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
    char known[KNOWN_CHARS] = "", one[GM_ADDRESS_CHARS];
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
        link_leave(dialer);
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
        address_after(dialer, dialer->at, dialer->first);
        link_leave(dialer);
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

/* False: it is left to the keeper. */
static bool keeper_end(struct gm_dialer *dialer)
{
    const pthread_t keeper = dialer->keeper;
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->closing = true;
    const bool left = dialer->left = dialer->looking_up;
    if (dialer->link != NULL)
        gm_link_close(dialer->link);
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
    if (left)
        (void)pthread_detach(keeper);
    else
        (void)pthread_join(keeper, NULL);
    return !left;
}

void gm_dialer_close(struct gm_dialer *dialer)
{
    if (dialer == NULL)
        return;
    gm_dialer_stop(dialer);
    if (!dialer->kept || keeper_end(dialer))
        dialer_free(dialer);
}
