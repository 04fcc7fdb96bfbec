/* gradmill merge: an adapter and its base as one model. */
#include <stdio.h>

#include "api/local/model.h"
#include "base/plain_text.h"
#include "cli/verb.h"
#include "train/result_files.h"

static enum gm_status adapter_merge(const char *adapter, const char *base, const char *out,
                                    bool half, struct gm_error *err)
{
    struct gm_pretrained model;
    GM_TRY(gm_pretrained_open(adapter, base, &model, err));
    if (model.other_base)
        gm_plain_print(stderr, "gradmill: warning: " GM_OTHER_BASE_WARNING "\n", model.folder);
    const enum gm_status status = gm_result_files_merge_to(&model, adapter, out, half, err);
    gm_pretrained_close(&model);
    return status;
}

static enum gm_status merge_run(const struct gm_args *args, struct gm_error *err)
{
    const char *adapter = args->operands[0], *base = gm_args_value(args, "--base"), *out;
    const bool half = gm_args_has(args, "--half");
    GM_TRY(gm_args_required(args, "--out", &out, err));
    GM_TRY(gm_result_files_lack_tower(adapter)
               ? gm_result_files_tower_add(adapter, base, out, half, err)
               : adapter_merge(adapter, base, out, half, err));
    GM_TRY(gm_model_card_derive(out, adapter, base, err));
    gm_plain_print(stdout, "model   %s/model.safetensors\n", out);
    return GM_OK;
}

static const struct gm_option merge_options[] = {
    {"--out", "DIR", "the folder for the merged model; it is created if needed", NULL},
    {"--base", "MODEL",
     "the base model, a folder or the name of a pulled model, instead of the one that the adapter "
     "names",
     NULL},
    {"--half", NULL, "write the weights as bfloat16: half the size, lower precision", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_merge = {
    .text = {.name = "merge",
             .usage = "ADAPTER --out DIR [options]",
             .summary = "merge a LoRA adapter into its base model",
             .details = "ADAPTER is a folder that Gradmill or PEFT wrote; it is not changed. DIR "
                        "receives a full model with its tokenizer, which transformers loads and "
                        "llama.cpp converts. The weights are those that train --merge writes. One "
                        "tensor at a time is held in memory. Given a model that was fetched "
                        "without its vision tower, it adds the tower from the base.",
             .options = merge_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = merge_run,
};
