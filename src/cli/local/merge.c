/* gradmill merge: merges a LoRA adapter and its base model into one model. */
#include <stdio.h>
#include <string.h>

#include "api/local_options.h"
#include "cli/call.h"
#include "cli/figure.h"
#include "cli/local/companion.h"
#include "cli/local/stoppable.h"
#include "cli/verb.h"
#include "foundations/base/file.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

/* Returns the folder for a suggested command, or a placeholder if the shell would split or expand
   it. */
static const char *shell_safe_folder(const char *folder)
{
    return strpbrk(folder, " \t\n\"'`$\\;&|<>()[]{}*?!#~") == NULL ? folder : "FOLDER";
}

static enum gm_status gguf_write(const char *folder, const char *name, const char *type,
                                 struct gm_error *err)
{
    char written[GM_PATH_MAX], *path = gm_path_join(folder, name);
    const char *words[] = {"gradmill-gguf", "--", path, type, NULL};
    if (path == NULL)
        return gm_error_no_memory(err);
    struct gm_error why;
    (void)gm_error_set(&why, GM_UNSUPPORTED, "a GGUF file needs the Python package");
    if (!gm_system_is_windows())
        gm_text_append(why.text, sizeof why.text,
                       ": run `pip install 'gradmill[gguf]'`, "
                       "and then `gradmill merge %s --gguf --gguf-type %s`",
                       shell_safe_folder(folder), type);
    const enum gm_status status = gm_companion_program_run(words, folder, written, &why);
    gm_mem_free(path);
    if (status == GM_CANCELLED)
        return gm_error_set(err, status,
                            "stopped; `gradmill merge %s --gguf --gguf-type %s` adds the GGUF file",
                            shell_safe_folder(folder), type);
    if (status != GM_OK)
        return gm_error_set(err, status, "%s", why.text);
    gm_plain_print(stdout, "gguf    %s\n", written);
    return GM_OK;
}

static enum gm_status merge_and_print(struct gm_cli_call *call)
{
    GM_TRY(gm_cli_call_stoppable(call, gradmill_merge));
    const gradmill_record *result = gradmill_context_result(call->context);
    const char *out = gm_args_value(call->args, "--out");
    const char *folder = out != NULL ? out : call->args->operands[0];
    gm_plain_print(stdout, "model   %s/model.safetensors\n", folder);
    gm_figure_print_losses(result);
    return gm_args_has(call->args, "--gguf")
               ? gguf_write(folder, gradmill_record_text(result, "gguf"),
                            gradmill_record_text(result, "gguf_type"), call->err)
               : GM_OK;
}

static enum gm_status merge_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, gm_merge_options, merge_and_print,
                           err);
}

const struct gm_verb gm_verb_merge = {
    .text = {.name = "merge",
             .usage = "ADAPTER --out DIR [options]",
             .summary = "merge a LoRA adapter into its base model",
             .details =
                 "ADAPTER is a folder that Gradmill or PEFT wrote; it is not changed. DIR "
                 "receives a full model with its tokenizer, which transformers loads and "
                 "llama.cpp converts. The weights are those that train --merge writes. One "
                 "tensor at a time is held in memory. Given a model that was fetched "
                 "without its vision tower, it adds the tower from the base.\n\n"
                 "--gguf adds a GGUF file of a Llama, Qwen 2 or Qwen 3, and a Modelfile that "
                 "names it. A whole model gets them in its own folder, without --out.",
             .options = gm_merge_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = merge_run,
};
