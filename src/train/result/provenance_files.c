#include "train/result/provenance_files.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "model/pretrained.h"
#include "train/result/file_hash.h"

/* clang-format off */
const char *const gm_subject_names[] = {
    "Modelfile", "adapter_config.json", "adapter_model.safetensors", "added_tokens.json",
    "base_config_overrides.json", "base_fingerprint.json", "base_quantization.json",
    "chat_template.jinja", "chat_template.json", "chat_template.original.jinja", "config.json",
    "generation_config.json", "missing_tower.json", "model.safetensors",
    "preprocessor_config.json", "processor_config.json", "prompt_defaults.json",
    "special_tokens_map.json", "tokenizer.json", "tokenizer.model", "tokenizer_config.json",
    "video_preprocessor_config.json", NULL};

/* No result has such a file, but transformers, PEFT, vLLM or llama.cpp's converters look for it. */
static const char *const foreign_patterns[] = {
    "*.safetensors", "*.index.json", "pytorch_model*", "adapter_model.bin", "consolidated*",
    "additional_chat_templates", "vocab.*", "merges.txt", "tekken.json", "tokenizer.*.json",
    "params.json", "*quant*_config.json", NULL};
/* clang-format on */

static bool matches(const char *const *patterns, const char *name)
{
    while (*patterns != NULL && fnmatch(*patterns, name, 0) != 0)
        patterns++;
    return *patterns != NULL;
}

static enum gm_status file_add(const char *folder, const char *name, const atomic_bool *cancelled,
                               json_t *list, struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE], *path = gm_path_join(folder, name);
    struct gm_file_digest digest = {.sha256 = true, .cancelled = cancelled};
    const enum gm_status status = path != NULL ? gm_file_digest(path, &digest, err) : GM_OK;
    const bool added =
        path != NULL && status == GM_OK &&
        json_array_append_new(list, json_pack("{s:s, s:{s:s}}", "name", name, "digest", "sha256",
                                              gm_hash_hex(hex, &digest.hash))) == 0;
    gm_mem_free(path);
    GM_TRY(status);
    return added ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

enum gm_status gm_subject_list(const char *folder, const atomic_bool *cancelled, json_t *list,
                               struct gm_error *err)
{
    for (const char *const *name = gm_subject_names; *name != NULL; name++) {
        if (gm_pretrained_has(folder, *name))
            GM_TRY(file_add(folder, *name, cancelled, list, err));
    }
    return GM_OK;
}

const char *gm_subject_digest(const json_t *list, const char *name)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *listed, *digest;
        if (json_unpack(json_array_get(list, i), "{s:s, s:{s:s}}", "name", &listed, "digest",
                        "sha256", &digest) == 0 &&
            strcmp(listed, name) == 0)
            return digest;
    }
    return NULL;
}

bool gm_subject_is_valid(const json_t *list)
{
    size_t count = 0;
    for (const char *const *name = gm_subject_names; *name != NULL; name++) {
        const char *digest = gm_subject_digest(list, *name);
        count += digest != NULL && gm_hash_from_hex(&(struct gm_hash){{0}}, digest);
    }
    return count == json_array_size(list) &&
           (gm_subject_digest(list, "model.safetensors") != NULL ||
            gm_subject_digest(list, "adapter_model.safetensors") != NULL);
}

static enum gm_status additions_check(const char *folder, const json_t *list, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    DIR *dir = opendir(folder);
    if (dir == NULL)
        return gm_error_errno(err, errno, folder, "cannot open");
    for (const struct dirent *entry; status == GM_OK && (entry = readdir(dir)) != NULL;) {
        const char *name = entry->d_name;
        if ((matches(gm_subject_names, name) || matches(foreign_patterns, name)) &&
            gm_subject_digest(list, name) == NULL)
            status = gm_error_set(
                err, GM_UNTRUSTED,
                "%s/%s: a loader may read it, and provenance.json does not list it", folder, name);
    }
    (void)closedir(dir);
    return status;
}

enum gm_status gm_subject_check(const char *folder, const json_t *list,
                                const atomic_bool *cancelled, struct gm_error *err)
{
    GM_TRY(additions_check(folder, list, err));
    json_t *found = json_array();
    enum gm_status status = gm_subject_list(folder, cancelled, found, err);
    for (const char *const *name = gm_subject_names; status == GM_OK && *name != NULL; name++) {
        const char *was = gm_subject_digest(list, *name), *is = gm_subject_digest(found, *name);
        if (was != NULL && (is == NULL || strcmp(was, is) != 0))
            status = gm_error_set(err, GM_UNTRUSTED, "%s/%s: %s", folder, *name,
                                  is == NULL ? "is missing, but provenance.json lists it"
                                             : "does not have the digest in provenance.json");
    }
    json_decref(found);
    return status;
}
