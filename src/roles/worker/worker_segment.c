/* The worker's state machine for a segment, which is a lease for many training steps. It decides
   what the device does next, what stays in host memory, and when the segment ends. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "roles/worker/worker_state.h"

enum {
    RETRY_MS = 1000,
    /* After a segment did not fit in memory, the worker takes only shards, which need less, for
       this long. */
    SHARDS_ONLY_MS = 3600000,
    /* A draining worker waits this long for a silent broker, which has ended the segment by
       then. */
    DRAIN_PATIENCE_MS = 150000,
    /* With one more step, this many bytes of unacknowledged commits still fit in a message. */
    COMMITS_BYTES_MAX = 256 << 10,
};

/* ---- setup, cleanup and accessors ---- */

void gm_worker_segment_fini(struct gm_worker_segment *segment)
{
    gm_buf_fini(&segment->commits);
    gm_buf_fini(&segment->last);
    gm_buf_fini(&segment->results);
    gm_buf_fini(&segment->token);
    gm_buf_fini(&segment->evidence.queries);
    gm_buf_fini(&segment->evidence.blobs);
    *segment = (struct gm_worker_segment){.active = false};
}

enum gm_status gm_worker_segment_take(struct gm_worker *worker, struct gm_error *err)
{
    struct gm_worker_segment *segment = &worker->segment;
    struct gm_segment *terms = &segment->terms;
    gm_worker_segment_fini(segment);
    GM_TRY(gm_segment_decode(gm_buf_view(&worker->task), terms, err));
    if (!gm_hash_equal(&terms->recipe, &worker->lease.program) ||
        terms->count != worker->lease.iterations)
        return gm_error_set(err, GM_UNTRUSTED, "a lease that names other steps than its segment");
    const struct gm_bytes roots = {(const uint8_t *)terms->state,
                                   terms->state_count * sizeof *terms->state};
    if (!gm_worker_buf_set(&worker->roots, roots, GM_WIRE_BYTES_MAX))
        return gm_error_set(err, GM_NO_MEMORY, "a segment: not enough memory");
    segment->active = true;
    segment->head.chain = gm_segment_chain_begin(terms);
    segment->head.state = gm_state_root(terms->state, terms->state_count);
    segment->stored_head = segment->head;
    segment->more = terms->purpose == GM_SEGMENT_DISPUTE;
    segment->heard_ms = segment->renewed_ms = worker->now_ms;
    memcpy(segment->nonce, worker->lease.audit.bytes, sizeof segment->nonce);
    gm_buf_init(&segment->commits, GM_WIRE_BYTES_MAX);
    gm_buf_init(&segment->evidence.queries, SIZE_MAX);
    gm_buf_init(&segment->evidence.blobs, SIZE_MAX);
    return GM_OK;
}

bool gm_worker_segment_has_steps(const struct gm_worker *worker)
{
    return worker->segment.head.count > 0;
}

bool gm_worker_segment_waits(const struct gm_worker *worker)
{
    return gm_worker_segment_has_steps(worker) &&
           worker->now_ms - worker->segment.heard_ms < DRAIN_PATIENCE_MS;
}

bool gm_worker_segment_lacks_feed(const struct gm_worker_segment *segment)
{
    return segment->opened.recipe->fed && !gm_feed_exists(&segment->input.feed);
}

struct gm_diloco_run gm_worker_run(const struct gm_worker *worker)
{
    return worker->segment.run;
}

struct gm_worker_running gm_worker_running(const struct gm_worker *worker)
{
    const struct gm_segment *terms = &worker->segment.terms;
    struct gm_worker_running running = {.purpose = terms->purpose,
                                        .first = terms->first,
                                        .count = worker->segment.active ? terms->count : 0};
    memcpy(running.job, worker->lease.job, GM_ID_BYTES);
    return running;
}

/* Returns whether the segment is a replica, or the replay of one, that still lacks steps. */
static bool is_unfinished_replica(const struct gm_worker_segment *segment)
{
    return segment->run.task.kind == GM_TASK_GRADIENT &&
           segment->terms.purpose != GM_SEGMENT_DISPUTE && !segment->finished &&
           !segment->diverged && segment->head.count < segment->terms.count;
}

bool gm_worker_in_replica(const struct gm_worker *worker)
{
    return is_unfinished_replica(&worker->segment) &&
           worker->segment.terms.purpose == GM_SEGMENT_TRAIN;
}

bool gm_worker_replica_waits(const struct gm_worker *worker)
{
    const struct gm_worker_segment *segment = &worker->segment;
    return is_unfinished_replica(segment) && segment->head.count > 0 && !segment->ending &&
           !worker->draining &&
           (worker->gives_back ? worker->is_wanted : gm_worker_is_parked(worker));
}

const char *gm_worker_suspension_text(const struct gm_worker *worker)
{
    return gm_worker_in_replica(worker)
               ? "suspended as soon as the audits of the unfinished replica are answered"
               : "suspended as soon as the last result is with the broker";
}

/* ---- what the device reports ---- */

static void on_segment_opened(struct gm_worker *worker, const struct gm_worker_event *event,
                              struct gm_worker_actions *out)
{
    const struct gm_recipe *recipe = event->opened->recipe;
    if (!gm_segment_suits(recipe) ||
        strcmp(worker->lease.profile, gm_profile_name(recipe->profile)) != 0) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING,
                                "the segment's job does not fit its lease", event, out);
        return;
    }
    worker->segment.opened = *event->opened;
    if (gm_diloco_is_inner(recipe))
        worker->segment.run = gm_diloco_run_at(&recipe->diloco, worker->segment.terms.first);
    worker->segment.first_ns = worker->segment.stepped_ns = event->now_ns;
    worker->segment.commit_ms = worker->segment.hungry_ms = worker->now_ms;
    if (gm_worker_in_replica(worker)) {
        gm_worker_pace_guess(worker);
        (void)gm_worker_pace_declines(worker, event, out);
    }
}

static void on_step_done(struct gm_worker *worker, const struct gm_worker_event *event,
                         struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    const struct gm_worker_stepped *step = event->stepped;
    segment->device = GM_DOES_NOTHING;
    if (step->diverged) {
        segment->diverged = segment->ending = true;
        return;
    }
    gm_step_commit_encode(&step->commit, &segment->commits);
    if (segment->commits.status != GM_OK ||
        !gm_worker_buf_set(&worker->roots, step->roots, GM_WIRE_BYTES_MAX) ||
        (segment->head.count == 0 &&
         !gm_worker_buf_set(&segment->results, step->results, GM_WIRE_BYTES_MAX))) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING,
                                "a step: not enough memory", event, out);
        return;
    }
    segment->head = gm_segment_head_after_step(&segment->terms, &segment->opened.cost,
                                               &segment->head, &step->commit);
    segment->input = (struct gm_step_input){.feed = {0}};
    segment->hungry_ms = worker->now_ms;
    segment->uploads =
        segment->terms.purpose == GM_SEGMENT_TRAIN &&
        gm_segment_result_is_uploaded(&segment->terms, segment->opened.recipe, segment->head.count);
    segment->step_bytes = step->held_bytes;
    segment->busy_ns += step->busy_ns;
    segment->device_count = step->device_count;
    worker->failed_tasks = 0;
    if (gm_worker_in_replica(worker) && gm_worker_pace_measure(worker, event->now_ns) &&
        !gm_worker_pace_suffices(worker))
        segment->too_slow = segment->ending = true;
}

void gm_worker_segment_heard(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out)
{
    if (event->kind == GM_WORKER_SEGMENT_OPENED)
        on_segment_opened(worker, event, out);
    else if (event->kind == GM_WORKER_STEP_DONE)
        on_step_done(worker, event, out);
    else
        gm_worker_evidence_heard(worker, event, out);
}

/* Handles a failure on the device, and returns whether the lease can continue. A failed step leaves
   the training state unchanged, so the earlier steps can still be delivered. */
bool gm_worker_segment_survives(struct gm_worker *worker, const struct gm_worker_event *event,
                                struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    if (segment->active && segment->head.count == 0 &&
        (event->status == GM_NO_MEMORY || event->status == GM_LIMIT)) {
        worker->turn.segments_from_ms = worker->now_ms + SHARDS_ONLY_MS;
        worker->turn.greeted = false; /* A new HELLO makes the broker forget the failure. */
    }
    if (segment->device == GM_DOES_NOTHING)
        return false;
    if (gm_retry_is_passing(event->status))
        segment->retry_ms = worker->now_ms + RETRY_MS;
    else if (segment->device == GM_DOES_STEP && segment->head.count > 0)
        segment->ending |= event->status != GM_CANCELLED || !is_unfinished_replica(segment);
    else
        return false;
    if (event->status != GM_CANCELLED)
        gm_worker_say(worker, out, event->text);
    segment->device = GM_DOES_NOTHING;
    return true;
}

/* ---- host memory ---- */

bool gm_worker_segment_answers(const struct gm_worker_segment *segment)
{
    return segment->opened.recipe != NULL && segment->opened.recipe->fed &&
           segment->terms.purpose == GM_SEGMENT_TRAIN;
}

/* Returns the first step, counted from the segment's start, whose input an audit may still need. */
static uint32_t first_held_step(const struct gm_worker_segment *segment)
{
    const struct gm_worker_evidence *evidence = &segment->evidence;
    if (evidence->made < evidence->count)
        return evidence->next.step - segment->terms.first;
    if (segment->terms.audit_ppm != 0 || gm_worker_segment_answers(segment))
        return segment->stored;
    return segment->head.count - (segment->more && segment->head.count == segment->terms.count);
}

uint64_t gm_worker_held_bytes(const struct gm_worker *worker)
{
    const struct gm_worker_segment *segment = &worker->segment;
    const uint32_t states =
        worker->phase == GM_WORKER_RUNNING ? segment->head.count - first_held_step(segment) : 1;
    return states * segment->step_bytes + segment->evidence.kept_bytes;
}

static bool has_room(const struct gm_worker *worker, const struct gm_worker_event *event,
                     uint64_t size_bytes)
{
    return gm_worker_held_bytes(worker) + event->other_bytes + size_bytes <=
           worker->turn.offer.segment_bytes;
}

/* Returns whether host memory has room for more evidence. Only a pending upload can free memory, so
   if there is none, waiting is useless and the answer is yes. */
static bool evidence_fits(const struct gm_worker *worker, const struct gm_worker_event *event)
{
    const struct gm_worker_evidence *evidence = &worker->segment.evidence;
    return evidence->delivered == evidence->made ||
           has_room(worker, event, evidence->all_bytes / evidence->made);
}

/* Returns whether host memory has room for another step: for its input, and for its output, which
   leaves the device while evidence is computed. A worker with nothing pending may always run one
   step, since waiting would free no memory. */
static bool step_fits(const struct gm_worker *worker, const struct gm_worker_event *event)
{
    const struct gm_worker_segment *segment = &worker->segment;
    const uint32_t owed = segment->evidence.count - segment->evidence.delivered;
    if (owed >= GM_SEGMENT_QUERIES_MAX / 2 || segment->commits.size_bytes >= COMMITS_BYTES_MAX)
        return false;
    return has_room(worker, event, 2 * segment->step_bytes) ||
           (owed == 0 && first_held_step(segment) == segment->head.count);
}

/* ---- choosing the next action ---- */

/* Returns whether no further step should start. A suspension that the owner lifts within the
   running step does not end the segment. A DiLoCo replica is paid only when complete, so it
   continues for as long as the owner lets the worker keep its lease. */
static bool is_ending(const struct gm_worker *worker)
{
    return worker->segment.ending || worker->draining ||
           (worker->suspended && !(worker->keeps && is_unfinished_replica(&worker->segment)));
}

static void next_device_task_start(struct gm_worker *worker, const struct gm_worker_event *event,
                                   struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    if (segment->device != GM_DOES_NOTHING || worker->now_ms < segment->retry_ms ||
        gm_worker_is_parked(worker))
        return;
    if (segment->evidence.made < segment->evidence.count) {
        if (!evidence_fits(worker, event))
            return;
        segment->device = GM_DOES_EVIDENCE;
        out->segment.query = &segment->evidence.next;
    } else if (!is_ending(worker) && !gm_worker_segment_lacks_feed(segment) &&
               step_fits(worker, event)) {
        segment->device = GM_DOES_STEP;
        out->segment.step = true;
        out->segment.input = segment->input;
    }
    /* The device stays OPENING, so that its offer is read again before the next lease. */
    out->segment.reopens =
        segment->device != GM_DOES_NOTHING && worker->turn.device == GM_WORKER_CLOSED;
    if (out->segment.reopens)
        worker->turn.device = GM_WORKER_OPENING;
}

struct gm_worker_done gm_worker_segment_done(const struct gm_worker *worker, uint64_t now_ns)
{
    const struct gm_worker_segment *segment = &worker->segment;
    const struct gm_work work =
        gm_segment_attested_work(&segment->terms, segment->opened.recipe, segment->opened.cost,
                                 &segment->head, &worker->lease.task, worker->lease.lease);
    return (struct gm_worker_done){.inputs_root = work.inputs_root,
                                   .outputs_root = work.outputs_root,
                                   .has_trace = work.has_trace,
                                   .trace_root = work.trace_root,
                                   .record_count = work.record_count,
                                   .flops = work.flops,
                                   .first_kernel_ns = segment->first_ns,
                                   .root_ns = now_ns,
                                   .busy_ns = segment->busy_ns};
}

enum { STEPS_CHARS = 200 };

/* Formats a text like "8 steps of job ... from step 16". Rounds and replicas are shown counting
   from 1. */
static const char *steps_text(const struct gm_worker *worker, char out[static STEPS_CHARS])
{
    const struct gm_worker_segment *segment = &worker->segment;
    const struct gm_task_id task = segment->run.task;
    const uint32_t count = segment->head.count;
    char place[64] = "";
    if (task.kind == GM_TASK_GRADIENT)
        (void)snprintf(place, sizeof place, " (round %u, replica %u)", task.step + 1,
                       task.index + 1);
    if (task.kind == GM_TASK_EVALUATE)
        (void)snprintf(out, STEPS_CHARS, "the evaluation of job %s after %u round%s",
                       worker->deal.job, task.step, gm_text_s(task.step));
    else
        (void)snprintf(out, STEPS_CHARS, "%u step%s of job %s from step %u%s", count,
                       gm_text_s(count), worker->deal.job,
                       gm_diloco_job_step(segment->opened.recipe, segment->terms.first), place);
    return out;
}

static void segment_summary_log(struct gm_worker *worker, struct gm_worker_actions *out)
{
    static const char *const verbs[] = {[GM_SEGMENT_TRAIN] = "ran",
                                        [GM_SEGMENT_REPLAY] = "replayed",
                                        [GM_SEGMENT_DISPUTE] = "repeated for a dispute"};
    const struct gm_worker_segment *segment = &worker->segment;
    const uint64_t took_ms = worker->now_ms - worker->lease_ns / 1000000;
    const uint32_t audits = segment->evidence.count - segment->answer_count;
    char text[GM_ERROR_TEXT_SIZE], size[GM_TEXT_SIZE_CHARS], steps[STEPS_CHARS];
    (void)snprintf(text, sizeof text, "%s %s in %.1f s; %u audit%s, %s of evidence%s",
                   verbs[segment->terms.purpose], steps_text(worker, steps), (double)took_ms / 1000,
                   audits, gm_text_s(audits), gm_text_from_size(size, segment->evidence.all_bytes),
                   segment->diverged ? "; the next step diverges" : "");
    gm_worker_mention(worker, out, text);
}

static void segment_attest(struct gm_worker *worker, const struct gm_worker_event *event,
                           struct gm_worker_actions *out)
{
    struct gm_error err;
    struct gm_worker_done done = gm_worker_segment_done(worker, event->now_ns);
    worker->segment.committing = false;
    done.diverged = worker->segment.diverged;
    if (done.record_count == 0 && !done.diverged) {
        gm_worker_lease_release(worker, GM_RELEASE_DRAIN, GM_WORKER_ASKING,
                                "a segment was ended before its first step", event, out);
        out->usual = true;
    } else if (gm_worker_attest(worker, &done, event->unix_s, &err) != GM_OK) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, err.text, event, out);
    } else {
        segment_summary_log(worker, out);
        out->keep[0] = gm_buf_view(&worker->attestation);
        gm_worker_enter(worker, GM_WORKER_ATTESTING, event, out);
    }
}

/* Returns an unfinished DiLoCo replica to the broker, but only after all requested evidence is
   delivered. Leaving earlier would look like evading an audit. */
static void replica_lease_release(struct gm_worker *worker, const struct gm_worker_event *event,
                                  struct gm_worker_actions *out)
{
    const enum gm_release_reason reason = worker->draining    ? GM_RELEASE_DRAIN
                                          : worker->suspended ? GM_RELEASE_SUSPEND
                                                              : GM_RELEASE_FAILURE;
    char text[GM_ERROR_TEXT_SIZE], steps[STEPS_CHARS], missed[GM_WORKER_MISSED_SIZE] = "";
    const bool too_slow = worker->segment.too_slow;
    if (worker->segment.evidence.delivered < worker->segment.evidence.count)
        return;
    if (too_slow)
        gm_worker_pace_missed(worker, missed);
    (void)snprintf(
        text, sizeof text,
        "lost without pay: %s, because a replica counts only with all of its %u steps%s%s",
        steps_text(worker, steps), worker->segment.terms.count, too_slow ? "; " : "", missed);
    gm_worker_lease_release(worker, reason, GM_WORKER_ASKING, text, event, out);
    out->usual = reason != GM_RELEASE_FAILURE || too_slow;
}

/* Returns whether the segment has nothing left to compute. A draining or suspended worker does not
   wait for a dispute's rounds, which may take as long as a segment. After YIELD it does not wait
   for the reply to a commit without steps either, since that cannot request an audit. */
bool gm_worker_segment_is_computed(const struct gm_worker *worker)
{
    const struct gm_worker_segment *segment = &worker->segment;
    const bool disputes = segment->more && segment->head.count == segment->terms.count &&
                          !worker->draining && !worker->suspended;
    return is_ending(worker) && segment->device == GM_DOES_NOTHING &&
           (!segment->committing || worker->yields) && segment->stored == segment->head.count &&
           segment->evidence.made == segment->evidence.count && !disputes;
}

static void running_segment_advance(struct gm_worker *worker, const struct gm_worker_event *event,
                                    struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    if (segment->head.count == segment->terms.count)
        segment->ending = true;
    next_device_task_start(worker, event, out);
    if (gm_worker_segment_is_computed(worker) && !gm_worker_replica_waits(worker)) {
        if (gm_worker_in_replica(worker) && segment->head.count > 0)
            replica_lease_release(worker, event, out);
        else
            segment_attest(worker, event, out);
        return;
    }
    /* Commit at once when the held states fill half of the memory, so that the broker's reply can
       free them before the device has to wait. */
    const uint64_t held_bytes =
        (segment->head.count - first_held_step(segment)) * segment->step_bytes;
    const bool urgent = segment->device == GM_DOES_NOTHING || is_ending(worker) ||
                        !has_room(worker, event, held_bytes + 2 * segment->step_bytes);
    gm_worker_commit_advance(worker, urgent, event, out);
}

void gm_worker_segment_advance(struct gm_worker *worker, const struct gm_worker_event *event,
                               struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    if (worker->phase == GM_WORKER_RUNNING && segment->opened.recipe != NULL)
        running_segment_advance(worker, event, out);
    if (!gm_worker_lease_held(worker)) {
        gm_worker_segment_fini(segment);
        out->segment = (struct gm_worker_segment_actions){.active = false};
        return;
    }
    gm_worker_evidence_advance(worker, out);
    if (worker->phase == GM_WORKER_UPLOADING && segment->state_sent &&
        segment->evidence.delivered == segment->evidence.count)
        gm_worker_enter(worker, GM_WORKER_REPORTING, event, out);
    const uint32_t held =
        worker->phase == GM_WORKER_RUNNING ? first_held_step(segment) : segment->head.count;
    out->segment.active = true;
    out->segment.number = segment->number;
    out->segment.state = segment->uploads;
    out->segment.keep_step = segment->terms.first + held;
    out->segment.keep_query = segment->evidence.kept;
}
