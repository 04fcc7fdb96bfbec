#include "features/pool/host_life.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "features/pool/rules.h"
#include "foundations/base/mem.h"
#include "foundations/base/retry.h"
#include "foundations/base/text.h"

enum {
    STEADY_MS = 60000, /* A worker that has run for this long resets the count of failures. */
    FAILURES_MIN = 5,  /* A host is given up only after at least this many consecutive failures. */
    /* Servers block clients that are refused often, so these retries wait longer than those after a
       lost connection. */
    FAILURE_WAIT_MS = 1000,
    FAILURE_WAIT_MS_MAX = 30000,
    /* These limit the extra logins during shutdown, when a connection may be half-open or reach the
       wrong node. */
    LAST_RETRIES_MAX = 1,
    LAST_SEARCHES_MAX = 8,
};

#define TIMER_ADVICE "if a restart or a logout has ended that timer, a later login removes them"

struct step {
    struct gm_life *life;
    const struct gm_life_event *event;
    uint64_t now_ms;
    struct gm_life_orders *out;
};

GM_PRINTF(3, 4)
static void user_note_add(const struct step *step, enum gm_log_level level, const char *format, ...)
{
    assert(step->out->note_count < GM_LIFE_NOTES_MAX);
    struct gm_life_note *note = &step->out->notes[step->out->note_count++];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(note->text, sizeof note->text, format, arguments);
    va_end(arguments);
    note->level = level;
}

static bool is_same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static void name_set(char out[static GM_HOST_WORD_CHARS], const char *name)
{
    (void)snprintf(out, GM_HOST_WORD_CHARS, "%s", name);
}

/* ---- recording the outcome of the last order ---- */

static void unreachable_worker_note(const struct step *step, const char *node)
{
    if (!is_same(step->life->stray, node))
        user_note_add(
            step, GM_LOG_WARN,
            "this login has reached %s, and has no sign of life from the worker that was started "
            "on %s. If the name leads to several nodes, name one of them",
            step->event->greeting.node, node);
    name_set(step->life->stray, node);
}

static void greeting_findings_log(const struct step *step)
{
    const struct gm_life_greeting *now = &step->event->greeting, *before = &step->life->seen;
    if (now->removed_count > 0)
        user_note_add(
            step, GM_LOG_INFO,
            "removed the files of %u earlier run%s, which had outlasted their 12 hours there",
            now->removed_count, gm_text_s(now->removed_count));
    if (now->task == GM_LIFE_TASK_KILLED)
        user_note_add(
            step, GM_LOG_WARN,
            "its worker and the timer for its files were killed, although it has not restarted");
    if (now->logind_kills && (!before->logind_kills || now->task == GM_LIFE_TASK_KILLED))
        user_note_add(
            step, GM_LOG_WARN,
            "its logind is set to kill processes at a logout (KillUserProcesses), so a cut link "
            "can cost the steps since the last upload; its administrator can exempt you with "
            "KillExcludeUsers");
    if (is_same(now->node, before->node) && !is_same(now->boot, before->boot) &&
        now->task != GM_LIFE_TASK_RUNS && now->task != GM_LIFE_TASK_ELSEWHERE)
        user_note_add(step, GM_LOG_WARN, "it has restarted, or another machine has taken its name");
}

static void host_greeting_record(const struct step *step)
{
    struct gm_life *life = step->life;
    const struct gm_life_greeting *now = &step->event->greeting;
    const char *origin = now->origin[0] != '\0' ? now->origin : "another node";
    greeting_findings_log(step);
    if (life->home[0] != '\0' && !is_same(life->home, now->node) && !is_same(life->home, origin))
        unreachable_worker_note(step, life->home);
    else if (now->task == GM_LIFE_TASK_SILENT && !is_same(origin, now->node))
        unreachable_worker_note(step, origin);
    name_set(life->home, now->task == GM_LIFE_TASK_RUNS        ? now->node
                         : now->task == GM_LIFE_TASK_ELSEWHERE ? origin
                                                               : "");
    if (now->task != GM_LIFE_TASK_ELSEWHERE)
        life->elsewhere_until_ms = 0;
    else if (life->elsewhere_until_ms == 0)
        life->elsewhere_until_ms = step->now_ms + GM_OUTAGE_ALLOWANCE_MS;
    life->has_pulled &= is_same(now->boot, life->seen.boot);
    life->has_started &= now->task == GM_LIFE_TASK_RUNS;
    life->seen = *now;
    life->is_greeted = life->has_folder = true;
    life->is_idle = life->is_equipped = false;
}

/* PULL, START and CLEAN first end any worker on another node, even if they then fail. If its end
   was not confirmed, remember that it may still run. */
static void worker_eviction_record(const struct step *step)
{
    struct gm_life *life = step->life;
    if (life->seen.task == GM_LIFE_TASK_ELSEWHERE && !step->event->has_evicted)
        name_set(life->stray, life->home);
    life->seen.task = GM_LIFE_TASK_NONE;
    life->elsewhere_until_ms = 0;
}

static void order_outcome_record(const struct step *step)
{
    struct gm_life *life = step->life;
    const struct gm_life_event *event = step->event;
    const enum gm_life_order order = life->order;
    life->is_linked = event->is_linked;
    if (order == GM_LIFE_PULL || order == GM_LIFE_START || order == GM_LIFE_CLEAN)
        worker_eviction_record(step);
    if (order == GM_LIFE_PULL || order == GM_LIFE_START)
        name_set(life->home, life->seen.node);
    if (order == GM_LIFE_CLEAN && event->is_idle)
        life->home[0] = '\0';
    if (order == GM_LIFE_WATCH && step->now_ms >= life->ordered_ms + STEADY_MS) {
        life->retries = life->failures = life->crashes = 0;
        life->told[0] = '\0';
    }
    life->has_folder |= order == GM_LIFE_GREET && event->result.status == GM_CANCELLED;
    if (event->result.status != GM_OK)
        return;
    if (order == GM_LIFE_GREET)
        host_greeting_record(step);
    if (order == GM_LIFE_WATCH || order == GM_LIFE_DRAIN || order == GM_LIFE_PULL) {
        life->is_idle = true;
        if (life->seen.task != GM_LIFE_TASK_ELSEWHERE)
            life->home[0] = '\0';
    }
    life->has_tunnel |= order == GM_LIFE_TUNNEL;
    life->is_checked |= order == GM_LIFE_CHECK;
    life->is_equipped |= order == GM_LIFE_CHECK || order == GM_LIFE_EQUIP;
    life->has_pulled |= order == GM_LIFE_PULL;
    life->has_started |= order == GM_LIFE_START;
    life->is_idle &= order != GM_LIFE_START;
}

/* ---- shutting the host down ---- */

static void shutdown_begin(struct gm_life *life, enum gm_hosts_end end)
{
    life->is_leaving = true;
    life->end = end;
    /* Ask the host again, so that the final report rests on its current state. */
    life->is_greeted = false;
}

/* Gives the host up, but drains its worker first, which may be healthy whatever has failed, unless
   it is banned. */
static void host_give_up(const struct step *step, const struct gm_error *why)
{
    struct gm_life *life = step->life;
    if (!step->event->is_banned && step->event->is_serving)
        user_note_add(step, GM_LOG_WARN, "it is given up: %s", why->text);
    life->is_lost = true;
    life->failure = *why;
    shutdown_begin(life, GM_HOSTS_DRAIN);
}

static enum gm_life_order cleanup_failure_report(const struct step *step,
                                                 const struct gm_error *why)
{
    struct gm_life *life = step->life;
    const bool is_unreached = life->order == GM_LIFE_LOGIN || !step->event->is_linked;
    const bool has_ended = step->event->is_idle && life->stray[0] == '\0';
    user_note_add(
        step, GM_LOG_WARN, "%s (%s). %s; " TIMER_ADVICE ". If you rent it, the rent still runs",
        is_unreached ? "it could not be reached" : "it is not cleaned up", why->text,
        has_ended ? "Its worker has ended, and a login after 12 hours tries again to delete the "
                    "job's files"
                  : "Its worker may still run, and ends with the job's files after 12 hours");
    if (life->only_cleans)
        life->failure = *why;
    return GM_LIFE_QUIT;
}

static enum gm_life_order cleanup_success_report(const struct step *step, bool keeps)
{
    const struct gm_life *life = step->life;
    const char *files = keeps ? "are kept for 12 hours; " TIMER_ADVICE : "are deleted";
    if (life->stray[0] != '\0')
        user_note_add(
            step, GM_LOG_WARN,
            "no worker runs on %s, and the job's files there %s. The end of the worker on %s was "
            "not seen, so it may still run for up to 12 hours",
            life->seen.node, files, life->stray);
    else if (step->event->is_serving || life->only_cleans)
        user_note_add(step, GM_LOG_INFO, "its worker has ended, and the job's files there %s",
                      files);
    return GM_LIFE_QUIT;
}

static void wrong_node_error_set(const struct gm_life *life, struct gm_error *out)
{
    (void)gm_error_set(out, GM_BUSY,
                       "this login has reached %s, while its worker runs on %s; since the name "
                       "leads to several nodes, name one of them",
                       life->seen.node, life->home);
}

/* Returns the next order during shutdown. A worker with steps to upload is either drained or left
   running, never killed. */
static enum gm_life_order shutdown_next_order(const struct step *step)
{
    struct gm_life *life = step->life;
    const bool drains = life->end != GM_HOSTS_DONE && !step->event->is_banned;
    struct gm_error elsewhere;
    if (!life->has_folder)
        return GM_LIFE_QUIT;
    if (!life->is_linked)
        return GM_LIFE_LOGIN;
    if (!life->is_greeted)
        return GM_LIFE_GREET;
    if (drains && life->seen.task == GM_LIFE_TASK_ELSEWHERE) {
        if (life->last_searches++ < LAST_SEARCHES_MAX)
            return GM_LIFE_LOGIN;
        wrong_node_error_set(life, &elsewhere);
        return cleanup_failure_report(step, &elsewhere);
    }
    if (drains && life->seen.task == GM_LIFE_TASK_RUNS && !life->is_idle)
        return life->has_broker && !life->has_tunnel ? GM_LIFE_TUNNEL : GM_LIFE_DRAIN;
    return drains && life->end == GM_HOSTS_PAUSE ? cleanup_success_report(step, true)
                                                 : GM_LIFE_CLEAN;
}

static enum gm_life_order shutdown_state_advance(const struct step *step)
{
    struct gm_life *life = step->life;
    const struct gm_error *result = &step->event->result;
    if (result->status == GM_OK)
        return life->order == GM_LIFE_CLEAN ? cleanup_success_report(step, false)
                                            : shutdown_next_order(step);
    if (life->order == GM_LIFE_DRAIN && step->event->is_banned)
        return shutdown_next_order(step);
    if (life->order == GM_LIFE_LOGIN || !gm_retry_is_passing(result->status) ||
        life->last_retries++ == LAST_RETRIES_MAX)
        return cleanup_failure_report(step, result);
    life->is_linked = false;
    return shutdown_next_order(step);
}

/* ---- normal operation ---- */

static void retry_plan(const struct step *step, const struct gm_error *why, uint64_t wait_ms)
{
    struct gm_life *life = step->life;
    if (!is_same(life->told, why->text))
        user_note_add(step, GM_LOG_WARN, "%s; trying again", why->text);
    memcpy(life->told, why->text, sizeof life->told);
    step->out->due_ms = step->now_ms + wait_ms;
    life->is_greeted = false;
    life->was_away |= !life->is_linked;
}

static uint64_t failure_wait_ms(uint32_t count)
{
    return gm_u64_min((uint64_t)FAILURE_WAIT_MS << gm_u64_min(count, 16), FAILURE_WAIT_MS_MAX);
}

/* Returns whether to give the host up. Network errors are retried forever. Other errors get as long
   as a lost connection is excused, since an SSH agent may be locked or the host still booting,
   unless the worker has never joined. */
static bool failure_is_final(const struct step *step, const struct gm_error *why)
{
    const struct gm_life *life = step->life;
    if (step->event->is_lasting)
        return false;
    if (!life->is_checked || why->status == GM_UNTRUSTED)
        return true;
    if (life->crashes >= FAILURES_MIN && !step->event->has_arrived)
        return true;
    return life->failures >= FAILURES_MIN &&
           step->now_ms >= life->failing_ms + GM_OUTAGE_ALLOWANCE_MS;
}

static void error_handle(const struct step *step, const struct gm_error *why)
{
    struct gm_life *life = step->life;
    const bool passes = gm_retry_is_passing(why->status);
    if (passes) {
        life->failures = life->crashes = 0;
        life->is_linked = false;
    } else if (life->failures++ == 0) {
        life->failing_ms = step->now_ms;
    }
    if (failure_is_final(step, why))
        host_give_up(step, why);
    else
        retry_plan(step, why,
                   passes ? gm_retry_wait_ms(GM_RETRY_WORKER, life->retries++)
                          : failure_wait_ms(life->failures - 1));
}

/* Handles a login that reached another node than the worker's. The worker can upload its steps only
   through a tunnel to its own node, so further logins look for that node as long as the broker
   waits. A worker left by an earlier command is replaced at once. */
static void wrong_node_handle(const struct step *step)
{
    struct gm_life *life = step->life;
    struct gm_error why;
    wrong_node_error_set(life, &why);
    if (!life->is_checked || step->now_ms >= life->elsewhere_until_ms) {
        user_note_add(step, GM_LOG_WARN, "%s. That worker is to be replaced by one here", why.text);
        return;
    }
    life->is_linked = false;
    life->failures = 0;
    retry_plan(step, &why, failure_wait_ms(life->retries++));
}

static void outcome_handle(const struct step *step)
{
    struct gm_life *life = step->life;
    const struct gm_life_event *event = step->event;
    struct gm_error why;
    if (event->result.status != GM_OK) {
        error_handle(step, &event->result);
    } else if (life->order == GM_LIFE_GREET && life->seen.task == GM_LIFE_TASK_ELSEWHERE) {
        wrong_node_handle(step);
    } else if (life->order == GM_LIFE_WATCH && (life->has_started || event->saw_worker)) {
        life->has_started = false;
        life->crashes++;
        (void)gm_error_set(&why, GM_UNAVAILABLE, "its worker has ended%s%s",
                           event->log[0] != '\0' ? ": " : "", event->log);
        error_handle(step, &why);
    }
}

/* Returns the next order in normal operation. A running worker needs only the tunnel, so that is
   restored before anything else that could fail. */
static enum gm_life_order working_next_order(const struct step *step)
{
    struct gm_life *life = step->life;
    if (!life->is_linked)
        return GM_LIFE_LOGIN;
    if (life->has_broker && !life->has_tunnel && (life->is_checked || life->is_greeted))
        return GM_LIFE_TUNNEL;
    if (!life->is_greeted)
        return GM_LIFE_GREET;
    if (!life->is_checked)
        return GM_LIFE_CHECK;
    if (life->was_away) {
        user_note_add(step, GM_LOG_INFO, "the tunnel is back");
        life->was_away = false;
        life->told[0] = '\0';
    }
    if (!step->event->is_serving)
        return GM_LIFE_AWAIT;
    if (!life->is_idle)
        return GM_LIFE_WATCH;
    if (!life->is_equipped)
        return GM_LIFE_EQUIP;
    return life->has_base && !life->has_pulled ? GM_LIFE_PULL : GM_LIFE_START;
}

static enum gm_life_order working_state_advance(const struct step *step)
{
    struct gm_life *life = step->life;
    const struct gm_life_event *event = step->event;
    struct gm_error ban;
    life->has_folder |= life->only_cleans;
    if (event->is_banned) {
        (void)gm_error_set(&ban, GM_UNTRUSTED, "it is banned");
        host_give_up(step, &ban);
    } else if (event->is_ending) {
        shutdown_begin(life, event->end);
    } else {
        outcome_handle(step);
    }
    return life->is_leaving ? shutdown_next_order(step) : working_next_order(step);
}

void gm_life_step(struct gm_life *life, const struct gm_life_event *event, uint64_t now_ms,
                  struct gm_life_orders *out)
{
    const struct step step = {life, event, now_ms, out};
    out->note_count = 0;
    out->due_ms = now_ms;
    order_outcome_record(&step);
    out->order = life->is_leaving ? shutdown_state_advance(&step) : working_state_advance(&step);
    if (out->order == GM_LIFE_LOGIN)
        life->has_tunnel = life->is_greeted = false;
    life->order = out->order;
    life->ordered_ms = out->due_ms;
}
