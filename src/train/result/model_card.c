#include "train/result/model_card.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "hub/hub.h"
#include "model/adapter.h"
#include "model/pretrained.h"

enum { CARD_MAX = 8 << 20, WORD_CHARS = 200, SEAL_CHARS = 96 };

static const char assurance_line[] = "**Verification.** ";
static const char readme[] = "README.md";
static const char base_line[] = "- Base model: ";
static const char merged_line[] =
    "This model is a LoRA adapter that Gradmill merged into its base model.";
static const char training_heading[] = "\n## Training\n";

/* Each word is safe between quotes in YAML and between backticks in Markdown; "": not known. */
struct card {
    char name[WORD_CHARS], base[WORD_CHARS], revision[WORD_CHARS];
    char license[WORD_CHARS], license_name[WORD_CHARS];
    bool published;          /* `base` is a name on the Hub, not that of a folder */
    bool merged, language;   /* `language`: a model that transformers generates text with */
    struct gm_json *adapter; /* its config; NULL: a whole model was trained */
    struct gm_buf text;
};

static void word_set(char word[WORD_CHARS], const char *text)
{
    (void)snprintf(word, WORD_CHARS, "%s", text == NULL ? "" : text);
    for (char *at = word; *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && strchr("._-+/ ", *at) == NULL)
            *at = '?';
    }
}

/* The last part of a path, with the slashes that may follow it. */
static const char *last_part(const char *path)
{
    const char *last = path;
    for (const char *at = path; *at != '\0'; at++) {
        if (at[0] == '/' && at[1] != '/' && at[1] != '\0')
            last = at + 1;
    }
    return last;
}

GM_PRINTF(2, 3) static void put(struct card *card, const char *format, ...)
{
    char line[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    gm_buf_append(&card->text, line, strlen(line));
}

/* ---- files ---- */

/* The folder's README.md as a string on the heap; NULL: it cannot be read. */
static char *readme_read(const char *folder)
{
    struct gm_buf text;
    char *path = gm_path_join(folder, readme), *copy = NULL;
    gm_buf_init(&text, CARD_MAX);
    if (path != NULL && gm_file_read(path, &text, NULL) == GM_OK)
        gm_buf_append(&text, "", 1);
    if (text.status == GM_OK && text.size_bytes > 0 && text.data[text.size_bytes - 1] == '\0')
        copy = gm_mem_copy_text((const char *)text.data);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return copy;
}

static const char *text_get(const struct gm_json *doc, const char *name)
{
    return doc == NULL ? NULL : json_string_value(json_object_get(doc->root, name));
}

static size_t seal_make(char seal[SEAL_CHARS], const void *text, size_t size_bytes)
{
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_hash hash = gm_blake3(text, size_bytes);
    (void)snprintf(seal, SEAL_CHARS, "\n<!-- Written by Gradmill: %.16s -->\n",
                   gm_hash_hex(hex, &hash));
    return strlen(seal);
}

/* Whether this is a card of ours as we wrote it. Then its seal is cut off. */
static bool seal_remove(char *text)
{
    char seal[SEAL_CHARS];
    const size_t seal_size = seal_make(seal, "", 0), size = text == NULL ? 0 : strlen(text);
    if (text == NULL || size < seal_size)
        return false;
    seal_make(seal, text, size - seal_size);
    if (strcmp(text + size - seal_size, seal) != 0)
        return false;
    text[size - seal_size] = '\0';
    return true;
}

bool gm_model_card_says(const char *folder, enum gm_card_kind kind)
{
    const char *const lines[] = {
        [GM_CARD_ANY] = "", [GM_CARD_TUNED] = base_line, [GM_CARD_MERGED] = merged_line};
    char *text = readme_read(folder);
    const bool says = seal_remove(text) && strstr(text, lines[kind]) != NULL;
    gm_mem_free(text);
    return says;
}

static enum gm_status card_finish(struct card *card, const char *folder, struct gm_error *err)
{
    char seal[SEAL_CHARS], *path = gm_path_join(folder, readme), *there = readme_read(folder);
    const size_t seal_size = seal_make(seal, card->text.data, card->text.size_bytes);
    enum gm_status status = GM_OK;
    gm_buf_append(&card->text, seal, seal_size);
    if (path == NULL || card->text.status != GM_OK)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory for a model card");
    else if (access(path, F_OK) != 0 || seal_remove(there))
        status = gm_file_write(path, 0644, gm_buf_view(&card->text), err);
    gm_mem_free(there);
    gm_mem_free(path);
    gm_json_free(card->adapter);
    gm_buf_fini(&card->text);
    return status;
}

/* ---- the base ---- */

/* The value of a line `key` in a card's metadata, if it is a plain identifier. */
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

/* `folder`: where the base is here, or NULL. Of a path only the last part is told. */
static void base_note(struct card *card, const char *name, const char *folder, bool pulled)
{
    struct gm_hub_model model;
    card->published = (folder != NULL ? pulled : strchr(name, '/') != NULL) &&
                      gm_hub_model_read(name, NULL, &model, NULL) == GM_OK;
    word_set(card->base, card->published ? model.name : last_part(name));
    if (card->published && (folder != NULL || strchr(name, '@') != NULL))
        word_set(card->revision, folder != NULL ? last_part(folder) : model.revision);
    char *text = folder == NULL ? NULL : readme_read(folder);
    metadata_find(text, "\nlicense:", card->license);
    metadata_find(text, "\nlicense_name:", card->license_name);
    gm_mem_free(text);
}

/* `base` NULL: the one that the adapter names. */
static void base_find(struct card *card, const char *base)
{
    const char *path = base != NULL ? base : text_get(card->adapter, "base_model_name_or_path");
    const char *revision = base != NULL ? NULL : text_get(card->adapter, "revision");
    char pinned[2 * (GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE)], *folder;
    bool pulled = false;
    if (path == NULL)
        return;
    (void)snprintf(pinned, sizeof pinned, "%s@%s", path, revision == NULL ? "" : revision);
    const char *name = revision == NULL ? path : pinned;
    if (gm_pretrained_find(path, name, &folder, &pulled, NULL) != GM_OK)
        folder = NULL;
    base_note(card, folder != NULL && !pulled ? path : name, folder, pulled);
    gm_mem_free(folder);
}

/* ---- the text ---- */

static void metadata_put(struct card *card)
{
    const bool adapter = card->adapter != NULL && !card->merged;
    put(card, "---\n");
    if (card->published)
        put(card, "base_model: \"%s\"\nbase_model_relation: %s\n", card->base,
            adapter ? "adapter" : "finetune");
    if (card->license[0] != '\0')
        put(card, "license: \"%s\"\n", card->license);
    if (card->license_name[0] != '\0')
        put(card, "license_name: \"%s\"\n", card->license_name);
    if (card->language)
        put(card, "library_name: %s\npipeline_tag: text-generation\n",
            adapter ? "peft" : "transformers");
    put(card, "tags:\n- gradmill\n%s---\n", adapter ? "- lora\n" : "");
}

static void summary_put(struct card *card, struct gm_bytes assurance)
{
    metadata_put(card);
    put(card, "\n# `%s`\n\n", card->name);
    if (assurance.size_bytes > 0)
        put(card, "%s%.*s\n", assurance_line, (int)assurance.size_bytes,
            (const char *)assurance.data);
    if (card->adapter == NULL)
        put(card, "This model was trained with Gradmill.\n\n");
    else if (card->merged)
        put(card, "%s\n\n", merged_line);
    else
        put(card, "This LoRA adapter was trained with Gradmill.\n\n");
    if (card->base[0] != '\0')
        put(card, "%s%s`%s`\n", base_line, card->published ? "" : "the local folder ", card->base);
    if (card->revision[0] != '\0')
        put(card, "- Revision of the base model: `%s`\n", card->revision);
    if (card->license[0] != '\0')
        put(card, "- License of the base model: `%s`\n",
            card->license_name[0] != '\0' ? card->license_name : card->license);
    if (card->adapter != NULL)
        put(card, "- LoRA: rank %g, alpha %g\n",
            json_number_value(json_object_get(card->adapter->root, "r")),
            json_number_value(json_object_get(card->adapter->root, "lora_alpha")));
    if (!card->merged && text_get(card->adapter, "exclude_modules") != NULL)
        put(card,
            "- Load the base with `AutoModelForImageTextToText`: the adapter has the names of "
            "that class.\n");
}

/* Cuts absolute paths down to their last part. True: there was one. */
static bool paths_shorten(json_t *value)
{
    const char *name, *text = json_string_value(value);
    json_t *each;
    size_t i;
    bool found = text != NULL && text[0] == '/';
    if (found)
        (void)json_string_set(value, last_part(text)); /* it copies before it frees */
    json_object_foreach(value, name, each)
    {
        if (strcmp(name, "system") != 0 &&
            strcmp(name, "chat_template_kwargs") != 0) /* "/no_think" */
            found = paths_shorten(each) || found;
    }
    json_array_foreach(value, i, each) found = paths_shorten(each) || found;
    return found;
}

/* With as few digits as keep the numbers. Every line of it starts with a bracket or is indented and
   quoted, so none ends a code block. */
static char *job_dump(const json_t *root)
{
    const size_t flags = JSON_INDENT(2) | JSON_ENSURE_ASCII;
    char *text = json_dumps(root, flags | JSON_REAL_PRECISION(15));
    json_t *again = text == NULL ? NULL : json_loads(text, 0, NULL);
    if (!json_equal(root, again)) {
        gm_mem_free(text);
        text = json_dumps(root, flags);
    }
    json_decref(again);
    return text;
}

char *gm_model_card_job(const struct gm_job *job, bool *shortened)
{
    json_t *root = json_deep_copy(job->doc->root);
    if (job->train.batch_open) /* the default, unlike a number, gives way to a small dataset */
        (void)json_object_del(json_object_get(root, "train"), "batch");
    *shortened = paths_shorten(root);
    char *text = job_dump(root);
    json_decref(root);
    return text;
}

json_t *gm_model_card_job_read(const char *folder)
{
    static const char fence[] = "\n```json\n";
    char *text = readme_read(folder);
    const char *at = text != NULL ? strstr(text, training_heading) : NULL;
    at = at != NULL ? strstr(at, fence) : NULL;
    json_t *job = at != NULL ? json_loads(at + strlen(fence), JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    gm_mem_free(text);
    return job;
}

static void job_put(struct card *card, const struct gm_job *job)
{
    bool shortened;
    char *text = gm_model_card_job(job, &shortened);
    if (text == NULL)
        card->text.status = GM_NO_MEMORY;
    put(card, "Save this as `job.json`, with the same data and base model in the places that it "
              "names.\n");
    if (card->revision[0] != '\0' && strchr(job->model.base, '@') == NULL)
        put(card,
            "If the base model has changed since, append `@` and its revision to its name.\n");
    if (shortened)
        put(card, "Absolute paths were cut to their last part, which may change the job's hash but "
                  "not the weights.\n");
    put(card, "\n```json\n");
    gm_buf_append(&card->text, text, text == NULL ? 0 : strlen(text));
    put(card, "\n```\n");
    gm_mem_free(text);
}

static void loss_put(struct card *card, const char *what, float loss)
{
    if (!isnan(loss))
        put(card, "- %s: %.4f\n", what, (double)loss);
}

static bool is_rewarded(const struct gm_run_facts *run)
{
    return run->job != NULL ? run->job->objective == GM_OBJECTIVE_GRPO : run->rewarded;
}

struct gm_best gm_run_best_reward(const struct gm_reward_history *rewards)
{
    struct gm_best best = {0, NAN};
    const bool lost =
        rewards != NULL && gm_reward_history_find(rewards, rewards->saved_step, true) == NULL;
    for (size_t i = 0; rewards != NULL && i < rewards->count; i++) {
        const struct gm_reward_point *point = &rewards->points[i];
        if (lost && point->step > rewards->saved_step)
            (void)gm_best_add(&best, rewards->saved_step, -rewards->saved_reward);
        if (point->validation)
            (void)gm_best_add(&best, point->step, -gm_mean_value(point->reward));
    }
    return best;
}

static bool reward_decline(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS])
{
    double means[] = {gm_reward_history_at(run->rewards, 0, true),
                      gm_reward_history_at(run->rewards, run->step, true)};
    const bool validated = !isnan(means[0]) && !isnan(means[1]);
    const bool fell =
        validated ? means[1] < means[0] : gm_reward_history_falls(run->rewards, run->step, means);
    char best[64] = "no step beat the start";
    if (run->best.step != 0 && -run->best.loss > means[0])
        (void)snprintf(best, sizeof best, "step %u beat the start", run->best.step);
    (void)snprintf(text, GM_RUN_DECLINE_CHARS,
                   "the model %s better before the first step: its %s reward fell from %.4g to "
                   "%.4g, and %s; check the reward functions, or lower the learning rate",
                   validated ? "was" : "may have been", validated ? "validation" : "training",
                   means[0], means[1], validated ? best : "there is no validation reward to tell");
    return fell;
}

/* Without validation there are only the losses of two different batches, so it takes more. */
bool gm_run_decline(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS])
{
    if (is_rewarded(run))
        return reward_decline(run, text);
    const bool validated = !isnan(run->loss_start) && !isnan(run->loss_validation);
    const double from = validated ? run->loss_start : run->loss_first;
    const double to = validated ? run->loss_validation : run->loss_last;
    char best[64] = "no step beat the start";
    if (run->best.step != 0 && run->best.loss < run->loss_start)
        (void)snprintf(best, sizeof best, "%s %u beat the start",
                       run->diloco.replicas != 0 ? "round" : "step", run->best.step);
    (void)snprintf(text, GM_RUN_DECLINE_CHARS,
                   "the model %s better before the first step: its %s loss went from %.4f to %.4f, "
                   "and %s; a lower learning rate or fewer steps may help",
                   validated ? "was" : "may have been", validated ? "validation" : "training", from,
                   to, validated ? best : "there is no validation loss to tell");
    return to > (validated ? from : 1.5 * from);
}

static void reward_put(struct card *card, const char *what, const struct gm_reward_history *rewards,
                       uint64_t step, bool validation)
{
    const struct gm_reward_point *point = gm_reward_history_find(rewards, step, validation);
    if (point == NULL || point->reward.count == 0)
        return;
    put(card, "- %s: %.4f\n", what, (double)gm_mean_value(point->reward));
    for (uint32_t i = 0; i < rewards->name_count; i++) {
        if (point->functions[i].count > 0)
            put(card, "  - `%s`: %.4f\n", rewards->names[i],
                (double)gm_mean_value(point->functions[i]));
    }
}

static void training_put(struct card *card, const struct gm_run_facts *run)
{
    static const char *const methods[] = {"supervised training",
                                          "direct preference optimization (DPO)",
                                          "reinforcement learning (GRPO)"};
    const bool replays = is_rewarded(run);
    char hex[GM_HASH_HEX_SIZE], decline[GM_RUN_DECLINE_CHARS];
    put(card, "%s\n", training_heading);
    if (run->job != NULL)
        put(card, "- Method: %s of %s\n- Profile: `%s`\n", methods[run->job->objective],
            card->adapter != NULL ? "a LoRA adapter" : "all weights",
            gm_profile_name(run->profile));
    if (run->diloco.replicas != 0)
        put(card, "- DiLoCo: %u replicas, %u inner steps in a round, %u steps in all\n",
            run->diloco.replicas, run->diloco.inner_steps, run->diloco.step_count);
    put(card, "- %s: %" PRIu64 " of %" PRIu64 "\n", run->diloco.replicas != 0 ? "Rounds" : "Steps",
        run->step, run->step_count);
    loss_put(card, "First training loss", run->loss_first);
    loss_put(card, "Last training loss", run->loss_last);
    loss_put(card, "Validation loss before training", run->loss_start);
    loss_put(card, "Validation loss", run->loss_validation);
    reward_put(card, "First training reward", run->rewards, 1, false);
    reward_put(card, "Last training reward", run->rewards, run->step, false);
    reward_put(card, "Validation reward before training", run->rewards, 0, true);
    reward_put(card, "Validation reward", run->rewards, run->step, true);
    put(card, "- Hash of the job: `%s`\n", gm_hash_hex(hex, &run->job_hash));
    put(card, "- Hash of the trained weights (`params`), before any merging or rounding: `%s`\n",
        gm_hash_hex(hex, &run->params));
    if (gm_run_decline(run, decline))
        put(card, "\n**Warning:** %s.\n", decline);
    if (run->doubtful)
        put(card,
            "\n**These weights are doubtful.** They include unchecked results of a worker who "
            "was contradicted or caught cheating. `gradmill recheck` resolves the doubt.\n");
    if (run->profile == GM_PROFILE_PRIVATE) {
        put(card, "\nThis is a federated job. Its data stayed at the sites, which added secret "
                  "noise, so it cannot be reproduced.\n");
        return;
    }
    put(card, "\n## How to reproduce it\n\n");
    if (run->job != NULL)
        job_put(card, run->job);
    else
        put(card,
            "These weights were fetched from a broker, which does not keep the job file. "
            "In the command below, `job.json` is the buyer's own job file, which is not in this "
            "folder. For a job from Python, pass the same settings to `gradmill.train`.\n");
    if (replays)
        put(card, "\nThe rewards come from the run's `rollouts.jsonl`, which belongs beside that "
                  "file.\n");
    put(card, "\n```sh\ngradmill train job.json --out result%s%s%s\n```\n\n",
        replays ? " --set objective.record=rollouts.jsonl" : "", run->merge ? " --merge" : "",
        run->half ? " --half" : "");
    if (gm_profile_is_exact(run->profile))
        put(card, "The weights after %s %" PRIu64 " then have the hash above on any machine%s.\n",
            run->diloco.replicas != 0 ? "round" : "step", run->step,
            run->doubtful || run->unconfirmed ? ", unless these were forged" : "");
    else
        put(card, "Under the profile `fast/1` the hash depends on the devices.\n");
}

enum gm_status gm_model_card_write(const char *folder, const struct gm_run_facts *run,
                                   struct gm_error *err)
{
    struct card card = {.adapter = gm_json_find(folder, gm_adapter_config_file),
                        .merged = run->merge};
    struct gm_json *config = gm_json_find(folder, "config.json");
    const char *type = text_get(config, "model_type");
    card.language = card.adapter != NULL || (type != NULL && strstr(type, "gradmill-") != type);
    gm_json_free(config);
    gm_buf_init(&card.text, CARD_MAX);
    word_set(card.name, run->name);
    if (run->job != NULL && run->job->base != NULL)
        base_note(&card, run->job->model.base, run->job->base, run->job->base_pulled);
    else
        base_find(&card, NULL);
    const char *assurance = run->assurance != NULL ? run->assurance : "";
    summary_put(&card, (struct gm_bytes){(const uint8_t *)assurance, strlen(assurance)});
    training_put(&card, run);
    return card_finish(&card, folder, err);
}

/* Its lines in a card of ours. */
static struct gm_bytes assurance_find(const char *text)
{
    const char *label = strstr(text, assurance_line);
    const char *end = label == NULL ? NULL : strstr(label, "\n\n");
    if (end == NULL)
        return (struct gm_bytes){NULL, 0};
    const char *lines = label + strlen(assurance_line);
    return (struct gm_bytes){(const uint8_t *)lines, (size_t)(end + 1 - lines)};
}

enum gm_status gm_model_card_derive(const char *folder, const char *adapter, const char *base,
                                    struct gm_error *err)
{
    struct card card = {.adapter = gm_json_find(adapter, gm_adapter_config_file), .language = true};
    card.merged = card.adapter != NULL; /* else only a vision tower was added */
    char *text = readme_read(adapter);
    const char *training = seal_remove(text) ? strstr(text, training_heading) : NULL;
    gm_buf_init(&card.text, CARD_MAX);
    word_set(card.name, last_part(folder));
    base_find(&card, base);
    summary_put(&card, assurance_find(training != NULL ? text : ""));
    if (training != NULL)
        gm_buf_append(&card.text, training, strlen(training));
    if (training != NULL && card.merged)
        put(&card,
            "That gives the adapter, and `gradmill merge result --out merged` gives this model.\n");
    gm_mem_free(text);
    return card_finish(&card, folder, err);
}
