#include "training/trainer/compose/compose_sites.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/text/model_files.h"
#include "training/job/card.h"
#include "training/trainer/compose/compose_data.h"
#include "training/trainer/compose/compose_exported.h"

/* Checks that a site's dataset was written for this graph. Equal shapes are not enough, since two
   fields, such as token ids and their mask, could have changed places. */
static enum gm_status dataset_layout_check(const struct gm_exported *graph,
                                           const struct gm_card *card, struct gm_error *err)
{
    struct gm_hash layout;
    struct gm_card wanted = {.x = graph->arrays[0], .y = graph->arrays[1]};
    char have[GM_CARD_TEXT_SIZE], want[GM_CARD_TEXT_SIZE];
    GM_TRY(gm_compose_layout_hash(graph, &layout, err));
    const bool alike = strcmp(gm_card_schema(have, card), gm_card_schema(want, &wanted)) == 0;
    if (alike && memcmp(card->commitment.bytes, layout.bytes, GM_CARD_LAYOUT_BYTES) == 0)
        return GM_OK;
    return gm_error_set(
        err, GM_INVALID,
        "dataset \"%s\" (%.60s) was not made for this graph (%.60s%s); the site "
        "must add the folder that gradmill.write_records makes with this graph.json",
        card->name, have, want, alike ? ", with other fields" : "");
}

/* Checks that a site's dataset has the inputs that the model reads and the targets that it
   predicts. */
static enum gm_status site_dataset_check(const struct gm_composed *out, const struct gm_card *card,
                                         struct gm_error *err)
{
    if (gm_exported_of(out->model) != NULL)
        return dataset_layout_check(gm_exported_of(out->model), card, err);
    if (card->text || out->model->tokens)
        return card->text && out->model->tokens
                   ? GM_OK
                   : gm_error_set(err, GM_INVALID, "dataset \"%s\" has %s, the model reads %s",
                                  card->name, card->text ? "texts" : "numbers",
                                  card->text ? "numbers" : "texts");
    const struct gm_tensor_desc x = gm_model_x_desc(out->model, 1, 0);
    const struct gm_tensor_desc y = gm_model_y_desc(out->model, 1, 0);
    struct gm_slice slice = {.kind = GM_SLICE_ROWS, .samples_total = 1, .count = 1};
    char have[GM_TENSOR_TEXT_CHARS], want[GM_TENSOR_TEXT_CHARS];
    const struct gm_tensor_desc *said[] = {&card->x, &card->y}, *needed[] = {&x, &y};
    for (int i = 0; i < 2; i++) {
        slice.desc = *said[i];
        const struct gm_input input = {.source = GM_SOURCE_DATA, .desc = *needed[i]};
        if (gm_task_slice_fits(&slice, &input))
            continue;
        return gm_error_set(err, GM_INVALID, "dataset \"%s\" has %.80s, the model needs %.80s",
                            card->name, gm_tensor_desc_text(have, said[i]),
                            gm_tensor_desc_text(want, needed[i]));
    }
    if (card->classes > out->model->vocab)
        return gm_error_set(err, GM_INVALID,
                            "dataset \"%s\" has %llu classes, the model has %u outputs", card->name,
                            (unsigned long long)card->classes, out->model->vocab);
    return GM_OK;
}

/* Makes the slices that describe a site's dataset. Texts get the shape that they will have once the
   site has tokenized them with the job's tokenizer. */
static void site_slice(const struct gm_card *card, uint64_t seq,
                       struct gm_slice out[GM_RECIPE_DATA_FIELDS])
{
    struct gm_card read = *card;
    const uint64_t tokens[2] = {gm_card_people_count(card), seq};
    if (card->text)
        read.x = read.y = gm_tensor_desc_make(GM_DTYPE_U32, 2, tokens);
    for (int i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
        out[i] = (struct gm_slice){.kind = GM_SLICE_ROWS,
                                   .root = gm_card_root(card),
                                   .desc = i == 0 ? read.x : read.y,
                                   .samples_total = gm_card_people_count(card),
                                   .count = 1};
}

/* Records the site's key for secure aggregation. The job and the site must agree on whether to use
   it, since it then applies to every round. */
static enum gm_status site_key_record(struct gm_recipe *recipe, const struct gm_card *card,
                                      struct gm_error *err)
{
    if (card->hides != (recipe->keys != NULL))
        return gm_error_set(err, GM_INVALID,
                            "dataset \"%s\": its policy %s, and \"combine\" in \"rounds\" is %s",
                            card->name, card->hides ? "names peers" : "names no peers",
                            card->hides ? "not \"secure\"" : "\"secure\"");
    if (card->hides)
        recipe->keys[recipe->site_count] = card->key;
    return GM_OK;
}

/* Adds a site to the recipe. A duplicate is refused, since it would spend its privacy budget twice,
   and have two votes in a median. */
static enum gm_status site_add(struct gm_recipe *recipe, const struct gm_card *card,
                               struct gm_error *err)
{
    const struct gm_hash root = gm_card_root(card);
    for (uint32_t i = 0; i < recipe->site_count; i++) {
        if (gm_hash_equal(&recipe->sites[i], &root))
            return gm_error_set(err, GM_INVALID, "dataset \"%s\" is number %u already", card->name,
                                i + 1);
    }
    recipe->sites[recipe->site_count] = root;
    return site_key_record(recipe, card, err);
}

/* A stored job has version 1 if none of its cards is marked. That recipe is composed only to match
   the stored job with its file, and a broker refuses it. */
static enum gm_secagg_version sum_version_choose(const struct gm_job *job)
{
    bool marked = false;
    for (size_t i = 0; i < json_array_size(job->data.sets); i++)
        marked |= gm_card_has_version_mark(json_string_value(json_array_get(job->data.sets, i)));
    return job->source.as_released && !marked ? GM_SECAGG_V1 : GM_SECAGG_V2;
}

static enum gm_status recipe_sites_add(struct gm_composed *out, struct gm_error *err)
{
    struct gm_recipe *recipe = &out->recipe;
    const json_t *sets = out->job->data.sets;
    const bool hide = out->job->train.rounds.combine == GM_JOB_SECURE;
    recipe->sites = gm_mem_new(recipe->shard_count, sizeof *recipe->sites);
    recipe->keys = hide ? gm_mem_new(recipe->shard_count, sizeof *recipe->keys) : NULL;
    if (recipe->sites == NULL || (hide && recipe->keys == NULL))
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (; recipe->site_count < recipe->shard_count; recipe->site_count++) {
        const char *text = json_string_value(json_array_get(sets, recipe->site_count));
        struct gm_card card;
        enum gm_status status = gm_card_parse(&card, text == NULL ? "" : text, err);
        if (status == GM_OK)
            status = site_dataset_check(out, &card, err);
        if (status == GM_OK)
            status = site_add(recipe, &card, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "data.sets: number %u", recipe->site_count + 1);
        if (recipe->site_count == 0)
            site_slice(&card, out->job->train.seq, recipe->train);
        recipe->texts = card.text;
    }
    if (hide)
        recipe->sum_version = sum_version_choose(out->job);
    /* DP-SGD clips each person's gradient, so the update does not clip their sum. */
    recipe->clip =
        out->job->train.update.clip_norm > 0 ? (float)out->job->train.update.clip_norm : 1;
    out->job->train.update.clip_norm = 0;
    return GM_OK;
}

/* For a mean, the sites' results are simply added up. For a median or a trimmed mean, the update
   takes all of them as inputs at once. */
void gm_compose_rounds(struct gm_composed *out)
{
    const struct gm_job_train *train = &out->job->train;
    const struct gm_job_rounds *rounds = &train->rounds;
    struct gm_recipe *recipe = &out->recipe;
    recipe->local = (struct gm_local_steps){(uint32_t)rounds->local_steps, (float)rounds->lr,
                                            (float)rounds->mu};
    if (rounds->combine == GM_JOB_SECURE)
        recipe->update_fanin = 1; /* The update sees only the sum of the results. */
    if (rounds->combine == GM_JOB_MEAN || rounds->combine == GM_JOB_SECURE)
        return;
    /* Scoring each site's result on the validation data would take a trusted worker too long for
       language models and exported models. */
    recipe->judges =
        recipe->evaluate_every > 0 && !out->model->tokens && gm_exported_of(out->model) == NULL;
    recipe->update_fanin = recipe->shard_count;
    recipe->state_count += recipe->judges;
    out->job->train.update.combine = (struct gm_aggregate){
        .percent = rounds->combine == GM_JOB_MEDIAN ? 50 : (uint32_t)(rounds->trim * 100 + 0.5),
        .people = train->batch / train->shards,
        .judge_count = recipe->judges ? recipe->evaluate[0].count : 0};
}

/* Imports the buyer's own data, which is used only for evaluations. They read all of it, up to
   "eval_batches" batches. */
static enum gm_status evaluation_data_import(struct gm_composed *out, struct gm_error *err)
{
    struct gm_recipe *recipe = &out->recipe;
    const struct gm_job_train *train = &out->job->train;
    if (out->job->data.x == NULL && out->job->data.path == NULL) {
        memcpy(recipe->evaluate, recipe->train, sizeof recipe->evaluate);
        return GM_OK;
    }
    GM_TRY(gm_compose_data_import(out, err));
    const uint64_t rows = gm_dataset_sample_count(&out->dataset, 0);
    const uint64_t most = train->batch * train->eval_batches;
    const struct gm_split split = {.validation_count = rows};
    for (uint32_t field = 0; field < GM_RECIPE_DATA_FIELDS; field++) {
        recipe->evaluate[field] = gm_dataset_slice(&out->dataset, &split, 0, true, field, 0);
        recipe->evaluate[field].count = rows < most ? rows : most;
    }
    recipe->evaluate_every = (uint32_t)train->eval_every;
    return GM_OK;
}

enum gm_status gm_compose_sites(struct gm_composed *out, struct gm_error *err)
{
    GM_TRY(recipe_sites_add(out, err));
    return evaluation_data_import(out, err);
}

/* ---- checking a job before it is submitted ---- */

/* What the cards of a job say about its records. A card that was not found has no name. */
struct survey {
    struct gm_card first;    /* The others must have its number of classes. */
    struct gm_card table;    /* The first table that states its columns. */
    struct gm_card chat;     /* The first dataset of conversations. */
    struct gm_card unstated; /* The first dataset of texts that may have conversations. */
};

static bool is_found(const struct gm_card *card)
{
    return card->name[0] != '\0';
}

static enum gm_status card_survey(struct survey *survey, const struct gm_card *card,
                                  struct gm_error *err)
{
    const bool stated = card->form[0] != '\0', table = stated && !card->text;
    if (!is_found(&survey->first))
        survey->first = *card;
    if (table && !is_found(&survey->table))
        survey->table = *card;
    if (gm_card_is_chat(card) && !is_found(&survey->chat))
        survey->chat = *card;
    if (card->text && !stated && !is_found(&survey->unstated))
        survey->unstated = *card;
    if (card->classes != survey->first.classes)
        return gm_error_set(err, GM_INVALID, "dataset \"%s\" has %llu classes, and \"%s\" has %llu",
                            card->name, (unsigned long long)card->classes, survey->first.name,
                            (unsigned long long)survey->first.classes);
    if (table && strcmp(card->form, survey->table.form) != 0)
        return gm_error_set(
            err, GM_INVALID,
            "dataset \"%s\" has other columns than \"%s\": their policies need the "
            "same \"target\", and the same \"columns\" with the same order and ranges",
            card->name, survey->table.name);
    return GM_OK;
}

/* Sites skip a conversation that they cannot format, and must not tell the buyer. Only the cards
   can therefore show that a job would spend privacy budgets on nothing. */
static enum gm_status missing_template_judge(struct gm_composed *out, const struct survey *survey,
                                             bool has_other, struct gm_error *err)
{
    if (out->job->chat_template != NULL)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "chat_template: federated sites use only the built-in chat templates, "
                            "and %s is not one of them",
                            out->job->chat_template);
    if (is_found(&survey->chat))
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "dataset \"%s\" has conversations, but sites use only the built-in chat "
            "templates, and the model has none of them; name one in \"chat_template\"",
            survey->chat.name);
    if (is_found(&survey->unstated) && has_other)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "dataset \"%s\" may have conversations, but sites use only the built-in "
            "chat templates, and the model has another; name a built-in one in "
            "\"chat_template\", or end the card with \"+plain\" if it has none",
            survey->unstated.name);
    if (is_found(&survey->unstated))
        (void)snprintf(out->text.notes, sizeof out->text.notes, "%s",
                       "The model has no chat template, so the sites will skip any conversations "
                       "and train only on texts and completions.\n");
    return GM_OK;
}

static enum gm_status template_check(struct gm_composed *out, const struct survey *survey,
                                     struct gm_error *err)
{
    const struct gm_job *job = out->job;
    struct gm_model_files files;
    struct gm_error why;
    char *path = job->chat_template != NULL ? gm_job_path(job, job->chat_template) : NULL;
    if (job->chat_template != NULL && path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_model_files_open_adapted(job->base, NULL, path, &files, &why);
    const bool built_in = files.chat != NULL, has_any = json_object_size(files.templates) > 0;
    gm_mem_free(path);
    gm_model_files_close(&files);
    /* An outline may have only the model's config, and no tokenizer files. */
    if (status == GM_NOT_FOUND && job->chat_template == NULL)
        return GM_OK;
    if (status != GM_OK)
        return gm_error_set(err, status, "%s", why.text);
    return built_in ? GM_OK : missing_template_judge(out, survey, has_any, err);
}

enum gm_status gm_compose_sites_check(struct gm_composed *out, struct gm_error *err)
{
    struct survey survey = {.first = {.name = ""}};
    for (uint32_t i = 0; i < out->recipe.site_count; i++) {
        struct gm_card card;
        GM_TRY(
            gm_card_parse(&card, json_string_value(json_array_get(out->job->data.sets, i)), err));
        const enum gm_status status = card_survey(&survey, &card, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "data.sets: number %u", i + 1);
    }
    return survey.first.text && out->job->base != NULL ? template_check(out, &survey, err) : GM_OK;
}
