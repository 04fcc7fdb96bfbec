#include "training/job/secagg.h"

#include <stdio.h>

#include "training/job/graph.h"

struct gm_tensor_desc gm_secagg_shares_desc(uint32_t sites)
{
    const uint64_t dims[2] = {sites, gm_secagg_shares_bytes(sites) / sizeof(float)};
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, dims);
}

static struct gm_tensor_desc unmask_shares_desc(uint32_t sites)
{
    const uint64_t dims[2] = {gm_secagg_unmask_row_count(sites),
                              gm_secagg_unmask_row_bytes(sites) / sizeof(float)};
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, dims);
}

static gm_value zeros_node_add(struct gm_builder *builder, const struct gm_tensor_desc *desc)
{
    const uint64_t zero = gm_attr_from_f32(0);
    return gm_builder_node(builder, GM_OP_FILL, 0, NULL, &zero, desc->rank, desc->dims);
}

/* ---- inputs ---- */

static void site_input_add(struct gm_builder *builder, uint32_t site, const char *what,
                           const struct gm_tensor_desc *desc)
{
    char name[GM_PROGRAM_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%u.%.100s", site, what);
    (void)gm_builder_input(builder, GM_SOURCE_TENSOR, name, *desc);
}

static void gradient_inputs_copy(struct gm_builder *builder, const struct gm_program *gradient)
{
    for (uint32_t i = 0; i < gradient->input_count; i++) {
        const struct gm_input *input = &gradient->inputs[i];
        (void)gm_builder_input(builder, input->frozen ? GM_SOURCE_FROZEN : input->source,
                               input->name, input->desc);
    }
}

static void inputs_make(struct gm_builder *builder, const struct gm_program *gradient,
                        const struct gm_task_secagg *sum)
{
    const uint32_t sites = sum->count;
    const enum gm_secagg_part part = sum->part;
    const struct gm_tensor_desc shares = gm_secagg_shares_desc(sites);
    const struct gm_tensor_desc help = unmask_shares_desc(sites);
    for (uint32_t i = 0; i < sites && part != GM_SECAGG_MASK; i++) {
        site_input_add(builder, i, "shares", &shares);
        for (uint32_t j = GM_OUTPUT_COUNT; j < gradient->output_count && part == GM_SECAGG_TAKE;
             j++)
            site_input_add(builder, i, gradient->outputs[j].name,
                           gm_program_output_desc(gradient, j));
    }
    for (uint32_t i = 0; i < sites && part == GM_SECAGG_TAKE; i++)
        site_input_add(builder, i, "help", &help);
    if (part != GM_SECAGG_TAKE)
        gradient_inputs_copy(builder, gradient);
}

/* ---- outputs ---- */

static void outputs_make(struct gm_builder *builder, const struct gm_program *gradient,
                         const struct gm_task_secagg *sum)
{
    const uint32_t sites = sum->count;
    const enum gm_secagg_part part = sum->part;
    const uint64_t one[2] = {1, 1};
    const struct gm_tensor_desc single = gm_tensor_desc_make(GM_DTYPE_F32, 2, one);
    const struct gm_tensor_desc shares = gm_secagg_shares_desc(sites);
    const struct gm_tensor_desc help = unmask_shares_desc(sites);
    if (part == GM_SECAGG_HELP) {
        gm_builder_output(builder, "help", zeros_node_add(builder, &help));
        return;
    }
    /* Every loss operation outputs a number followed by a count, so a dummy MSE node supplies
       both. */
    const gm_value both[2] = {zeros_node_add(builder, &single), zeros_node_add(builder, &single)};
    const gm_value loss = gm_builder_node(builder, GM_OP_MSE, 2, both, NULL, 0, NULL);
    if (part == GM_SECAGG_MASK)
        gm_builder_output(builder, "shares", zeros_node_add(builder, &shares));
    else
        gm_builder_output(builder, "loss", loss);
    gm_builder_output(builder, "count", loss == GM_VALUE_NONE ? loss : loss + 1);
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < gradient->output_count; i++)
        gm_builder_output(builder, gradient->outputs[i].name,
                          zeros_node_add(builder, gm_program_output_desc(gradient, i)));
}

enum gm_status gm_secagg_program(const struct gm_program *gradient,
                                 const struct gm_task_secagg *sum, struct gm_program **out,
                                 struct gm_error *err)
{
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
    inputs_make(builder, gradient, sum);
    outputs_make(builder, gradient, sum);
    return gm_builder_finish(builder, out, err);
}

enum gm_status gm_secagg_version_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    if (recipe->keys == NULL || recipe->sum_version == GM_SECAGG_V2)
        return GM_OK;
    return gm_error_set(err, GM_REFUSED,
                        "it has version 1 of secure aggregation, in which a broker can unmask a "
                        "site; submit its job file again, which gives version 2");
}

enum gm_status gm_secagg_programs(const struct gm_recipe *recipe,
                                  struct gm_recipe_programs *programs, struct gm_error *err)
{
    for (int part = GM_SECAGG_MASK; part <= GM_SECAGG_TAKE && recipe->keys != NULL; part++) {
        const struct gm_task_secagg sum = {.part = (enum gm_secagg_part)part,
                                           .count = recipe->site_count};
        GM_TRY(gm_secagg_program(programs->gradient, &sum, &programs->sum[part], err));
    }
    return GM_OK;
}
