#include "training/trainer/result/provenance_files.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/input/lfs_pointer.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "training/data/files.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/file_hash.h"

enum { HEAD_BYTES = 256 };

/* clang-format off */
const char *const gm_subject_names[] = {
    "Modelfile", "adapter_config.json", "adapter_model.safetensors", "added_tokens.json",
    "base_config_overrides.json", "base_fingerprint.json", "base_quantization.json",
    "chat_template.jinja", "chat_template.json", "chat_template.original.jinja", "config.json",
    "generation_config.json", "missing_tower.json", "model.safetensors",
    "preprocessor_config.json", "processor_config.json", "prompt_defaults.json",
    "special_tokens_map.json", "tokenizer.json", "tokenizer.model", "tokenizer_config.json",
    "video_preprocessor_config.json", NULL};

/* Files that Gradmill never writes into a result, but that transformers, PEFT, vLLM or llama.cpp's
   converters would load. */
static const char *const foreign_patterns[] = {
    "*.safetensors", "*.index.json", "pytorch_model*", "adapter_model.bin", "consolidated*",
    "additional_chat_templates", "vocab.*", "merges.txt", "tekken.json", "tokenizer.*.json",
    "params.json", "*quant*_config.json", "modeling*.py", "configuration*.py", "tokenization*.py",
    "custom_generate", NULL};

/* Files that no loader reads: documents, pictures, logs, signatures, and the bookkeeping of
   Gradmill and of desktops. */
static const char *const inert_patterns[] = {
    "*.md", "*.txt", "LICENSE*", "NOTICE", "*.png", "*.jpg", "*.jpeg", "loss.svg", "*.jsonl",
    "*.csv", "*.log", "events.out.tfevents.*", "*.sig", "*.cbor", "provenance.json",
    "checkpoint.json", "job.json", "job.html", "run.json", "states.json", "submission.ended",
    "submitted-inputs.json", "submitted-job.json", ".gitattributes", ".gitignore", ".DS_Store",
    "Thumbs.db", ".gradmill-id", ".gradmill-written.json", NULL};
static const char *const installed_patterns[] = {"*requirements*", "CMakeLists.txt", NULL};
/* clang-format on */

/* Returns whether the name matches a pattern, ignoring case: on Windows and macOS, a loader that
   asks for config.json also gets Config.JSON. */
static bool name_matches_any(const char *const *patterns, const char *name)
{
    char folded_name[GM_PATH_MAX], folded_pattern[GM_PATH_MAX];
    assert(strlen(name) < GM_PATH_MAX); /* The name comes from a folder's listing. */
    gm_file_name_fold(name, folded_name);
    for (; *patterns != NULL; patterns++) {
        gm_file_name_fold(*patterns, folded_pattern);
        if (gm_pattern_matches(folded_pattern, folded_name) || gm_pattern_matches(*patterns, name))
            return true;
    }
    return false;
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

enum gm_status gm_subject_files_hash(const char *folder, const atomic_bool *cancelled, json_t *list,
                                     struct gm_error *err)
{
    for (const char *const *name = gm_subject_names; *name != NULL; name++) {
        if (gm_pretrained_has(folder, *name))
            GM_TRY(file_add(folder, *name, cancelled, list, err));
    }
    return GM_OK;
}

const char *gm_subject_file_digest(const json_t *list, const char *name)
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

bool gm_subject_list_is_valid(const json_t *list)
{
    size_t count = 0;
    for (const char *const *name = gm_subject_names; *name != NULL; name++) {
        const char *digest = gm_subject_file_digest(list, *name);
        count += digest != NULL && gm_hash_from_hex(&(struct gm_hash){{0}}, digest);
    }
    return count == json_array_size(list) &&
           (gm_subject_file_digest(list, "model.safetensors") != NULL ||
            gm_subject_file_digest(list, "adapter_model.safetensors") != NULL);
}

/* Reads the first bytes of a regular file, padded with zeros. Any other file gives only zeros. */
static void head_read(const char *folder, const char *name, char head[static HEAD_BYTES + 1])
{
    char *path = gm_path_join(folder, name);
    struct gm_source_file file;
    memset(head, 0, HEAD_BYTES + 1);
    if (path != NULL && gm_path_is_file(path) && gm_source_file_open(&file, path, NULL) == GM_OK) {
        if (gm_source_file_read(&file, head, gm_u64_min(file.size_bytes, HEAD_BYTES), NULL) !=
            GM_OK)
            memset(head, 0, HEAD_BYTES);
        gm_source_file_close(&file);
    }
    gm_mem_free(path);
}

/* Returns whether this is an AppleDouble file, in which macOS keeps another file's attributes in
   archives and on foreign disks. No loader accepts it: to safetensors, its first bytes announce a
   header of 2 TB. */
static bool is_apple_double(const char *folder, const char *name)
{
    char head[HEAD_BYTES + 1];
    head_read(folder, name, head);
    return strncmp(name, "._", 2) == 0 && memcmp(head, "\0\5\26\7\0\2\0\0", 8) == 0;
}

/* The file's first bytes are checked too, since llama.cpp and the operating system go by them
   rather than by its name. */
bool gm_file_is_harmless(const char *folder, const char *name)
{
    static const char *const beginnings[] = {"GGUF*", "#!*", "\177ELF*", NULL};
    char head[HEAD_BYTES + 1];
    head_read(folder, name, head);
    return is_apple_double(folder, name) ||
           (name_matches_any(inert_patterns, name) && !name_matches_any(installed_patterns, name) &&
            !name_matches_any(foreign_patterns, name) && !name_matches_any(beginnings, head));
}

/* Returns a hint for the message about a changed file if Git may have changed it, or else "". */
static const char *git_change_hint(const char *folder, const char *name)
{
    char head[HEAD_BYTES + 1];
    head_read(folder, name, head);
    if (strstr(head, GM_LFS_POINTER_START) == head)
        return "; it is a pointer of Git LFS, and `git lfs pull` fetches the file";
    return strstr(head, "\r\n") != NULL ? "; its lines end in CRLF, as after Git's core.autocrlf"
                                        : "";
}

static enum gm_status unlisted_files_check(const char *folder, const json_t *list,
                                           struct gm_error *err)
{
    enum gm_status status = GM_OK;
    struct gm_names names;
    GM_TRY(gm_error_reword(err, gm_dir_list(folder, &names, err), folder, "cannot open"));
    for (size_t i = 0; status == GM_OK && i < names.count; i++) {
        const char *name = names.names[i];
        if ((name_matches_any(gm_subject_names, name) ||
             name_matches_any(foreign_patterns, name)) &&
            gm_subject_file_digest(list, name) == NULL && !is_apple_double(folder, name))
            status = gm_error_set(
                err, GM_UNTRUSTED,
                "%s/%s: a loader may read it, and provenance.json does not list it", folder, name);
    }
    gm_names_fini(&names);
    return status;
}

enum gm_status gm_subject_files_verify(const char *folder, const json_t *list,
                                       const atomic_bool *cancelled, struct gm_error *err)
{
    GM_TRY(unlisted_files_check(folder, list, err));
    json_t *found = json_array();
    enum gm_status status = gm_subject_files_hash(folder, cancelled, found, err);
    for (const char *const *name = gm_subject_names; status == GM_OK && *name != NULL; name++) {
        const char *was = gm_subject_file_digest(list, *name),
                   *is = gm_subject_file_digest(found, *name);
        if (was != NULL && (is == NULL || strcmp(was, is) != 0))
            status = gm_error_set(err, GM_UNTRUSTED, "%s/%s: %s%s", folder, *name,
                                  is == NULL ? "is missing, but provenance.json lists it"
                                             : "does not have the digest in provenance.json",
                                  git_change_hint(folder, *name));
    }
    json_decref(found);
    return status;
}
