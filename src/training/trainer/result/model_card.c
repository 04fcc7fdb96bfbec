#include "training/trainer/result/model_card.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/hub/hub.h"
#include "training/model/adapter.h"
#include "training/model/families/exported.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/card_file.h"
#include "training/trainer/result/provenance_inputs.h"

enum { WORD_CHARS = 200 };

static const char base_line[] = "- Base model: ";
static const char revision_line[] = "- Revision of the base model: `";
static const char merged_line[] =
    "This model is a LoRA adapter that Gradmill merged into its base model.";
static const char job_hash_label[] = "Hash of the job";
static const char params_label[] =
    "Hash of the trained weights (`params`), before any merging or rounding";
static const char training_heading[] = "\n## Training\n";

/* A model card being written. Its strings are safe between quotes in YAML and between backticks in
   Markdown, and are empty if unknown. */
struct card {
    char name[WORD_CHARS], base[WORD_CHARS], revision[WORD_CHARS];
    char license[WORD_CHARS], license_name[WORD_CHARS];
    bool published;        /* `base` is a name on the Hub, not that of a folder */
    bool merged, language; /* `language` is set if transformers can generate text with the model. */
    struct gm_json *adapter; /* the adapter's config; NULL if a whole model was trained */
    const json_t *graph;     /* the config of an exported model, or NULL */
    struct gm_buf text;
};

static void safe_text_copy(char word[WORD_CHARS], const char *text)
{
    (void)snprintf(word, WORD_CHARS, "%s", text == NULL ? "" : text);
    for (char *at = word; *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && strchr("._-+/ ", *at) == NULL)
            *at = '?';
    }
}

GM_PRINTF(2, 3) static void card_printf(struct card *card, const char *format, ...)
{
    char line[4096];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    gm_buf_append(&card->text, line, strlen(line));
}

/* ---- files ---- */

static const char *text_get(const struct gm_json *doc, const char *name)
{
    return doc == NULL ? NULL : json_string_value(json_object_get(doc->root, name));
}

bool gm_model_card_says(const char *folder, enum gm_card_kind kind)
{
    const char *const lines[] = {
        [GM_CARD_ANY] = "", [GM_CARD_TUNED] = base_line, [GM_CARD_MERGED] = merged_line};
    char *text = gm_card_file_read(folder);
    const bool says = gm_card_seal_strip(text) && strstr(text, lines[kind]) != NULL;
    gm_mem_free(text);
    return says;
}

static enum gm_status card_finish(struct card *card, const char *folder, struct gm_error *err)
{
    const enum gm_status status = gm_card_file_write(folder, &card->text, err);
    gm_json_free(card->adapter);
    gm_buf_fini(&card->text);
    return status;
}

/* ---- the base ---- */

/* Copies the value of `key` in a card's YAML metadata to `word`, if it is a plain identifier. */
static void metadata_find(const char *text, const char *key, char word[WORD_CHARS])
{
    const char *end = text != NULL && strncmp(text, "---", 3) == 0 ? strstr(text, "\n---") : NULL;
    const char *at = end == NULL ? NULL : strstr(text, key);
    if (at == NULL || at > end)
        return;
    at += strlen(key);
    at += strspn(at, " \"'");
    const size_t size = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789.-_+");
    if (strchr("\r\n", at[size + strspn(at + size, " \"'")]) != NULL)
        (void)snprintf(word, WORD_CHARS, "%.*s", (int)size, at);
}

/* Records the base model's name, revision and licence. `folder` is its local folder, or NULL. */
static void base_details_set(struct card *card, const char *name, const char *folder, bool pulled)
{
    struct gm_hub_model model;
    card->published = (folder != NULL ? pulled : strchr(name, '/') != NULL) &&
                      gm_hub_model_read(name, NULL, &model, NULL) == GM_OK;
    safe_text_copy(card->base, card->published ? model.name : gm_path_last_part(name));
    if (card->published && (folder != NULL || strchr(name, '@') != NULL))
        safe_text_copy(card->revision, folder != NULL ? gm_path_last_part(folder) : model.revision);
    char *text = folder == NULL ? NULL : gm_card_file_read(folder);
    metadata_find(text, "\nlicense:", card->license);
    metadata_find(text, "\nlicense_name:", card->license_name);
    gm_mem_free(text);
}

/* Locates the base model and records it in the card. A NULL `base` means the adapter's own base. */
static void base_find(struct card *card, const char *adapter, const char *base)
{
    const json_t *config = card->adapter != NULL ? card->adapter->root : NULL;
    const char *path = base != NULL ? base : gm_pretrained_base_named(adapter, config);
    const char *revision = base != NULL ? NULL : text_get(card->adapter, "revision");
    char pinned[2 * (GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE)], *folder;
    bool pulled = false;
    if (path == NULL)
        return;
    (void)snprintf(pinned, sizeof pinned, "%s@%s", path, revision == NULL ? "" : revision);
    const char *name = revision == NULL ? path : pinned;
    if (gm_pretrained_find(path, name, &folder, &pulled, NULL) != GM_OK)
        folder = NULL;
    base_details_set(card, folder != NULL && !pulled ? path : name, folder, pulled);
    gm_mem_free(folder);
}

/* ---- the text ---- */

static void metadata_put(struct card *card)
{
    const bool adapter = card->adapter != NULL && !card->merged;
    card_printf(card, "---\n");
    if (card->published)
        card_printf(card, "base_model: \"%s\"\nbase_model_relation: %s\n", card->base,
                    adapter ? "adapter" : "finetune");
    if (card->license[0] != '\0')
        card_printf(card, "license: \"%s\"\n", card->license);
    if (card->license_name[0] != '\0')
        card_printf(card, "license_name: \"%s\"\n", card->license_name);
    if (card->language)
        card_printf(card, "library_name: %s\npipeline_tag: text-generation\n",
                    adapter ? "peft" : "transformers");
    card_printf(card, "tags:\n- gradmill\n%s---\n", adapter ? "- lora\n" : "");
}

static void summary_put(struct card *card, const struct gm_provenance *record)
{
    const char *assurance = json_string_value(json_object_get(record->broker, "assurance"));
    metadata_put(card);
    card_printf(card, "\n# `%s`\n\n", card->name);
    if (assurance != NULL && assurance[0] != '\0')
        card_printf(card, "**Verification.** %s\n", assurance);
    if (card->adapter == NULL)
        card_printf(card, "This model was trained with Gradmill.\n\n");
    else if (card->merged)
        card_printf(card, "%s\n\n", merged_line);
    else
        card_printf(card, "This LoRA adapter was trained with Gradmill.\n\n");
    if (card->base[0] != '\0')
        card_printf(card, "%s%s`%s`\n", base_line, card->published ? "" : "the local folder ",
                    card->base);
    if (card->revision[0] != '\0')
        card_printf(card, "%s%s`\n", revision_line, card->revision);
    if (card->license[0] != '\0')
        card_printf(card, "- License of the base model: `%s`\n",
                    card->license_name[0] != '\0' ? card->license_name : card->license);
    if (card->adapter != NULL)
        card_printf(card, "- LoRA: rank %g, alpha %g\n",
                    json_number_value(json_object_get(card->adapter->root, "r")),
                    json_number_value(json_object_get(card->adapter->root, "lora_alpha")));
    if (!card->merged && text_get(card->adapter, "exclude_modules") != NULL)
        card_printf(
            card,
            "- Load the base with `AutoModelForImageTextToText`: the adapter has the names of "
            "that class.\n");
}

/* Cuts absolute paths down to their last part. */
static void paths_shorten(json_t *value)
{
    const char *name, *text = json_string_value(value);
    json_t *each;
    size_t i;
    if (text != NULL && gm_path_is_absolute(text))
        /* Jansson copies the new text before it frees the old. */
        (void)json_string_set(value, gm_path_last_part(text));
    json_object_foreach(value, name, each)
    {
        if (strcmp(name, "system") != 0 &&
            /* Prompts such as "/no_think" are not paths. */
            strcmp(name, "chat_template_kwargs") != 0)
            paths_shorten(each);
    }
    json_array_foreach(value, i, each) paths_shorten(each);
}

char *gm_model_card_job_format(const struct gm_job *job)
{
    json_t *root = json_deep_copy(job->doc->root);
    /* Leave the default batch out: unlike an explicit one, it shrinks to fit a small dataset. */
    if (job->train.batch_open)
        (void)json_object_del(json_object_get(root, "train"), "batch");
    paths_shorten(root);
    char *text = gm_provenance_dump(root);
    json_decref(root);
    return text;
}

json_t *gm_model_card_job_read(const char *folder)
{
    static const char fence[] = "\n```json\n";
    char *text = gm_card_file_read(folder);
    const char *at = text != NULL ? strstr(text, training_heading) : NULL;
    at = at != NULL ? strstr(at, fence) : NULL;
    json_t *job = at != NULL ? json_loads(at + strlen(fence), JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    gm_mem_free(text);
    return job;
}

const char *gm_model_card_revision_read(const char *folder, char out[static GM_HUB_REVISION_SIZE])
{
    char *text = gm_card_file_read(folder);
    const char *at = text != NULL ? strstr(text, revision_line) : NULL;
    at = at != NULL ? at + strlen(revision_line) : "";
    (void)snprintf(out, GM_HUB_REVISION_SIZE, "%.*s", (int)strcspn(at, "`"), at);
    gm_mem_free(text);
    return out;
}

static void job_put(struct card *card, const json_t *job)
{
    char *text = gm_provenance_dump(job);
    if (text == NULL)
        card->text.status = GM_NO_MEMORY;
    card_printf(card, "\n```json\n");
    gm_buf_append(&card->text, text, text == NULL ? 0 : strlen(text));
    card_printf(card, "\n```\n");
    gm_mem_free(text);
}

static void list_item_put(struct card *card, const char *what, const char *text)
{
    char word[WORD_CHARS];
    safe_text_copy(word, text);
    card_printf(card, "- %s: `%s`\n", what, word);
}

/* Writes one metric: a loss, or a mean reward with the mean of each reward function. */
static void figure_put(struct card *card, const char *what, const json_t *figure)
{
    char word[WORD_CHARS];
    const char *name;
    json_t *value, *mean = json_object_get(figure, "mean");
    if (figure != NULL)
        card_printf(card, "- %s: %.4f\n", what, json_number_value(mean != NULL ? mean : figure));
    json_object_foreach(json_object_get(figure, "functions"), name, value)
    {
        safe_text_copy(word, name);
        card_printf(card, "  - `%s`: %.4f\n", word, json_number_value(value));
    }
}

static const char *method_of(const json_t *job)
{
    const json_t *objective = json_object_get(job, "objective");
    const char *name = json_string_value(
        json_is_object(objective) ? json_object_get(objective, "name") : objective);
    return name != NULL && strcmp(name, "dpo") == 0    ? "direct preference optimization (DPO)"
           : name != NULL && strcmp(name, "grpo") == 0 ? "reinforcement learning (GRPO)"
                                                       : "supervised training";
}

/* Each metric's label in the model card, and its name in the provenance record. */
static const char *const figure_lines[][2] = {
    {"First training loss", "loss_first"},
    {"Last training loss", "loss_last"},
    {"Validation loss before training", "loss_validation_first"},
    {"Validation loss", "loss_validation"},
    {"First training reward", "reward_first"},
    {"Last training reward", "reward_last"},
    {"Validation reward before training", "reward_validation_first"},
    {"Validation reward", "reward_validation"},
};
enum { FIGURE_LINES = sizeof figure_lines / sizeof *figure_lines };

/* Describes an exported graph. Its texts are untrusted, so they stay between backticks. */
static void exported_graph_put(struct card *card)
{
    const json_t *notes = json_object_get(card->graph, "notes");
    const char *source = json_string_value(json_object_get(card->graph, "source"));
    card_printf(card,
                "`config.json` is the graph of a model that was exported from PyTorch, and "
                "`model.safetensors` has its trained parameters, but no frozen ones. The Python "
                "package's `load_into` copies them into that model.\n\n");
    if (source != NULL)
        list_item_put(card, "Exported from", source);
    for (size_t i = 0; i < json_array_size(notes); i++) {
        const char *text = json_string_value(json_array_get(notes, i));
        char note[1024];
        (void)snprintf(note, sizeof note, "%s", text != NULL ? text : "");
        for (char *at = note; *at != '\0'; at++)
            *at = (char)(*at >= ' ' && *at <= '~' && *at != '`' ? *at : '?');
        card_printf(card, "- Unlike in PyTorch: `%s`\n", note);
    }
}

static void figures_put(struct card *card, const struct gm_provenance *record)
{
    const json_t *figures = record->figures;
    int replicas, inner_steps, steps;
    const bool rounds =
        json_unpack(json_object_get(figures, "diloco"), "{s:i, s:i, s:i}", "replicas", &replicas,
                    "inner_steps", &inner_steps, "steps", &steps) == 0;
    if (rounds)
        card_printf(card, "- DiLoCo: %d replicas, %d inner steps in a round, %d steps in all\n",
                    replicas, inner_steps, steps);
    card_printf(card, "- %s: %lld of %lld\n", rounds ? "Rounds" : "Steps", record->step,
                json_integer_value(json_object_get(figures, "steps")));
    for (size_t i = 0; i < FIGURE_LINES; i++)
        figure_put(card, figure_lines[i][0], json_object_get(figures, figure_lines[i][1]));
    list_item_put(card, job_hash_label, record->job_hash);
    list_item_put(card, params_label, json_string_value(json_object_get(figures, "params")));
}

static void command_put(struct card *card, const struct gm_provenance *record)
{
    char usage[GM_INPUT_USAGE_CHARS];
    card_printf(card, "\n```sh\ngradmill verify FOLDER");
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++) {
        if (gm_input_role_section(role, record->job) == NULL || card->graph != NULL)
            continue;
        if (role == gm_input_roles && card->published)
            card_printf(card, " --base %s%s%s", card->base, card->revision[0] != '\0' ? "@" : "",
                        card->revision);
        else
            card_printf(card, " %s%s", gm_input_role_option(role, usage),
                        role->kind == GM_INPUT_LOG ? "FOLDER.private/rollouts.jsonl" : "PATH");
    }
    card_printf(card, "%s --replay all\n```\n\n",
                card->graph != NULL ? " --input folder=EXPORTED" : "");
}

static void verification_section_put(struct card *card, const struct gm_provenance *record,
                                     const char *profile)
{
    card_printf(card,
                "\n## How to check it\n\n`gradmill verify FOLDER` compares the files with their "
                "digests in `provenance.json`. That does not check the training.\n");
    if (strcmp(profile, gm_profile_name(GM_PROFILE_PRIVATE)) == 0) {
        card_printf(card,
                    "\nThis is a federated job. Its data stayed at the sites, which added secret "
                    "noise, so it cannot be reproduced.\n");
    } else if (record->job == NULL) {
        card_printf(card,
                    "\nThese weights were fetched from a broker, which does not keep the job file. "
                    "They can be replayed if `gradmill fetch` is given the buyer's own job file as "
                    "`--job`.\n");
    } else if (strcmp(profile, gm_profile_name(GM_PROFILE_FAST)) == 0) {
        card_printf(
            card, "\nUnder the profile `fast/1` the weights depend on the devices, so they cannot "
                  "be replayed.\n");
    } else {
        card_printf(card,
                    "With your own copies of the inputs, this command trains the job again:\n");
        command_put(card, record);
        card_printf(card,
                    "It gives the same files on any machine%s. Use it instead of running the job "
                    "yourself, because it opens only the paths that you name.\n",
                    gm_provenance_has_broker_flag(record, "doubtful") ||
                            gm_provenance_has_broker_flag(record, "unconfirmed")
                        ? ", unless these were forged"
                        : "");
    }
}

static void training_put(struct card *card, const struct gm_provenance *record)
{
    char profile[WORD_CHARS];
    safe_text_copy(profile, json_string_value(json_object_get(record->figures, "profile")));
    card_printf(card, "%s\n", training_heading);
    if (record->job != NULL)
        card_printf(card, "- Method: %s of %s\n- Profile: `%s`\n", method_of(record->job),
                    card->adapter != NULL ? "a LoRA adapter"
                    : card->graph != NULL ? "the graph's parameters"
                                          : "all weights",
                    profile);
    figures_put(card, record);
    if (record->warning != NULL)
        card_printf(card, "\n**Warning:** %s.\n", record->warning);
    if (gm_provenance_has_broker_flag(record, "doubtful"))
        card_printf(
            card,
            "\n**These weights are doubtful.** They include unchecked results of a worker who "
            "was contradicted or caught cheating. `gradmill recheck` resolves the doubt.\n");
    if (record->job != NULL) {
        card_printf(card,
                    "\nThis is the job. Paths outside its folder are cut to their last part.\n");
        job_put(card, record->job);
    }
    verification_section_put(card, record, profile);
}

/* The model card states no epsilon, since only each site knows its noise and its spent budget. */
static void privacy_section_put(struct card *card, const struct gm_run_facts *run)
{
    const struct gm_recipe *recipe = run->federated;
    card_printf(
        card,
        "\n## Privacy\n\nThe sites trained with person-level differential privacy (DP-SGD). Each "
        "site's policy sets its noise and its budget of epsilon and delta, and `gradmill data "
        "show` at the site gives the epsilon that all jobs have spent. The guarantee does not "
        "cover the starting weights or the validation data, and does not make the model "
        "anonymous.\n\n");
    const uint64_t noisy = (run->step + run->lost_rounds) * gm_u64_max(recipe->local.count, 1);
    card_printf(
        card,
        "- Sites: %u\n- Noisy steps at each site: at most %llu\n"
        "- Expected people in a site's step: %u\n- Clipping norm: %g\n- Secure aggregation: %s\n",
        recipe->site_count, (unsigned long long)noisy,
        recipe->samples_per_step / recipe->site_count, (double)recipe->clip,
        recipe->keys != NULL ? "yes" : "no, so the broker saw each site's noisy updates");
}

enum gm_status gm_model_card_write(const char *folder, const struct gm_run_facts *run,
                                   const struct gm_provenance *record, struct gm_error *err)
{
    struct card card = {.adapter = gm_json_find(folder, gm_adapter_config_file),
                        .merged = run->merge};
    struct gm_json *config = gm_json_find(folder, "config.json");
    const char *type = text_get(config, "model_type");
    card.language = card.adapter != NULL || (type != NULL && strstr(type, "gradmill-") != type);
    card.graph = config != NULL && gm_exported_is_config(config->root) ? config->root : NULL;
    gm_buf_init(&card.text, GM_CARD_BYTES_MAX);
    safe_text_copy(card.name, run->name);
    if (run->job != NULL && run->job->base != NULL)
        base_details_set(&card, run->job->model.base, run->job->base, run->job->base_pulled);
    else
        base_find(&card, folder, NULL);
    if (card.published && gm_inputs_base_commit(record->inputs) != NULL)
        safe_text_copy(card.revision, gm_inputs_base_commit(record->inputs));
    summary_put(&card, record);
    if (card.graph != NULL)
        exported_graph_put(&card);
    training_put(&card, record);
    if (run->federated != NULL)
        privacy_section_put(&card, run);
    gm_json_free(config);
    return card_finish(&card, folder, err);
}

/* ---- comparing a model card with the provenance record ---- */

/* Finds the next list item "- LABEL: " in `text`, and returns what follows it, or NULL. */
static const char *value_next(const char *text, const char *label)
{
    char lead[WORD_CHARS];
    (void)snprintf(lead, sizeof lead, "\n- %s: ", label);
    const char *at = strstr(text, lead);
    return at != NULL ? at + strlen(lead) : NULL;
}

/* Returns whether the card shows another value for a metric, apart from a publisher's rounding. */
static bool figure_differs(const char *text, const char *label, const json_t *figure)
{
    const json_t *mean = json_object_get(figure, "mean");
    for (const char *at = text; (at = value_next(at, label)) != NULL;) {
        char *end;
        at += strspn(at, " *`");
        const double shown = strtod(at, &end);
        const char *point = memchr(at, '.', (size_t)(end - at));
        double unit = 1;
        for (size_t digits = point != NULL ? strspn(point + 1, "0123456789") : 0; digits > 0;
             digits--)
            unit /= 10;
        if (end != at &&
            (figure == NULL ||
             !(fabs(shown - json_number_value(mean != NULL ? mean : figure)) <= 0.51 * unit)))
            return true;
    }
    return false;
}

static bool hash_differs(const char *text, const char *label, const char *hash)
{
    const char *at = value_next(text, label);
    return at != NULL && hash != NULL && strncmp(at + (at[0] == '`'), hash, strlen(hash)) != 0;
}

static const char *contradiction_find(const char *text, const struct gm_provenance *record)
{
    for (size_t i = 0; i < FIGURE_LINES; i++) {
        if (figure_differs(text, figure_lines[i][0],
                           json_object_get(record->figures, figure_lines[i][1])))
            return figure_lines[i][0];
    }
    if (hash_differs(text, job_hash_label, record->job_hash))
        return job_hash_label;
    return hash_differs(text, params_label,
                        json_string_value(json_object_get(record->figures, "params")))
               ? "Hash of the trained weights"
               : NULL;
}

const char *gm_model_card_contradiction(const char *folder, const struct gm_provenance *record)
{
    char *text = record->figures != NULL ? gm_card_file_read(folder) : NULL;
    const char *claim = text != NULL ? contradiction_find(text, record) : NULL;
    json_t *job = record->job != NULL ? gm_model_card_job_read(folder) : NULL;
    if (claim == NULL && json_object_get(job, "data") != NULL && !json_equal(job, record->job))
        claim = "the job";
    json_decref(job);
    gm_mem_free(text);
    return claim;
}

/* ---- the card of a merged model ---- */

/* Writes the training section for a merge without a provenance record. It still quotes the job,
   from which `eval` and `init` learn how the adapter was prompted. */
static void unverified_training_put(struct card *card, const char *adapter)
{
    json_t *job = gm_model_card_job_read(adapter);
    card_printf(card, "%s\nNo record shows how the files that were merged had been trained.\n",
                training_heading);
    if (job != NULL) {
        card_printf(card, "Their model card named this job, which was not checked.\n");
        job_put(card, job);
    }
    json_decref(job);
}

enum gm_status gm_model_card_write_merged(const char *folder, const char *name, const char *adapter,
                                          const char *base, const struct gm_provenance *record,
                                          struct gm_error *err)
{
    struct card card = {.adapter = gm_json_find(adapter, gm_adapter_config_file), .language = true};
    card.merged = card.adapter != NULL; /* Without an adapter, only a vision tower was added. */
    gm_buf_init(&card.text, GM_CARD_BYTES_MAX);
    safe_text_copy(card.name, name);
    base_find(&card, adapter, base);
    summary_put(&card, record);
    if (record->figures != NULL)
        training_put(&card, record);
    else
        unverified_training_put(&card, adapter);
    return card_finish(&card, folder, err);
}
