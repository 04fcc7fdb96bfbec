/* Downloads a model from the Hub: lists its files, fetches them, and then writes its ref. */
#include <stdio.h>
#include <string.h>

#include <assert.h>
#include <jansson.h>
#include <stdlib.h>

#include "foundations/base/file.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/retry.h"
#include "foundations/hub/cache.h"
#include "foundations/hub/http.h"
#include "foundations/hub/hub.h"
#include "foundations/hub/part.h"

enum {
    FILES_MAX = 1024,
    INDEX_BYTES_MAX = 64 << 20,
    UNSIZED_BYTES_MAX = 64 << 20,
    PATH_SIZE = 8 * GM_HUB_WORD_SIZE, /* Fits a model's name, an escaped revision and a file. */
    WAIT_MS = 200,
};

static const char CONFIG[] = "config.json";
static const char WEIGHTS[] = "model.safetensors";
static const char INDEX[] = "model.safetensors.index.json";
static const char ADAPTER_CONFIG[] = "adapter_config.json";
static const char ADAPTER_WEIGHTS[] = "adapter_model.safetensors";
static const char TOKENIZER[] = "tokenizer.json";
static const char RECORD[] = "provenance.json";
/* The optional files that are fetched if the model has them. */
static const char *const EXTRAS[] = {
    "generation_config.json",
    TOKENIZER,
    "tokenizer.model",
    "tokenizer_config.json",
    "special_tokens_map.json",
    "added_tokens.json",
    "chat_template.jinja",
    "chat_template.json",
    "preprocessor_config.json",
    "processor_config.json",
    "video_preprocessor_config.json",
    "LICENSE",
    "LICENSE.txt",
    "LICENSE.md",
    "NOTICE",
    "README.md", /* It names the model's license. */
};

struct file {
    char name[GM_HUB_WORD_SIZE];
    char hash[GM_HUB_WORD_SIZE];
    uint64_t size_bytes;
};

struct pull {
    const char *name;
    const struct gm_hub_watch *watch;
    const struct gm_hub_source *source; /* NULL for a user's download of the whole model. */
    const char *file;                   /* With `source`, the file to get; NULL for the weights. */
    struct gm_hub_http http;
    char *model;                     /* The model's folder in the cache. */
    char revision[GM_HUB_WORD_SIZE]; /* The requested revision, later resolved to a commit. */
    char *blobs;
    char *snapshot;
    bool counting; /* The caller has been told the total size, so progress is reported. */
    uint32_t file_count;
    struct file files[FILES_MAX];
};

/* ---- listing the model's files ---- */

static void file_path(const struct pull *pull, const char *file, char out[PATH_SIZE])
{
    size_t at = (size_t)snprintf(out, PATH_SIZE, "/%s/resolve/", pull->name);
    for (const char *c = pull->revision; *c != '\0'; c++)
        at += (size_t)snprintf(out + at, PATH_SIZE - at, *c == '/' ? "%%2F" : "%c", *c);
    (void)snprintf(out + at, PATH_SIZE - at, "/%s", file);
}

static enum gm_status http_error_explain(const struct pull *pull, uint32_t code, const char *file,
                                         struct gm_error *err)
{
    const char *endpoint = pull->http.endpoint;
    if (code == 404)
        return gm_error_set(err, GM_NOT_FOUND, "%s has no %s with a %s in revision %s%s", endpoint,
                            pull->name, file, pull->revision,
                            gm_hub_short_commit_hint(pull->revision));
    if ((code == 401 || code == 403) && pull->source != NULL)
        return gm_error_set(err, GM_REFUSED, "%s/%s is gated or private (HTTP %u)", endpoint,
                            pull->name, code);
    if (code == 401 || code == 403)
        return gm_error_set(err, GM_REFUSED,
                            "%s/%s: no access (HTTP %u): there is no such model, or it is private, "
                            "or its terms are to be accepted there first; then log in to that "
                            "account with `hf auth login`, or put its token into HF_TOKEN",
                            endpoint, pull->name, code);
    return gm_error_set(err, GM_PEER, "%s/%s: HTTP %u for %s", endpoint, pull->name, code, file);
}

static enum gm_status size_count(void *ctx, uint64_t offset, const void *data, size_t size_bytes,
                                 struct gm_error *err)
{
    uint64_t *total_bytes = ctx;
    (void)data;
    *total_bytes = offset + size_bytes;
    return *total_bytes <= UNSIZED_BYTES_MAX
               ? GM_OK
               : gm_error_set(err, GM_PEER, "the hub does not say how long a large file is");
}

static const struct file *listed_file_find(const struct pull *pull, const char *name)
{
    for (uint32_t i = 0; i < pull->file_count; i++) {
        if (strcmp(pull->files[i].name, name) == 0)
            return &pull->files[i];
    }
    return NULL;
}

/* Adds a file to the list, with its hash and size. Returns GM_NOT_FOUND if the Hub lacks it. */
static enum gm_status file_find(struct pull *pull, const char *name, struct gm_error *err)
{
    char path[PATH_SIZE];
    struct gm_hub_answer answer;
    struct file *file = &pull->files[pull->file_count];
    if (listed_file_find(pull, name) != NULL)
        return GM_OK;
    if (pull->file_count == FILES_MAX)
        return gm_error_set(err, GM_UNSUPPORTED, "%s: more than %d files", pull->name, FILES_MAX);
    file_path(pull, name, path);
    GM_TRY(gm_hub_http_head(&pull->http, path, &answer, err));
    if (answer.code != 200 && answer.code / 100 != 3)
        return http_error_explain(pull, answer.code, name, err);
    if (!gm_hub_is_hash(answer.hash) || !gm_hub_is_file_name(answer.revision))
        return gm_error_set(
            err, GM_PEER,
            "%s answers, but not like a model hub: is there a proxy or a login page in between?",
            pull->http.endpoint);
    if (gm_hub_is_commit(pull->revision) && strcmp(answer.revision, pull->revision) != 0)
        return gm_error_set(err, GM_PEER, "%s was asked for commit %s of %s and answers with %s",
                            pull->http.endpoint, pull->revision, pull->name, answer.revision);
    /* Some proxies drop Content-Length. The git hash needs it first, so count the bytes. */
    if (!answer.sized)
        GM_TRY(gm_hub_http_get(&pull->http, path, 0, size_count, &answer.size_bytes, err));
    memcpy(pull->revision, answer.revision, sizeof pull->revision);
    (void)snprintf(file->name, sizeof file->name, "%s", name);
    memcpy(file->hash, answer.hash, sizeof file->hash);
    file->size_bytes = answer.size_bytes;
    pull->file_count++;
    return GM_OK;
}

/* ---- downloading a file ---- */

struct fetch {
    struct pull *pull;
    struct gm_hub_part part;
    uint64_t told_bytes;
};

static void download_progress_report(struct fetch *fetch)
{
    const struct gm_hub_watch *watch = fetch->pull->watch;
    if (!fetch->pull->counting || watch->moved == NULL ||
        fetch->part.done_bytes <= fetch->told_bytes)
        return;
    watch->moved(watch->ctx, fetch->part.done_bytes - fetch->told_bytes);
    fetch->told_bytes = fetch->part.done_bytes;
}

static enum gm_status body_write(void *ctx, uint64_t offset, const void *data, size_t size_bytes,
                                 struct gm_error *err)
{
    struct fetch *fetch = ctx;
    GM_TRY(gm_hub_part_write(&fetch->part, offset, data, size_bytes, err));
    download_progress_report(fetch);
    return GM_OK;
}

/* Opens the partial file. While another process is fetching it, waits and reports its progress. */
static enum gm_status partial_file_wait_and_open(struct fetch *fetch, const char *blob,
                                                 const struct file *file, struct gm_error *err)
{
    const struct gm_hub_watch *watch = fetch->pull->watch;
    for (;;) {
        enum gm_status status =
            gm_hub_part_open(&fetch->part, blob, file->hash, file->size_bytes, err);
        download_progress_report(fetch);
        if (status != GM_BUSY)
            return status;
        if (watch->stopped(watch->ctx))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(WAIT_MS);
    }
}

/* Downloads a file. If a resumed download fails its hash, it is fetched again from the start. */
static enum gm_status blob_fetch(struct pull *pull, const char *blob, const struct file *file,
                                 struct gm_error *err)
{
    char path[PATH_SIZE];
    struct fetch fetch = {.pull = pull};
    enum gm_status status;
    uint64_t found_bytes;
    file_path(pull, file->name, path);
    do {
        status = partial_file_wait_and_open(&fetch, blob, file, err);
        if (status != GM_OK)
            return status == GM_EXISTS ? GM_OK : status;
        found_bytes = fetch.part.done_bytes;
        if (found_bytes < file->size_bytes)
            status = gm_hub_http_get(&pull->http, path, found_bytes, body_write, &fetch, err);
        if (status == GM_OK)
            status = gm_hub_part_commit(&fetch.part, blob, err);
        gm_hub_part_close(&fetch.part);
    } while (status == GM_UNTRUSTED && found_bytes > 0);
    return status;
}

static enum gm_status file_fetch_and_link(struct pull *pull, const struct file *file,
                                          const char *blob, const char *link, struct gm_error *err)
{
    char target[GM_HUB_WORD_SIZE + 16];
    if (gm_path_exists(link))
        return GM_OK;
    const bool is_new = !gm_path_exists(blob);
    if (is_new)
        GM_TRY(blob_fetch(pull, blob, file, err));
    (void)snprintf(target, sizeof target, "../../blobs/%s", file->hash);
    struct gm_error why;
    const enum gm_status status = gm_path_symlink_or_link(target, link, &why);
    /* Without links, as on exFAT, a new blob is moved into the snapshot, as huggingface_hub does.
       An older blob stays, since other revisions may refer to it. */
    if (status == GM_OK || status == GM_EXISTS ||
        (is_new && gm_path_rename(blob, link, NULL) == GM_OK))
        return GM_OK;
    if (err != NULL)
        *err = why;
    return status;
}

static enum gm_status file_get(struct pull *pull, const struct file *file, struct gm_error *err)
{
    enum gm_status status;
    char *blob = gm_path_join(pull->blobs, file->hash);
    char *link = gm_path_join(pull->snapshot, file->name);
    if (blob != NULL && link != NULL)
        status = file_fetch_and_link(pull, file, blob, link, err);
    else
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(blob);
    gm_mem_free(link);
    return status;
}

/* ---- downloading a whole model ---- */

static enum gm_status shard_find(struct pull *pull, const char *name, struct gm_error *err)
{
    if (name == NULL || !gm_hub_is_file_name(name) || strlen(name) >= GM_HUB_WORD_SIZE)
        return gm_error_set(err, GM_INVALID, "%s: %s names a file that cannot be one of the model",
                            pull->name, INDEX);
    return file_find(pull, name, err);
}

/* Lists the weight shards from the safetensors index, which maps each tensor to its file. */
static enum gm_status shards_find(struct pull *pull, struct gm_error *err)
{
    struct gm_buf text;
    const char *tensor;
    json_t *file;
    char *path = gm_path_join(pull->snapshot, INDEX);
    gm_buf_init(&text, INDEX_BYTES_MAX);
    enum gm_status status = path != NULL ? gm_file_read(path, &text, err)
                                         : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK) {
        json_t *index;
        int line;
        status = gm_json_decode(gm_buf_view(&text), 0, GM_JSON_MEMORY_SMALL, &index, &line, err);
        json_t *map = json_object_get(index, "weight_map");
        if (status != GM_OK)
            (void)gm_error_at(err, status, "%s:%d", path, line);
        else if (!json_is_object(map))
            status = gm_error_set(err, GM_INVALID, "%s: has no weight_map", path);
        json_object_foreach(map, tensor, file)
        {
            if (status == GM_OK)
                status = shard_find(pull, json_string_value(file), err);
        }
        json_decref(index);
    }
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

static enum gm_status weights_find(struct pull *pull, struct gm_error *err)
{
    enum gm_status status = file_find(pull, WEIGHTS, err);
    if (status != GM_NOT_FOUND)
        return status;
    status = file_find(pull, INDEX, err);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, GM_UNSUPPORTED, "%s has no weights in safetensors", pull->name);
    GM_TRY(status);
    const struct file *index = &pull->files[pull->file_count - 1];
    if (index->size_bytes > INDEX_BYTES_MAX)
        return gm_error_set(err, GM_LIMIT, "%s: %s is too long", pull->name, INDEX);
    GM_TRY(file_get(pull, index, err));
    return shards_find(pull, err);
}

/* Fetches a listed file ahead of the others, and passes its path to `check`. */
static enum gm_status file_check(struct pull *pull, const char *name,
                                 enum gm_status (*check)(void *, const char *, struct gm_error *),
                                 struct gm_error *err)
{
    const struct file *file = listed_file_find(pull, name);
    if (file == NULL || check == NULL)
        return GM_OK;
    GM_TRY(file_get(pull, file, err));
    char *path = gm_path_join(pull->snapshot, name);
    const enum gm_status status = path != NULL
                                      ? check(pull->watch->ctx, path, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(path);
    return status;
}

static enum gm_status folders_make(struct pull *pull, struct gm_error *err)
{
    char below[GM_HUB_WORD_SIZE + 16];
    (void)snprintf(below, sizeof below, "snapshots/%s", pull->revision);
    pull->blobs = gm_path_join(pull->model, "blobs");
    pull->snapshot = gm_path_join(pull->model, below);
    if (pull->blobs == NULL || pull->snapshot == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(gm_dir_make(pull->blobs, 0755, err));
    return gm_dir_make(pull->snapshot, 0755, err);
}

static enum gm_status optional_file_find(struct pull *pull, const char *name, struct gm_error *err)
{
    const enum gm_status status = file_find(pull, name, err);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

/* Lists the optional files, including those that a provenance.json may refer to. The weights stay
   last in the list, since their presence makes a snapshot look complete. */
static enum gm_status optional_files_find(struct pull *pull, struct gm_error *err)
{
    for (size_t i = 0; i < sizeof EXTRAS / sizeof *EXTRAS; i++)
        GM_TRY(optional_file_find(pull, EXTRAS[i], err));
    const char *const *name = pull->watch->recorded_names;
    if (name != NULL)
        GM_TRY(optional_file_find(pull, RECORD, err));
    for (; name != NULL && *name != NULL && listed_file_find(pull, RECORD) != NULL; name++) {
        if (strcmp(*name, WEIGHTS) != 0 && strcmp(*name, ADAPTER_WEIGHTS) != 0)
            GM_TRY(optional_file_find(pull, *name, err));
    }
    return GM_OK;
}

/* Looks for an adapter's config. If there is none, returns `instead`, the error for the model. */
static enum gm_status adapter_find(struct pull *pull, enum gm_status instead, struct gm_error *err)
{
    struct gm_error why;
    const enum gm_status status = file_find(pull, ADAPTER_CONFIG, &why);
    if (status != GM_OK && status != GM_NOT_FOUND && err != NULL)
        *err = why;
    return status == GM_NOT_FOUND ? instead : status;
}

/* Lists the files of a model or an adapter, which may come with its base's config.json. The first
   response resolves the revision to a commit, which all later requests use. */
static enum gm_status files_find(struct pull *pull, struct gm_error *err)
{
    enum gm_status status = file_find(pull, CONFIG, err);
    const bool has_config = status == GM_OK;
    GM_TRY(status == GM_NOT_FOUND ? adapter_find(pull, status, err) : status);
    GM_TRY(folders_make(pull, err));
    GM_TRY(file_check(pull, CONFIG, pull->watch->config_check, err));
    GM_TRY(optional_files_find(pull, err));
    GM_TRY(file_check(pull, TOKENIZER, pull->watch->tokenizer_check, err));
    status = has_config ? weights_find(pull, err) : GM_UNSUPPORTED;
    if (status != GM_UNSUPPORTED || listed_file_find(pull, INDEX) != NULL)
        return status;
    GM_TRY(adapter_find(pull, status, err));
    status = file_find(pull, ADAPTER_WEIGHTS, err);
    return status == GM_NOT_FOUND
               ? gm_error_set(err, GM_UNSUPPORTED, "%s has no weights in safetensors", pull->name)
               : status;
}

/* The snapshot is checked too, since huggingface_hub keeps no blobs where it cannot make links. */
static bool file_is_cached(const struct pull *pull, const struct file *file)
{
    char blob[GM_PATH_MAX], link[GM_PATH_MAX];
    (void)snprintf(blob, sizeof blob, "%s/%s", pull->blobs, file->hash);
    (void)snprintf(link, sizeof link, "%s/%s", pull->snapshot, file->name);
    return gm_path_exists(blob) || gm_path_exists(link);
}

/* Returns the bytes left to fetch. A partial file counts only in a broker's or worker's pull. */
static uint64_t bytes_left_to_download(const struct pull *pull, const struct file *file)
{
    char *path = pull->source != NULL ? gm_path_join(pull->blobs, file->hash) : NULL;
    const uint64_t begun_bytes = path != NULL ? gm_hub_part_bytes(path) : 0;
    gm_mem_free(path);
    return file_is_cached(pull, file) || begun_bytes > file->size_bytes
               ? 0
               : file->size_bytes - begun_bytes;
}

/* Finds a file that this pull lacks in the user's cache, if it has the right size there. */
static bool user_cache_file_find(const struct pull *pull, const char *snapshot,
                                 const struct file *file, char out[static GM_PATH_MAX])
{
    struct gm_file_info info;
    char *path = gm_path_join(snapshot, file->name);
    const bool found = path != NULL && !file_is_cached(pull, file) &&
                       gm_path_resolve(path, out, NULL) == GM_OK &&
                       gm_path_info(out, &info, NULL) == GM_OK && info.kind == GM_KIND_FILE &&
                       info.size_bytes == file->size_bytes;
    gm_mem_free(path);
    return found;
}

/* Links to matching files in the user's cache; any others are downloaded. The Hub has just offered
   them without a token, so a stranger's job gains nothing that is not public. */
static enum gm_status cached_link(struct pull *pull, const char *snapshot, struct gm_error *err)
{
    const struct gm_hub_watch *watch = pull->watch;
    const struct file *end = pull->files + pull->file_count;
    char cached[GM_PATH_MAX];
    uint64_t total_bytes = 0;
    for (const struct file *file = pull->files; file < end; file++)
        total_bytes += user_cache_file_find(pull, snapshot, file, cached) ? file->size_bytes : 0;
    if (total_bytes == 0)
        return GM_OK;
    GM_TRY(watch->reuse(watch->ctx, total_bytes, err));
    for (const struct file *file = pull->files; file < end; file++) {
        char *blob = gm_path_join(pull->blobs, file->hash);
        if (blob != NULL && user_cache_file_find(pull, snapshot, file, cached) &&
            gm_hub_file_matches(cached, file->hash, file->size_bytes, watch->stopped, watch->ctx))
            (void)!gm_path_symlink_or_link(cached, blob, NULL);
        gm_mem_free(blob);
    }
    return watch->stopped(watch->ctx) ? gm_error_set(err, GM_CANCELLED, "stopped") : GM_OK;
}

static enum gm_status user_cache_reuse(struct pull *pull, struct gm_error *err)
{
    char model[GM_HUB_NAME_SIZE + GM_HUB_WORD_SIZE];
    (void)snprintf(model, sizeof model, "%s@%s", pull->name, pull->revision);
    char *snapshot = pull->watch->reuse != NULL ? gm_hub_find_config(model) : NULL;
    const enum gm_status status = snapshot != NULL ? cached_link(pull, snapshot, err) : GM_OK;
    gm_mem_free(snapshot);
    return status;
}

static enum gm_status files_get(struct pull *pull, struct gm_error *err)
{
    uint64_t total_bytes = 0;
    for (uint32_t i = 0; i < pull->file_count; i++)
        total_bytes += bytes_left_to_download(pull, &pull->files[i]);
    GM_TRY(pull->watch->admit(pull->watch->ctx, total_bytes, err));
    pull->counting = true;
    for (uint32_t i = 0; i < pull->file_count; i++)
        GM_TRY(file_get(pull, &pull->files[i], err));
    return GM_OK;
}

/* Writes the ref from a branch or tag to its commit, last, so that only whole models are found. */
static enum gm_status revision_write(const struct pull *pull, const char *revision,
                                     struct gm_error *err)
{
    const struct gm_bytes commit = {(const uint8_t *)pull->revision, strlen(pull->revision)};
    char below[GM_HUB_WORD_SIZE + 16];
    if (strcmp(revision, pull->revision) == 0)
        return GM_OK;
    (void)snprintf(below, sizeof below, "refs/%s", revision);
    char *path = gm_path_join(pull->model, below);
    char *folder = path == NULL ? NULL : gm_path_folder(path);
    enum gm_status status = folder != NULL ? gm_dir_make(folder, 0755, err)
                                           : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK)
        status = gm_file_write(path, 0644, commit, err);
    gm_mem_free(folder);
    gm_mem_free(path);
    return status;
}

/* An empty file in the model's folder records that a commit was pulled without a token. */
static char *public_mark_path(const char *name, const char *commit)
{
    char *folder, file[GM_HUB_WORD_SIZE + sizeof ".public-"];
    if (gm_hub_model_folder(name, &folder, NULL) != GM_OK)
        return NULL;
    (void)snprintf(file, sizeof file, ".public-%s", commit);
    char *path = gm_path_join(folder, file);
    gm_mem_free(folder);
    return path;
}

/* Marks the commit as public. A failure, as in a read-only cache, is ignored. */
static void commit_mark_public(const struct pull *pull)
{
    char *path = public_mark_path(pull->name, pull->revision);
    struct gm_file *file;
    if (path != NULL && gm_file_open(path, GM_FILE_WRITE | GM_FILE_NEW, &file, NULL) == GM_OK)
        gm_file_close(&file);
    gm_mem_free(path);
}

static enum gm_status model_files_download(struct pull *pull, const char *revision,
                                           struct gm_error *err)
{
    GM_TRY(gm_hub_http_open(&pull->http, pull->source, pull->watch, err));
    (void)snprintf(pull->revision, sizeof pull->revision, "%s", revision);
    if (pull->source == NULL) {
        GM_TRY(gm_hub_model_folder(pull->name, &pull->model, err));
        GM_TRY(files_find(pull, err));
    } else {
        if ((pull->model = gm_mem_copy_text(pull->source->folder)) == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        GM_TRY(folders_make(pull, err));
        GM_TRY(pull->file != NULL ? file_find(pull, pull->file, err) : weights_find(pull, err));
        GM_TRY(user_cache_reuse(pull, err));
    }
    GM_TRY(files_get(pull, err));
    if (pull->source == NULL && pull->http.login.token[0] == '\0')
        commit_mark_public(pull);
    return revision_write(pull, revision, err);
}

static enum gm_status pull_run(const struct gm_hub_source *source, const struct gm_hub_model *model,
                               const char *file, const struct gm_hub_watch *watch, char **folder,
                               struct gm_error *err)
{
    struct pull *pull = gm_mem_new(1, sizeof *pull);
    if (pull == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    pull->name = model->name;
    pull->watch = watch;
    pull->source = source;
    pull->file = file;
    enum gm_status status = model_files_download(pull, model->revision, err);
    gm_hub_http_close(&pull->http);
    *folder = status == GM_OK ? pull->snapshot : NULL;
    if (status != GM_OK)
        gm_mem_free(pull->snapshot);
    gm_mem_free(pull->blobs);
    gm_mem_free(pull->model);
    gm_mem_free(pull);
    return status;
}

enum gm_status gm_hub_pull(const struct gm_hub_model *model, const struct gm_hub_watch *watch,
                           char **folder, struct gm_error *err)
{
    return pull_run(NULL, model, NULL, watch, folder, err);
}

enum gm_status gm_hub_pull_file_or_weights(const struct gm_hub_source *source,
                                           const struct gm_hub_model *model, const char *file,
                                           const struct gm_hub_watch *watch, char **folder,
                                           struct gm_error *err)
{
    assert(gm_hub_is_commit(model->revision));
    return pull_run(source, model, file, watch, folder, err);
}

enum gm_status gm_hub_public_check(const struct gm_hub_model *model,
                                   const struct gm_hub_watch *watch, struct gm_error *err)
{
    const struct gm_hub_source anonymous = {.endpoint = getenv("HF_ENDPOINT")};
    struct pull *pull = gm_mem_new(1, sizeof *pull);
    if (pull == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    pull->name = model->name;
    pull->source = &anonymous;
    (void)snprintf(pull->revision, sizeof pull->revision, "%s", model->revision);
    enum gm_status status = gm_hub_http_open(&pull->http, &anonymous, watch, err);
    if (status == GM_OK)
        status = file_find(pull, CONFIG, err);
    gm_hub_http_close(&pull->http);
    gm_mem_free(pull);
    char *mark =
        gm_retry_is_passing(status) ? public_mark_path(model->name, model->revision) : NULL;
    if (mark != NULL && gm_path_exists(mark))
        status = GM_OK;
    gm_mem_free(mark);
    return status;
}
