/* Handles failures of the disk and a lack of file descriptors or memory. The broker logs each once
   and has clients retry, so that nobody loses anything. */
#include <stdio.h>
#include <string.h>

#include "roles/broker/server/state.h"

enum { RETRY_MS = 500, FORGOTTEN_MS = 60000 };

/* Returns an error text without its leading file name, since one failure may affect many files. */
static const char *reason_of(const char *text)
{
    const char *reason = strchr(text, ':');
    return reason == NULL ? text : reason;
}

void gm_broker_outage_tell(struct gm_broker_runner *runner, const char *what,
                           const struct gm_error *err)
{
    const uint64_t now_ms = gm_broker_now_ms();
    (void)pthread_mutex_lock(&runner->core);
    const bool known = now_ms - runner->trouble_ms < FORGOTTEN_MS &&
                       strcmp(reason_of(runner->trouble), reason_of(err->text)) == 0;
    runner->trouble_ms = now_ms;
    if (!known)
        (void)snprintf(runner->trouble, sizeof runner->trouble, "%s", err->text);
    (void)pthread_mutex_unlock(&runner->core);
    if (!known)
        gm_log(runner->config.log, GM_LOG_WARN, "%s: %s", what, err->text);
}

void gm_broker_store_tell(struct gm_broker_runner *runner)
{
    if (runner->store->warning[0] != '\0')
        gm_log(runner->config.log, GM_LOG_WARN, "%s", runner->store->warning);
    runner->store->warning[0] = '\0';
}

void gm_broker_full_note(struct gm_broker_runner *runner)
{
    atomic_store(&runner->full_until_ms, gm_broker_now_ms() + GM_BROKER_FULL_RETRY_MS);
}

void gm_broker_turn_away(struct gm_broker_runner *runner, struct gm_request *request,
                         enum gm_status status, const struct gm_error *err)
{
    char text[GM_WIRE_TEXT_MAX];
    (void)snprintf(text, sizeof text, "%s%.470s", status == GM_IO ? "its storage is failing: " : "",
                   err->text);
    if (status == GM_NO_SPACE)
        gm_broker_full_note(runner);
    if (gm_broker_passes(status))
        gm_broker_outage_tell(runner, "requests are delayed", err);
    /* A full quota or disk is reported to the user. Other failures concern only the broker, so the
       client just retries. */
    if (status == GM_IO || status == GM_NO_MEMORY)
        status = GM_BUSY;
    gm_request_refuse_because(
        request, status, err->reason == GM_REASON_DISK_FULL ? GM_REASON_DISK_FULL : GM_REASON_NONE,
        status == GM_BUSY || status == GM_NO_SPACE ? RETRY_MS : 0, text);
}
