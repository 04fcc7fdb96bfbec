#include "training/rollout/episodes.h"

#include <assert.h>

#include "foundations/base/utf8.h"
#include "foundations/text/chat.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/tool_calls.h"

static struct gm_episode *episode_of(struct gm_episodes *all, uint32_t number)
{
    assert(number - all->first_number < all->count);
    return &all->list[number - all->first_number];
}

/* ---- turns ---- */

/* Parses the answer's latest turn, and adds it to the episode's messages and tool calls. */
static enum gm_status turn_read(struct gm_episodes *all, const struct gm_answer *answer,
                                struct gm_error *err)
{
    struct gm_episode *episode = episode_of(all, answer->number);
    const struct gm_token_run before =
        episode->read > 0 ? (struct gm_token_run){answer->tokens, episode->read} : episode->prompt;
    const struct gm_token_run turn = {answer->tokens + episode->read,
                                      answer->count - answer->stopped - episode->read};
    episode->read = answer->count;
    json_t *message = gm_tool_chat_turn_read(all->toolset->chat, before, turn, episode->calls);
    return json_array_append_new(episode->messages, message) == 0 ? GM_OK : gm_error_no_memory(err);
}

/* Only one device's thread uses this episode, so no lock is needed. */
static enum gm_status turn_end_handle(void *ctx, const struct gm_answer *answer, bool *waits,
                                      struct gm_error *err)
{
    struct gm_episodes *all = ctx;
    struct gm_episode *episode = episode_of(all, answer->number);
    GM_TRY(turn_read(all, answer, err));
    *waits = json_array_size(episode->calls) > 0 && ++episode->turns <= all->toolset->rules.turns;
    return GM_OK;
}

/* ---- tool results ---- */

static bool is_runnable(const struct gm_episodes *all, const json_t *call)
{
    return gm_tool_find(all->toolset->rules.schemas, gm_tool_name(call)) != NULL;
}

static enum gm_status calls_run(struct gm_episodes *all, const struct gm_turn *turns,
                                uint32_t count, json_t *results, struct gm_error *err)
{
    json_t *calls = json_array(), *call;
    size_t k;
    int failed = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_episode *episode = episode_of(all, turns[i].number);
        json_array_foreach(episode->calls, k, call)
        {
            if (!is_runnable(all, call))
                continue;
            failed |= json_array_append_new(
                calls,
                json_pack("{s:O, s:O, s:I, s:I, s:I}", "name", gm_tool_name(call), "arguments",
                          json_object_get(json_object_get(call, "function"), "arguments"), "index",
                          (json_int_t)episode->index, "answer", (json_int_t)turns[i].number, "turn",
                          (json_int_t)episode->turns));
        }
    }
    const enum gm_status status = failed != 0 ? gm_error_no_memory(err)
                                  : json_array_size(calls) > 0
                                      ? all->run(all->run_ctx, calls, results, err)
                                      : GM_OK;
    json_decref(calls);
    return status;
}

/* Truncates a tool's result. With its mark, a truncated text is within the limit, so a replay does
   not truncate it again. */
static json_t *result_truncate(struct gm_bytes text, uint64_t limit_bytes)
{
    static const char mark[] = "\n[truncated]";
    if (text.size_bytes <= limit_bytes)
        return gm_json_from_bytes(text);
    text.size_bytes = limit_bytes - strlen(mark);
    return json_pack("s%+", (const char *)text.data, gm_utf8_valid_prefix_bytes(text), mark);
}

/* Records a tool's result, and returns its content. If a replayed record lacks the result, it is
   taken as empty, and the episode then differs from the record. */
static json_t *tool_result_record(const struct gm_episodes *all, struct gm_episode *episode,
                                  const json_t *given)
{
    const struct gm_bytes text = gm_json_bytes(json_object_get(given, "content"));
    const bool failed = json_is_true(json_object_get(given, "failed"));
    json_t *content = result_truncate(text, all->toolset->rules.result_bytes);
    episode->failure_count += failed;
    if (json_array_append_new(episode->results,
                              json_pack("{s:O, s:b}", "content", content, "failed", failed)) == 0)
        return content;
    json_decref(content);
    return NULL;
}

/* Returns the chat message with the result of one tool call. Errors have the same form as in
   Hugging Face's TRL. */
static json_t *message_make(const struct gm_episodes *all, struct gm_episode *episode,
                            const json_t *call, const json_t *results, size_t *taken)
{
    json_t *name = gm_tool_name(call), *content;
    episode->call_count++;
    if (is_runnable(all, call)) {
        content = tool_result_record(
            all, episode,
            all->run != NULL
                ? json_array_get(results, (*taken)++)
                : json_array_get(episode->recorded, json_array_size(episode->results)));
    } else {
        episode->failure_count++;
        content = name != NULL
                      ? json_sprintf("{'error': 'Tool %s not found.'}", json_string_value(name))
                      : json_string("{'error': 'The tool call is malformed.'}");
    }
    return json_pack("{s:s, s:o, s:o}", "role", "tool", "name",
                     name != NULL ? json_incref(name) : json_string("unknown"), "content", content);
}

static enum gm_status reply_tokenize(struct gm_episodes *all, struct gm_turn *turn,
                                     json_t *messages, struct gm_error *err)
{
    struct gm_episode *episode = episode_of(all, turn->number);
    json_t *variables;
    enum gm_status status = gm_toolset_variables(all->toolset, episode->record, &variables, err);
    if (status == GM_OK)
        status = gm_tool_chat_results_encode(all->toolset->chat, variables, messages,
                                             &episode->reply, err);
    json_decref(variables);
    GM_TRY(status);
    uint32_t *tokens = (uint32_t *)(void *)episode->reply.data;
    const size_t count = episode->reply.size_bytes / sizeof *tokens;
    if (count > turn->room)
        return GM_OK;
    for (size_t i = 0; i < count; i++)
        tokens[i] = gm_load_u32(episode->reply.data + i * sizeof *tokens);
    turn->reply = tokens;
    turn->reply_count = (uint32_t)count;
    episode->read += turn->reply_count;
    (void)json_array_clear(episode->calls);
    return json_array_extend(episode->messages, messages) == 0 ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status turn_tool_reply_make(struct gm_episodes *all, struct gm_turn *turn,
                                           const json_t *results, size_t *taken,
                                           struct gm_error *err)
{
    struct gm_episode *episode = episode_of(all, turn->number);
    json_t *messages = json_array(), *call;
    size_t i;
    int failed = 0;
    json_array_foreach(episode->calls, i, call) failed |=
        json_array_append_new(messages, message_make(all, episode, call, results, taken));
    const enum gm_status status =
        failed == 0 ? reply_tokenize(all, turn, messages, err) : gm_error_no_memory(err);
    json_decref(messages);
    return status;
}

static enum gm_status turns_tool_replies_make(struct gm_episodes *all, struct gm_turn *turns,
                                              uint32_t count, struct gm_error *err)
{
    json_t *results = json_array();
    size_t taken = 0;
    enum gm_status status = all->run != NULL ? calls_run(all, turns, count, results, err) : GM_OK;
    for (uint32_t i = 0; status == GM_OK && i < count; i++)
        status = turn_tool_reply_make(all, &turns[i], results, &taken, err);
    json_decref(results);
    return status;
}

static enum gm_status tool_replies_make(void *ctx, struct gm_turn *turns, uint32_t count,
                                        struct gm_error *err)
{
    struct gm_episodes *all = ctx;
    struct gm_locale *locale = gm_locale_use(all->locale);
    (void)pthread_mutex_lock(&all->lock);
    enum gm_status status = all->failure.status;
    if (status == GM_OK)
        status = all->failure.status = turns_tool_replies_make(all, turns, count, &all->failure);
    if (status != GM_OK)
        (void)gm_error_set(err, status, "%s", all->failure.text);
    (void)pthread_mutex_unlock(&all->lock);
    (void)gm_locale_use(locale);
    return status;
}

/* ---- a batch of episodes ---- */

struct gm_episodes *gm_episodes_new(const struct gm_toolset *toolset, uint32_t first_number,
                                    uint32_t count, gm_tool_runner *run, void *run_ctx)
{
    struct gm_episodes *all = gm_mem_new(1, sizeof *all + count * sizeof *all->list);
    if (all == NULL)
        return NULL;
    all->replier = (struct gm_replier){turn_end_handle, tool_replies_make, all};
    all->toolset = toolset;
    all->run = run;
    all->run_ctx = run_ctx;
    all->first_number = first_number;
    all->count = count;
    all->locale = gm_locale_current();
    (void)pthread_mutex_init(&all->lock, NULL);
    bool whole = true;
    for (struct gm_episode *episode = all->list; episode < all->list + count; episode++) {
        *episode = (struct gm_episode){
            .messages = json_array(), .results = json_array(), .calls = json_array()};
        gm_buf_init(&episode->reply, SIZE_MAX);
        whole &= episode->messages != NULL && episode->results != NULL && episode->calls != NULL;
    }
    if (!whole)
        gm_episodes_free(all);
    return whole ? all : NULL;
}

void gm_episodes_free(struct gm_episodes *episodes)
{
    if (episodes == NULL)
        return;
    for (uint32_t i = 0; i < episodes->count; i++) {
        json_decref(episodes->list[i].messages);
        json_decref(episodes->list[i].results);
        json_decref(episodes->list[i].calls);
        gm_buf_fini(&episodes->list[i].reply);
    }
    (void)pthread_mutex_destroy(&episodes->lock);
    gm_mem_free(episodes);
}

/* Returns the first position of each run of inserted tokens, and the one after its last. */
static json_t *inserted_spans_json(const struct gm_answer *answer)
{
    json_t *spans = json_array();
    int failed = 0;
    for (uint32_t from = 0, to; from < answer->count; from = to + 1) {
        for (to = from; to < answer->count && !gm_answer_is_sampled(answer, to);)
            to++;
        if (to > from)
            failed |=
                json_array_append_new(spans, json_pack("[I, I]", (json_int_t)from, (json_int_t)to));
    }
    if (failed != 0)
        json_decref(spans);
    return failed == 0 ? spans : NULL;
}

json_t *gm_episode_json(struct gm_episodes *episodes, const struct gm_answer *answer)
{
    struct gm_episode *episode = episode_of(episodes, answer->number);
    const char *reason = !answer->stopped                      ? "length"
                         : json_array_size(episode->calls) > 0 ? "tool_calls"
                                                               : "stop";
    if (episode->read < answer->count && turn_read(episodes, answer, NULL) != GM_OK)
        return NULL;
    return json_pack("{s:O, s:s, s:I, s:I, s:o, s:O}", "completion", episode->messages,
                     "finish_reason", reason, "tool_calls", (json_int_t)episode->call_count,
                     "tool_failures", (json_int_t)episode->failure_count, "tool_spans",
                     inserted_spans_json(answer), "tool_results", episode->results);
}

/* ---- compatibility with records of earlier releases ---- */

static json_t *arguments_at(const json_t *message, size_t call)
{
    const json_t *calls = json_object_get(message, "tool_calls");
    return json_object_get(json_object_get(json_array_get(calls, call), "function"), "arguments");
}

void gm_episode_trim_as_recorded(json_t *messages, const json_t *recorded)
{
    for (size_t i = 0; i < json_array_size(messages); i++) {
        json_t *arguments, *value;
        const char *key;
        for (size_t k = 0; (arguments = arguments_at(json_array_get(messages, i), k)) != NULL;
             k++) {
            json_object_foreach(arguments, key, value)
            {
                json_t *was = json_object_get(arguments_at(json_array_get(recorded, i), k), key);
                if (json_is_string(value) && json_is_string(was) &&
                    gm_bytes_equal(gm_chat_trim(gm_json_bytes(value)), gm_json_bytes(was)))
                    (void)json_object_set(arguments, key, was);
            }
        }
    }
}
