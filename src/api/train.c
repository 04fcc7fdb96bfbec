/* The library's functions for training, writing a job file and evaluating. */
#include "features/pool/train.h"
#include "api/eval_options.h"
#include "api/local_options.h"
#include "features/eval/calls.h"
#include "features/init/calls.h"
#include "features/sweep/local.h"
#include "features/train/dry_run.h"
#include "features/train/grad.h"
#include "features/train/train.h"

static enum gm_status train_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const char *job_path = *(const char **)ctx;
    if (job_path == NULL)
        return gm_error_set(err, GM_USAGE, "train needs a job file");
    if (gm_args_has(&call->args, "--ssh"))
        return gm_train_over_ssh(call, job_path, err);
    if (gm_args_has(&call->args, "--vouch"))
        return gm_error_set(err, GM_USAGE, "--vouch needs the hosts of --ssh");
    if (gm_args_has(&call->args, "--sweep"))
        return gm_sweep_run_locally(call, job_path, err);
    const struct gm_job_source job = gm_args_job(&call->args, job_path);
    return gm_args_has(&call->args, "--dry-run") ? gm_dry_run(call, &job, NULL, err)
                                                 : gm_train_locally(call, &job, err);
}

gradmill_status gradmill_train(gradmill_context *context, const char *job_file,
                               gradmill_options options)
{
    return gm_call_run(context, "train", gm_train_options, options, train_run, (void *)&job_file);
}

gradmill_status gradmill_grad(gradmill_context *context, const char *job_file,
                              gradmill_options options)
{
    return gm_call_run(context, "grad", gm_grad_options, options, gm_grad_run, (void *)&job_file);
}

const struct gm_option gm_init_options[] = {GM_INIT_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_init(gradmill_context *context, gradmill_broker *broker, const char *base,
                              const char *data, gradmill_options options)
{
    struct gm_init_operands operands = {.broker = broker, .base = base, .data = data};
    return gm_call_run(context, "init", gm_init_options, options, gm_init_run, &operands);
}

const struct gm_option gm_eval_options[] = {
    GM_EVAL_OPTIONS, GM_EVAL_TOOL_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_eval(gradmill_context *context, const char *model, const char *data,
                              gradmill_options options)
{
    struct gm_eval_operands operands = {.model = model, .data = data};
    return gm_call_run(context, "eval", gm_eval_options, options, gm_eval_run, &operands);
}
