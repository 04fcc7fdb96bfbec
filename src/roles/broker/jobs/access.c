#include "roles/broker/jobs/access.h"

#include <string.h>

#include "foundations/tensors/tensor.h"
#include "foundations/trust/merkle/tile.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/table.h"

/* Looks for one root among those visited. */
struct search {
    const struct gm_hash *root;
    bool found;
};

static void search_visit(void *ctx, const struct gm_hash *root)
{
    struct search *search = ctx;
    search->found = search->found || gm_hash_equal(search->root, root);
}

static void program_visit(const struct gm_hash *name, gm_broker_visit visit, void *ctx)
{
    static const struct gm_hash none;
    if (!gm_hash_equal(name, &none))
        visit(ctx, name);
}

/* What a job was submitted with. */
static void job_files(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    visit(ctx, &job->recipe_root);
    if (!job->loaded)
        return;
    const struct gm_recipe *recipe = &job->recipe;
    visit(ctx, &recipe->config);
    program_visit(&recipe->init_program, visit, ctx);
    program_visit(&recipe->gradient_program, visit, ctx);
    program_visit(&recipe->second_program, visit, ctx);
    for (int i = 0; i <= GM_RECIPE_FANIN; i++)
        program_visit(&recipe->reduce_programs[i], visit, ctx);
    program_visit(&recipe->update_program, visit, ctx);
    program_visit(&recipe->evaluate_program, visit, ctx);
    program_visit(&recipe->model, visit, ctx);
    for (int i = 0; i < GM_DILOCO_PROGRAMS; i++)
        program_visit(&recipe->diloco.programs[i], visit, ctx);
    for (uint32_t i = 0; i < recipe->class_count; i++)
        program_visit(&recipe->classes[i].program, visit, ctx);
}

/* What gradients are computed from: the buyer may redo those that are kept. */
static void job_training(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS && gm_recipe_has_data(&job->recipe); i++)
        visit(ctx, &job->recipe.train[i].root);
    for (uint32_t i = 0; i < job->recipe.frozen_count; i++)
        visit(ctx, &job->recipe.frozen[i]);
}

/* What only a running job needs. */
static void job_data(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    const struct gm_recipe *recipe = &job->recipe;
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS && recipe->evaluate_every != 0; i++)
        visit(ctx, &recipe->evaluate[i].root);
    for (uint32_t i = 0; i < recipe->given_count; i++)
        visit(ctx, &recipe->given[i]);
}

/* The newest first, as those are asked for most. */
static void job_feeds(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    for (size_t i = job->feed_count; i-- > 0;)
        gm_broker_fed_blobs(&job->feeds[i]->at, visit, ctx);
}

static void segment_feeds(const struct gm_broker_segment *segment, gm_broker_visit visit, void *ctx)
{
    gm_broker_fed_blobs(&segment->next, visit, ctx);
    for (uint32_t step = segment->plan.first;
         segment->fed.size_bytes > 0 && step < gm_broker_segment_end(segment); step++) {
        const struct gm_broker_fed_step own = gm_broker_segment_fed(segment, step);
        gm_broker_fed_blobs(&own, visit, ctx);
    }
}

static void job_states(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < job->kept_count; i++) {
        for (uint32_t j = 0; j < job->kept[i]->root_count; j++)
            visit(ctx, &job->kept[i]->roots[j]);
    }
}

bool gm_broker_jobs_name(const struct gm_broker *broker, const struct gm_key_public *key,
                         const struct gm_hash *root)
{
    struct search search = {root, false};
    for (size_t i = broker->job_count; !search.found && i-- > 0;) { /* the newest is likeliest */
        const struct gm_broker_job *job = broker->jobs[i];
        if (!gm_key_public_equal(&job->owner, key))
            continue;
        if (job->base.named)
            search_visit(&search, &job->base.manifest);
        job_files(job, search_visit, &search);
        job_states(job, search_visit, &search);
        job_feeds(job, search_visit, &search);
        if (job->loaded) {
            job_training(job, search_visit, &search);
            job_data(job, search_visit, &search);
        }
    }
    return search.found;
}

/* The roots that no job has claimed so far. */
struct unneeded {
    struct gm_hash *roots;
    size_t count;
};

static void needed_remove(void *ctx, const struct gm_hash *root)
{
    struct unneeded *unneeded = ctx;
    for (size_t i = unneeded->count; i-- > 0;) {
        if (gm_hash_equal(&unneeded->roots[i], root))
            unneeded->roots[i] = unneeded->roots[--unneeded->count];
    }
}

/* A job runs until its disputes and rechecks are over. Jobs that exclude the worker do not count,
   so the answer tells nothing about their data. A partition does not know the others' jobs, and a
   job that is not loaded does not know its data, so both have the worker keep everything. */
enum gm_status gm_broker_unneeded_ask(struct gm_broker *broker,
                                      const struct gm_msg_unneeded_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_UNNEEDED};
    if (ask->roots.size_bytes == 0 || broker->config.partition_count > 1)
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    struct unneeded unneeded = {gm_broker_out_room(broker->out, ask->roots.size_bytes),
                                ask->roots.size_bytes / GM_ROOT_BYTES};
    if (unneeded.roots == NULL)
        return GM_NO_MEMORY;
    memcpy(unneeded.roots, ask->roots.data, ask->roots.size_bytes);
    for (size_t i = broker->job_count; unneeded.count > 0 && i-- > 0;) {
        const struct gm_broker_job *job = broker->jobs[i];
        if (job->state != GM_JOB_RUNNING ||
            !gm_broker_job_admits(broker, job, &broker->event->peer))
            continue;
        if (!job->loaded)
            unneeded.count = 0;
        gm_broker_job_inputs(job, needed_remove, &unneeded);
        job_feeds(job, needed_remove, &unneeded);
    }
    reply.unneeded.roots = (struct gm_bytes){unneeded.roots->bytes, unneeded.count * GM_ROOT_BYTES};
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static void roots_visit(const struct gm_hash *roots, size_t count, gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < count; i++)
        visit(ctx, &roots[i]);
}

/* A state that has not arrived is on the worker's own device, and its roots are the worker's word:
   they must not open the blobs of others. */
static void segment_inputs(const struct gm_broker_job *job, const struct gm_broker_segment *segment,
                           gm_broker_visit visit, void *ctx)
{
    job_files(job, visit, ctx);
    job_training(job, visit, ctx);
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS && job->recipe.evaluate_every != 0; i++)
        visit(ctx, &job->recipe.evaluate[i].root);
    if (segment->plan.purpose != GM_SEGMENT_TRAIN || gm_broker_segment_step(segment) <= job->step)
        roots_visit(segment->plan.state, segment->plan.state_count, visit, ctx);
    roots_visit(segment->plan.updates, segment->plan.update_count, visit, ctx);
    segment_feeds(segment, visit, ctx);
}

static void segments_roots(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        roots_visit(segment->plan.state, segment->plan.state_count, visit, ctx);
        roots_visit(segment->plan.updates, segment->plan.update_count, visit, ctx);
        roots_visit((const struct gm_hash *)segment->handed_roots.data,
                    segment->handed_roots.size_bytes / GM_HASH_SIZE, visit, ctx);
        segment_feeds(segment, visit, ctx);
        roots_visit((const struct gm_hash *)segment->roots.data,
                    segment->roots.size_bytes / GM_HASH_SIZE, visit, ctx);
        for (size_t j = 0; j < segment->query_count; j++) {
            if (segment->queries[j].state != GM_BROKER_QUERY_ASKED)
                visit(ctx, &segment->queries[j].evidence);
        }
    }
}

bool gm_broker_may_read(const struct gm_broker *broker, const struct gm_key_public *key,
                        const struct gm_hash *root)
{
    struct search search = {root, false};
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    for (size_t i = 0; i < own.count && !search.found; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        /* Who owes an answer may have to run the task again. */
        if (lease->state != GM_BROKER_LEASE_LIVE && !gm_broker_answer_due(lease))
            continue;
        const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (job == NULL || !job->loaded || !gm_broker_job_admits(broker, job, key))
            continue;
        if (job->base.named)
            search_visit(&search, &job->base.manifest);
        if (lease->segment != NULL) {
            segment_inputs(job, lease->segment, search_visit, &search);
            continue;
        }
        gm_broker_task_files(job, lease->task, search_visit, &search);
        gm_broker_lease_tensors(job, lease, search_visit, &search);
    }
    return search.found || gm_broker_jobs_name(broker, key, root);
}

/* The size of an output's blob, as the program has it. */
static bool size_fits(const struct gm_program *program, uint32_t output, uint64_t size_bytes)
{
    struct gm_tile_layout layout;
    const struct gm_tensor_desc *desc = &program->values[program->outputs[output].value];
    return gm_tensor_layout(desc, &layout, NULL) == GM_OK && layout.blob_bytes == size_bytes;
}

static enum gm_status output_write(const struct gm_broker *broker,
                                   const struct gm_broker_lease *lease, const struct gm_hash *root,
                                   uint64_t size_bytes)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    bool proof = lease->role == GM_BROKER_PROOF;
    if (!proof && (task == NULL || !job->loaded || !gm_broker_id_equal(&task->lease, &lease->id)))
        return GM_STALE;
    if (lease->answer.size_bytes != 0 && gm_hash_equal(&lease->answer_root, root) &&
        lease->answer_bytes == size_bytes)
        return GM_OK;
    if (proof)
        return GM_REFUSED;
    const struct gm_program *program = gm_graph_program(&job->recipe, &job->programs, lease->task);
    for (uint32_t i = 0; i < task->root_count; i++) {
        if (gm_hash_equal(&task->roots[i], root) && size_fits(program, i, size_bytes))
            return GM_OK;
    }
    return GM_REFUSED;
}

/* A root that stands for tensors of two sizes would leave the job with a state that nobody can
   load. */
static enum gm_status segment_write(const struct gm_broker *broker,
                                    const struct gm_broker_segment *segment,
                                    const struct gm_hash *root, uint64_t size_bytes)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &segment->lease->job);
    const struct gm_hash *roots = (const struct gm_hash *)segment->roots.data;
    /* Evidence that has passed is forgotten, and a worker that missed the reply sends it again. */
    enum gm_status status = segment->asked > segment->query_count ? GM_EXISTS : GM_REFUSED;
    for (uint32_t i = 0; job->loaded && i < segment->roots.size_bytes / sizeof *roots; i++) {
        if (!gm_hash_equal(&roots[i], root))
            continue;
        if (!size_fits(gm_broker_segment_uploads(job, segment), i, size_bytes))
            return GM_REFUSED;
        status = GM_OK;
    }
    for (size_t i = 0; i < segment->query_count; i++) {
        const struct gm_broker_query *query = &segment->queries[i];
        if (query->state != GM_BROKER_QUERY_ASKED && gm_hash_equal(&query->evidence, root) &&
            query->size_bytes == size_bytes)
            return GM_OK;
    }
    return status;
}

enum gm_status gm_broker_may_write(const struct gm_broker *broker, const struct gm_key_public *key,
                                   const struct gm_hash *root, uint64_t size_bytes,
                                   const uint8_t lease_id[static GM_ID_BYTES])
{
    static const struct gm_broker_id none;
    struct gm_broker_id id = gm_broker_id_of(lease_id);
    if (gm_broker_id_equal(&id, &none)) {
        const struct gm_broker_staged *staged = gm_broker_staged_find(broker, key, root);
        return staged != NULL && staged->size_bytes == size_bytes ? GM_OK : GM_REFUSED;
    }
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    if (lease == NULL || !gm_key_public_equal(&lease->key, key))
        return GM_REFUSED;
    if (lease->segment != NULL && gm_broker_lease_open(lease))
        return segment_write(broker, lease->segment, root, size_bytes);
    switch (lease->state) {
    case GM_BROKER_LEASE_LIVE:
        return GM_REFUSED;
    case GM_BROKER_LEASE_COMMITTED:
        return output_write(broker, lease, root, size_bytes);
    case GM_BROKER_LEASE_DONE:
        return GM_EXISTS;
    case GM_BROKER_LEASE_OVER:
        break;
    }
    return GM_STALE;
}

/* Of the newest state the optimizer's tensors may still be on their way. Feeds count among these,
   because a job that has lost one goes back to an earlier step, too. */
void gm_broker_job_checkpoints(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    const bool behind = gm_broker_job_behind(job) != NULL;
    for (size_t i = 0; i < job->kept_count; i++) {
        const struct gm_broker_kept *kept = job->kept[i];
        const uint32_t count =
            behind && kept->step == job->step ? job->recipe.param_count : kept->root_count;
        for (uint32_t j = 0; j < count; j++)
            visit(ctx, &kept->roots[j]);
    }
    job_feeds(job, visit, ctx);
}

void gm_broker_job_inputs(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    job_files(job, visit, ctx);
    const bool may_run = job->state == GM_JOB_RUNNING || gm_broker_job_recheckable(job) ||
                         gm_broker_ended_by_claim(job);
    if (job->loaded && (may_run || job->past_count > 0))
        job_training(job, visit, ctx);
    if (job->loaded && may_run)
        job_data(job, visit, ctx);
}

void gm_broker_job_results(const struct gm_broker *broker, const struct gm_broker_job *job,
                           gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        roots_visit((const struct gm_hash *)segment->handed_roots.data,
                    segment->handed_roots.size_bytes / GM_HASH_SIZE, visit, ctx);
        if (segment->adopted)
            roots_visit(segment->plan.state, segment->plan.state_count, visit, ctx);
        if (segment->plan.purpose == GM_SEGMENT_TRAIN)
            segment_feeds(segment, visit, ctx);
        if (segment->lease->state == GM_BROKER_LEASE_DONE)
            roots_visit((const struct gm_hash *)segment->roots.data,
                        segment->roots.size_bytes / GM_HASH_SIZE, visit, ctx);
        for (size_t j = 0; j < segment->query_count; j++) {
            if (segment->queries[j].state == GM_BROKER_QUERY_ARRIVED)
                visit(ctx, &segment->queries[j].evidence);
        }
    }
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->state < GM_BROKER_UPLOADED || task->id.step < gm_broker_job_oldest(job))
            continue;
        /* The evaluation computes such a result again if it is gone. */
        if (task->id.kind == GM_TASK_EVALUATE && task->state == GM_BROKER_ACCEPTED)
            continue;
        for (uint32_t j = 0; j < task->root_count; j++)
            visit(ctx, &task->roots[j]);
        const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
        if (lease != NULL && lease->audit == GM_BROKER_AUDIT_ANSWERED &&
            lease->verdict == GM_VERDICT_PENDING)
            visit(ctx, &lease->answer_root);
    }
}

static void job_roots(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx)
{
    gm_broker_job_inputs(job, visit, ctx);
    gm_broker_job_checkpoints(job, visit, ctx);
}

void gm_broker_job_roots(const struct gm_broker *broker, gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        job_roots(broker->jobs[i], visit, ctx);
        gm_broker_job_results(broker, broker->jobs[i], visit, ctx);
    }
}

void gm_broker_loose_roots(const struct gm_broker *broker, gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < broker->staged_count; i++)
        visit(ctx, &broker->staged[i]->root);
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        bool wanted =
            lease->state == GM_BROKER_LEASE_COMMITTED || lease->verdict == GM_VERDICT_PENDING;
        if (lease->answer.size_bytes != 0 && gm_broker_audit_open(lease) && wanted)
            visit(ctx, &lease->answer_root);
        const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (lease->inputs.size_bytes == 0 || job == NULL || !job->loaded)
            continue;
        gm_broker_task_files(job, lease->task, visit, ctx);
        gm_broker_lease_tensors(job, lease, visit, ctx);
    }
}

bool gm_broker_running(const struct gm_broker *broker, size_t at, uint64_t *number)
{
    if (at < broker->index.active_count)
        *number = broker->index.active[at]->number;
    return at < broker->index.active_count;
}

void gm_broker_running_roots(const struct gm_broker *broker, size_t at, gm_broker_visit visit,
                             void *ctx)
{
    const struct gm_broker_job *job = broker->index.active[at];
    job_roots(job, visit, ctx);
    if (job->state != GM_JOB_RUNNING)
        return;
    if (job->base.named)
        visit(ctx, &job->base.manifest);
    segments_roots(job, visit, ctx);
    /* Those of earlier steps that wait for a replay are compared by name. */
    const uint32_t oldest = gm_broker_job_oldest(job);
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.step >= oldest || task->id.kind == GM_TASK_EVALUATE)
            roots_visit(task->roots, task->root_count, visit, ctx);
    }
}

void gm_broker_live_roots(const struct gm_broker *broker, gm_broker_visit visit, void *ctx)
{
    gm_broker_loose_roots(broker, visit, ctx);
    for (size_t i = 0; i < broker->index.active_count; i++)
        gm_broker_running_roots(broker, i, visit, ctx);
    for (size_t i = 0; i < broker->job_count; i++) {
        if (broker->jobs[i]->listing.archive_serial != 0)
            job_roots(broker->jobs[i], visit, ctx);
    }
}

uint64_t gm_broker_archive_serial(const struct gm_broker *broker)
{
    return broker->index.archive_serial;
}

bool gm_broker_archived(const struct gm_broker *broker, size_t at, uint64_t *number,
                        uint64_t *serial)
{
    if (at >= broker->job_count)
        return false;
    *number = broker->jobs[at]->number;
    *serial = broker->jobs[at]->listing.archive_serial;
    return true;
}

void gm_broker_archived_roots(const struct gm_broker *broker, size_t at, gm_broker_visit visit,
                              void *ctx)
{
    job_roots(broker->jobs[at], visit, ctx);
}
