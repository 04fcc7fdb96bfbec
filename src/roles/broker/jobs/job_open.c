#include "roles/broker/jobs/job_open.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/token/token.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "training/job/cost.h"
#include "training/job/secagg.h"
#include "verification/rules/audit.h"
#include "verification/rules/fit.h"

static enum gm_status blob_check(const struct gm_broker *broker, const struct gm_hash *root,
                                 const char *what, struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    if (!broker->config.blobs.has(broker->config.blobs.ctx, root))
        return gm_error_set(err, GM_NOT_FOUND, "%s %s is not stored here", what,
                            gm_hash_hex(hex, root));
    return GM_OK;
}

static enum gm_status data_check(const struct gm_broker *broker, const struct gm_recipe *recipe,
                                 struct gm_error *err)
{
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        if (gm_recipe_has_data(recipe))
            GM_TRY(blob_check(broker, &recipe->train[i].root, "dataset", err));
        if (recipe->evaluate_every != 0)
            GM_TRY(blob_check(broker, &recipe->evaluate[i].root, "dataset", err));
    }
    for (uint32_t i = 0; i < recipe->given_count; i++)
        GM_TRY(blob_check(broker, &recipe->given[i], "tensor", err));
    for (uint32_t i = 0; i < recipe->frozen_count; i++)
        GM_TRY(blob_check(broker, &recipe->frozen[i], "tensor", err));
    return GM_OK;
}

/* The operations and profiles that a worker must know to run the program. */
static enum gm_status needs_add(void *ctx, enum gm_task_kind kind, const struct gm_program *program,
                                struct gm_error *err)
{
    struct gm_broker_job *job = ctx;
    (void)err;
    gm_op_set_add_program(&job->needs.operations[kind], program);
    job->needs.profiles[kind] |= 1u << program->profile;
    return GM_OK;
}

static bool same_programs(const struct gm_recipe *a, const struct gm_recipe *b)
{
    return a->profile == b->profile && a->site_count == b->site_count &&
           gm_hash_equal(&a->gradient_program, &b->gradient_program) &&
           (a->second_first != 0) == (b->second_first != 0) &&
           gm_hash_equal(&a->second_program, &b->second_program) &&
           (a->evaluate_every != 0) == (b->evaluate_every != 0) &&
           gm_hash_equal(&a->evaluate_program, &b->evaluate_program) &&
           memcmp(a->classes, b->classes, sizeof a->classes) == 0;
}

static enum gm_status survey(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_job *twin, struct gm_error *err)
{
    if (!job->surveyed && gm_profile_is_exact(job->recipe.profile)) {
        if (twin != NULL && twin->surveyed && twin->recipe.fed == job->recipe.fed)
            job->unreached = twin->unreached;
        else
            GM_TRY(gm_audit_job_unreached(&job->recipe, &job->programs, &job->unreached, err));
        job->surveyed = true;
    }
    const struct gm_recipe owing =
        gm_audit_recipe_owing(&job->recipe, gm_broker_owed_ppm(broker, job));
    job->whole_flops = gm_cost_job_flops(&owing, &job->programs);
    return GM_OK;
}

/* The least memory and the reach of audits take long to find. So that is done only for a job that
   has tasks to give out, and once for all jobs with the same programs, such as those of a sweep. */
static enum gm_status memory_lower(const struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_error *err)
{
    const struct gm_broker_job *twin = NULL;
    for (size_t i = broker->job_count; twin == NULL && i-- > 0;) {
        const struct gm_broker_job *other = broker->jobs[i];
        if (other->memory_lowered && same_programs(&other->recipe, &job->recipe))
            twin = other;
    }
    if (twin == NULL) {
        GM_TRY(gm_job_sizes_lower(&job->recipe, &job->programs, &job->sizes, err));
    } else {
        job->sizes.memory[GM_TASK_GRADIENT] = twin->sizes.memory[GM_TASK_GRADIENT];
        job->sizes.memory[GM_TASK_EVALUATE] = twin->sizes.memory[GM_TASK_EVALUATE];
    }
    GM_TRY(survey(broker, job, twin, err));
    job->memory_lowered = true;
    return GM_OK;
}

/* Of outputs whose roots, beside an attestation, any worker can name in one message. */

static enum gm_status task_fit(struct gm_broker_job *job, const struct gm_recipe *recipe,
                               struct gm_task_id id, struct gm_error *err)
{
    const struct gm_recipe_programs programs =
        gm_diloco_is_inner(recipe) ? gm_diloco_inner_programs(&job->programs) : job->programs;
    const struct gm_program *program = gm_graph_program(recipe, &programs, id);
    uint32_t tensor_count = 0;
    for (uint32_t i = 0; i < program->input_count; i++)
        tensor_count += program->inputs[i].source == GM_SOURCE_TENSOR;
    tensor_count -= gm_graph_frozen_count(&job->recipe, id.kind);
    struct gm_hash *roots = gm_mem_new(tensor_count, sizeof *roots);
    struct gm_task task;
    struct gm_buf bytes;
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a task");
    enum gm_status status = gm_graph_task(recipe, &programs, id, roots, tensor_count, &task);
    gm_mem_free(roots);
    if (status != GM_OK)
        return gm_error_set(err, status, "the %s program does not fit the recipe",
                            gm_task_kind_name(id.kind));
    gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
    status = gm_task_encode(&task, &bytes);
    if (status == GM_OK)
        status = gm_task_check(&task, program, err);
    else
        (void)gm_error_set(err, status, "%s: a task with %u tensors does not fit a message",
                           gm_task_kind_name(id.kind), tensor_count);
    gm_task_fini(&task);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status class_fit(struct gm_broker_job *job, uint32_t number, struct gm_error *err)
{
    const bool trains = gm_length_class_trains(&job->recipe.classes[number - 1]);
    const uint8_t lengths[GM_LENGTHS_HEAD_BYTES + 1] = {[GM_LENGTHS_HEAD_BYTES] = (uint8_t)number};
    const struct gm_feed feed = {.shard_count = 1,
                                 .rollout_count = 1,
                                 .shard_class = trains ? number : 0,
                                 .lengths = lengths};
    const struct gm_recipe step = gm_feed_recipe(&job->recipe, &feed);
    return task_fit(job, &step,
                    (struct gm_task_id){.kind = trains ? GM_TASK_GRADIENT : GM_TASK_EVALUATE}, err);
}

/* One task of every program: what does not fit must be refused now, not in the middle of a job. */
static enum gm_status tasks_fit(struct gm_broker_job *job, struct gm_error *err)
{
    /* Even a job that is fed only prompts has the programs for rows. */
    const struct gm_feed feed = {.shard_count = job->recipe.shard_count, .rollout_count = 1};
    const struct gm_recipe step = gm_feed_recipe(gm_broker_segment_recipe(job), &feed),
                           *recipe = &step;
    bool seen[GM_RECIPE_FANIN + 1] = {false};
    if (recipe->given_count < recipe->state_count)
        GM_TRY(task_fit(job, recipe, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0}, err));
    GM_TRY(task_fit(job, recipe, (struct gm_task_id){GM_TASK_GRADIENT, 0, 0, 0}, err));
    if (recipe->second_first != 0)
        GM_TRY(task_fit(job, recipe,
                        (struct gm_task_id){GM_TASK_GRADIENT, 0, 0, recipe->second_first}, err));
    GM_TRY(task_fit(job, recipe, (struct gm_task_id){GM_TASK_UPDATE, 0, 0, 0}, err));
    if (gm_broker_is_diloco(job)) {
        GM_TRY(task_fit(job, recipe, (struct gm_task_id){GM_TASK_PACK, 0, 0, 0}, err));
        GM_TRY(task_fit(job, &job->recipe, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0}, err));
        GM_TRY(task_fit(job, &job->recipe, (struct gm_task_id){GM_TASK_UPDATE, 0, 0, 0}, err));
    }
    if (job->recipe.evaluate_every != 0 || job->recipe.fed)
        GM_TRY(task_fit(job, recipe, (struct gm_task_id){GM_TASK_EVALUATE, 0, 0, 0}, err));
    for (uint32_t number = 1; number <= recipe->class_count; number++)
        GM_TRY(class_fit(job, number, err));
    if (recipe->keys != NULL) {
        GM_TRY(task_fit(job, recipe, (struct gm_task_id){GM_TASK_GRADIENT, 0, 1, 0}, err));
        return task_fit(job, recipe, (struct gm_task_id){GM_TASK_REDUCE, 0, 1, 0}, err);
    }
    for (uint32_t level = 1; level <= gm_graph_levels(recipe); level++) {
        for (uint32_t i = 0; i < gm_graph_width(recipe, level); i++) {
            struct gm_task_id id = {GM_TASK_REDUCE, 0, level, i};
            uint32_t count = gm_graph_operands(recipe, id).count;
            if (count > 1 && !seen[count])
                GM_TRY(task_fit(job, recipe, id, err));
            seen[count] = true;
        }
    }
    return GM_OK;
}

/* A lookup that notes what it was asked for last. */
struct noting {
    const struct gm_blob_lookup *lookup;
    struct gm_hash *last;
};

static enum gm_status noting_bytes(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                   struct gm_error *err)
{
    const struct noting *noting = ctx;
    *noting->last = *name;
    return noting->lookup->bytes(noting->lookup->ctx, name, out, err);
}

static enum gm_status job_prepare(struct gm_broker_job *job, struct gm_error *err)
{
    if (gm_broker_sites_sort(job) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a job's sites");
    job->segments.inner = gm_diloco_inner(&job->recipe);
    GM_TRY(tasks_fit(job, err));
    job->whole_flops = gm_cost_job_flops(&job->recipe, &job->programs);
    GM_TRY(gm_job_sizes_make(&job->recipe, &job->programs, &job->sizes, err));
    return gm_job_programs_visit(&job->programs, needs_add, job, err);
}

enum gm_status gm_broker_job_read(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_hash *last, struct gm_error *err)
{
    struct noting noting = {&broker->config.blobs.lookup, last};
    const struct gm_blob_lookup lookup = {&noting, noting_bytes};
    struct gm_bytes bytes;
    GM_TRY(noting_bytes(&noting, &job->recipe_root, &bytes, err));
    enum gm_status status = gm_recipe_decode(bytes, &job->recipe, err);
    if (status == GM_OK) {
        if (job->twins)
            job->recipe.replicate_ppm = GM_PPM;
        status = gm_recipe_programs_load(&job->recipe, &lookup, &job->programs, err);
        job->loaded = status == GM_OK;
        if (status == GM_OK)
            status = job_prepare(job, err);
        if (status == GM_OK && job->state == GM_JOB_RUNNING)
            status = memory_lower(broker, job, err);
        if (status == GM_OK)
            return GM_OK;
        gm_recipe_programs_fini(&job->programs);
        gm_recipe_fini(&job->recipe);
    }
    gm_mem_free((void *)job->federation.sites);
    job->federation.sites = NULL;
    job->loaded = false;
    memset(&job->recipe, 0, sizeof job->recipe);
    return status;
}

enum gm_status gm_broker_job_open(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_error *err)
{
    struct gm_hash last;
    if (!job->loaded)
        GM_TRY(gm_broker_job_read(broker, job, &last, err));
    else if (job->programs.gradient == NULL)
        GM_TRY(gm_recipe_programs_load(&job->recipe, &broker->config.blobs.lookup, &job->programs,
                                       err));
    GM_TRY(gm_secagg_version_check(&job->recipe, err));
    if (!job->memory_lowered)
        GM_TRY(memory_lower(broker, job, err));
    return data_check(broker, &job->recipe, err);
}

void gm_broker_job_trim(const struct gm_broker *broker, struct gm_broker_job *job)
{
    if (job->state == GM_JOB_RUNNING || job->programs.gradient == NULL)
        return;
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (gm_broker_id_equal(&broker->leases[i]->job, &job->id))
            return;
    }
    gm_recipe_programs_fini(&job->programs);
}
