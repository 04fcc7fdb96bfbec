#include "training/job/recipe.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/job/recipe_check.h"
#include "training/job/secagg.h"

void gm_recipe_fini(struct gm_recipe *recipe)
{
    gm_mem_free(recipe->given);
    gm_mem_free(recipe->frozen);
    gm_mem_free(recipe->sites);
    gm_mem_free(recipe->keys);
    *recipe = (struct gm_recipe){0};
}

void gm_recipe_blobs(const struct gm_recipe *recipe,
                     void (*visit)(void *ctx, const struct gm_hash *name), void *ctx)
{
    static const struct gm_hash none;
    const struct gm_hash *files[] = {
        &recipe->config,         &recipe->init_program,   &recipe->gradient_program,
        &recipe->second_program, &recipe->update_program, &recipe->evaluate_program,
        &recipe->model};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (!gm_hash_equal(files[i], &none))
            visit(ctx, files[i]);
    }
    for (int i = 0; i <= GM_RECIPE_FANIN; i++) {
        if (!gm_hash_equal(&recipe->reduce_programs[i], &none))
            visit(ctx, &recipe->reduce_programs[i]);
    }
    for (int i = 0; i < GM_DILOCO_PROGRAMS && recipe->diloco.replicas != 0; i++)
        visit(ctx, &recipe->diloco.programs[i]);
    for (uint32_t i = 0; i < recipe->class_count; i++)
        visit(ctx, &recipe->classes[i].program);
    for (uint32_t i = 0; i < recipe->given_count; i++)
        visit(ctx, &recipe->given[i]);
    for (uint32_t i = 0; i < recipe->frozen_count; i++)
        visit(ctx, &recipe->frozen[i]);
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++) {
        if (gm_recipe_has_data(recipe))
            visit(ctx, &recipe->train[i].root);
        if (recipe->evaluate_every != 0)
            visit(ctx, &recipe->evaluate[i].root);
    }
}

/* Which arities the graph of this recipe has. */
static void arities_find(const struct gm_recipe *recipe, bool used[GM_RECIPE_FANIN + 1])
{
    memset(used, 0, (GM_RECIPE_FANIN + 1) * sizeof *used);
    for (uint32_t level = 1; recipe->keys == NULL && level <= gm_graph_levels(recipe); level++) {
        for (uint32_t i = 0; i < gm_graph_width(recipe, level); i++) {
            struct gm_task_id id = {GM_TASK_REDUCE, 0, level, i};
            used[gm_graph_operands(recipe, id).count] = true;
        }
    }
    /* A fed step may have any number of shards. */
    for (uint32_t k = 2; recipe->fed && k <= recipe->fanin && k <= recipe->shard_count; k++)
        used[k] = true;
    used[1] = false;
}

static enum gm_status program_load(const struct gm_blob_lookup *lookup, const struct gm_hash *name,
                                   const char *what, struct gm_program **out, struct gm_error *err)
{
    struct gm_bytes bytes;
    enum gm_status status = lookup->bytes(lookup->ctx, name, &bytes, err);
    if (status == GM_OK)
        status = gm_program_decode(bytes, out, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "the %s program", what);
}

static enum gm_status programs_load(const struct gm_recipe *recipe,
                                    const struct gm_blob_lookup *lookup,
                                    struct gm_recipe_programs *out, struct gm_error *err)
{
    static const struct gm_hash none = {{0}};
    bool used[GM_RECIPE_FANIN + 1];
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    arities_find(&inner, used);
    GM_TRY(program_load(lookup, &recipe->init_program, "init", &out->init, err));
    GM_TRY(program_load(lookup, &recipe->gradient_program, "gradient", &out->gradient, err));
    if (recipe->second_first != 0)
        GM_TRY(program_load(lookup, &recipe->second_program, "second gradient", &out->second, err));
    GM_TRY(program_load(lookup, &recipe->update_program, "update", &out->update, err));
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++) {
        if (used[k])
            GM_TRY(
                program_load(lookup, &recipe->reduce_programs[k], "reduce", &out->reduce[k], err));
    }
    for (int i = 0; i < GM_DILOCO_PROGRAMS && recipe->diloco.replicas != 0; i++)
        GM_TRY(program_load(lookup, &recipe->diloco.programs[i], "DiLoCo", &out->diloco[i], err));
    for (uint32_t i = 0; i < recipe->class_count; i++)
        GM_TRY(program_load(lookup, &recipe->classes[i].program, "length class's", &out->classes[i],
                            err));
    if (!gm_hash_equal(&recipe->evaluate_program, &none))
        GM_TRY(program_load(lookup, &recipe->evaluate_program, "evaluate", &out->evaluate, err));
    else if (recipe->evaluate_every != 0)
        return gm_error_set(err, GM_INVALID, "recipe: evaluations without a program for them");
    GM_TRY(gm_recipe_programs_check(recipe, out, err));
    return gm_secagg_programs(recipe, out, err);
}

enum gm_status gm_recipe_programs_load(const struct gm_recipe *recipe,
                                       const struct gm_blob_lookup *lookup,
                                       struct gm_recipe_programs *out, struct gm_error *err)
{
    *out = (struct gm_recipe_programs){0};
    enum gm_status status = programs_load(recipe, lookup, out, err);
    if (status != GM_OK)
        gm_recipe_programs_fini(out);
    return status;
}

void gm_recipe_programs_fini(struct gm_recipe_programs *programs)
{
    gm_program_free(programs->init);
    gm_program_free(programs->gradient);
    gm_program_free(programs->second);
    for (uint32_t k = 0; k <= GM_RECIPE_FANIN; k++)
        gm_program_free(programs->reduce[k]);
    gm_program_free(programs->update);
    gm_program_free(programs->evaluate);
    for (int part = 0; part <= GM_SECAGG_TAKE; part++)
        gm_program_free(programs->sum[part]);
    for (int i = 0; i < GM_DILOCO_PROGRAMS; i++)
        gm_program_free(programs->diloco[i]);
    for (int i = 0; i < GM_RECIPE_CLASSES_MAX; i++)
        gm_program_free(programs->classes[i]);
    *programs = (struct gm_recipe_programs){0};
}
