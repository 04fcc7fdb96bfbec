/* Computes one model's scores for each record. Records are gathered into batches, which the scorer,
   the decoder and the reward functions go through in turn. */
#include <math.h>
#include <string.h>

#include "features/eval/eval.h"
#include "features/inference/answer_json.h"
#include "features/train/reward_call.h"
#include "foundations/base/mem.h"
#include "foundations/text/answer_text.h"
#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_messages.h"
#include "training/rollout/episodes.h"

enum { BATCH = 256 }; /* A batch this large keeps the decoder's slots full most of the time. */
enum { ID_BYTES = 4, SPARE_TOKENS = 16 };
/* With rewards or --extract, an answer may be this long however short the reference is. */
enum { FREE_TOKENS = 256 };

struct item {
    json_t *about, *figures;
    struct gm_score scores[2];
    /* The remaining members are used to generate a greedy answer. */
    uint32_t *prompt;
    bool chat;
    json_t *record;
    json_t *rewarded; /* The JSON that reward functions receive for this answer, or NULL. */
};

struct pass {
    const struct gm_eval *eval;
    const char *name;
    gm_eval_take *take;
    void *ctx;
    struct gm_scorer scorer;
    struct gm_decode_ends ends[2]; /* End tokens: [0] for plain text, [1] for a chat turn. */
    uint64_t first;                /* The index of the batch's first record. */
    uint32_t count, answered, told;
    /* The tool-use episodes, which exist only while a batch is answered with tools. */
    struct gm_episodes *episodes;
    struct item items[BATCH];
    struct gm_decode_request requests[BATCH];
};

/* Emits a progress event. If records are both scored and answered, each phase counts half. */
static void progress_event_emit(struct pass *pass, uint32_t scored)
{
    const struct gm_example_source *source = &pass->eval->source;
    const uint32_t done = !source->asks                       ? scored
                          : source->kind == GM_SURVEY_PROMPTS ? pass->answered
                                                              : (scored + pass->answered) / 2;
    if (done == pass->told && scored > 0)
        return;
    pass->told = done;
    gm_call_event_emit(pass->eval->call,
                       json_pack("{s:s, s:s, s:I, s:I}", "event", "progress", "model", pass->name,
                                 "done", (json_int_t)pass->first + done, "records",
                                 (json_int_t)pass->eval->counts.examples));
}

/* ---- answers as text ---- */

/* Decodes an answer's tokens into a new chat message. With `for_matching`, tool calls are parsed
   out of its content. */
static json_t *message_read(const struct pass *pass, uint32_t index, struct gm_token_run answer,
                            bool for_matching)
{
    const struct gm_decode_request *request = &pass->requests[index];
    const enum gm_answer_kind kind = !pass->items[index].chat ? GM_ANSWER_TEXT
                                     : for_matching           ? GM_ANSWER_PARSED_CHAT
                                                              : GM_ANSWER_CHAT;
    struct gm_answer_text text;
    gm_answer_text_init(&text, pass->eval->source.speech, kind, request->tokens, request->count);
    for (size_t i = 0; i < answer.count; i++)
        gm_answer_text_token_add(&text, answer.tokens[i]);
    json_t *message = gm_answer_text_to_message(&text);
    gm_answer_text_fini(&text);
    return message;
}

/* Decodes an answer or a reference, and normalizes it with gm_matching_answer_normalize. */
static json_t *normalized_answer_read(const struct pass *pass, uint32_t index,
                                      struct gm_token_run answer, bool reference)
{
    json_t *message = message_read(pass, index, answer, true);
    json_t *value = gm_matching_answer_normalize(&pass->eval->matching, message, reference);
    json_decref(message);
    return value;
}

/* ---- adding a record ---- */

/* Decodes the reference answer just as a model's answer is decoded, so that both lose the same
   special tokens. */
static enum gm_status reference_read(struct pass *pass, struct gm_token_run answer,
                                     struct gm_error *err)
{
    struct item *item = &pass->items[pass->count];
    size_t count = 0;
    while (count < answer.count && !gm_decode_is_end(&pass->ends[item->chat], answer.tokens[count]))
        count++;
    answer.count = count;
    json_t *message = message_read(pass, pass->count, answer, false);
    int failed = json_object_set(item->about, "reference", json_object_get(message, "content"));
    json_decref(message);
    if (pass->eval->matches)
        failed |= json_object_set_new(item->about, "compared",
                                      normalized_answer_read(pass, pass->count, answer, true));
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

static void end_token_add(struct gm_decode_ends *ends, uint32_t token)
{
    if (token != GM_TOKEN_NONE && !gm_decode_is_end(ends, token) &&
        ends->count < GM_DECODE_ENDS_MAX)
        ends->tokens[ends->count++] = token;
}

/* Builds the row that reward functions receive. As in GRPO training, it has every column of the
   data, and a renamed column under both of its names. */
static json_t *row_make(const struct gm_eval *eval, json_t *record, json_t *prompt)
{
    json_t *row = json_copy(eval->fields);
    int failed = json_object_update(row, record);
    failed |= json_object_set(row, "prompt", prompt);
    if (failed != 0)
        json_decref(row);
    return failed == 0 ? row : NULL;
}

static enum gm_status prompt_read(struct pass *pass, const struct gm_example *example,
                                  struct gm_error *err)
{
    const struct gm_buf *ids = &example->prompt->tokens.ids;
    const uint32_t count = (uint32_t)(ids->size_bytes / ID_BYTES);
    struct item *item = &pass->items[pass->count];
    json_t *prompt = json_deep_copy(example->prompt->prompt);
    int failed = json_object_set_new(item->about, "prompt", prompt);
    item->prompt = gm_mem_new(count, sizeof *item->prompt);
    if (failed != 0 || item->prompt == NULL)
        return gm_error_no_memory(err);
    item->chat = json_is_object(json_array_get(prompt, 0));
    for (size_t i = 0; item->chat && i < json_array_size(prompt); i++)
        failed |= json_array_set_new(
            prompt, i, gm_record_message_standardize(json_array_get(prompt, i), false));
    for (size_t i = 0; i < count; i++)
        item->prompt[i] = gm_load_u32(ids->data + i * ID_BYTES);
    item->record = json_incref(example->record);
    end_token_add(&pass->ends[true], example->turn_end);
    pass->requests[pass->count] = (struct gm_decode_request){.tokens = item->prompt,
                                                             .count = count,
                                                             .ends = &pass->ends[item->chat],
                                                             .first_number = pass->count,
                                                             .answer_count = 1};
    if (pass->eval->source.rewarded) {
        item->rewarded =
            json_pack("{s:O, s:O, s:o}", "index", json_object_get(item->about, "index"), "prompt",
                      prompt, "row", row_make(pass->eval, example->record, prompt));
        failed |= item->rewarded == NULL;
    }
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

/* Returns the token limit of a generated answer. One that is much longer than the reference cannot
   equal it, so it need not be finished. */
static uint32_t tokens_allowed(const struct gm_eval *eval, size_t reference, uint32_t prompt)
{
    const bool is_free = eval->source.rewarded || eval->matching.slot != GM_SLOT_NONE;
    const uint64_t usual = gm_u64_max(2 * reference + SPARE_TOKENS, is_free ? FREE_TOKENS : 0);
    return (uint32_t)gm_u64_min(eval->tokens_max > 0 ? eval->tokens_max : usual,
                                eval->source.seq - prompt);
}

static enum gm_status sequences_queue(struct pass *pass, const struct gm_example *example,
                                      struct gm_error *err)
{
    const struct gm_example_source *source = &pass->eval->source;
    const size_t seq = example->document ? source->document_seq : source->seq;
    struct item *item = &pass->items[pass->count];
    for (int i = 0; i < 2 && example->sides[i] != NULL; i++) {
        const size_t length = example->sides[i]->learned.size_bytes;
        for (size_t from = 0; from == 0 || (example->document && from + 1 < length); from += seq)
            GM_TRY(gm_scorer_add(&pass->scorer, example->sides[i], from,
                                 gm_u64_min(length, from + seq + 1), &item->scores[i], err));
    }
    return GM_OK;
}

/* ---- finishing a batch ---- */

static enum gm_status queue_score(struct pass *pass, struct gm_error *err)
{
    struct gm_scorer *scorer = &pass->scorer;
    while (scorer->count > 0) {
        GM_TRY(gm_scorer_step(scorer, err));
        const size_t scored = pass->count * scorer->scored / gm_u64_max(scorer->count, 1);
        if (scored > 0)
            progress_event_emit(pass, (uint32_t)scored);
    }
    progress_event_emit(pass, pass->count);
    return GM_OK;
}

static enum gm_status loss_metrics_record(struct item *item, struct gm_error *err)
{
    const struct gm_score *score = &item->scores[0], *rejected = &item->scores[1];
    const double count = (double)score->targets, margin = rejected->loss - score->loss;
    if (score->targets == 0)
        return GM_OK;
    json_t *figures = rejected->targets > 0
                          ? json_pack("{s:f, s:i, s:f}", "margin", margin, "accuracy", margin > 0,
                                      "loss", score->loss / count)
                          : json_pack("{s:f, s:f}", "loss", score->loss / count, "token_accuracy",
                                      (double)score->right / count);
    int failed = json_object_update_new(item->figures, figures);
    failed |= json_object_set_new(item->about, "tokens", json_integer((json_int_t)score->targets));
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

static struct gm_token_run tokens_without_stop_token(const struct gm_answer *answer)
{
    return (struct gm_token_run){answer->tokens, answer->count - answer->stopped};
}

/* Returns the answer's "completion" as a list of messages, and its "finish_reason". */
static json_t *outcome_make(const struct pass *pass, const struct gm_answer *answer)
{
    if (pass->episodes != NULL)
        return gm_episode_json(pass->episodes, answer);
    return json_pack("{s:[o], s:s}", "completion",
                     message_read(pass, answer->number, tokens_without_stop_token(answer), false),
                     "finish_reason", answer->stopped ? "stop" : "length");
}

/* Records whether the answer matches the reference. An answer that was cut off counts as wrong. */
static int exact_match_record(const struct pass *pass, const struct gm_answer *answer,
                              const json_t *message)
{
    const struct item *item = &pass->items[answer->number];
    const json_t *reference = json_object_get(item->about, "compared");
    if (reference == NULL)
        return 0;
    json_t *value = !answer->stopped ? json_null()
                    : pass->episodes != NULL
                        ? gm_matching_answer_normalize(&pass->eval->matching, message, false)
                        : normalized_answer_read(pass, answer->number,
                                                 tokens_without_stop_token(answer), false);
    const int equal = json_equal(value, reference);
    return json_object_update_new(item->figures,
                                  json_pack("{s:o, s:i}", "compared", value, "exact_match", equal));
}

/* Records a generated answer. In an episode with tool calls, the answer is the last message. */
static enum gm_status generated_answer_record(void *ctx, const struct gm_answer *answer,
                                              struct gm_error *err)
{
    struct pass *pass = ctx;
    struct item *item = &pass->items[answer->number];
    json_t *outcome = outcome_make(pass, answer);
    json_t *messages = json_object_get(outcome, "completion");
    const json_t *message = json_array_get(messages, json_array_size(messages) - 1);
    json_t *content = json_object_get(message, "content");
    int failed = json_object_update_new(item->figures,
                                        json_pack("{s:O, s:O}", "answer", content, "finish_reason",
                                                  json_object_get(outcome, "finish_reason")));
    if (failed == 0 && pass->episodes != NULL)
        failed = json_object_update(item->figures, outcome);
    if (failed == 0)
        failed = exact_match_record(pass, answer, message);
    if (failed == 0 && item->rewarded != NULL)
        failed = json_object_update(item->rewarded, outcome) ||
                 json_object_update_new(item->rewarded,
                                        json_pack("{s:O, s:o}", "completion",
                                                  item->chat ? messages : content, "tokens",
                                                  gm_json_tokens(answer->tokens, answer->count)));
    json_decref(outcome);
    pass->answered++;
    progress_event_emit(pass, pass->count);
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status episodes_begin(struct pass *pass, struct gm_error *err)
{
    const struct gm_eval *eval = pass->eval;
    pass->episodes = gm_episodes_new(&eval->toolset, 0, pass->count, gm_call_tools_run, eval->call);
    if (pass->episodes == NULL)
        return gm_error_no_memory(err);
    end_token_add(&pass->ends[true], gm_tool_chat_call_end_token(eval->toolset.chat));
    for (uint32_t i = 0; i < pass->count; i++) {
        struct gm_episode *episode = &pass->episodes->list[i];
        episode->index = pass->first + i;
        episode->record = pass->items[i].record;
        episode->prompt = (struct gm_token_run){pass->requests[i].tokens, pass->requests[i].count};
    }
    return GM_OK;
}

static enum gm_status answers_make(struct pass *pass, struct gm_error *err)
{
    const struct gm_scoring *model = &pass->scorer.scoring;
    if (gm_toolset_exists(&pass->eval->toolset))
        GM_TRY(episodes_begin(pass, err));
    const struct gm_decoding decoding = {
        .device = model->device,
        .model = model->model,
        .weights = model->weights,
        .profile = model->profile,
        .stop = model->stop,
        .answered = generated_answer_record,
        .ctx = pass,
        .replier = pass->episodes != NULL ? &pass->episodes->replier : NULL};
    (void)gm_workspace_release(&pass->scorer.workspace);
    const enum gm_status status = gm_decode(&decoding, pass->requests, pass->count, err);
    gm_episodes_free(pass->episodes);
    pass->episodes = NULL;
    return status;
}

/* Records an answer's rewards and their weighted sum, "reward". A reward function that does not
   apply to the answer adds nothing. */
static enum gm_status answer_rewards_record(const struct pass *pass, uint32_t index,
                                            const double *rewards, struct gm_error *err)
{
    json_t *figures = pass->items[index].figures;
    size_t named;
    const char *const *names = gm_call_reward_names(pass->eval->call, &named);
    for (size_t i = 0; i < gm_u64_max(named, 1); i++) {
        const double reward = rewards[i * pass->count + index];
        if (reward == GRADMILL_REWARD_NONE)
            continue;
        if (!gm_reward_is_valid(reward))
            return gm_error_set(err, GM_INVALID, "the reward of the answer to record %llu is %g",
                                (unsigned long long)pass->first + index, reward);
        const json_t *weight = json_array_get(pass->eval->reward_weights, i);
        const double sum = json_number_value(json_object_get(figures, "reward")) +
                           reward * (weight != NULL ? json_number_value(weight) : 1);
        if (!isfinite(sum))
            return gm_error_set(err, GM_INVALID, "the weighted reward of record %llu is %g",
                                (unsigned long long)pass->first + index, sum);
        int failed = json_object_set_new(figures, "reward", json_real(sum));
        if (named > 1) {
            json_t *key = json_sprintf("rewards_%s", names[i]);
            failed |= json_object_set_new(figures, json_string_value(key), json_real(reward));
            json_decref(key);
        }
        if (failed != 0)
            return gm_error_no_memory(err);
    }
    return GM_OK;
}

static enum gm_status rewards_get(struct pass *pass, struct gm_error *err)
{
    size_t named;
    (void)gm_call_reward_names(pass->eval->call, &named);
    const size_t count = gm_u64_max(named, 1) * pass->count;
    double *rewards = gm_mem_new(count, sizeof *rewards);
    if (rewards == NULL)
        return gm_error_no_memory(err);
    for (size_t i = 0; i < count; i++)
        rewards[i] = NAN;
    json_t *answers = json_array();
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; status == GM_OK && i < pass->count; i++)
        status = gm_json_append(answers, json_incref(pass->items[i].rewarded), err);
    if (status == GM_OK)
        status = gm_call_rewards_compute(pass->eval->call,
                                         json_pack("{s:s, s:i, s:i, s:O}", "model", pass->name,
                                                   "steps", 0, "group", 1, "answers", answers),
                                         rewards, pass->count, err);
    for (uint32_t i = 0; status == GM_OK && i < pass->count; i++)
        status = answer_rewards_record(pass, i, rewards, err);
    json_decref(answers);
    gm_mem_free(rewards);
    return status;
}

static void batch_clear(struct pass *pass)
{
    for (struct item *item = pass->items; item < pass->items + BATCH; item++) {
        json_decref(item->about);
        json_decref(item->record);
        json_decref(item->figures);
        json_decref(item->rewarded);
        gm_mem_free(item->prompt);
        *item = (struct item){0};
    }
    pass->first += pass->count;
    pass->count = pass->answered = pass->told = 0;
}

static enum gm_status batch_finish(struct pass *pass, struct gm_error *err)
{
    if (pass->count == 0)
        return GM_OK;
    GM_TRY(queue_score(pass, err));
    for (uint32_t i = 0; i < pass->count; i++)
        GM_TRY(loss_metrics_record(&pass->items[i], err));
    if (pass->eval->source.asks)
        GM_TRY(answers_make(pass, err));
    if (pass->eval->source.rewarded)
        GM_TRY(rewards_get(pass, err));
    for (uint32_t i = 0; i < pass->count; i++)
        GM_TRY(pass->take(pass->ctx, pass->items[i].about, pass->items[i].figures, err));
    batch_clear(pass);
    return GM_OK;
}

static json_t *record_identity_json(const struct gm_eval *eval, const struct gm_example *example,
                                    uint64_t index)
{
    const struct gm_eval_mark *mark = gm_eval_overlap_mark_at(eval, index);
    const bool repeats = mark != NULL && mark->first != index;
    return json_pack("{s:I, s:o, s:o*, s:o*, s:o*}", "index", (json_int_t)index, "file",
                     gm_json_text(example->path, strlen(example->path)), "line",
                     example->line > 0 ? json_integer((json_int_t)example->line) : NULL, "repeats",
                     repeats ? json_integer((json_int_t)mark->first) : NULL, "trained_on",
                     mark != NULL && mark->trained ? json_true() : NULL);
}

static enum gm_status example_add_to_batch(void *ctx, const struct gm_example *example,
                                           struct gm_error *err)
{
    struct pass *pass = ctx;
    struct item *item = &pass->items[pass->count];
    struct gm_decode_request *request = &pass->requests[pass->count];
    const bool answered = gm_example_is_answered(example) && !example->document;
    const struct gm_token_run reference =
        answered ? gm_example_answer(example) : (struct gm_token_run){NULL, 0};
    item->figures = json_object();
    item->about = record_identity_json(pass->eval, example, pass->first + pass->count);
    if (item->about == NULL || item->figures == NULL)
        return gm_error_no_memory(err);
    if (example->prompt != NULL)
        GM_TRY(prompt_read(pass, example, err));
    if (answered)
        GM_TRY(reference_read(pass, reference, err));
    request->tokens_max = tokens_allowed(pass->eval, reference.count, request->count);
    GM_TRY(sequences_queue(pass, example, err));
    return ++pass->count == BATCH || gm_scorer_is_full(&pass->scorer) ? batch_finish(pass, err)
                                                                      : GM_OK;
}

enum gm_status gm_eval_pass_run(const struct gm_eval *eval, const struct gm_scoring *model,
                                const char *name, gm_eval_take *take, void *ctx,
                                uint64_t *computed_tokens, struct gm_error *err)
{
    const struct gm_model_files *voice = &eval->source.speech->voice;
    struct pass *pass = gm_mem_new(1, sizeof *pass);
    if (pass == NULL)
        return gm_error_no_memory(err);
    pass->eval = eval;
    pass->name = name;
    pass->take = take;
    pass->ctx = ctx;
    for (uint32_t i = 0; i < eval->end_count; i++)
        end_token_add(&pass->ends[false], eval->ends[i]);
    for (uint32_t i = 0; i < voice->stop_count; i++)
        end_token_add(&pass->ends[false], voice->stops[i]);
    pass->ends[true] = pass->ends[false];
    gm_scorer_init(&pass->scorer, model);
    progress_event_emit(pass, 0);
    enum gm_status status = gm_examples_read(&eval->source, example_add_to_batch, pass, NULL, err);
    if (status == GM_OK)
        status = batch_finish(pass, err);
    batch_clear(pass);
    *computed_tokens += pass->scorer.computed_tokens;
    gm_scorer_fini(&pass->scorer);
    gm_mem_free(pass);
    return status == GM_LIMIT ? gm_error_at(err, status, "lower --seq, or raise --memory") : status;
}
