#include "training/trainer/result/result_modelfile.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text_view.h"
#include "foundations/text/chat_defaults.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/modelfile.h"
#include "training/model/adapter.h"
#include "training/trainer/result/file_hash.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_prompting.h"

enum { FILE_MAX = 16 << 20, CONTEXT_STEP_TOKENS = 4096, SAMPLE_TOKENS_MAX = 1 << 24 };

const char gm_modelfile_name[] = "Modelfile", gm_gguf_name[] = "model.gguf";

#define FIRST_LINE "# Gradmill replaces this file unless you remove this line.\n"

static const char *const heads[GM_MODELFILE_FORM_COUNT] = {
    [GM_MODELFILE_FIRST] = FIRST_LINE "FROM .\n",
    [GM_MODELFILE_FOLDER] =
        FIRST_LINE "# Only older versions of Ollama import this folder, and only some families.\n"
                   "# Run `gradmill merge THIS_FOLDER --gguf` first, to import a GGUF file.\n"
                   "FROM .\n",
    [GM_MODELFILE_GGUF] = FIRST_LINE "FROM ./model.gguf\n"};

/* ---- the Modelfile's text ---- */

/* Writes a context length that holds the longest sample twice, since Ollama silently truncates
   longer prompts. If the record does not describe the samples, they are taken to be as long as the
   job allowed. */
static void context_put(struct gm_buf *out, const struct gm_provenance *record)
{
    char line[64];
    const json_t *known = record->samples != NULL
                              ? json_object_get(record->samples, "tokens")
                              : json_object_get(json_object_get(record->job, "train"), "seq");
    json_int_t tokens = json_integer_value(known);
    if (tokens <= 0 || tokens > SAMPLE_TOKENS_MAX)
        tokens = CONTEXT_STEP_TOKENS;
    const json_int_t steps = (2 * tokens + CONTEXT_STEP_TOKENS - 1) / CONTEXT_STEP_TOKENS;
    (void)snprintf(line, sizeof line, "PARAMETER num_ctx %lld\n", steps * CONTEXT_STEP_TOKENS);
    gm_buf_text_append(out, line);
}

/* Adds to the model's chat template those prompt settings of the job that it lacks as defaults. */
static bool template_defaults_add(struct gm_model_files *model, const char *folder,
                                  const json_t *job)
{
    struct gm_buf text;
    json_t *defaults = gm_prompting_missing_defaults(folder, job);
    const struct gm_bytes source = gm_json_bytes(json_object_get(model->templates, "default"));
    bool done = !gm_chat_defaults_exist(defaults);
    gm_buf_init(&text, FILE_MAX);
    if (!done && gm_chat_defaults_wrap(model, source, defaults, &text, NULL) == GM_OK) {
        model->chat = NULL;
        /* The default template now includes it. */
        (void)json_object_del(model->templates, "tool_use");
        done = json_object_set_new(model->templates, "default",
                                   gm_json_from_bytes(gm_buf_view(&text))) == 0;
    }
    gm_buf_fini(&text);
    json_decref(defaults);
    return done;
}

static bool instructions_put(struct gm_buf *out, struct gm_model_files *model, const char *folder,
                             const struct gm_provenance *record, enum gm_modelfile_form form)
{
    if (form == GM_MODELFILE_FIRST)
        return gm_modelfile_write(model, out);
    const bool chats = json_object_get(model->templates, "default") != NULL;
    if (chats ? json_is_true(json_object_get(record->samples, "plain")) : form == GM_MODELFILE_GGUF)
        gm_modelfile_plain_write(model, out);
    else if (!chats || !template_defaults_add(model, folder, record->job) ||
             !gm_modelfile_write(model, out))
        return false;
    context_put(out, record);
    return true;
}

/* ---- the file ---- */

static bool modelfile_starts_with(const char *folder, const char *head)
{
    struct gm_buf text;
    char *path = gm_path_join(folder, gm_modelfile_name);
    gm_buf_init(&text, FILE_MAX);
    const bool begins = path != NULL && gm_file_read(path, &text, NULL) == GM_OK &&
                        text.size_bytes >= strlen(head) &&
                        memcmp(text.data, head, strlen(head)) == 0;
    gm_buf_fini(&text);
    gm_mem_free(path);
    return begins;
}

bool gm_result_modelfile_is_users(const char *folder)
{
    return gm_pretrained_has(folder, gm_modelfile_name) &&
           !modelfile_starts_with(folder, FIRST_LINE);
}

static enum gm_status file_write(const char *folder, const struct gm_provenance *record,
                                 enum gm_modelfile_form form, struct gm_error *err)
{
    struct gm_model_files model = {0};
    struct gm_buf text;
    char *path = gm_path_join(folder, gm_modelfile_name);
    if (path == NULL)
        return gm_error_no_memory(err);
    gm_buf_init(&text, FILE_MAX);
    gm_buf_text_append(&text, heads[form]);
    const bool made = gm_pretrained_has(folder, "model.safetensors") &&
                      !gm_pretrained_has(folder, gm_adapter_config_file) &&
                      gm_model_files_open(folder, &model, NULL) == GM_OK &&
                      instructions_put(&text, &model, folder, record, form) && text.status == GM_OK;
    const enum gm_status status = made ? gm_file_write(path, 0644, gm_buf_view(&text), err)
                                       : gm_result_file_remove(folder, gm_modelfile_name, err);
    gm_model_files_close(&model);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_result_modelfile_update(const char *folder, const struct gm_provenance *record,
                                          enum gm_modelfile_form form, struct gm_error *err)
{
    if (modelfile_starts_with(folder, heads[GM_MODELFILE_GGUF]))
        GM_TRY(gm_result_file_remove(folder, gm_gguf_name, err));
    return gm_result_modelfile_is_users(folder) ? GM_OK : file_write(folder, record, form, err);
}

enum gm_status gm_result_modelfile_remove(const char *folder, struct gm_warnings *kept,
                                          struct gm_error *err)
{
    const struct gm_provenance none = {.root = NULL};
    GM_TRY(gm_result_modelfile_update(folder, &none, GM_MODELFILE_FOLDER, err));
    if (gm_pretrained_has(folder, gm_gguf_name))
        gm_warn(kept, "%s/%s is not the new model", folder, gm_gguf_name);
    return GM_OK;
}

void gm_result_modelfile_gguf_check(const char *folder, struct gm_warnings *warnings)
{
    if (gm_result_modelfile_is_users(folder))
        gm_warn(warnings, "%s/%s is your own, and stays as it is; it needs the line FROM ./%s",
                folder, gm_modelfile_name, gm_gguf_name);
    else if (!modelfile_starts_with(folder, heads[GM_MODELFILE_GGUF]))
        gm_warn(warnings,
                "there is no Modelfile, because the chat template cannot be translated for Ollama; "
                "llama.cpp reads the one in the GGUF file with --jinja");
}

/* ---- the Modelfile's entry in the provenance record ---- */

/* Computes the Modelfile's SHA-256 in hex, or an empty string if the folder has none. */
static enum gm_status digest_find(const char *folder, char hex[static GM_HASH_HEX_SIZE],
                                  struct gm_error *err)
{
    struct gm_file_digest digest = {.sha256 = true};
    hex[0] = '\0';
    if (!gm_pretrained_has(folder, gm_modelfile_name))
        return GM_OK;
    char *path = gm_path_join(folder, gm_modelfile_name);
    const enum gm_status status =
        path != NULL ? gm_file_digest(path, &digest, err) : gm_error_no_memory(err);
    gm_mem_free(path);
    (void)gm_hash_hex(hex, &digest.hash);
    return status;
}

/* Updates only the Modelfile's digest in the record. Listing the whole folder again would vouch for
   any other file that has changed. */
static enum gm_status modelfile_digest_update(struct gm_provenance *record, const char *folder,
                                              struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    GM_TRY(digest_find(folder, hex, err));
    for (size_t i = json_array_size(record->files); i-- > 0;) {
        const json_t *name = json_object_get(json_array_get(record->files, i), "name");
        if (strcmp(json_string_value(name), gm_modelfile_name) == 0)
            (void)json_array_remove(record->files, i);
    }
    if (hex[0] != '\0' &&
        json_array_insert_new(
            record->files, 0,
            json_pack("{s:s, s:{s:s}}", "name", gm_modelfile_name, "digest", "sha256", hex)) != 0)
        return gm_error_no_memory(err);
    return gm_provenance_save(record->root, folder, gm_provenance_file, err);
}

enum gm_status gm_result_modelfile_use_gguf(const char *folder, struct gm_error *err)
{
    struct gm_provenance record = {.root = NULL};
    if (gm_result_modelfile_is_users(folder))
        return GM_OK;
    if (gm_pretrained_has(folder, gm_provenance_file))
        GM_TRY(gm_provenance_read(folder, &record, err));
    enum gm_status status = file_write(folder, &record, GM_MODELFILE_GGUF, err);
    if (status == GM_OK && record.root != NULL)
        status = modelfile_digest_update(&record, folder, err);
    gm_provenance_fini(&record);
    return status;
}

enum gm_status gm_result_modelfile_reproduce(const char *folder, const struct gm_provenance *record,
                                             struct gm_error *err)
{
    const char *listed = gm_subject_file_digest(record->files, gm_modelfile_name);
    char hex[GM_HASH_HEX_SIZE];
    for (int form = GM_MODELFILE_FORM_COUNT - 1; form >= 0; form--) {
        GM_TRY(file_write(folder, record, (enum gm_modelfile_form)form, err));
        GM_TRY(digest_find(folder, hex, err));
        if (strcmp(hex, listed != NULL ? listed : "") == 0)
            break;
    }
    return GM_OK;
}
