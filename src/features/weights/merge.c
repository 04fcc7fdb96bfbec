/* gradmill_merge merges a LoRA adapter and its base into one model. With --gguf it also prepares
   the folder for a GGUF file, which the caller then has the Python package write. */
#include <math.h>

#include "features/call/version.h"
#include "features/train/outdir.h"
#include "features/train/value.h"
#include "features/weights/calls.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/families/exported.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_finish.h"
#include "training/trainer/result/result_job.h"
#include "training/trainer/result/result_modelfile.h"

/* Reads --gguf-type. The default is the model's own type, so that no weight is rounded unless the
   user asks. *out stays NULL without --gguf. */
static enum gm_status gguf_type_read(const struct gm_args *args, const char **out,
                                     struct gm_error *err)
{
    const char *type = gm_args_value(args, "--gguf-type");
    if (!gm_args_has(args, "--gguf"))
        return type == NULL ? GM_OK : gm_error_set(err, GM_USAGE, "--gguf-type needs --gguf");
    if (type != NULL && gm_text_word_find("f32 f16 bf16 q8_0", type) == NULL)
        return gm_error_set(err, GM_USAGE, "--gguf-type: \"%s\": expected f32, f16, bf16 or q8_0",
                            type);
    *out = type != NULL ? type : gm_args_has(args, "--half") ? "bf16" : "f32";
    return GM_OK;
}

static bool is_full_model(const char *folder)
{
    return gm_pretrained_has(folder, "config.json") &&
           gm_pretrained_has(folder, "model.safetensors") &&
           !gm_pretrained_has(folder, gm_adapter_config_file);
}

/* Chooses the output folder. A full model, unlike an adapter, has nothing to merge, so its GGUF
   file goes into its own folder. */
static enum gm_status output_folder_choose(const struct gm_args *args, struct gm_merge_order *order,
                                           bool *in_place, struct gm_error *err)
{
    const char *out = gm_args_value(args, "--out");
    *in_place = order->gguf && is_full_model(order->adapter) &&
                (out == NULL || !gm_result_files_lack_vision_tower(order->adapter));
    if (!*in_place)
        return gm_args_required(args, "--out", &order->out, err);
    order->out = order->adapter;
    if (order->half || order->base != NULL || (out != NULL && !gm_path_is_same(out, order->out)))
        return gm_error_set(err, GM_USAGE,
                            "%s holds a whole model, whose GGUF file goes into that folder; leave "
                            "out --out, --base and --half",
                            order->adapter);
    return GM_OK;
}

static enum gm_status pytorch_export_refuse(const char *model, struct gm_error *err)
{
    char *folder = gm_result_locate(model);
    const bool exported = folder != NULL && gm_exported_is_file(folder, "config.json");
    gm_mem_free(folder);
    if (exported)
        return gm_error_set(err, GM_USAGE,
                            "%s is an exported model: copy its weights into the PyTorch model with "
                            "load_into, and merge or save that",
                            model);
    return GM_OK;
}

static enum gm_status folder_make(struct gm_call *call, struct gm_merge_order *order,
                                  struct gm_result_notes *notes, struct gm_error *err)
{
    bool in_place;
    GM_TRY(pytorch_export_refuse(order->adapter, err));
    GM_TRY(output_folder_choose(&call->args, order, &in_place, err));
    GM_TRY(gm_outdir_claim(order->folder, order->out, err));
    if (order->gguf && !order->overwrite && gm_pretrained_has(order->out, gm_gguf_name))
        return gm_error_set(err, GM_EXISTS, "%s/%s: exists already; --overwrite replaces it",
                            order->out, gm_gguf_name);
    if (in_place)
        return gm_result_modelfile_use_gguf(order->out, err);
    char *folder = gm_result_locate(order->adapter);
    struct gm_merge_order located = *order;
    located.adapter = folder;
    const enum gm_status status =
        folder != NULL ? gm_result_merge(&located, notes, err) : gm_error_no_memory(err);
    gm_mem_free(folder);
    GM_TRY(status);
    /* Remove an old GGUF file now, or the Modelfile would point to an earlier model if the new file
       cannot be written. */
    return order->gguf ? gm_result_file_remove(order->out, gm_gguf_name, err) : GM_OK;
}

enum gm_status gm_merge_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    struct gm_result_folder folder = {.is_open = false};
    struct gm_merge_order order = {.adapter = *(const char **)ctx,
                                   .folder = &folder,
                                   .cancelled = call->cancelled,
                                   .base = gm_args_value(&call->args, "--base"),
                                   .release = gm_release,
                                   .half = gm_args_has(&call->args, "--half"),
                                   .gguf = gm_args_has(&call->args, "--gguf"),
                                   .overwrite = gm_args_has(&call->args, "--overwrite")};
    struct gm_result_notes notes = {.update_kept = NAN};
    const char *gguf_type = NULL;
    if (order.adapter == NULL)
        return gm_error_set(err, GM_USAGE, "merge needs the folder of an adapter");
    GM_TRY(gguf_type_read(&call->args, &gguf_type, err));
    GM_TRY(gm_result_folder_close(&folder, folder_make(call, &order, &notes, err), err));
    if (order.gguf)
        gm_result_modelfile_gguf_check(order.out, &notes.warnings);
    gm_call_warn(call, &notes.warnings);
    return gm_call_result(call,
                          json_pack("{s:o, s:s, s:o, s:s*, s:s*}", "path", gm_value_text(order.out),
                                    "weights", "model.safetensors", "update_kept",
                                    gm_value_number(notes.update_kept), "gguf",
                                    order.gguf ? gm_gguf_name : NULL, "gguf_type", gguf_type),
                          err);
}
