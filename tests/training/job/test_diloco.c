/* Tests the numbering of a DiLoCo job's inner steps, and the validation of its recipe. */
#include <string.h>

#include "gm_test.h"
#include "training/job/diloco.h"

static struct gm_recipe recipe_make(uint32_t replicas, uint32_t inner_steps, uint32_t steps)
{
    const uint64_t bytes = 1000;
    struct gm_recipe recipe = {.name = "rounds",
                               .shard_count = replicas,
                               .fanin = 8,
                               .update_fanin = replicas,
                               .samples_per_step = 6 * replicas * inner_steps,
                               .param_count = 2,
                               .state_count = 6 + GM_DILOCO_UPDATES_KEPT,
                               .evaluate_every = 1,
                               .checkpoint_every = 1,
                               .tokens_per_sample = 8,
                               .diloco = {.replicas = replicas,
                                          .inner_steps = inner_steps,
                                          .step_count = steps,
                                          .shard_count = 3,
                                          .update_fanin = 4,
                                          .state_count = 6 + GM_DILOCO_COUNTERS}};
    recipe.step_count = gm_diloco_rounds(&recipe.diloco);
    memset(recipe.diloco.programs, 3, sizeof recipe.diloco.programs);
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
        recipe.train[i] = recipe.evaluate[i] =
            (struct gm_slice){.kind = i == 0 ? GM_SLICE_TOKENS_X : GM_SLICE_TOKENS_Y,
                              .desc = gm_tensor_desc_make(GM_DTYPE_U8, 1, &bytes),
                              .seq = 8,
                              .samples_total = 10,
                              .count = 2};
    return recipe;
}

/* Checks that the task's inner steps begin at `*next` and that each maps back to the task. Advances
   `*next` past them. */
static void inner_steps_check(const struct gm_recipe *inner, struct gm_task_id task, uint32_t *next)
{
    const struct gm_diloco *diloco = &inner->diloco;
    const struct gm_diloco_run run = gm_diloco_run_of(diloco, task);
    const uint32_t before = gm_diloco_steps_after(diloco, task.step);
    cr_assert_eq(run.first, *next);
    cr_assert_eq(run.count, task.kind == GM_TASK_EVALUATE
                                ? 1
                                : gm_diloco_steps_after(diloco, task.step + 1) - before);
    for (uint32_t i = 0; i < run.count; i++, (*next)++) {
        cr_assert(gm_task_id_equal(gm_diloco_run_at(diloco, *next).task, task));
        cr_assert_eq(gm_diloco_job_step(inner, *next), before + i);
    }
}

Test(diloco, every_inner_step_belongs_to_one_task)
{
    for (uint32_t shape = 0; shape < 3 * 5 * 12; shape++) {
        const uint32_t replicas = 2 + shape % 3, inner_steps = 1 + shape / 3 % 5;
        const struct gm_recipe recipe = recipe_make(replicas, inner_steps, 1 + shape / 15);
        const struct gm_recipe inner = gm_diloco_inner(&recipe);
        uint32_t next = 0;
        for (uint32_t i = 0; i < recipe.step_count * replicas; i++)
            inner_steps_check(&inner,
                              (struct gm_task_id){GM_TASK_GRADIENT, i / replicas, 0, i % replicas},
                              &next);
        cr_assert_eq(next, replicas * recipe.diloco.step_count);
        for (uint32_t step = 0; step <= recipe.step_count; step++)
            inner_steps_check(&inner, (struct gm_task_id){GM_TASK_EVALUATE, step, 0, 0}, &next);
        cr_assert_eq(next, inner.step_count);
        cr_assert_eq(inner.samples_per_step, 6);
    }
}

Test(diloco, a_replica_has_one_tensor_profile)
{
    struct gm_recipe recipe = recipe_make(4, 5, 12);
    recipe.profile = GM_PROFILE_TENSOR24;
    recipe.second_profile = GM_PROFILE_TENSOR25;
    recipe.second_first = 3;
    cr_assert_eq(gm_recipe_check(&recipe, NULL), GM_OK);
    const struct gm_recipe inner = gm_diloco_inner(&recipe);
    for (uint32_t i = 0; i < 4 * 12 * 3; i++) {
        const struct gm_task_id shard = {GM_TASK_GRADIENT, i / 3, 0, i % 3};
        const struct gm_task_id replica = gm_diloco_run_at(&recipe.diloco, shard.step).task;
        cr_assert_eq(gm_graph_task_profile(&inner, shard),
                     replica.index == 3 ? GM_PROFILE_TENSOR25 : GM_PROFILE_TENSOR24);
    }
}

static enum gm_status round_trip(const struct gm_recipe *recipe, struct gm_diloco *out,
                                 struct gm_error *err)
{
    struct gm_recipe back;
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_RECIPE_ENCODED_MAX);
    cr_assert_eq(gm_recipe_encode(recipe, &bytes), GM_OK);
    const enum gm_status status = gm_recipe_decode(gm_buf_view(&bytes), &back, err);
    *out = back.diloco;
    gm_recipe_fini(&back);
    gm_buf_fini(&bytes);
    return status;
}

Test(diloco, the_recipe_keeps_its_numbers_and_programs)
{
    const struct gm_recipe recipe = recipe_make(64, 30, 100);
    struct gm_diloco back;
    struct gm_error err;
    cr_assert_eq(round_trip(&recipe, &back, &err), GM_OK, "%s", err.text);
    cr_assert_arr_eq(&back, &recipe.diloco, offsetof(struct gm_diloco, inner));
}

Test(diloco, numbers_that_do_not_fit_are_refused)
{
    static const struct {
        size_t at;
        uint32_t value;
        const char *word;
    } cases[] = {
        {offsetof(struct gm_recipe, diloco.replicas), 4, "replicas"},
        {offsetof(struct gm_recipe, update_fanin), 4, "all at once"},
        {offsetof(struct gm_recipe, diloco.inner_steps), 0, "at least 1"},
        {offsetof(struct gm_recipe, diloco.inner_steps), 16385, "inner steps"},
        {offsetof(struct gm_recipe, diloco.step_count), 121, "rounds"},
        {offsetof(struct gm_recipe, diloco.shard_count), 4, "samples per step"},
        {offsetof(struct gm_recipe, diloco.shard_count), 1025, "1024 shards"},
        {offsetof(struct gm_recipe, diloco.update_fanin), 9, "fan-in"},
        {offsetof(struct gm_recipe, diloco.state_count), 3, "tensors"},
        {offsetof(struct gm_recipe, state_count), 5, "tensors"},
        {offsetof(struct gm_recipe, samples_per_step), 8, "divided"},
        {offsetof(struct gm_recipe, profile), GM_PROFILE_FAST, "exact profile"},
    };
    struct gm_diloco back;
    struct gm_error err;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_recipe recipe = recipe_make(8, 30, 100);
        memcpy((char *)&recipe + cases[i].at, &cases[i].value, sizeof cases[i].value);
        cr_assert_eq(round_trip(&recipe, &back, &err), GM_INVALID, "case %zu", i);
        cr_assert_not_null(strstr(err.text, cases[i].word), "case %zu: %s", i, err.text);
    }
    const struct gm_recipe endless = recipe_make(64, 30, 1u << 25);
    cr_assert_eq(round_trip(&endless, &back, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "too many steps"), "%s", err.text);
}
