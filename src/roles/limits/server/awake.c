/* Keeps a Linux machine awake through systemd-logind's inhibitors. A separate thread talks to
   logind, since logind may block on polkit. The thread starts only on a machine with a system
   bus. */
#include "roles/limits/server/awake.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/socket.h"
#include "roles/limits/server/sdbus.h"

enum { RETRY_FIRST_MS = 1000, RETRY_LAST_MS = 60 * 1000 };

static const char refusal[] = "the machine may fall asleep during a task, because polkit does not "
                              "allow this worker org.freedesktop.login1.inhibit-block-sleep";

/* Exponential backoff: the pause doubles after each failure. A zeroed struct allows a try at
   once. */
struct retry {
    uint64_t due_ms, pause_ms;
};

struct inhibitor {
    void *reply; /* logind's reply owns the descriptor, so freeing it ends the inhibitor. */
    struct retry retry;
};

/* The D-Bus connection to logind and its state, which only the background thread uses. */
struct link {
    void *bus;
    struct retry retry;
    bool restarted, signalled; /* The handlers of D-Bus signals set these flags. */
    bool sleeps, can_sleep;
    /* These hold logind's last answer to a request to block sleep. Both are false before the
       first. */
    bool allowed, refused;
    struct inhibitor block, delay;
};

struct gm_awake {
    bool may_block;
    const struct gm_log *log;
    pthread_mutex_t lock;            /* The lock guards the members below. */
    struct gm_socket_waiter *waiter; /* This is NULL until the thread runs. */
    bool closed, block, delay, sleeps, gap;
};

static void retry_defer(struct retry *retry)
{
    const uint64_t pause_ms = retry->pause_ms == 0 ? RETRY_FIRST_MS : 2 * retry->pause_ms;
    retry->pause_ms = pause_ms < RETRY_LAST_MS ? pause_ms : RETRY_LAST_MS;
    retry->due_ms = gm_clock_monotonic_ms() + retry->pause_ms;
}

/* ---- logind ---- */

/* Handles the D-Bus signal PrepareForSleep. Any user can send it, and sd-bus does not check a
   sender's well-known name, so it only makes the thread ask logind whether a sleep is coming. */
static int sleep_signal_handle(void *message, void *link, void *error)
{
    (void)message, (void)error;
    ((struct link *)link)->signalled = true;
    return 0;
}

static int logind_restart_handle(void *message, void *link, void *error)
{
    const char *sender = gm_sdbus_functions_get()->sd_bus_message_get_sender(message);
    (void)error;
    if (sender != NULL && strcmp(sender, "org.freedesktop.DBus") == 0)
        ((struct link *)link)->restarted = true;
    return 0;
}

static void link_close(struct link *link)
{
    gm_sdbus_message_free(&link->block.reply);
    gm_sdbus_message_free(&link->delay.reply);
    gm_sdbus_close(&link->bus);
    *link = (struct link){.retry = link->retry};
}

static bool link_open(struct link *link)
{
    static const char sleep_rule[] =
        "type='signal',sender='" GM_LOGIND_NAME "',interface='" GM_LOGIND_NAME
        ".Manager',member='PrepareForSleep'";
    static const char owner_rule[] = "type='signal',sender='org.freedesktop.DBus',"
                                     "member='NameOwnerChanged',arg0='" GM_LOGIND_NAME "'";
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    void *bus = link->bus = gm_sdbus_system_open(), *reply = NULL;
    const char *can = "";
    if (bus == NULL || sd->sd_bus_add_match(bus, NULL, sleep_rule, sleep_signal_handle, link) < 0 ||
        sd->sd_bus_add_match(bus, NULL, owner_rule, logind_restart_handle, link) < 0)
        return false;
    /* If logind cannot tell, the machine is taken to be one that may sleep. */
    if (sd->sd_bus_call_method(bus, GM_LOGIND, "CanSuspend", NULL, &reply, "") >= 0)
        (void)sd->sd_bus_message_read(reply, "s", &can);
    link->can_sleep = strcmp(can, "na") != 0;
    link->signalled = true; /* Ask logind at once, since a sleep may have been announced already. */
    gm_sdbus_message_free(&reply);
    return true;
}

/* Handles the D-Bus signals that have arrived. Returns false if the connection must be reopened. */
static bool link_signals_process(struct link *link)
{
    const struct gm_sdbus *sd = gm_sdbus_functions_get();
    for (;;) {
        int sleeps = 0;
        const int handled = sd->sd_bus_process(link->bus, NULL);
        if (handled < 0 || link->restarted)
            return false;
        if (handled == 0 && !link->signalled)
            return true;
        if (handled > 0)
            continue;
        link->signalled = false;
        if (sd->sd_bus_get_property_trivial(link->bus, GM_LOGIND, "PreparingForSleep", NULL, 'b',
                                            &sleeps) < 0)
            return false;
        link->sleeps = sleeps != 0;
        link->retry = (struct retry){0};
    }
}

/* Takes or releases an inhibitor. Returns 1 if it took one, a negative errno if that failed, and 0
   otherwise. logind gives none while it prepares for a sleep. */
static int inhibitor_set(struct link *link, struct inhibitor *inhibitor, const char *mode,
                         bool wanted)
{
    if (!wanted)
        gm_sdbus_message_free(&inhibitor->reply);
    if (!wanted || inhibitor->reply != NULL || link->sleeps ||
        gm_clock_monotonic_ms() < inhibitor->retry.due_ms)
        return 0;
    const int result = gm_sdbus_functions_get()->sd_bus_call_method(
        link->bus, GM_LOGIND, "Inhibit", NULL, &inhibitor->reply, "ssss", "sleep", GM_AWAKE_WHO,
        "Computing, or waiting for a task", mode);
    if (result < 0)
        retry_defer(&inhibitor->retry);
    else
        inhibitor->retry = (struct retry){0};
    return result < 0 ? result : 1;
}

/* Until logind has granted a blocking inhibitor once, one is requested even if none is wanted, and
   is released at once. This way the owner is warned of a refusal before leaving the machine, and
   the warning clears once the permission is fixed. */
static void sleep_inhibitors_update(struct link *link, bool may_block, bool block, bool delay)
{
    (void)inhibitor_set(link, &link->delay, "delay", delay);
    const int result =
        inhibitor_set(link, &link->block, "block", may_block && (block || !link->allowed));
    if (result > 0 || result == -EACCES || result == -EPERM) {
        link->allowed = result > 0;
        link->refused = result < 0;
    }
    if (!block)
        gm_sdbus_message_free(&link->block.reply);
}

static void logind_link_update(struct link *link, bool may_block, bool block, bool delay)
{
    if (link->bus == NULL && gm_clock_monotonic_ms() < link->retry.due_ms)
        return;
    if ((link->bus != NULL || link_open(link)) && link_signals_process(link)) {
        sleep_inhibitors_update(link, may_block, block, delay);
        /* Signals that arrived during those calls are already off the socket and would not wake the
           thread, so handle them now. */
        if (link_signals_process(link))
            return;
    }
    link_close(link);
    retry_defer(&link->retry);
}

/* ---- the thread ---- */

static void awake_free(struct gm_awake *awake)
{
    gm_socket_waiter_free(awake->waiter);
    (void)pthread_mutex_destroy(&awake->lock);
    gm_mem_free(awake);
}

/* The thread frees `awake`, so that closing never waits for the bus. */
static void *awake_main(void *arg)
{
    struct gm_awake *awake = arg;
    struct link link = {.bus = NULL};
    for (;;) {
        (void)pthread_mutex_lock(&awake->lock);
        const bool closed = awake->closed, block = awake->block, delay = awake->delay;
        (void)pthread_mutex_unlock(&awake->lock);
        if (closed)
            break;
        logind_link_update(&link, awake->may_block, block, delay);
        const bool gap = link.refused && link.can_sleep;
        (void)pthread_mutex_lock(&awake->lock);
        if (gap && !awake->gap && !awake->closed)
            gm_log(awake->log, GM_LOG_WARN, "%s", refusal);
        awake->gap = gap;
        awake->sleeps = link.sleeps;
        (void)pthread_mutex_unlock(&awake->lock);
        if (link.bus != NULL)
            gm_socket_wait(awake->waiter, gm_sdbus_functions_get()->sd_bus_get_fd(link.bus),
                           GM_SOCKET_READABLE, RETRY_FIRST_MS);
        else
            gm_socket_wait(awake->waiter, GM_SOCKET_NONE, 0, RETRY_FIRST_MS);
    }
    link_close(&link);
    awake_free(awake);
    return NULL;
}

/* Starts the logind thread unless it runs already. The caller holds the lock. After a failure, the
   next call tries again. */
static void thread_start(struct gm_awake *awake)
{
    pthread_t thread;
    if (awake->waiter != NULL || !gm_sdbus_system_exists())
        return;
    awake->waiter = gm_socket_waiter_new();
    if (awake->waiter != NULL && pthread_create(&thread, NULL, awake_main, awake) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    gm_socket_waiter_free(awake->waiter);
    awake->waiter = NULL;
}

struct gm_awake *gm_awake_open(bool may_block, const struct gm_log *log)
{
    struct gm_awake *awake = gm_mem_new(1, sizeof *awake);
    if (awake == NULL || pthread_mutex_init(&awake->lock, NULL) != 0) {
        gm_mem_free(awake);
        return NULL;
    }
    awake->may_block = may_block;
    awake->log = log;
    gm_awake_inhibitors_set(awake, false, false);
    return awake;
}

void gm_awake_close(struct gm_awake *awake)
{
    if (awake == NULL)
        return;
    (void)pthread_mutex_lock(&awake->lock);
    const bool runs = awake->waiter != NULL;
    awake->closed = true;
    if (runs)
        gm_socket_waiter_wake(awake->waiter);
    (void)pthread_mutex_unlock(&awake->lock);
    if (!runs)
        awake_free(awake);
}

void gm_awake_inhibitors_set(struct gm_awake *awake, bool block, bool delay)
{
    (void)pthread_mutex_lock(&awake->lock);
    thread_start(awake);
    if (awake->waiter != NULL && (block != awake->block || delay != awake->delay))
        gm_socket_waiter_wake(awake->waiter);
    awake->block = block;
    awake->delay = delay;
    (void)pthread_mutex_unlock(&awake->lock);
}

bool gm_awake_sleep_is_announced(struct gm_awake *awake)
{
    (void)pthread_mutex_lock(&awake->lock);
    const bool sleeps = awake->sleeps;
    (void)pthread_mutex_unlock(&awake->lock);
    return sleeps;
}

void gm_awake_failure_text(struct gm_awake *awake, char out[static GM_AWAKE_GAP_SIZE])
{
    (void)pthread_mutex_lock(&awake->lock);
    (void)snprintf(out, GM_AWAKE_GAP_SIZE, "%s", awake->gap ? refusal : "");
    (void)pthread_mutex_unlock(&awake->lock);
}
