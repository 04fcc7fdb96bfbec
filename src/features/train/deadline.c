#include "features/train/deadline.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

enum { MARGIN_MAX_MS = 30000, POLL_MS = 50 };

/* ---- decisions ---- */

/* Returns the time to reserve for some work and for saving afterwards. Step times vary a little,
   while a file system that many jobs share varies much. */
static uint64_t time_to_reserve_ms(const struct gm_deadline_state *state, uint64_t work_ms)
{
    return work_ms + work_ms / 4 + 2 * state->save_ms;
}

/* The margin is for closing the devices, and for the time before the options were read. */
bool gm_deadline_allows(const struct gm_deadline_state *state, uint64_t work_ms, uint64_t now_ms)
{
    const struct gm_time_limit *limit = &state->limit;
    if (limit->end_ms == 0 || !state->advanced)
        return true;
    const uint64_t margin_ms = gm_u64_min((limit->end_ms - limit->begin_ms) / 10, MARGIN_MAX_MS);
    return now_ms + time_to_reserve_ms(state, work_ms) + margin_ms < limit->end_ms;
}

bool gm_deadline_outlasts_grace(const struct gm_deadline_state *state, uint64_t work_ms)
{
    /* If saving alone is too slow for the grace period, saving before each short step would only
       replace training with writing. */
    return state->limit.grace_ms != 0 &&
           time_to_reserve_ms(state, work_ms) > state->limit.grace_ms && work_ms >= state->save_ms;
}

/* A batch scheduler sends its warning signal some time before the limit, so the whole last quarter
   counts as the limit's end. */
bool gm_deadline_is_too_short(const struct gm_deadline_state *state, uint64_t now_ms)
{
    const struct gm_time_limit *limit = &state->limit;
    return limit->end_ms != 0 && !state->advanced &&
           now_ms >= limit->end_ms - (limit->end_ms - limit->begin_ms) / 4;
}

/* ---- the thread ---- */

/* Warns once if the time limit is too short for a step. The caller holds the lock. */
static void limit_too_short_warn(struct gm_deadline *deadline)
{
    if (deadline->warned || !gm_deadline_is_too_short(&deadline->state, gm_clock_monotonic_ms()))
        return;
    deadline->warned = true;
    gm_call_event_emit(
        deadline->call,
        json_pack("{s:s, s:s, s:s, s:b}", "event", "log", "level", "warning", "text",
                  "the time limit is too short: most of it has passed before the first "
                  "step has ended, and the run goes on until then",
                  "limit_too_short", true));
}

static void *alarm_main(void *arg)
{
    struct gm_deadline *deadline = arg;
    (void)pthread_mutex_lock(&deadline->lock);
    while (!deadline->closing) {
        struct timespec until;
        limit_too_short_warn(deadline);
        (void)gm_deadline_must_stop(deadline, 0);
        gm_clock_deadline(&until, POLL_MS);
        (void)pthread_cond_timedwait(&deadline->changed, &deadline->lock, &until);
    }
    (void)pthread_mutex_unlock(&deadline->lock);
    return NULL;
}

static bool has_thread(const struct gm_deadline *deadline)
{
    return deadline->state.limit.end_ms != 0;
}

static void locks_fini(struct gm_deadline *deadline)
{
    (void)pthread_cond_destroy(&deadline->changed);
    (void)pthread_mutex_destroy(&deadline->lock);
}

/* Reads the time limit. "--for 0" means that no time is left, since a script may pass what remains
   of its own. To a worker, the same option means no limit. */
static enum gm_status limit_read(const struct gm_args *args, struct gm_time_limit *out,
                                 struct gm_error *err)
{
    uint64_t for_ms = 1;
    GM_TRY(gm_time_limit_read(args, gm_clock_monotonic_ms(), gm_clock_unix_s(), out, err));
    if (gm_args_has(args, "--for"))
        GM_TRY(gm_args_duration(args, "--for", &for_ms, err));
    if (for_ms == 0)
        out->end_ms = out->begin_ms + 1;
    return GM_OK;
}

bool gm_deadline_is_given(const struct gm_args *args)
{
    struct gm_deadline_state state;
    return limit_read(args, &state.limit, NULL) == GM_OK && state.limit.given;
}

enum gm_status gm_deadline_start(struct gm_deadline *deadline, struct gm_call *call,
                                 struct gm_error *err)
{
    *deadline = (struct gm_deadline){.call = call, .interrupted = call->cancelled};
    GM_TRY(limit_read(&call->args, &deadline->state.limit, err));
    if (deadline->state.limit.given && gm_args_has(&call->args, "--overwrite"))
        return gm_error_set(err, GM_USAGE,
                            "--overwrite cannot be combined with --for, --until or --grace, since "
                            "every requeue would start anew: remove the folder of --out first");
    if (!gm_clock_locks_init(&deadline->lock, &deadline->changed))
        return gm_error_no_memory(err);
    if (!has_thread(deadline))
        return GM_OK;
    deadline->interrupted = &deadline->alarm;
    if (pthread_create(&deadline->thread, NULL, alarm_main, deadline) == 0)
        return GM_OK;
    locks_fini(deadline);
    return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
}

enum gm_status gm_deadline_end(struct gm_deadline *deadline, enum gm_status status,
                               struct gm_error *err)
{
    const struct gm_deadline_state *state = &deadline->state;
    (void)pthread_mutex_lock(&deadline->lock);
    deadline->closing = true;
    (void)pthread_cond_signal(&deadline->changed);
    (void)pthread_mutex_unlock(&deadline->lock);
    if (has_thread(deadline))
        (void)pthread_join(deadline->thread, NULL);
    locks_fini(deadline);
    if (status != GM_CANCELLED)
        return status;
    if (gm_deadline_is_too_short(state, gm_clock_monotonic_ms()))
        return gm_error_at(
            err, GM_LIMIT,
            "the time limit is too short for one step, so the job needs a longer one");
    if (atomic_load(deadline->call->cancelled))
        return state->limit.grace_ms != 0 ? (err->status = GM_PREEMPTED) : status;
    /* A reward or tool callback may also cancel a run, so check that the time is really up. */
    return atomic_load(&deadline->alarm) ? gm_error_at(err, GM_PREEMPTED, "the time is up")
                                         : status;
}

void gm_deadline_progress_note(struct gm_deadline *deadline)
{
    (void)pthread_mutex_lock(&deadline->lock);
    limit_too_short_warn(deadline);
    deadline->state.advanced = true;
    (void)pthread_mutex_unlock(&deadline->lock);
}

void gm_deadline_save_time_set(struct gm_deadline *deadline, uint64_t save_ms)
{
    (void)pthread_mutex_lock(&deadline->lock);
    deadline->state.save_ms = save_ms;
    (void)pthread_mutex_unlock(&deadline->lock);
}

bool gm_deadline_must_stop(struct gm_deadline *deadline, uint64_t work_ms)
{
    if (deadline->state.limit.given &&
        (atomic_load(deadline->call->cancelled) ||
         !gm_deadline_allows(&deadline->state, work_ms, gm_clock_monotonic_ms())))
        atomic_store(&deadline->alarm, true);
    return atomic_load(&deadline->alarm);
}
