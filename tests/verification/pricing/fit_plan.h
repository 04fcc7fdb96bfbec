/* Computes the memory plan for a row of pricing/fit.def, as the broker would for such a job. */
#ifndef GM_TESTS_PRICING_FIT_PLAN_H
#define GM_TESTS_PRICING_FIT_PLAN_H

#include "training/model/programs/train_programs.h"
#include "verification/pricing/fit.h"

static inline enum gm_status fit_plan(const struct gm_fit_row *row, enum gm_profile profile,
                                      struct gm_task_memory *out, struct gm_error *err)
{
    struct gm_model *model;
    struct gm_program *program;
    GM_TRY(gm_shape_model_new(&gm_shapes[row->shape], gm_lora_jobs[row->kind].base, &model, err));
    enum gm_status status = gm_train_grad_program(model, 1, row->context, &program, err);
    gm_model_free(model);
    GM_TRY(status);
    gm_program_profile_set(program, profile);
    status = gm_task_memory_estimate_plain(program, out, err);
    if (status == GM_OK)
        status = gm_task_memory_estimate_least(program, profile, out, err);
    gm_program_free(program);
    return status;
}

#endif
