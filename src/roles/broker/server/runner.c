#include "roles/broker/server/runner.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/random.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"

enum {
    LOG_NOTE_BYTES_MAX = 64 << 10,
    BATCH_MAX = 64,
    TICK_MS = 1000,
};

/* ---- calls ---- */

static void call_open(struct gm_broker_runner *runner, struct gm_broker_call *call)
{
    call->open_prior = NULL;
    call->open_next = runner->open;
    if (runner->open != NULL)
        runner->open->open_prior = call;
    runner->open = call;
}

/* Out of the list; freed. */
static void call_close(struct gm_broker_runner *runner, struct gm_broker_call *call)
{
    if (call->open_next != NULL)
        call->open_next->open_prior = call->open_prior;
    if (call->open_prior != NULL)
        call->open_prior->open_next = call->open_next;
    else
        runner->open = call->open_next;
    gm_mem_free(call);
}

static void call_answer(struct gm_broker_runner *runner, struct gm_broker_call *call,
                        const struct gm_message *message)
{
    struct gm_broker_wait *wait = call->wait;
    if (call->request != NULL) {
        gm_request_reply(call->request, message);
    } else {
        (void)pthread_mutex_lock(&wait->lock);
        if (message->type == GM_MESSAGE_ERROR) {
            wait->status = (enum gm_status)message->error.status;
            wait->retry_ms = message->error.retry_ms;
            wait->reason = (enum gm_reason)message->error.reason;
            (void)snprintf(wait->text, sizeof wait->text, "%.*s",
                           (int)message->error.text.size_bytes,
                           (const char *)message->error.text.data);
        }
        wait->open--;
        (void)pthread_cond_signal(&wait->done);
        (void)pthread_mutex_unlock(&wait->lock);
    }
    call_close(runner, call);
}

static void calls_refuse(struct gm_broker_runner *runner, enum gm_status status, uint64_t retry_ms,
                         const char *text)
{
    struct gm_message message = {.type = GM_MESSAGE_ERROR};
    message.error = (struct gm_msg_error){
        .status = status, .text = {(const uint8_t *)text, strlen(text)}, .retry_ms = retry_ms};
    if (status == GM_NO_SPACE)
        message.error.reason = GM_REASON_DISK_FULL;
    while (runner->open != NULL)
        call_answer(runner, runner->open, &message);
}

/* Blobs that the request counts on have to be on the disk first. */
static bool is_vouched(enum gm_message_type type)
{
    return type == GM_MESSAGE_UPLOADED || type == GM_MESSAGE_EARLY || type == GM_MESSAGE_EVIDENCE ||
           type == GM_MESSAGE_SUBMIT;
}

/* Called by transport threads. */
void gm_broker_runner_receive(void *ctx, struct gm_request *request)
{
    struct gm_broker_runner *runner = ctx;
    const enum gm_message_type type = gm_request_message(request)->type;
    struct gm_broker_queue *queue = &runner->control;
    struct gm_broker_call *call = gm_mem_new(1, sizeof *call);
    if (call == NULL) {
        gm_request_refuse(request, GM_BUSY, TICK_MS, "no memory for another request");
        return;
    }
    if (gm_request_port(request) == GM_PORT_BLOBS)
        queue = &runner->blob_queue;
    else if (is_vouched(type))
        queue = &runner->vouched;
    else if (gm_broker_is_look(type))
        queue = &runner->looks;
    call->request = request;
    call->peer = *gm_request_peer(request);
    gm_broker_call_put(queue, call);
}

/* ---- the core ---- */

static enum gm_status step(struct gm_broker_runner *runner, struct gm_broker_event *event)
{
    event->now = gm_broker_time_now();
    gm_random_fill(event->random, sizeof event->random);
    return gm_broker_step(runner->broker, event, &runner->out);
}

static enum gm_status call_step(struct gm_broker_runner *runner, struct gm_broker_call *call)
{
    if (call->finding != NULL) {
        struct gm_broker_event found = {.kind = GM_BROKER_CHECKED,
                                        .checked = &call->finding->checked};
        return step(runner, &found);
    }
    struct gm_broker_event event = {
        .kind = call->request != NULL ? GM_BROKER_REQUEST : GM_BROKER_STAGE,
        .handle = (uint64_t)(uintptr_t)call,
        .peer = call->peer,
        .root = call->root,
        .size_bytes = call->size_bytes,
        .held = call->held,
    };
    if (call->request != NULL) {
        event.message = gm_request_message(call->request);
        gm_broker_request_rank(runner, call->request);
    }
    return step(runner, &event);
}

/* Why no lease should be given now, or NULL. */
static const char *pause_reason(const struct gm_broker_runner *runner, uint64_t now_ms)
{
    uint64_t used = gm_blob_store_used_bytes(runner->blobs);
    uint64_t quota = gm_blob_store_quota_bytes(runner->blobs);
    if (now_ms < atomic_load(&runner->full_until_ms))
        return "the broker's disk or quota is full, or cannot be written";
    if (now_ms < runner->database_until_ms)
        return "the broker could not write to its PostgreSQL database";
    if (atomic_load(&runner->second.behind))
        return "the transparency log cannot be written";
    if (quota != 0 && used >= quota - quota / 20)
        return "the broker's blob storage is nearly full";
    return NULL;
}

static enum gm_status tick(struct gm_broker_runner *runner, uint64_t now_ms)
{
    struct gm_broker_event event = {.kind = GM_BROKER_TICK,
                                    .cut_off = atomic_exchange(&runner->cut_off, false)};
    GM_TRY(step(runner, &event));
    const char *reason = pause_reason(runner, now_ms);
    if ((reason != NULL) != runner->paused) {
        runner->paused = reason != NULL;
        gm_log(runner->config.log, GM_LOG_WARN, "%s%s", reason == NULL ? "" : "no leases: ",
               reason == NULL ? "leases are issued again" : reason);
    }
    event = (struct gm_broker_event){.kind = GM_BROKER_PAUSE, .reason = reason};
    return step(runner, &event);
}

/* As often as heartbeats are due: a silent worker's task must not wait for the clock. */
static uint64_t tick_wait_ms(const struct gm_broker_runner *runner)
{
    uint64_t heartbeat_ms = runner->config.rules.heartbeat_ms;
    return heartbeat_ms < TICK_MS ? heartbeat_ms : TICK_MS;
}

/* This batch answers the call. */
static bool is_answered(const struct gm_broker_runner *runner, const struct gm_broker_call *call)
{
    for (size_t i = 0; i < runner->out.reply_count; i++) {
        if (runner->out.replies[i].handle == (uint64_t)(uintptr_t)call)
            return true;
    }
    return false;
}

/* Forgets the questions of those who have hung up: a task given to one of them would be lost until
   its silence is noticed. */
static enum gm_status gone_forget(struct gm_broker_runner *runner)
{
    struct gm_broker_call *next;
    for (struct gm_broker_call *call = runner->open; call != NULL; call = next) {
        next = call->open_next;
        if (call->request == NULL || gm_request_connected(call->request))
            continue;
        struct gm_broker_event event = {.kind = GM_BROKER_GONE,
                                        .handle = (uint64_t)(uintptr_t)call};
        GM_TRY(step(runner, &event));
        /* What somebody else left behind may just have been given to this one. */
        if (is_answered(runner, call))
            continue;
        gm_request_drop(call->request);
        call_close(runner, call);
    }
    return GM_OK;
}

static bool is_heartbeat(const struct gm_broker_call *call)
{
    return call->request != NULL && gm_request_message(call->request)->type == GM_MESSAGE_HEARTBEAT;
}

/* Those of the list that are heartbeats, or those that are not. */
static enum gm_status calls_step(struct gm_broker_runner *runner, struct gm_broker_call *list,
                                 bool heartbeats)
{
    enum gm_status status = GM_OK;
    for (struct gm_broker_call *call = list; call != NULL && status == GM_OK; call = call->next) {
        if (is_heartbeat(call) == heartbeats)
            status = call_step(runner, call);
    }
    return status;
}

/* All calls of both lists, and what time asks for. */
static enum gm_status batch_step(struct gm_broker_runner *runner, struct gm_broker_call *list,
                                 struct gm_broker_call *findings)
{
    enum gm_status status = GM_OK;
    (void)pthread_mutex_lock(&runner->core);
    uint64_t losses = gm_server_losses(runner->server, GM_PORT_CONTROL);
    if (losses != runner->losses || gm_broker_now_ms() >= runner->tick_ms)
        status = gone_forget(runner);
    runner->losses = losses;
    for (struct gm_broker_call *call = list; call != NULL; call = call->next)
        call_open(runner, call);
    /* Heartbeats first: whoever has sent one is not silent, however long the disk took. */
    if (status == GM_OK)
        status = calls_step(runner, list, true);
    uint64_t now_ms = gm_broker_now_ms();
    atomic_store(&runner->alive_ms, now_ms);
    bool due = now_ms >= runner->tick_ms || atomic_load(&runner->cut_off) ||
               gm_broker_wait_ms(runner->broker, gm_broker_time_now().mono_ms) == 0;
    if (status == GM_OK && due) {
        runner->tick_ms = now_ms + tick_wait_ms(runner);
        status = tick(runner, now_ms);
    }
    if (status == GM_OK)
        status = calls_step(runner, list, false);
    if (status == GM_OK)
        status = calls_step(runner, findings, false);
    runner->ahead = status != GM_OK || runner->out.entry_count > 0;
    (void)pthread_mutex_unlock(&runner->core);
    return status;
}

/* A credit, a debit or a settlement stands for money elsewhere, so it is confirmed only when both
   copies of the ledger have it. So is a change of members, which no restore may undo. */
static bool needs_both_copies(const struct gm_broker_out *out)
{
    bool moves = false;
    for (size_t i = 0; i < out->entry_count; i++)
        moves = moves || out->entries[i].key.kind == GM_ENTRY_ORDER ||
                gm_entry_is_membership(out->entries[i].key.kind);
    for (size_t i = 0; i < out->reply_count; i++)
        moves = moves || out->replies[i].message.type == GM_MESSAGE_SETTLED;
    return moves;
}

static enum gm_status batch_store(struct gm_broker_runner *runner, struct gm_error *err)
{
    GM_TRY(gm_broker_proofs_write(runner, err));
    if (runner->out.entry_count == 0)
        return GM_OK;
    GM_TRY(gm_store_apply(runner->store, runner->out.entries, runner->out.entry_count, err));
    gm_broker_ledger_mirror_put(&runner->second, runner->out.entries, runner->out.entry_count);
    (void)pthread_mutex_lock(&runner->core);
    runner->ahead = false;
    (void)pthread_mutex_unlock(&runner->core);
    if (needs_both_copies(&runner->out))
        gm_broker_ledger_mirror_sync(&runner->second);
    return GM_OK;
}

static bool gone_take(void *ctx, const struct gm_hash *root)
{
    struct gm_broker_holds *gone = ctx;
    if (GM_LIST_ROOM(gone->roots, gone->count, gone->capacity) != GM_OK)
        return false;
    gone->roots[gone->count++] = *root;
    return true;
}

static enum gm_status batch_answer(struct gm_broker_runner *runner)
{
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < runner->out.reply_count; i++) {
        const struct gm_broker_reply *reply = &runner->out.replies[i];
        call_answer(runner, (struct gm_broker_call *)(uintptr_t)reply->handle, &reply->message);
    }
    for (size_t i = 0; i < runner->out.line_count; i++)
        gm_log(runner->config.log, runner->out.lines[i].level, "%s", runner->out.lines[i].text);
    for (size_t i = 0; i < runner->out.check_count && status == GM_OK; i++)
        status = gm_broker_checker_put(&runner->checker, &runner->out.checks[i]);
    if (runner->out.sweep) {
        (void)pthread_mutex_lock(&runner->core);
        status = gm_broker_holds_update(&runner->holds, &runner->archive, runner->blobs,
                                        runner->broker, &runner->gone);
        if (status == GM_OK && !gm_broker_missing(runner->broker).any)
            gm_blob_store_unspare(runner->blobs, gone_take, &runner->gone);
        (void)pthread_mutex_unlock(&runner->core);
    }
    return status == GM_NO_MEMORY ? GM_OK : status; /* the next sweep does it */
}

/* What was decided could not be stored: it is forgotten, and nobody has heard of it. Writing is
   tried again; it ends only when what is stored cannot be read. */
static enum gm_status recover(struct gm_broker_runner *runner, enum gm_status status,
                              struct gm_error *err)
{
    gm_broker_outage_tell(runner, "the broker's decisions could not be stored", err);
    if (status == GM_IO && err->reason == GM_REASON_DATABASE)
        runner->database_until_ms = gm_broker_now_ms() + GM_BROKER_FULL_RETRY_MS;
    else if (status == GM_NO_SPACE || status == GM_IO)
        gm_broker_full_note(runner);
    runner->tick_ms = 0;
    calls_refuse(runner, status, GM_BROKER_FULL_RETRY_MS, gm_status_sentence(status));
    status = gm_broker_runner_load(runner, err);
    return status == GM_CANCELLED ? GM_OK : status;
}

/* The broker broke a rule of its own. What is stored is whole, but from there the same request
   would lead to the same end again: a person is to hear of it. */
static enum gm_status give_up(const struct gm_broker_runner *runner, struct gm_error *err)
{
    const char *rule = runner->out.err.text;
    (void)gm_error_set(err, GM_INTERNAL,
                       "an invariant of the broker is violated: %s. It stopped before it stored or "
                       "answered anything of this; please report this line",
                       rule[0] == '\0' ? "a step failed" : rule);
    gm_log(runner->config.log, GM_LOG_ERROR, "%s", err->text);
    return GM_INTERNAL;
}

/* Takes the findings out of the list: nobody is to be answered about them. */
static struct gm_broker_call *findings_take(struct gm_broker_call **list)
{
    struct gm_broker_call *findings = NULL;
    while (*list != NULL) {
        struct gm_broker_call *call = *list;
        if (call->finding == NULL) {
            list = &call->next;
            continue;
        }
        *list = call->next;
        call->next = findings;
        findings = call;
    }
    return findings;
}

static void findings_free(struct gm_broker_call *findings)
{
    while (findings != NULL) {
        struct gm_broker_call *next = findings->next;
        gm_broker_finding_free(findings->finding);
        gm_mem_free(findings);
        findings = next;
    }
}

/* What was decided is stored, then told. */
static enum gm_status batch_end(struct gm_broker_runner *runner, enum gm_status status,
                                struct gm_error *err)
{
    if (status != GM_OK)
        (void)gm_error_set(err, status, "the broker: %s", gm_status_sentence(status));
    else
        status = batch_store(runner, err);
    if (status == GM_INTERNAL)
        return give_up(runner, err);
    return status == GM_OK ? batch_answer(runner) : recover(runner, status, err);
}

static enum gm_status batch_run(struct gm_broker_runner *runner, struct gm_broker_call *list,
                                struct gm_error *err)
{
    gm_broker_out_reset(&runner->out);
    struct gm_broker_call *findings = findings_take(&list);
    const enum gm_status status = batch_end(runner, batch_step(runner, list, findings), err);
    findings_free(findings);
    return status;
}

/* ---- other partitions ---- */

static enum gm_status event_run(struct gm_broker_runner *runner, struct gm_broker_event *event,
                                struct gm_error *err)
{
    gm_broker_out_reset(&runner->out);
    (void)pthread_mutex_lock(&runner->core);
    const enum gm_status status = step(runner, event);
    runner->ahead = status != GM_OK || runner->out.entry_count > 0;
    (void)pthread_mutex_unlock(&runner->core);
    return batch_end(runner, status, err);
}

struct mails {
    struct gm_broker_runner *runner;
    uint32_t from;
    enum gm_status status; /* of what was decided */
    struct gm_error *err;
};

static enum gm_status mail_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct mails *mails = ctx;
    struct gm_broker_event event = {.kind = GM_BROKER_MAIL,
                                    .partition = mails->from,
                                    .number = gm_broker_mail_number(&entry->key),
                                    .mail = entry->value};
    (void)err;
    mails->status = event_run(mails->runner, &event, mails->err);
    return mails->status;
}

/* Of the checkpoint that was published last: what is signed, without the signatures. */
static void log_text_read(const struct gm_broker_runner *runner,
                          char out[static GM_BROKER_LOG_TEXT_SIZE])
{
    struct gm_buf note;
    char *path =
        runner->log_folder == NULL ? NULL : gm_path_join(runner->log_folder, "public/checkpoint");
    gm_buf_init(&note, LOG_NOTE_BYTES_MAX);
    if (path != NULL && gm_file_read(path, &note, NULL) == GM_OK) {
        gm_buf_append(&note, "", 1);
        const char *end = note.status == GM_OK ? strstr((const char *)note.data, "\n\n") : NULL;
        const size_t size = end == NULL ? 0 : (size_t)(end + 1 - (const char *)note.data);
        if (size < GM_BROKER_LOG_TEXT_SIZE)
            memcpy(out, note.data, size);
    }
    gm_buf_fini(&note);
    gm_mem_free(path);
}

/* Whoever does not hear of the others goes on alone. */
static enum gm_status partitions_look(struct gm_broker_runner *runner, struct gm_error *err)
{
    struct gm_broker_notice notices[GM_BROKER_PARTITIONS_MAX] = {{0}};
    struct gm_broker_event event = {.kind = GM_BROKER_NOTICES, .notices = notices};
    const uint32_t own = runner->config.rules.partition;
    struct gm_error why;
    if (runner->mailbox == NULL)
        return GM_OK;
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_notice_make(runner->broker, gm_broker_time_now().mono_ms, &notices[own - 1]);
    (void)pthread_mutex_unlock(&runner->core);
    log_text_read(runner, notices[own - 1].log);
    const struct gm_broker_notice told = notices[own - 1];
    enum gm_status status = gm_partition_mail_look(runner->mailbox, notices, &why);
    GM_TRY(event_run(runner, &event, err));
    for (uint32_t from = 1; from <= runner->config.rules.partition_count && status == GM_OK;
         from++) {
        struct mails mails = {runner, from, GM_OK, err};
        if (from == own || !notices[from - 1].there)
            continue;
        status = gm_partition_mail_fetch(runner->mailbox, from, told.seen[from - 1], mail_visit,
                                         &mails, &why);
        GM_TRY(mails.status);
    }
    if (status != GM_OK)
        gm_broker_outage_tell(runner, "the other partitions cannot be reached", &why);
    return GM_OK;
}

static void full_tell(struct gm_broker_runner *runner)
{
    struct gm_error err;
    (void)gm_error_set(&err, GM_BUSY,
                       "connections have reached what the limit of %zu open files allows: raise it "
                       "(ulimit -n, LimitNOFILE=)",
                       runner->config.files_max);
    gm_broker_outage_tell(runner, "new connections have to wait until others close", &err);
}

/* GM_STALE: another broker has the place. */
static enum gm_status place_keep(struct gm_broker_runner *runner, uint64_t now_ms,
                                 struct gm_error *err)
{
    const enum gm_status status = gm_store_keep(runner->store, err);
    if (status == GM_OK)
        atomic_store(&runner->kept_ms, now_ms);
    gm_broker_store_tell(runner);
    if (status == GM_OK || status == GM_STALE)
        return status;
    if (runner->store->diverged)
        return recover(runner, status, err);
    gm_broker_outage_tell(runner, "the broker waits for its database", err);
    return GM_OK;
}

enum gm_status gm_broker_runner_run(struct gm_broker_runner *runner, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    uint64_t second_ms = 0;
    while (status == GM_OK && !atomic_load(&runner->stopped)) {
        uint64_t now_ms = gm_broker_now_ms();
        uint64_t wait_ms = runner->tick_ms > now_ms ? runner->tick_ms - now_ms : 0;
        uint64_t parked_ms = gm_broker_wait_ms(runner->broker, gm_broker_time_now().mono_ms);
        struct gm_broker_call *list = gm_broker_queue_take(
            &runner->control, BATCH_MAX, parked_ms < wait_ms ? parked_ms : wait_ms);
        status = batch_run(runner, list, err);
        now_ms = gm_broker_now_ms();
        if (now_ms - second_ms < TICK_MS)
            continue;
        second_ms = now_ms;
        if (gm_server_tick(runner->server, now_ms))
            full_tell(runner);
        if (status == GM_OK)
            status = place_keep(runner, now_ms, err);
        if (status == GM_OK)
            status = partitions_look(runner, err);
    }
    gm_broker_runner_stop(runner);
    struct gm_broker_call *left = gm_broker_queue_take(&runner->control, SIZE_MAX, 0);
    findings_free(findings_take(&left));
    for (struct gm_broker_call *call = left, *next; call != NULL; call = next) {
        next = call->next;
        call_open(runner, call);
    }
    calls_refuse(runner, GM_BUSY, TICK_MS, "the broker is closing");
    return status;
}

void gm_broker_runner_stop(struct gm_broker_runner *runner)
{
    atomic_store(&runner->stopped, true);
    gm_broker_queue_close(&runner->control);
    gm_broker_queue_close(&runner->vouched);
    gm_broker_queue_close(&runner->looks);
    gm_broker_queue_close(&runner->blob_queue);
    gm_broker_queue_close(&runner->rescans);
}

void gm_broker_runner_excuse(struct gm_broker_runner *runner)
{
    atomic_store(&runner->cut_off, true);
}

uint16_t gm_broker_runner_port(const struct gm_broker_runner *runner)
{
    return gm_server_port(runner->server);
}
