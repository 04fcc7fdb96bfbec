#include "lend/lend.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/text.h"

enum {
    KEEP_MS = 60000,       /* the task and its memory, after computing stopped */
    COOLER_MC = 3000,      /* than the limit, before a hot device goes on */
    POWER_MEAN = 10,       /* readings */
    POWER_EVERY_MS = 1000, /* one reading */
    GIVING_BACK_MS = 3000, /* takes the broker's answer */
    PACE_MS = 300000,      /* so long is looked back for how much it rests */
    PACE_PERCENT = 10,     /* a smaller change is not worth telling */
    PPM_PER_CENT = 10000,
    BREAK_PPM = 990000, /* what a break counts for: something is left of every device */
};

/* The first reason is the one that is told. */
GM_PRINTF(2, 3) static void because(char *why, const char *format, ...)
{
    va_list args;
    if (why[0] != '\0')
        return;
    va_start(args, format);
    (void)vsnprintf(why, GM_LEND_WHY_SIZE, format, args);
    va_end(args);
}

/* ---- what the owner says ---- */

static void heard(struct gm_lend *lend, const struct gm_lend_event *event, uint64_t now_ms)
{
    switch (event->kind) {
    case GM_LEND_LOOK:
        break;
    case GM_LEND_PAUSE:
        lend->paused = true;
        lend->paused_until_ms = event->for_ms > 0 ? now_ms + event->for_ms : 0;
        break;
    case GM_LEND_GIVE_BACK:
        lend->given_back = true;
        break;
    case GM_LEND_CONTINUE:
        lend->given_back = false;
        break;
    case GM_LEND_RESUME:
        lend->paused = lend->given_back = false;
        break;
    case GM_LEND_LEAVE:
        lend->preempted = lend->limits.grace_ms > 0;
        if (lend->preempted && !lend->ending)
            lend->end_ms = now_ms + lend->limits.grace_ms;
        lend->ending = true;
        break;
    case GM_LEND_FINISH:
        lend->ending = true;
        break;
    }
    if (lend->paused && lend->paused_until_ms != 0 && now_ms >= lend->paused_until_ms)
        lend->paused = false;
}

/* ---- what the owner allows ---- */

static bool idle_holds(const struct gm_lend *lend, const struct gm_lend_sight *sight, char *why)
{
    char wanted[GM_TEXT_SIZE_CHARS];
    if (lend->limits.idle_ms == 0 ||
        (sight->untouched == GM_LEND_YES && sight->quiet_ms >= lend->limits.idle_ms))
        return false;
    if (sight->untouched == GM_LEND_UNKNOWN)
        because(why, "cannot tell whether somebody is at this machine (docs/reference/worker.md)");
    else if (sight->untouched == GM_LEND_NO)
        because(why, "somebody is at this machine, or its desktop never says that nobody is "
                     "(docs/reference/worker.md)");
    else
        because(why, "somebody is at this machine: waits for %s without input",
                gm_text_from_seconds(wanted, (double)lend->limits.idle_ms / 1000));
    return true;
}

static bool wsl_holds(const struct gm_lend *lend, const struct gm_lend_sight *sight, char *why)
{
    if (!sight->in_wsl || (lend->limits.idle_ms == 0 && !lend->limits.gpu_alone))
        return false;
    because(why, "under WSL, %s cannot see Windows: use --schedule or gradmill pause instead",
            lend->limits.idle_ms != 0 ? "--idle" : "--gpu-alone");
    return true;
}

static bool hours_hold(const struct gm_lend *lend, const struct gm_lend_sight *sight, char *why)
{
    char wait[GM_TEXT_SIZE_CHARS];
    bool open = true;
    uint32_t minutes = 0;
    if (lend->limits.scheduled)
        minutes = gm_hours_minutes(&lend->limits.hours, sight->week_s / 60, &open);
    if (!open)
        because(why, "outside its hours, for %s", gm_text_from_seconds(wait, (double)minutes * 60));
    return !open;
}

static bool answer_holds(bool limit, enum gm_lend_answer answer, const char *yes,
                         const char *unknown, char *why)
{
    if (!limit || answer == GM_LEND_NO)
        return false;
    because(why, "%s", answer == GM_LEND_YES ? yes : unknown);
    return true;
}

static bool stops(const struct gm_lend *lend, const struct gm_lend_sight *sight, char *why)
{
    const struct gm_lend_limits *limits = &lend->limits;
    if (lend->paused) {
        because(why, "paused by its owner");
        return true;
    }
    return wsl_holds(lend, sight, why) || hours_hold(lend, sight, why) ||
           idle_holds(lend, sight, why) ||
           answer_holds(limits->temperature_mc != 0 && !sight->has_temperature, GM_LEND_UNKNOWN, "",
                        "cannot read the devices' temperature", why) ||
           answer_holds(limits->power_mw != 0 && !sight->has_power, GM_LEND_UNKNOWN, "",
                        "cannot read the devices' power draw", why) ||
           answer_holds(limits->mains, sight->battery, "on battery",
                        "cannot tell whether this machine runs on battery", why) ||
           answer_holds(limits->gpu_alone, sight->others, "another program uses the GPU",
                        "cannot tell whether another program uses the GPU", why);
}

/* ---- heat and power: it works on, with breaks ---- */

static bool too_hot(struct gm_lend *lend, const struct gm_lend_sight *sight, char *why)
{
    const int64_t most_mc = lend->limits.temperature_mc;
    if (most_mc == 0 || !sight->has_temperature)
        return false;
    lend->hot = sight->temperature_mc > (lend->hot ? most_mc - COOLER_MC : most_mc);
    if (lend->hot)
        because(why, "cooling down from %lld degrees", (long long)(sight->temperature_mc / 1000));
    return lend->hot;
}

static bool too_strong(struct gm_lend *lend, const struct gm_lend_sight *sight, char *why)
{
    const uint64_t most_mw = lend->limits.power_mw;
    if (most_mw == 0 || !sight->has_power)
        return false;
    if (lend->power_at_ms == 0 || sight->now_ms - lend->power_at_ms >= POWER_EVERY_MS) {
        lend->power_mw = lend->power_at_ms == 0
                             ? sight->power_mw
                             : (lend->power_mw * (POWER_MEAN - 1) + sight->power_mw) / POWER_MEAN;
        lend->power_at_ms = sight->now_ms;
    }
    if (lend->power_mw > most_mw)
        because(why, "paused after drawing %llu W", (unsigned long long)(lend->power_mw / 1000));
    return lend->power_mw > most_mw;
}

/* The share of breaks in the time in which it had work. */
static void pace_note(struct gm_lend *lend, uint64_t now_ms, bool works, bool breaks)
{
    const int64_t seen_ppm = breaks ? BREAK_PPM : 0;
    uint64_t passed_ms = lend->looked_ms != 0 ? now_ms - lend->looked_ms : 0;
    lend->looked_ms = now_ms;
    if (!works)
        return;
    passed_ms = passed_ms < PACE_MS ? passed_ms : PACE_MS;
    lend->rests_ppm += (seen_ppm - lend->rests_ppm) * (int64_t)passed_ms / PACE_MS;
    const int64_t percent = lend->rests_ppm / PPM_PER_CENT;
    const int64_t change = percent - lend->rests_percent;
    if (change >= PACE_PERCENT || change <= -PACE_PERCENT)
        lend->rests_percent = (uint32_t)percent;
}

/* ---- time ---- */

/* Whether a lease that is asked for now would be over by then; half as much again for chance. */
static bool has_time(const struct gm_lend_sight *sight, uint64_t left_ms)
{
    return left_ms > sight->lease_ms + sight->lease_ms / 2;
}

/* A running task that has outlasted all earlier ones may end at any moment. */
static bool ends_in_time(const struct gm_lend_sight *sight, uint64_t left_ms)
{
    const uint64_t rest_ms =
        sight->lease_ms > sight->leased_ms ? sight->lease_ms - sight->leased_ms : 0;
    return left_ms > GIVING_BACK_MS && left_ms > rest_ms;
}

static uint64_t open_for_ms(const struct gm_lend *lend, const struct gm_lend_sight *sight)
{
    bool open;
    if (!lend->limits.scheduled)
        return UINT64_MAX;
    const uint32_t minutes = gm_hours_minutes(&lend->limits.hours, sight->week_s / 60, &open);
    return minutes == GM_WEEK_MINUTES ? UINT64_MAX
                                      : ((uint64_t)minutes * 60 - sight->week_s % 60) * 1000;
}

/* The end of the worker or of its hours, whichever is first, less the time to hand a lease in. */
static uint64_t due_ms(const struct gm_lend *lend, const struct gm_lend_sight *sight, bool stopped)
{
    const uint64_t open_ms = stopped ? UINT64_MAX : open_for_ms(lend, sight);
    uint64_t end_ms = lend->limits.end_ms;
    if (open_ms != UINT64_MAX && (end_ms == 0 || sight->now_ms + open_ms < end_ms))
        end_ms = sight->now_ms + open_ms;
    return end_ms > GIVING_BACK_MS ? end_ms - GIVING_BACK_MS : end_ms;
}

static void end_decide(struct gm_lend *lend, const struct gm_lend_sight *sight, bool stopped,
                       struct gm_lend_order *out)
{
    const struct gm_lend_limits *limits = &lend->limits;
    uint64_t left_ms = UINT64_MAX;
    if (limits->end_ms != 0)
        left_ms = limits->end_ms > sight->now_ms ? limits->end_ms - sight->now_ms : 0;
    /* The end gives an unfinished replica back, so it waits for one that will be whole in time. */
    const bool late = !has_time(sight, left_ms);
    const bool waits = late && sight->in_replica && ends_in_time(sight, left_ms);
    if (waits && out->word < GM_LEND_LAST)
        out->word = GM_LEND_LAST;
    if (!lend->ending && limits->workless_ms != 0 && sight->workless_ms >= limits->workless_ms)
        lend->workless = true;
    if ((late && !waits) || lend->workless)
        lend->ending = true;
    if (lend->end_ms != 0) {
        const uint64_t grace_ms = lend->end_ms > sight->now_ms ? lend->end_ms - sight->now_ms : 0;
        left_ms = grace_ms < left_ms ? grace_ms : left_ms;
    }
    out->end = lend->ending;
    out->preempted = lend->preempted;
    out->workless = lend->workless;
    /* Nobody waits for a task that stands still; and who waits to compute must come to its end. */
    if (lend->ending && stopped) {
        out->word = GM_LEND_GONE;
        out->still = false;
    }
    if (lend->ending && !ends_in_time(sight, left_ms) && out->word < GM_LEND_REST)
        out->word = GM_LEND_REST;
}

void gm_lend_step(struct gm_lend *lend, const struct gm_lend_event *event,
                  const struct gm_lend_sight *sight, struct gm_lend_order *out)
{
    *out = (struct gm_lend_order){.word = GM_LEND_WORK};
    heard(lend, event, sight->now_ms);
    const bool stopped = stops(lend, sight, out->why);
    const bool hot = too_hot(lend, sight, out->why);
    const bool breaks = too_strong(lend, sight, out->why) || hot;
    pace_note(lend, sight->now_ms, !stopped && (breaks || sight->leased_ms != 0), breaks);
    out->rests_percent = lend->rests_percent;
    out->still = breaks || stopped;
    if (out->still && !lend->stopped)
        lend->stopped_ms = sight->now_ms;
    lend->stopped = out->still;
    const bool closes = !has_time(sight, open_for_ms(lend, sight));
    if (closes)
        because(out->why, "its hours end before another task would");
    const bool capped = sight->traffic[0] != '\0';
    because(out->why, "%s", sight->traffic);
    if (stopped || closes || capped)
        out->word = GM_LEND_LAST;
    if (capped && sight->workless_ms >= KEEP_MS)
        out->word = GM_LEND_REST; /* it may be for weeks: the owner gets the memory back */
    if (capped && sight->in_replica)
        out->word = GM_LEND_REST; /* its audits would exceed the cap */
    if (lend->given_back) {
        because(out->why, "its owner wants the machine");
        out->word = out->still ? GM_LEND_GONE : GM_LEND_REST;
    }
    if (out->still && sight->now_ms - lend->stopped_ms >= KEEP_MS)
        out->word = GM_LEND_GONE;
    /* A step's time for an audit saves half an hour of work; the worker begins no other step. */
    if (out->word == GM_LEND_GONE && sight->has_steps && !breaks)
        out->still = false;
    out->due_ms = due_ms(lend, sight, stopped);
    end_decide(lend, sight, stopped, out);
}
