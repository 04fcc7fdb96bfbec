#include "roles/broker/jobs/job.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "training/job/best.h"

static enum gm_status task_ensure(struct gm_broker_job *job, struct gm_task_id id)
{
    struct gm_broker_task *task;
    enum gm_status status = gm_broker_task_add(job, id, &task);
    return status == GM_EXISTS ? GM_OK : status;
}

/* A result that others may build on. On one that diverged nothing is built: the job ends there. */
static bool usable(const struct gm_broker_job *job, struct gm_task_id id)
{
    const struct gm_broker_task *task = gm_broker_task_find(job, id);
    return task != NULL && task->state == GM_BROKER_ACCEPTED && !task->diverged;
}

static bool sites_done(const struct gm_broker_job *job, uint32_t level)
{
    bool all = true;
    for (uint32_t i = 0; i < job->recipe.shard_count && all; i++)
        all = usable(job, (struct gm_task_id){GM_TASK_GRADIENT, job->step, level, i});
    return all;
}

/* Results that nobody sees: when it is known who came the sites help to see the sum of those. */
static enum gm_status sum_follow(struct gm_broker_job *job)
{
    if (!sites_done(job, 0))
        return GM_OK;
    for (uint32_t i = 0; i < job->recipe.shard_count; i++)
        GM_TRY(task_ensure(job, (struct gm_task_id){GM_TASK_GRADIENT, job->step, 1, i}));
    return sites_done(job, 1)
               ? task_ensure(job, (struct gm_task_id){GM_TASK_REDUCE, job->step, 1, 0})
               : GM_OK;
}

/* The task that consumes result (level, index): the reduction above it, or the update. */
static struct gm_task_id consumer(const struct gm_recipe *recipe, uint32_t step, uint32_t level,
                                  uint32_t index)
{
    uint32_t levels = gm_graph_levels(recipe);
    while (level < levels) {
        struct gm_task_id reduce = {GM_TASK_REDUCE, step, level + 1,
                                    index / gm_graph_fanin(recipe)};
        if (gm_graph_operands(recipe, reduce).count > 1)
            return reduce;
        level = reduce.level;
        index = reduce.index;
    }
    return (struct gm_task_id){GM_TASK_UPDATE, step, 0, 0};
}

/* Otherwise evaluations could pile up, each of which keeps a state, and a move would lose them. */
static bool round_awaits_evaluation(const struct gm_broker_job *job)
{
    for (size_t i = 0; gm_broker_unit(job)->awaits_evaluations && i < job->task_count; i++) {
        if (job->tasks[i]->id.kind == GM_TASK_EVALUATE)
            return true;
    }
    return false;
}

enum gm_status gm_broker_job_follow(struct gm_broker_job *job, const struct gm_broker_task *task)
{
    const struct gm_recipe *recipe = &job->recipe;
    if (recipe->keys != NULL && task->id.kind == GM_TASK_GRADIENT)
        return sum_follow(job);
    struct gm_task_id next = consumer(recipe, task->id.step, task->id.level, task->id.index);
    if (next.kind == GM_TASK_UPDATE && gm_broker_job_behind(job) != NULL)
        return GM_OK; /* the state that it reads is not whole yet */
    if (next.kind == GM_TASK_UPDATE &&
        (gm_broker_recheck_awaits_replays(job) || round_awaits_evaluation(job)))
        return GM_OK;
    const struct gm_graph_span operands = gm_graph_operands(recipe, next);
    for (uint32_t i = 0; i < operands.count; i++) {
        if (!usable(job, gm_graph_result(recipe, next.step, operands.level, operands.first + i)))
            return GM_OK;
    }
    return task_ensure(job, next);
}

/* After a restart, a replica that is under way is known only by its segment. */
static bool step_begun(const struct gm_broker_job *job)
{
    for (size_t i = 0; !gm_broker_unit(job)->chained && i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (run->plan.purpose == GM_SEGMENT_TRAIN && !run->adopted &&
            run->lease->task.kind == GM_TASK_GRADIENT)
            return true;
    }
    const size_t at = gm_broker_task_place(job, (struct gm_task_id){GM_TASK_INIT, job->step, 0, 0});
    return at < job->task_count && job->tasks[at]->id.kind != GM_TASK_EVALUATE;
}

static struct gm_task_id evaluation_of(const struct gm_broker_job *job)
{
    return (struct gm_task_id){GM_TASK_EVALUATE, job->step, 0, 0};
}

/* A segment runs a whole evaluation, so the first task stands for it where only segments do. */
enum gm_status gm_broker_job_evaluate(struct gm_broker_job *job)
{
    const uint32_t count = gm_broker_only_segments_run(job, GM_TASK_EVALUATE)
                               ? 1
                               : gm_evaluation_task_count(&job->recipe);
    for (struct gm_task_id id = evaluation_of(job); id.index < count; id.index++)
        GM_TRY(task_ensure(job, id));
    return GM_OK;
}

/* The evaluation of the running state has a say in where the job ends. */
static bool evaluation_counts(const struct gm_broker_job *job)
{
    return job->recipe.patience != 0 && job->step != 0 &&
           gm_graph_evaluates(&job->recipe, job->step);
}

bool gm_broker_job_stops(const struct gm_broker_job *job)
{
    return job->step >= gm_broker_loss_curve_last_step(job, job->step);
}

/* A job that may stop early waits for each evaluation, so these arrive in order. */
bool gm_broker_job_at_end(const struct gm_broker_job *job)
{
    if (gm_broker_job_stops(job) ||
        (evaluation_counts(job) && gm_broker_task_find(job, evaluation_of(job)) != NULL))
        return true;
    return job->recheck.outcome != 0 && job->recheck.outcome != GM_JOB_DONE &&
           !job->recheck.closing && !gm_broker_job_repeats(job);
}

enum gm_status gm_broker_job_fill(struct gm_broker_job *job)
{
    if (job->recheck.closing == GM_BROKER_CLOSING_FOR_DISPUTES)
        return GM_OK;
    if (gm_broker_kept_find(job, job->step) == NULL)
        return task_ensure(job, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0});
    if (evaluation_counts(job) && !gm_broker_loss_curve_evaluated(job, job->step))
        GM_TRY(gm_broker_job_evaluate(job)); /* its result could not be read */
    if (gm_broker_job_at_end(job) ||
        (gm_broker_job_wanted_step(job) != job->step && !step_begun(job)))
        return GM_OK;
    for (uint32_t i = 0; i < job->recipe.shard_count; i++)
        GM_TRY(task_ensure(job, (struct gm_task_id){GM_TASK_GRADIENT, job->step, 0, i}));
    /* The list may grow and move under the loop; a task that is added is not accepted yet. */
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.step == job->step && usable(job, task->id) &&
            (task->id.kind == GM_TASK_GRADIENT || task->id.kind == GM_TASK_REDUCE))
            GM_TRY(gm_broker_job_follow(job, task));
    }
    return GM_OK;
}

/* The running step's state is there. One that is not `fresh` was evaluated before. */
static enum gm_status step_begin(struct gm_broker *broker, struct gm_broker_job *job, bool fresh)
{
    job->touched = true;
    job->dirty = true;
    job->failure[0] = '\0';
    job->takeover.shard_count = 0;
    job->step_mono_ms = broker->event->now.mono_ms;
    if (fresh && gm_graph_evaluates(&job->recipe, job->step))
        GM_TRY(gm_broker_job_evaluate(job));
    /* Results of an earlier run of the step are not shown to those who compute it again. */
    if (fresh || gm_broker_job_wanted_step(job) == job->step)
        GM_TRY(gm_broker_past_forget(broker, job, job->step, job->step));
    return gm_broker_job_fill(job);
}

enum gm_status gm_broker_job_begin(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_hash *made)
{
    const struct gm_recipe *recipe = &job->recipe;
    struct gm_hash *state = gm_mem_new(recipe->state_count, sizeof *state);
    if (state == NULL)
        return GM_NO_MEMORY;
    for (uint32_t i = 0; i < recipe->state_count; i++)
        state[i] = i < recipe->given_count ? recipe->given[i] : made[i - recipe->given_count];
    enum gm_status status = gm_broker_kept_add(job, 0, state, recipe->state_count);
    gm_mem_free(state);
    GM_TRY(status);
    return step_begin(broker, job, true);
}

enum gm_status gm_broker_job_go_on(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_kept *kept)
{
    GM_TRY(gm_broker_kept_add(job, kept->step, kept->roots, kept->root_count));
    job->step = kept->step;
    /* It would wait for a second evaluation, which in segments no trusted worker may be able to do.
     */
    return step_begin(broker, job,
                      !evaluation_counts(job) || !gm_broker_loss_curve_evaluated(job, job->step));
}

enum gm_status gm_broker_job_evaluated(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (!evaluation_counts(job))
        return gm_broker_unit(job)->awaits_evaluations ? gm_broker_job_fill(job) : GM_OK;
    job->step_mono_ms = broker->event->now.mono_ms; /* the step begins only now */
    return gm_broker_job_fill(job);
}

static uint32_t loss_read(const struct gm_broker *broker, const struct gm_hash *root)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    uint32_t bits;
    return blobs->read(blobs->ctx, root, 0, &bits, sizeof bits) == GM_OK ? bits : UINT32_MAX;
}

/* No site's result went into this round: none came, or their sum could not be unmasked. */
static bool round_is_empty(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    const struct gm_graph_span operands =
        gm_graph_operands(recipe, (struct gm_task_id){GM_TASK_UPDATE, job->step, 0, 0});
    bool empty = recipe->site_count > 0;
    for (uint32_t i = 0; i < operands.count && empty; i++) {
        const struct gm_broker_task *task = gm_broker_task_find(
            job, gm_graph_result(recipe, job->step, operands.level, operands.first + i));
        uint32_t people;
        empty = task != NULL && task->root_count > GM_OUTPUT_COUNT &&
                blobs->read(blobs->ctx, &task->roots[GM_OUTPUT_COUNT], 0, &people, sizeof people) ==
                    GM_OK &&
                people == 0;
    }
    return empty;
}

static enum gm_status step_note(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (!round_is_empty(broker, job))
        return gm_broker_loss_curve_note(job, job->step, false, job->losses.last);
    GM_TRY(gm_broker_loss_curve_note(job, job->step, false, GM_LOSS_LOST_ROUND));
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: round %u was lost, because too few sites took part%s%.300s",
                              job->recipe.name, job->step + 1,
                              job->failure[0] == '\0' ? "" : "; last failure: ", job->failure);
}

static void rate_note(struct gm_broker_job *job, uint64_t now_mono_ms)
{
    uint64_t tokens = (uint64_t)job->recipe.samples_per_step * job->recipe.tokens_per_sample;
    uint64_t took_ms = now_mono_ms - job->step_mono_ms;
    uint64_t rate = took_ms == 0 ? tokens * 1000 : tokens * 1000 / took_ms;
    job->timing.tokens_per_s =
        job->timing.tokens_per_s == 0 ? rate : (job->timing.tokens_per_s * 3 + rate) / 4;
    job->timing.step_ms = job->timing.step_ms == 0 ? took_ms : (job->timing.step_ms + took_ms) / 2;
}

uint32_t gm_broker_job_oldest(const struct gm_broker_job *job)
{
    return gm_broker_job_behind(job) != NULL ? job->step - 1 : job->step;
}

/* Nothing of this step or an earlier one is built on any more. */
static enum gm_status results_retire(struct gm_broker *broker, struct gm_broker_job *job,
                                     uint32_t step)
{
    for (size_t i = job->task_count; i-- > 0;) {
        struct gm_broker_task *task = job->tasks[i];
        if (task->id.step <= step && task->id.kind != GM_TASK_EVALUATE &&
            !gm_broker_task_unconfirmed(task))
            GM_TRY(gm_broker_task_retire(broker, job, task));
    }
    return GM_OK;
}

/* Only now is a state given up that the step gave in an earlier run. While a recheck gives the
   states on record, its results add nothing to the sample of those that the weights depend on. */
static enum gm_status state_put(struct gm_broker *broker, struct gm_broker_job *job, uint32_t next,
                                const struct gm_hash *roots, bool changed)
{
    const uint32_t head = gm_broker_job_head(job);
    const struct gm_hash root = gm_state_root(roots, job->recipe.state_count);
    GM_TRY(gm_broker_provenance_record(job, next - 1, &root));
    if (changed && next < head)
        GM_TRY(gm_broker_provenance_doubt(job, next, true));
    job->recheck.replaced |= changed && next == head && job->recheck.outcome != 0;
    if (!changed)
        job->tally.drawn = gm_broker_kept_find(job, head)->drawn;
    for (size_t i = job->kept_count; changed && i-- > 0;) {
        if (job->kept[i]->step == next)
            GM_TRY(gm_broker_kept_remove(broker, job, i));
    }
    if (gm_broker_kept_find(job, next) != NULL)
        return GM_OK;
    GM_TRY(gm_broker_kept_add(job, next, roots, job->recipe.state_count));
    if (!changed)
        gm_broker_kept_find(job, next)->drawn = gm_broker_kept_find(job, job->step)->drawn;
    return GM_OK;
}

enum gm_status gm_broker_job_advance(struct gm_broker *broker, struct gm_broker_job *job,
                                     const struct gm_broker_task *update)
{
    uint32_t count = job->recipe.state_count;
    assert(update->root_count > count && update->id.step == job->step);
    const struct gm_hash root = gm_state_root(update->roots, count);
    const bool repeated = gm_broker_job_repeats(job);
    const bool changed = !repeated || !gm_broker_provenance_gave(job, job->step, &root);
    bool proven = true;
    if (repeated && changed)
        GM_TRY(gm_broker_recheck_differs(broker, job, &proven));
    if (!proven)
        return gm_broker_task_remove(broker, job, gm_broker_task_find(job, update->id));
    /* That of private data is told to nobody. */
    job->losses.last = job->recipe.site_count > 0
                           ? UINT32_MAX
                           : loss_read(broker, &update->roots[count + GM_UPDATE_MEAN_LOSS]);
    if (job->step == 0)
        job->losses.first = job->losses.last;
    GM_TRY(step_note(broker, job));
    if (!repeated)
        GM_TRY(gm_alarm_loss(broker, job));
    GM_TRY(state_put(broker, job, job->step + 1, update->roots, changed));
    if (repeated && changed && gm_graph_evaluates(&job->recipe, job->step + 1))
        GM_TRY(gm_broker_loss_curve_note(job, job->step + 1, true, GM_LOSS_UNKNOWN));
    if (update->state == GM_BROKER_ACCEPTED)
        GM_TRY(results_retire(broker, job, job->step));
    rate_note(job, broker->event->now.mono_ms);
    job->step++;
    return step_begin(broker, job, changed);
}

enum gm_status gm_broker_job_leap(struct gm_broker *broker, struct gm_broker_job *job,
                                  uint32_t step, const struct gm_hash *roots, bool changed)
{
    /* An evaluation of the state that a segment began with is left to a trusted worker who can. */
    const bool evaluated = job->step == 0 || !job->segments.supply.replayable;
    for (size_t i = job->task_count; i-- > 0;) {
        struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind == GM_TASK_EVALUATE ? evaluated : task->id.step == job->step)
            GM_TRY(gm_broker_task_void(broker, job, task));
    }
    GM_TRY(state_put(broker, job, step, roots, changed));
    job->step = step;
    return step_begin(broker, job, false);
}

enum gm_status gm_broker_job_complete(struct gm_broker *broker, struct gm_broker_job *job,
                                      const struct gm_broker_task *update)
{
    const struct gm_broker_kept *begun = gm_broker_kept_find(job, job->step);
    /* It was computed a second time, and one of the two trusted devices is faulty. */
    if (memcmp(begun->roots, update->roots, begun->root_count * sizeof *begun->roots) != 0) {
        GM_TRY(gm_broker_job_step_back(broker, job));
        return gm_broker_job_advance(broker, job, update);
    }
    GM_TRY(results_retire(broker, job, update->id.step));
    return gm_broker_job_fill(job);
}

enum gm_status gm_broker_task_void(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_task *task)
{
    /* The segment that gave a replica's result gets its own verdict. */
    if (task->state != GM_BROKER_READY && gm_broker_segment_find(broker, &task->lease) == NULL)
        GM_TRY(gm_broker_lease_void(broker, &task->lease));
    if (task->replaying)
        GM_TRY(gm_broker_lease_void(broker, &task->replay_lease));
    if (gm_broker_replica_open(task))
        GM_TRY(gm_broker_lease_void(broker, &task->replica_lease));
    return gm_broker_task_remove(broker, job, task);
}

enum gm_status gm_broker_job_reset(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_task *task)
{
    struct gm_task_id id = task->id;
    bool used = task->state == GM_BROKER_ACCEPTED;
    /* An update that never came whole will give the same weights again, so the next step goes on.
     */
    assert(id.step == job->step || id.kind == GM_TASK_EVALUATE ||
           task == gm_broker_job_behind(job));
    GM_TRY(gm_broker_task_void(broker, job, task));
    GM_TRY(task_ensure(job, id));
    job->touched = true;
    while (used && (id.kind == GM_TASK_GRADIENT || id.kind == GM_TASK_REDUCE)) {
        id = consumer(&job->recipe, id.step, id.level, id.index);
        struct gm_broker_task *above = gm_broker_task_find(job, id);
        used = above != NULL && above->state == GM_BROKER_ACCEPTED;
        if (above != NULL)
            GM_TRY(gm_broker_task_void(broker, job, above));
    }
    return GM_OK;
}

enum gm_status gm_broker_job_step_back(struct gm_broker *broker, struct gm_broker_job *job)
{
    assert(gm_broker_job_head(job) == job->step);
    GM_TRY(gm_broker_tasks_close(broker, job, job->step));
    GM_TRY(gm_broker_kept_remove(broker, job, job->kept_count - 1));
    job->step_mono_ms = broker->event->now.mono_ms;
    job->dirty = true;
    job->touched = true;
    job->step--;
    return gm_broker_provenance_record(job, job->step, &(struct gm_hash){{0}});
}

enum gm_status gm_broker_job_cut(struct gm_broker *broker, struct gm_broker_job *job,
                                 const char *why)
{
    const uint32_t head = gm_broker_job_head(job);
    GM_TRY(gm_broker_tasks_close(broker, job, job->step));
    gm_broker_setback_note(job, "%s", why);
    for (uint32_t step = job->step; step < head; step++)
        GM_TRY(gm_broker_provenance_record(job, step, &(struct gm_hash){{0}}));
    while (gm_broker_job_repeats(job))
        GM_TRY(gm_broker_kept_remove(broker, job, job->kept_count - 1));
    job->recheck.replaced |= job->recheck.outcome != 0;
    job->dirty = true;
    return gm_broker_past_forget(broker, job, job->step, UINT32_MAX);
}

void gm_broker_job_step_set(struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_kept *kept = gm_broker_kept_find(job, step);
    job->step = step;
    kept->spent_nano = job->budget.spent_nano;
    gm_broker_mark_set(&kept->mark);
    if (step > 0 && job->losses.last != UINT32_MAX)
        job->losses.last = gm_broker_loss_curve_at(job, step - 1);
}

enum gm_status gm_broker_job_move(struct gm_broker *broker, struct gm_broker_job *job,
                                  uint32_t step)
{
    gm_broker_claim_forget(job); /* the recheck may give that step another state */
    GM_TRY(gm_broker_tasks_close(broker, job, 0));
    GM_TRY(gm_broker_out_line(
        broker->out, GM_LOG_INFO,
        step < gm_broker_job_head(job) ? "job %s: rechecks from %s %u"
        : job->recheck.choice == GM_RECHECK_KEEP
            ? "job %s: its buyer keeps the doubtful weights, and the job is at %s %u"
            : "job %s: the recheck has ended, and the job is at %s %u",
        job->recipe.name, gm_broker_unit(job)->word, step));
    gm_broker_job_step_set(job, step);
    /* The move may have cut off the evaluation of a state that a recheck has replaced. */
    if (gm_broker_unit(job)->awaits_evaluations && gm_graph_evaluates(&job->recipe, step) &&
        !gm_broker_loss_curve_evaluated(job, step))
        GM_TRY(gm_broker_job_evaluate(job));
    return step_begin(broker, job, false);
}
