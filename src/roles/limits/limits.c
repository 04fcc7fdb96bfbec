#include "roles/limits/limits.h"

#include <stdarg.h>
#include <stdio.h>

#include "foundations/base/text.h"

enum {
    KEEP_MS = 60000,  /* A task and its memory are kept this long after computing stops. */
    COOLER_MC = 3000, /* A hot device resumes once it is this many millidegrees below its limit. */
    POWER_MEAN = 10,  /* The power draw is averaged over about this many readings. */
    POWER_EVERY_MS = 1000, /* The average takes one power reading per interval. */
    GIVING_BACK_MS = 3000, /* Returning a lease and getting the broker's reply takes this long. */
    PACE_MS = 300000,      /* The share of time spent in breaks is averaged over this period. */
    /* The owner counts as away after this long without input. No desktop sleeps so soon. */
    AWAY_MS = 30000,
    AWAKE_WORKLESS_MS = 3600000, /* The machine stays awake this long for a task to come. */
    AWAKE_BEFORE_MINUTES = 180,  /* It stays awake for hours that begin this soon. */
    PACE_PERCENT = 10,           /* A smaller change in the share of breaks is not reported. */
    PPM_PER_CENT = 10000,
    /* A break counts as 99 % rest, so that no device is reported to have no speed at all. */
    BREAK_PPM = 990000,
};

/* Formats a reason into `why` unless it already holds one, so the first reason is reported. */
GM_PRINTF(2, 3) static void reason_set_once(char *why, const char *format, ...)
{
    va_list args;
    if (why[0] != '\0')
        return;
    va_start(args, format);
    (void)vsnprintf(why, GM_LIMITS_WHY_SIZE, format, args);
    va_end(args);
}

/* ---- the owner's commands ---- */

static void exit_begin(struct gm_limits_state *state, const char *why)
{
    if (!state->ending)
        state->end_why = why;
    state->ending = true;
}

static void event_apply(struct gm_limits_state *state, const struct gm_limits_event *event,
                        uint64_t now_ms)
{
    switch (event->kind) {
    case GM_LIMITS_LOOK:
        break;
    case GM_LIMITS_PAUSE:
        state->paused = true;
        state->paused_until_ms = event->for_ms > 0 ? now_ms + event->for_ms : 0;
        break;
    case GM_LIMITS_GIVE_BACK:
        state->given_back = true;
        break;
    case GM_LIMITS_CONTINUE:
        state->given_back = false;
        break;
    case GM_LIMITS_RESUME:
        state->paused = state->given_back = false;
        break;
    case GM_LIMITS_LEAVE:
        state->preempted = state->limits.grace_ms > 0;
        if (state->preempted && !state->ending)
            state->end_ms = now_ms + state->limits.grace_ms;
        exit_begin(state, state->preempted ? "it was preempted" : "it was stopped");
        break;
    case GM_LIMITS_FINISH:
        exit_begin(state, "its owner told it to finish");
        break;
    }
    if (state->paused && state->paused_until_ms != 0 && now_ms >= state->paused_until_ms)
        state->paused = false;
}

/* ---- the owner's limits ---- */

static bool idle_limit_stops(const struct gm_limits_state *state,
                             const struct gm_limits_readings *readings, char *why)
{
    char wanted[GM_TEXT_SIZE_CHARS];
    if (state->limits.idle_ms == 0 ||
        (readings->untouched == GM_LIMITS_YES && readings->quiet_ms >= state->limits.idle_ms))
        return false;
    if (readings->untouched == GM_LIMITS_UNKNOWN)
        reason_set_once(
            why, "cannot tell whether somebody is at this machine (docs/reference/worker.md)");
    else if (readings->untouched == GM_LIMITS_NO)
        reason_set_once(why,
                        "somebody is at this machine, or its desktop never says that nobody is "
                        "(docs/reference/worker.md)");
    else
        reason_set_once(why, "somebody is at this machine: waits for %s without input",
                        gm_text_from_seconds(wanted, (double)state->limits.idle_ms / 1000));
    return true;
}

static bool wsl_stops_work(const struct gm_limits_state *state,
                           const struct gm_limits_readings *readings, char *why)
{
    const struct gm_limits *limits = &state->limits;
    const char *option = limits->idle_ms != 0 ? "--idle"
                         : limits->gpu_alone  ? "--gpu-alone"
                         : limits->yields     ? "--yield"
                                              : NULL;
    if (!readings->in_wsl || option == NULL)
        return false;
    reason_set_once(
        why, "under WSL, %s cannot see Windows: use --schedule or gradmill pause instead", option);
    return true;
}

static bool schedule_stops(const struct gm_limits_state *state,
                           const struct gm_limits_readings *readings, struct gm_limits_order *out)
{
    char wait[GM_TEXT_SIZE_CHARS];
    bool open = true;
    uint32_t minutes = 0;
    if (state->limits.scheduled)
        minutes = gm_hours_minutes_until_change(&state->limits.hours, readings->week_s / 60, &open);
    if (open)
        return false;
    reason_set_once(out->why, "outside its hours, for %s",
                    gm_text_from_seconds(wait, (double)minutes * 60));
    out->cause = GM_LIMITS_FOR_HOURS;
    return true;
}

static bool reading_stops_work(bool limit, enum gm_limits_answer answer, const char *yes,
                               const char *unknown, char *why)
{
    if (!limit || answer == GM_LIMITS_NO)
        return false;
    reason_set_once(why, "%s", answer == GM_LIMITS_YES ? yes : unknown);
    return true;
}

/* Returns whether a pause or a machine-wide limit stops the work. None of these needs the device's
   sensors. */
static bool machine_limit_stops_work(const struct gm_limits_state *state,
                                     const struct gm_limits_readings *readings,
                                     struct gm_limits_order *out)
{
    char *why = out->why;
    if (state->paused) {
        reason_set_once(why, "paused by its owner");
        return true;
    }
    return wsl_stops_work(state, readings, why) || schedule_stops(state, readings, out) ||
           idle_limit_stops(state, readings, why) ||
           reading_stops_work(state->limits.mains, readings->battery, "on battery",
                              "cannot tell whether this machine runs on battery", why);
}

static bool device_limit_stops_work(const struct gm_limits *limits,
                                    const struct gm_limits_readings *readings, char *why)
{
    return reading_stops_work(limits->temperature_mc != 0 && !readings->has_temperature,
                              GM_LIMITS_UNKNOWN, "",
                              "cannot read the temperature that --max-temperature limits", why) ||
           reading_stops_work(limits->power_mw != 0 && !readings->has_power, GM_LIMITS_UNKNOWN, "",
                              "cannot read the power draw that --max-power limits", why) ||
           reading_stops_work(limits->gpu_alone, readings->others, "another program uses the GPU",
                              "cannot tell whether another program uses the GPU", why) ||
           reading_stops_work(limits->yields, readings->rival, "",
                              "cannot tell whether another program needs it, which --yield asks",
                              why);
}

static bool rival_program_stops(struct gm_limits_state *state,
                                const struct gm_limits_readings *readings, char *why)
{
    if (!state->limits.yields || readings->rival != GM_LIMITS_YES) {
        state->yielded_ms = 0;
        return false;
    }
    if (state->yielded_ms == 0)
        state->yielded_ms = readings->now_ms;
    reason_set_once(why, "yields to %s",
                    readings->rival_name[0] != '\0' ? readings->rival_name : "another program");
    return true;
}

bool gm_limits_stops_without_sensors(const struct gm_limits_state *state,
                                     const struct gm_limits_event *event,
                                     const struct gm_limits_readings *readings)
{
    struct gm_limits_state next = *state;
    event_apply(&next, event, readings->now_ms);
    return machine_limit_stops_work(&next, readings,
                                    &(struct gm_limits_order){.word = GM_LIMITS_WORK});
}

/* ---- heat and power, which are limited by taking breaks ---- */

static bool too_hot(struct gm_limits_state *state, const struct gm_limits_readings *readings,
                    char *why)
{
    const int64_t most_mc = state->limits.temperature_mc;
    if (most_mc == 0 || !readings->has_temperature)
        return false;
    state->hot = readings->temperature_mc > (state->hot ? most_mc - COOLER_MC : most_mc);
    if (state->hot)
        reason_set_once(why, "cooling down from %lld degrees",
                        (long long)(readings->temperature_mc / 1000));
    return state->hot;
}

static bool power_exceeds_limit(struct gm_limits_state *state,
                                const struct gm_limits_readings *readings, char *why)
{
    const uint64_t most_mw = state->limits.power_mw;
    if (most_mw == 0 || !readings->has_power)
        return false;
    if (state->power_at_ms == 0 || readings->now_ms - state->power_at_ms >= POWER_EVERY_MS) {
        state->power_mw =
            state->power_at_ms == 0
                ? readings->power_mw
                : (state->power_mw * (POWER_MEAN - 1) + readings->power_mw) / POWER_MEAN;
        state->power_at_ms = readings->now_ms;
    }
    if (state->power_mw > most_mw)
        reason_set_once(why, "paused after drawing %llu W",
                        (unsigned long long)(state->power_mw / 1000));
    return state->power_mw > most_mw;
}

/* Updates the moving average of the share of working time that is spent in breaks for heat and
   power. */
static void break_share_update(struct gm_limits_state *state, uint64_t now_ms, bool works,
                               bool breaks)
{
    const int64_t seen_ppm = breaks ? BREAK_PPM : 0;
    uint64_t passed_ms = state->looked_ms != 0 ? now_ms - state->looked_ms : 0;
    state->looked_ms = now_ms;
    if (!works)
        return;
    passed_ms = passed_ms < PACE_MS ? passed_ms : PACE_MS;
    state->rests_ppm += (seen_ppm - state->rests_ppm) * (int64_t)passed_ms / PACE_MS;
    const int64_t percent = state->rests_ppm / PPM_PER_CENT;
    const int64_t change = percent - state->rests_percent;
    if (change >= PACE_PERCENT || change <= -PACE_PERCENT)
        state->rests_percent = (uint32_t)percent;
}

/* ---- deadlines ---- */

/* Returns whether a lease requested now would end within `left_ms`, with a margin of 50 %. */
static bool new_lease_fits(const struct gm_limits_readings *readings, uint64_t left_ms)
{
    return left_ms > readings->lease_ms + readings->lease_ms / 2;
}

/* Returns whether the running task can be expected to end within `left_ms`. One that has already
   outlasted the estimate may end at any moment. */
static bool ends_in_time(const struct gm_limits_readings *readings, uint64_t left_ms)
{
    const uint64_t rest_ms =
        readings->lease_ms > readings->leased_ms ? readings->lease_ms - readings->leased_ms : 0;
    return left_ms > GIVING_BACK_MS && left_ms > rest_ms;
}

static uint64_t schedule_left_ms(const struct gm_limits_state *state,
                                 const struct gm_limits_readings *readings)
{
    bool open;
    if (!state->limits.scheduled)
        return UINT64_MAX;
    const uint32_t minutes =
        gm_hours_minutes_until_change(&state->limits.hours, readings->week_s / 60, &open);
    return minutes == GM_WEEK_MINUTES ? UINT64_MAX
                                      : ((uint64_t)minutes * 60 - readings->week_s % 60) * 1000;
}

/* Returns the time by which a lease must be finished: when the worker exits or its scheduled hours
   end, less the time to return the lease. 0 means no deadline. */
static uint64_t lease_deadline_ms(const struct gm_limits_state *state,
                                  const struct gm_limits_readings *readings, bool stopped)
{
    const uint64_t open_ms = stopped ? UINT64_MAX : schedule_left_ms(state, readings);
    uint64_t end_ms = state->limits.end_ms;
    if (open_ms != UINT64_MAX && (end_ms == 0 || readings->now_ms + open_ms < end_ms))
        end_ms = readings->now_ms + open_ms;
    return end_ms > GIVING_BACK_MS ? end_ms - GIVING_BACK_MS : end_ms;
}

static void exit_decide(struct gm_limits_state *state, const struct gm_limits_readings *readings,
                        bool stopped, struct gm_limits_order *out)
{
    const struct gm_limits *limits = &state->limits;
    uint64_t left_ms = UINT64_MAX;
    if (limits->end_ms != 0)
        left_ms = limits->end_ms > readings->now_ms ? limits->end_ms - readings->now_ms : 0;
    /* Exiting discards a DiLoCo replica's unfinished round, so the exit waits for a round that will
       finish in time. */
    const bool late = !new_lease_fits(readings, left_ms);
    const bool waits = late && readings->in_replica && ends_in_time(readings, left_ms);
    if (waits && out->word < GM_LIMITS_LAST)
        out->word = GM_LIMITS_LAST;
    if (!state->ending && limits->workless_ms != 0 && readings->workless_ms >= limits->workless_ms)
        state->workless = true;
    if ((late && !waits) || state->workless)
        exit_begin(state, state->workless ? "it had no useful work for --exit-when-idle"
                                          : "its time was up (--until or --for)");
    if (state->end_ms != 0) {
        const uint64_t grace_ms =
            state->end_ms > readings->now_ms ? state->end_ms - readings->now_ms : 0;
        left_ms = grace_ms < left_ms ? grace_ms : left_ms;
    }
    out->end = state->ending;
    out->end_why = state->end_why;
    out->preempted = state->preempted;
    out->workless = state->workless;
    /* An exiting worker does not wait for a stopped task. It drops the lease, and unblocks the
       threads that wait to compute so that they can end. */
    if (state->ending && stopped) {
        out->word = GM_LIMITS_GONE;
        out->still = false;
    }
    if (state->ending && !ends_in_time(readings, left_ms) && out->word < GM_LIMITS_REST)
        out->word = GM_LIMITS_REST;
}

/* ---- the resulting order to the worker ---- */

/* Returns whether the device may work now, or soon will if only the machine does not sleep. */
static bool work_is_near(const struct gm_limits_state *state,
                         const struct gm_limits_readings *readings)
{
    const struct gm_limits *limits = &state->limits;
    struct gm_limits_readings soon = *readings;
    struct gm_limits_order order = {.word = GM_LIMITS_WORK};
    bool open = true;
    const uint32_t minutes =
        limits->scheduled ? gm_hours_minutes_until_change(&limits->hours, soon.week_s / 60, &open)
                          : 0;
    if (!open && minutes <= AWAKE_BEFORE_MINUTES)
        soon.week_s = (soon.week_s + minutes * 60) % (GM_WEEK_MINUTES * 60);
    if (soon.quiet_ms >= AWAY_MS || soon.quiet_ms >= limits->idle_ms / 2)
        soon.quiet_ms = limits->idle_ms;
    return !state->ending && !state->given_back && soon.traffic[0] == '\0' &&
           !machine_limit_stops_work(state, &soon, &order) &&
           !device_limit_stops_work(limits, &soon, order.why);
}

/* Returns whether to keep the machine awake. A desktop sleeps about when --idle has passed, and
   nothing wakes it for the next task, so it is also kept awake while work is near. */
static bool should_keep_machine_awake(struct gm_limits_state *state,
                                      const struct gm_limits_readings *readings,
                                      const struct gm_limits_order *order)
{
    /* A break for heat may never end, so it counts as time without a task. */
    const bool waits = order->word != GM_LIMITS_WORK && order->cause != GM_LIMITS_FOR_BREAK;
    if (readings->leased_ms != 0 || waits || state->asking_ms == 0)
        state->asking_ms = readings->now_ms;
    const bool expects =
        readings->now_ms - state->asking_ms < AWAKE_WORKLESS_MS && work_is_near(state, readings);
    return (readings->leased_ms != 0 || expects) && !state->limits.allows_sleep &&
           readings->battery != GM_LIMITS_YES && !readings->sleeps;
}

void gm_limits_evaluate(struct gm_limits_state *state, const struct gm_limits_event *event,
                        const struct gm_limits_readings *readings, struct gm_limits_order *out)
{
    *out = (struct gm_limits_order){.word = GM_LIMITS_WORK};
    event_apply(state, event, readings->now_ms);
    const bool yields = rival_program_stops(state, readings, out->why);
    const bool stopped = yields || machine_limit_stops_work(state, readings, out) ||
                         device_limit_stops_work(&state->limits, readings, out->why);
    const bool hot = too_hot(state, readings, out->why);
    const bool breaks = power_exceeds_limit(state, readings, out->why) || hot;
    break_share_update(state, readings->now_ms, !stopped && (breaks || readings->leased_ms != 0),
                       breaks);
    out->rests_percent = state->rests_percent;
    out->still = breaks || stopped;
    if (out->still && !state->stopped)
        state->stopped_ms = readings->now_ms;
    state->stopped = out->still;
    const bool closes = !new_lease_fits(readings, schedule_left_ms(state, readings));
    if (!stopped && (breaks || closes))
        out->cause = breaks ? GM_LIMITS_FOR_BREAK : GM_LIMITS_FOR_HOURS;
    if (closes)
        reason_set_once(out->why, "its hours end before another task would");
    const bool capped = readings->traffic[0] != '\0';
    reason_set_once(out->why, "%s", readings->traffic);
    if (stopped || closes || capped)
        out->word = GM_LIMITS_LAST;
    if (capped && readings->workless_ms >= KEEP_MS)
        /* The traffic cap may hold for weeks, so the owner gets the memory back. */
        out->word = GM_LIMITS_REST;
    if (capped && readings->in_replica)
        /* The audits of a whole DiLoCo round would exceed the traffic cap. */
        out->word = GM_LIMITS_REST;
    if (state->given_back || readings->sleeps) {
        reason_set_once(out->why, "%s",
                        state->given_back ? "its owner wants the machine"
                                          : "the machine goes to sleep");
        out->word = out->still ? GM_LIMITS_GONE : GM_LIMITS_REST;
    }
    if (out->still && readings->now_ms - state->stopped_ms >= KEEP_MS)
        out->word = GM_LIMITS_GONE;
    /* Computing stays allowed for the audits of finished steps, since one step's time can save half
       an hour of work. The worker begins no new step. */
    if (out->word == GM_LIMITS_GONE && readings->has_steps && !breaks)
        out->still = false;
    out->due_ms = lease_deadline_ms(state, readings, stopped);
    exit_decide(state, readings, stopped, out);
    /* A worker that yields its device starts nothing new on it, but may answer an open audit for up
       to a minute. */
    if (yields) {
        out->word = GM_LIMITS_YIELD;
        out->still = !state->ending && (breaks || readings->leased_ms == 0 ||
                                        readings->now_ms - state->yielded_ms >= KEEP_MS);
    }
    out->failed = out->why[0] == '\0' && readings->failure[0] != '\0';
    reason_set_once(out->why, "%s", readings->failure);
    out->awake = should_keep_machine_awake(state, readings, out);
}
