#include "training/job/graph.h"

#include <assert.h>
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "kernels/num/philox.h"
#include "training/job/diloco.h"
#include "training/job/learning_rate.h"
#include "training/job/lengths.h"

const char *gm_task_kind_name(enum gm_task_kind kind)
{
    static const char *const names[] = {"?",      "init",     "gradient", "reduce",
                                        "update", "evaluate", "pack",     "apply"};
    return (size_t)kind < sizeof names / sizeof *names ? names[kind] : names[0];
}

bool gm_task_id_equal(struct gm_task_id a, struct gm_task_id b)
{
    return a.kind == b.kind && a.step == b.step && a.level == b.level && a.index == b.index;
}

uint32_t gm_graph_fanin(const struct gm_recipe *recipe)
{
    return recipe->keys != NULL ? recipe->shard_count : recipe->fanin;
}

uint32_t gm_graph_width(const struct gm_recipe *recipe, uint32_t level)
{
    uint32_t width = recipe->shard_count;
    for (uint32_t i = 0; i < level; i++)
        width = (width + gm_graph_fanin(recipe) - 1) / gm_graph_fanin(recipe);
    return width;
}

uint32_t gm_graph_levels(const struct gm_recipe *recipe)
{
    uint32_t levels = 0;
    while (gm_graph_width(recipe, levels) > recipe->update_fanin)
        levels++;
    return levels;
}

struct gm_graph_span gm_graph_operands(const struct gm_recipe *recipe, struct gm_task_id id)
{
    const uint32_t levels = gm_graph_levels(recipe);
    if (id.kind == GM_TASK_UPDATE)
        return (struct gm_graph_span){levels, 0, gm_graph_width(recipe, levels)};
    assert(id.kind == GM_TASK_REDUCE && id.level >= 1 && id.level <= levels);
    uint32_t below = gm_graph_width(recipe, id.level - 1);
    const uint32_t fanin = gm_graph_fanin(recipe);
    uint32_t first = id.index * fanin;
    assert(first < below);
    uint32_t count = below - first < fanin ? below - first : fanin;
    return (struct gm_graph_span){id.level - 1, first, count};
}

struct gm_task_id gm_graph_result(const struct gm_recipe *recipe, uint32_t step, uint32_t level,
                                  uint32_t index)
{
    while (level > 0) {
        struct gm_task_id reduce = {GM_TASK_REDUCE, step, level, index};
        struct gm_graph_span operands = gm_graph_operands(recipe, reduce);
        if (operands.count > 1)
            return reduce;
        level = operands.level;
        index = operands.first;
    }
    return (struct gm_task_id){GM_TASK_GRADIENT, step, 0, index};
}

/* What the task does for a sum of which nobody sees a part. */
static enum gm_secagg_part part_of(const struct gm_recipe *recipe, struct gm_task_id id)
{
    if (recipe->keys == NULL || (id.kind != GM_TASK_GRADIENT && id.kind != GM_TASK_REDUCE))
        return GM_SECAGG_NONE;
    if (id.kind == GM_TASK_REDUCE)
        return GM_SECAGG_TAKE;
    return id.level == 0 ? GM_SECAGG_MASK : GM_SECAGG_HELP;
}

static bool is_second(const struct gm_recipe *recipe, struct gm_task_id id)
{
    if (recipe->second_first == 0 || id.kind != GM_TASK_GRADIENT)
        return false;
    /* One device runs all shards of a replica, so they have one profile. */
    if (gm_diloco_is_inner(recipe))
        id = gm_diloco_run_at(&recipe->diloco, id.step).task;
    return id.index >= recipe->second_first;
}

static bool is_replica(const struct gm_recipe *recipe, struct gm_task_id id)
{
    return id.kind == GM_TASK_GRADIENT && gm_diloco_is_outer(recipe);
}

static uint32_t class_of(const struct gm_recipe *recipe, struct gm_task_id id)
{
    if (id.kind == GM_TASK_EVALUATE)
        return gm_lengths_class(&recipe->feed, id.index);
    return id.kind == GM_TASK_GRADIENT ? recipe->feed.shard_class : 0;
}

const struct gm_hash *gm_graph_program_name(const struct gm_recipe *recipe, struct gm_task_id id)
{
    if (class_of(recipe, id) != 0)
        return &recipe->classes[class_of(recipe, id) - 1].program;
    if (part_of(recipe, id) != GM_SECAGG_NONE)
        return &recipe->gradient_program; /* the others follow from it */
    switch (is_replica(recipe, id) ? GM_TASK_PACK : id.kind) {
    case GM_TASK_INIT:
        return &recipe->init_program;
    case GM_TASK_GRADIENT:
        return is_second(recipe, id) ? &recipe->second_program : &recipe->gradient_program;
    case GM_TASK_REDUCE:
        return &recipe->reduce_programs[gm_graph_operands(recipe, id).count];
    case GM_TASK_UPDATE:
        return &recipe->update_program;
    case GM_TASK_EVALUATE:
        return &recipe->evaluate_program;
    case GM_TASK_PACK:
        return &recipe->diloco.programs[GM_DILOCO_PACK];
    case GM_TASK_APPLY:
        return &recipe->diloco.programs[GM_DILOCO_APPLY];
    }
    assert(false);
    return NULL;
}

const struct gm_program *gm_graph_program(const struct gm_recipe *recipe,
                                          const struct gm_recipe_programs *programs,
                                          struct gm_task_id id)
{
    if (class_of(recipe, id) != 0)
        return programs->classes[class_of(recipe, id) - 1];
    if (part_of(recipe, id) != GM_SECAGG_NONE)
        return programs->sum[part_of(recipe, id)];
    switch (is_replica(recipe, id) ? GM_TASK_PACK : id.kind) {
    case GM_TASK_INIT:
        return programs->init;
    case GM_TASK_GRADIENT:
        return is_second(recipe, id) ? programs->second : programs->gradient;
    case GM_TASK_REDUCE:
        return programs->reduce[gm_graph_operands(recipe, id).count];
    case GM_TASK_UPDATE:
        return programs->update;
    case GM_TASK_EVALUATE:
        return programs->evaluate;
    case GM_TASK_PACK:
        return programs->diloco[GM_DILOCO_PACK];
    case GM_TASK_APPLY:
        return programs->diloco[GM_DILOCO_APPLY];
    }
    assert(false);
    return NULL;
}

enum gm_profile gm_graph_profile(const struct gm_recipe *recipe, enum gm_task_kind kind)
{
    const bool from_data = kind == GM_TASK_GRADIENT ||
                           (kind == GM_TASK_EVALUATE && recipe->site_count == 0) ||
                           (kind == GM_TASK_REDUCE && recipe->keys != NULL);
    return from_data ? recipe->profile : GM_PROFILE_EXACT;
}

enum gm_profile gm_graph_task_profile(const struct gm_recipe *recipe, struct gm_task_id id)
{
    return is_second(recipe, id) ? recipe->second_profile : gm_graph_profile(recipe, id.kind);
}

/* Under private/1 a program is run for one person at a time. */
static uint32_t iterations_of(const struct gm_recipe *recipe, enum gm_task_kind kind)
{
    const bool by_person =
        recipe->site_count > 0 &&
        (kind == GM_TASK_GRADIENT || (kind == GM_TASK_REDUCE && recipe->keys != NULL));
    return by_person ? recipe->samples_per_step / recipe->shard_count : 1;
}

static uint64_t replica_flops(const struct gm_recipe *recipe,
                              const struct gm_recipe_programs *programs, struct gm_task_id id)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs inner_programs = gm_diloco_inner_programs(programs);
    uint64_t flops;
    return gm_u64_mul(gm_graph_step_flops(&inner, &inner_programs),
                      gm_diloco_run_of(&recipe->diloco, id).count, &flops)
               ? flops
               : UINT64_MAX;
}

uint64_t gm_graph_flops(const struct gm_recipe *recipe, const struct gm_recipe_programs *programs,
                        struct gm_task_id id)
{
    if (is_replica(recipe, id))
        return replica_flops(recipe, programs, id);
    const enum gm_secagg_part part = part_of(recipe, id);
    uint64_t flops = gm_program_flops(
        part == GM_SECAGG_MASK ? programs->gradient : gm_graph_program(recipe, programs, id));
    if (part > GM_SECAGG_MASK)
        return flops;
    const bool local = id.kind == GM_TASK_GRADIENT && recipe->local.count > 0;
    const uint64_t runs =
        (uint64_t)iterations_of(recipe, id.kind) * (local ? recipe->local.count : 1);
    return gm_u64_mul(flops, runs, &flops) ? flops : UINT64_MAX;
}

uint64_t gm_graph_step_flops(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs)
{
    __extension__ unsigned __int128 flops = gm_program_flops(programs->gradient);
    flops = flops * recipe->shard_count + gm_program_flops(programs->update);
    for (uint32_t level = gm_graph_levels(recipe); level > 0; level--) {
        for (uint32_t i = 0; i < gm_graph_width(recipe, level); i++) {
            const struct gm_task_id id = {GM_TASK_REDUCE, 0, level, i};
            if (gm_graph_operands(recipe, id).count > 1)
                flops += gm_graph_flops(recipe, programs, id);
        }
    }
    return flops == 0 ? 1 : flops > UINT64_MAX ? UINT64_MAX : (uint64_t)flops;
}

uint32_t gm_graph_frozen_count(const struct gm_recipe *recipe, enum gm_task_kind kind)
{
    return kind == GM_TASK_GRADIENT || kind == GM_TASK_EVALUATE ? recipe->frozen_count : 0;
}

bool gm_graph_evaluates(const struct gm_recipe *recipe, uint32_t step)
{
    if (recipe->evaluate_every == 0)
        return false;
    return step % recipe->evaluate_every == 0 || step == recipe->step_count;
}

float gm_graph_learning_rate(const struct gm_program *update, uint32_t step)
{
    for (uint32_t i = 0; i < update->node_count; i++) {
        const uint64_t *attrs = update->nodes[i].attrs;
        if (update->nodes[i].op == GM_OP_LEARNING_RATE)
            return gm_learning_rate_at((uint32_t)attrs[0], gm_attr_to_f32(attrs[1]),
                                       gm_attr_to_f32(attrs[2]), (uint32_t)attrs[3],
                                       (uint32_t)attrs[4], step);
    }
    return NAN;
}

/* Every task has a seed of its own, so that whatever a program draws is drawn once. The initial
   weights' seed is the job's: it is what a person wrote into the job file. */
static uint64_t task_seed(const struct gm_recipe *recipe, struct gm_task_id id)
{
    if (id.kind == GM_TASK_INIT)
        return recipe->seed;
    /* The sites check that they all ran the same computation, and a program can read its seed. */
    if (recipe->keys != NULL && id.kind == GM_TASK_GRADIENT)
        id.level = id.index = 0;
    uint64_t purpose = (uint64_t)id.kind << 48 | (uint64_t)id.level << 32 | id.index;
    struct gm_philox words = gm_philox(recipe->seed, purpose, id.step);
    return (uint64_t)words.word[1] << 32 | words.word[0];
}

static struct gm_slice task_slice(const struct gm_recipe *recipe, struct gm_task_id id,
                                  size_t field)
{
    if (id.kind == GM_TASK_EVALUATE || id.kind == GM_TASK_UPDATE) {
        struct gm_slice slice = recipe->evaluate[field];
        slice.position += id.index * slice.count;
        return slice;
    }
    struct gm_slice slice =
        field < GM_RECIPE_DATA_FIELDS ? recipe->train[field] : recipe->token_weights;
    if (recipe->site_count > 0) {
        slice.root = recipe->sites[id.index];
        return slice;
    }
    if (class_of(recipe, id) != 0) { /* Its fields differ in size, so each has its own count. */
        slice.position = id.index * slice.count;
        return slice;
    }
    uint32_t per_shard = recipe->samples_per_step / recipe->shard_count;
    const uint64_t batch = (uint64_t)recipe->samples_per_step *
                           (gm_diloco_is_inner(recipe) ? recipe->diloco.replicas : 1);
    slice.position = id.step * batch + (uint64_t)id.index * per_shard;
    slice.count = per_shard;
    return slice;
}

/* A replica's tasks have the samples, seeds and step that they would have without DiLoCo. A fed job
   counts only the steps that train. */
static struct gm_task_id job_id(const struct gm_recipe *recipe, struct gm_task_id id)
{
    if (recipe->fed)
        id.step = recipe->feed.update_count;
    if (!gm_diloco_is_inner(recipe))
        return id;
    if (id.kind == GM_TASK_GRADIENT)
        id.index += gm_diloco_run_at(&recipe->diloco, id.step).task.index * recipe->shard_count;
    id.step = gm_diloco_job_step(recipe, id.step);
    return id;
}

static enum gm_status task_make(const struct gm_recipe *recipe,
                                const struct gm_recipe_programs *programs, struct gm_task_id id,
                                const struct gm_hash *tensors, size_t tensor_count,
                                struct gm_task *out)
{
    const struct gm_program *program = gm_graph_program(recipe, programs, id);
    const struct gm_task_id in_job = job_id(recipe, id);
    if (program == NULL || is_replica(recipe, id))
        return GM_INTERNAL;
    GM_TRY(gm_task_init(out, program->input_count));
    out->program = *gm_graph_program_name(recipe, id);
    out->seed = task_seed(recipe, in_job);
    out->step = in_job.step;
    out->iterations = iterations_of(recipe, id.kind);
    out->profile = gm_graph_task_profile(recipe, id);
    if (out->profile == GM_PROFILE_PRIVATE) {
        out->clip = recipe->clip;
        out->local = recipe->local;
        out->reader = recipe->texts ? recipe->config : (struct gm_hash){{0}};
    }

    const size_t all_count = tensor_count + gm_graph_frozen_count(recipe, id.kind);
    const size_t field_count = GM_RECIPE_DATA_FIELDS + (recipe->token_weights.samples_total != 0);
    size_t tensor = 0;
    size_t field = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        struct gm_task_input *input = &out->inputs[i];
        if (program->inputs[i].source == GM_SOURCE_TENSOR && tensor < all_count) {
            input->kind = GM_TASK_INPUT_TENSOR;
            input->root =
                tensor < tensor_count ? tensors[tensor] : recipe->frozen[tensor - tensor_count];
            tensor++;
        } else if (program->inputs[i].source == GM_SOURCE_DATA && field < field_count) {
            input->kind = GM_TASK_INPUT_SLICE;
            input->slice = task_slice(recipe, in_job, field++);
        } else if (program->inputs[i].source == GM_SOURCE_TENSOR ||
                   program->inputs[i].source == GM_SOURCE_DATA) {
            gm_task_fini(out);
            return GM_INTERNAL;
        }
    }
    if (tensor != all_count) {
        gm_task_fini(out);
        return GM_INTERNAL;
    }
    return GM_OK;
}

/* A site helps once in a round, so a job that is run again with one dataset replaced must not have
   the first job's rounds. */
static struct gm_hash round_of_sites(const struct gm_recipe *recipe, const struct gm_hash *round)
{
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, "gradmill 2026-12-26 secure aggregation round 2");
    gm_blake3_update(&hasher, round->bytes, GM_HASH_SIZE);
    gm_blake3_update(&hasher, recipe->sites, recipe->site_count * sizeof *recipe->sites);
    return gm_blake3_final(&hasher);
}

/* The round is called as the first site's task would be without it: `params` are the state's. */
static enum gm_status sum_fill(const struct gm_recipe *recipe,
                               const struct gm_recipe_programs *programs, struct gm_task_id id,
                               const struct gm_hash *params, struct gm_task_secagg *out)
{
    struct gm_task first;
    out->part = part_of(recipe, id);
    out->own = id.index;
    out->count = recipe->site_count;
    out->keys = gm_mem_new(out->count, sizeof *out->keys);
    if (out->keys == NULL)
        return GM_NO_MEMORY;
    memcpy(out->keys, recipe->keys, out->count * sizeof *out->keys);
    if (out->part == GM_SECAGG_TAKE)
        return GM_OK;
    GM_TRY(task_make(recipe, programs, (struct gm_task_id){GM_TASK_GRADIENT, id.step, 0, 0}, params,
                     recipe->param_count, &first));
    first.sum =
        (struct gm_task_secagg){.part = GM_SECAGG_MASK, .count = out->count, .keys = out->keys};
    const enum gm_status status = gm_task_round_hash(&first, &out->round);
    first.sum.keys = NULL; /* the other task's */
    gm_task_fini(&first);
    out->round = round_of_sites(recipe, &out->round);
    return status;
}

enum gm_status gm_graph_task(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs, struct gm_task_id id,
                             const struct gm_hash *tensors, size_t tensor_count,
                             struct gm_task *out)
{
    GM_TRY(task_make(recipe, programs, id, tensors, tensor_count, out));
    if (part_of(recipe, id) == GM_SECAGG_NONE)
        return GM_OK;
    const struct gm_hash *params = tensors + tensor_count - recipe->param_count;
    const enum gm_status status = sum_fill(recipe, programs, id, params, &out->sum);
    if (status != GM_OK)
        gm_task_fini(out);
    return status;
}
