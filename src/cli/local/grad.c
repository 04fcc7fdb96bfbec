/* gradmill grad: the loss and the gradients of one batch, for comparison with other libraries. */
#include <stdio.h>

#include "cli/fields.h"
#include "cli/local/stoppable.h"
#include "cli/verb.h"
#include "features/train/grad.h"

static void result_print(const gradmill_record *result)
{
    static const char *const names[] = {"gradients", "weights", "batch"};
    (void)printf("loss       %.9g (mean of %llu)\n", gradmill_record_number(result, "loss"),
                 gm_field_count(result, "count"));
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const gradmill_record file = gm_field_record(result, names[i]);
        if (gradmill_record_text(&file, "file")[0] != '\0')
            (void)printf("%-9s  %s\n%-9s  blake3 %s\n", names[i],
                         gradmill_record_text(&file, "file"), "",
                         gradmill_record_text(&file, "blake3"));
    }
}

static enum gm_status grad_work(struct gm_cli_call *call)
{
    struct gm_stop stop;
    GM_TRY(gm_cli_stop_start(call, &stop));
    const gradmill_status status =
        gradmill_grad(call->context, call->args->operands[0], call->options);
    gm_stop_end(&stop);
    GM_TRY(gm_cli_status(call, status));
    if (gm_args_has(call->args, "--json"))
        gm_record_print(gradmill_context_result(call->context));
    else
        result_print(gradmill_context_result(call->context));
    return gm_stdout_flush(call->err);
}

static enum gm_status grad_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, gm_grad_options, grad_work, err);
}

static const struct gm_option grad_options[] = {
    GM_GRAD_OPTIONS,          {"--json", NULL, "print one JSON object", NULL},
    GM_DEVICE_OPTIONS,        GM_SET_OPTION,
    {NULL, NULL, NULL, NULL},
};

static const char grad_details[] =
    "The gradients are taken at the job's initial weights: those it names, or those its init_seed "
    "gives. FILE holds \"loss\" (1) and one tensor per weight, under the weight's name and in its "
    "shape: what loss.backward() leaves in PyTorch when the loss is the mean over all targets of "
    "the batch. All tensors are f32, including the token ids in the batch's file: integers below "
    "2^24 are exact.";

const struct gm_verb gm_verb_grad = {
    .text = {.name = "grad",
             .usage = "JOB --out FILE.safetensors [options]",
             .summary = "write the loss and gradients of one batch, for comparison",
             .details = grad_details,
             .options = grad_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = grad_run,
};
