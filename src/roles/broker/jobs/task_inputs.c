#include <assert.h>

#include "foundations/base/mem.h"
#include "roles/broker/jobs/capacity_task.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/state/table.h"

static void roots_visit(const struct gm_hash *roots, size_t count, gm_broker_visit visit, void *ctx)
{
    for (size_t i = 0; i < count; i++)
        visit(ctx, &roots[i]);
}

/* What a reduction or an update adds up: accepted results, or the task would not be. */
static void operands_visit(const struct gm_broker_job *job, struct gm_task_id id,
                           gm_broker_visit visit, void *ctx)
{
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_graph_span operands = gm_graph_operands(recipe, id);
    for (uint32_t i = 0; i < operands.count; i++) {
        const struct gm_broker_task *task = gm_broker_task_find(
            job, gm_graph_result(recipe, id.step, operands.level, operands.first + i));
        if (task != NULL && task->state == GM_BROKER_ACCEPTED)
            roots_visit(task->roots, task->root_count, visit, ctx);
    }
}

/* Of what sites did for a sum of results that nobody sees: the first output of each. */
static void sites_visit(const struct gm_broker_job *job, uint32_t step, uint32_t level,
                        gm_broker_visit visit, void *ctx)
{
    for (uint32_t i = 0; i < job->recipe.shard_count && job->recipe.keys != NULL; i++) {
        const struct gm_broker_task *task =
            gm_broker_task_find(job, (struct gm_task_id){GM_TASK_GRADIENT, step, level, i});
        if (task != NULL && task->state == GM_BROKER_ACCEPTED)
            visit(ctx, &task->roots[0]);
    }
}

static void task_tensors(const struct gm_broker_job *job, struct gm_task_id id,
                         gm_broker_visit visit, void *ctx)
{
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_broker_kept *state = gm_broker_kept_find(job, id.step);
    switch (id.kind) {
    case GM_TASK_INIT:
    case GM_TASK_PACK: /* these two are only run inside segments */
    case GM_TASK_APPLY:
        return;
    case GM_TASK_GRADIENT:
        if (id.level > 0)
            sites_visit(job, id.step, 0, visit, ctx);
        /* fallthrough */
    case GM_TASK_EVALUATE:
        if (state != NULL)
            roots_visit(state->roots, recipe->param_count, visit, ctx);
        return;
    case GM_TASK_UPDATE:
        if (state != NULL)
            roots_visit(state->roots, recipe->state_count, visit, ctx);
        operands_visit(job, id, visit, ctx);
        return;
    case GM_TASK_REDUCE:
        operands_visit(job, id, visit, ctx);
        sites_visit(job, id.step, 1, visit, ctx);
        return;
    }
}

void gm_broker_task_files(const struct gm_broker_job *job, struct gm_task_id id,
                          gm_broker_visit visit, void *ctx)
{
    visit(ctx, gm_graph_program_name(&job->recipe, id));
    if (id.kind == GM_TASK_GRADIENT && job->recipe.texts)
        visit(ctx, &job->recipe.config);
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        if (id.kind == GM_TASK_GRADIENT && job->recipe.site_count == 0)
            visit(ctx, &job->recipe.train[i].root);
        if (id.kind == GM_TASK_EVALUATE || (id.kind == GM_TASK_UPDATE && job->recipe.judges))
            visit(ctx, &job->recipe.evaluate[i].root);
    }
    for (uint32_t i = 0; i < gm_graph_frozen_count(&job->recipe, id.kind); i++)
        visit(ctx, &job->recipe.frozen[i]);
}

struct collector {
    struct gm_hash *roots; /* NULL: count only */
    size_t count;
};

static void collect(void *ctx, const struct gm_hash *root)
{
    struct collector *collector = ctx;
    if (collector->roots != NULL)
        collector->roots[collector->count] = *root;
    collector->count++;
}

enum gm_status gm_broker_task_inputs(const struct gm_broker_job *job, struct gm_task_id id,
                                     struct gm_broker_text *out)
{
    struct collector collector = {NULL, 0};
    task_tensors(job, id, collect, &collector);
    collector.roots = gm_mem_new(collector.count, sizeof *collector.roots);
    if (collector.roots == NULL)
        return GM_NO_MEMORY;
    collector.count = 0;
    task_tensors(job, id, collect, &collector);
    *out = (struct gm_broker_text){(uint8_t *)collector.roots,
                                   collector.count * sizeof *collector.roots};
    return GM_OK;
}

void gm_broker_lease_tensors(const struct gm_broker_job *job, const struct gm_broker_lease *lease,
                             gm_broker_visit visit, void *ctx)
{
    if (lease->inputs.size_bytes == 0)
        task_tensors(job, lease->task, visit, ctx);
    else
        roots_visit((const struct gm_hash *)lease->inputs.data,
                    lease->inputs.size_bytes / sizeof(struct gm_hash), visit, ctx);
}

enum gm_status gm_broker_lease_task(const struct gm_broker *broker,
                                    const struct gm_broker_lease *lease, struct gm_task *out)
{
    struct gm_broker_text found = {NULL, 0};
    if (lease->role == GM_BROKER_PROOF)
        return gm_broker_prove_task(broker, lease, out);
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    if (lease->inputs.size_bytes == 0)
        GM_TRY(gm_broker_task_inputs(job, lease->task, &found));
    const struct gm_broker_text *inputs = lease->inputs.size_bytes == 0 ? &found : &lease->inputs;
    enum gm_status status = gm_graph_task(&job->recipe, &job->programs, lease->task,
                                          (const struct gm_hash *)inputs->data,
                                          inputs->size_bytes / sizeof(struct gm_hash), out);
    gm_broker_text_fini(&found);
    return status;
}
