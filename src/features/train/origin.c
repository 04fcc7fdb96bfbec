#include "features/train/origin.h"

#include <stdio.h>
#include <string.h>

#include "features/call/cache.h"
#include "features/train/job_options.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "roles/client/own_replays.h"
#include "training/trainer/result/provenance.h"
#include "training/trainer/result/provenance_inputs.h"
#include "training/trainer/result/result_finish.h"

static const char origin_file[] = "submitted-inputs.json";

static const char *cached_folder(char out[static GM_PATH_MAX], const struct gm_hash *recipe)
{
    char hex[GM_HASH_HEX_SIZE];
    return gm_cache_path(out, "submitted", gm_hash_hex(hex, recipe));
}

/* Refuses an origin that would make the provenance record too long to be read again. A quarter of
   the limit is left for the record's deeper indentation and its description of the run. */
static enum gm_status size_check(const json_t *origin, struct gm_error *err)
{
    char *text = gm_provenance_dump(origin);
    const size_t size_bytes = text != NULL ? strlen(text) : 0;
    gm_mem_free(text);
    if (size_bytes <= GM_PROVENANCE_BYTES_MAX / 4 * 3)
        return GM_OK;
    return gm_error_set(err, GM_LIMIT, "the list of its %zu input files is too long; join them",
                        json_array_size(json_object_get(origin, "inputs")));
}

json_t *gm_origin_make_or_warn(struct gm_call *call, const struct gm_composed *composed)
{
    struct gm_error why;
    json_t *origin;
    if (gm_origin_record_make(composed->job, NULL, &origin, &why) == GM_OK &&
        size_check(origin, &why) == GM_OK) {
        (void)json_object_set_new(origin, "samples", gm_result_samples_describe(composed));
        if (composed->base_fingerprint[0] != '\0')
            (void)json_object_set_new(origin, "base_fingerprint",
                                      json_string(composed->base_fingerprint));
        return origin;
    }
    gm_call_log(call, GM_LOG_WARN, "the result's provenance will lack its job: %s", why.text);
    json_decref(origin);
    return NULL;
}

static bool cache_save(const json_t *origin, const struct gm_hash *recipe, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    return cached_folder(path, recipe) != NULL && gm_dir_make(path, 0700, err) == GM_OK &&
           gm_provenance_save(origin, path, origin_file, err) == GM_OK;
}

void gm_origin_save(struct gm_call *call, const struct gm_composed *composed, const char *folder,
                    bool as_local)
{
    char base[GM_PATH_MAX];
    const struct gm_job *job = composed->job;
    struct gm_error why = {.text = "there is no cache folder"};
    json_t *origin = job != NULL ? gm_origin_make_or_warn(call, composed) : NULL;
    if (as_local && origin != NULL && job->base != NULL && !job->base_pulled &&
        gm_path_resolve(job->base, base, NULL) == GM_OK)
        (void)json_object_set_new(origin, "base_folder", json_string(base));
    if (json_object_set_new(origin, "recipe",
                            gm_json_hex(composed->recipe_name.bytes, GM_HASH_SIZE)) == 0) {
        const bool cached = cache_save(origin, &composed->recipe_name, &why);
        if ((folder == NULL || gm_provenance_save(origin, folder, origin_file, &why) != GM_OK) &&
            !cached)
            gm_call_log(call, GM_LOG_WARN, "`fetch` will need --job for the provenance: %s",
                        why.text);
    }
    json_decref(origin);
}

json_t *gm_origin_find(const struct gm_hash *recipe, const char *folder)
{
    char path[GM_PATH_MAX];
    json_t *origin = NULL, *wanted = gm_json_hex(recipe->bytes, GM_HASH_SIZE);
    folder = folder != NULL ? folder : cached_folder(path, recipe);
    if (folder != NULL && gm_provenance_load(folder, origin_file, &origin, NULL) == GM_OK &&
        !json_equal(json_object_get(origin, "recipe"), wanted)) {
        json_decref(origin);
        origin = NULL;
    }
    json_decref(wanted);
    return origin;
}

enum { NOTE_CHARS = (2 * GM_ID_BYTES) + sizeof "job-.json" };

static const char *job_note_file_name(char out[static NOTE_CHARS],
                                      const uint8_t job[static GM_ID_BYTES])
{
    char hex[(2 * GM_ID_BYTES) + 1];
    gm_hex_encode(hex, job, GM_ID_BYTES);
    (void)snprintf(out, NOTE_CHARS, "job-%s.json", hex);
    return out;
}

static json_t *broker_note_json(const struct gm_key_public *broker)
{
    return json_pack("{s:o}", "broker", gm_json_hex(broker->bytes, sizeof broker->bytes));
}

bool gm_origin_has_other_broker(const struct gm_hash *recipe, const uint8_t job[static GM_ID_BYTES],
                                const struct gm_key_public *broker)
{
    char path[GM_PATH_MAX], name[NOTE_CHARS];
    json_t *noted = NULL, *asked = broker_note_json(broker);
    const bool elsewhere =
        cached_folder(path, recipe) != NULL &&
        gm_provenance_load(path, job_note_file_name(name, job), &noted, NULL) == GM_OK &&
        !json_equal(noted, asked);
    json_decref(asked);
    json_decref(noted);
    return elsewhere;
}

void gm_origin_broker_record(const struct gm_hash *recipe, const uint8_t job[static GM_ID_BYTES],
                             const struct gm_key_public *broker)
{
    char path[GM_PATH_MAX], name[NOTE_CHARS];
    json_t *origin = gm_origin_find(recipe, NULL);
    if (origin == NULL) {
        origin = json_pack("{s:o}", "recipe", gm_json_hex(recipe->bytes, GM_HASH_SIZE));
        (void)cache_save(origin, recipe, NULL);
    }
    json_t *note = broker_note_json(broker);
    if (cached_folder(path, recipe) != NULL)
        (void)!gm_provenance_save(note, path, job_note_file_name(name, job), NULL);
    json_decref(note);
    json_decref(origin);
}

/* Composes the job from `source`, and checks that it gives `recipe`. If the job could be read, *fed
   gets the recipe's `fed` flag. */
static enum gm_status source_recipe_check(struct gm_call *call, const struct gm_job_source *source,
                                          const struct gm_hash *recipe, json_t **origin, bool *fed,
                                          struct gm_error *err)
{
    char *folder;
    struct gm_blob_store *store = NULL;
    struct gm_composed composed;
    GM_TRY(gm_scratch_make(&folder, err));
    enum gm_status status = gm_blob_store_open(folder, 0, &store, err);
    if (status == GM_OK)
        status = gm_compose_source(source, GM_COMPOSE_TRAINING, store, &composed, err);
    if (status == GM_OK) {
        *fed = composed.recipe.fed;
        if (!gm_hash_equal(&composed.recipe_name, recipe))
            status = gm_error_set(err, GM_UNTRUSTED, GM_RECIPE_DIFFERS);
        else if (origin != NULL)
            *origin = gm_origin_make_or_warn(call, &composed);
        gm_composed_fini(&composed);
    }
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
    return status;
}

static enum gm_status earlier_source_match(struct gm_call *call, struct gm_job_source source,
                                           const struct gm_hash *recipe, json_t **origin,
                                           struct gm_error *err)
{
    bool fed = false;
    const enum gm_status status = source_recipe_check(call, &source, recipe, origin, &fed, err);
    /* A job that has passed its checks differs only by the version that was the default. */
    if (status == GM_OK && !source.rules.allows_all)
        return GM_OK;
    /* If the recipe differs, retry the way the earliest releases read the files. For a GRPO or
       generation job, they differed only in its prompts and answers. */
    source.uncorrected_prompts = fed;
    source.as_released = !fed;
    if (status != GM_OK && source_recipe_check(call, &source, recipe, origin, &fed, NULL) != GM_OK)
        return status;
    gm_call_log(call, GM_LOG_WARN,
                "this is the job as an earlier release read its files, without the "
                "changelog's corrections");
    return GM_OK;
}

enum gm_status gm_origin_match(struct gm_call *call, const struct gm_hash *recipe, json_t **origin,
                               struct gm_error *err)
{
    struct gm_job_source source = gm_args_job(&call->args, gm_args_value(&call->args, "--job"));
    source.has_rewards = source.feeds = true;
    enum gm_status status = source_recipe_check(call, &source, recipe, origin, &(bool){0}, err);
    /* A broker keeps no job file, so only the recipe can show which rules the job had. */
    while (status != GM_OK && status != GM_CANCELLED && gm_job_source_step_back(&source)) {
        if (source.rules.version != 1)
            status = earlier_source_match(call, source, recipe, origin, err);
        else if (earlier_source_match(call, source, recipe, origin, NULL) == GM_OK)
            return GM_OK;
    }
    return status;
}
