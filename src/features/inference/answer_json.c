#include "features/inference/answer_json.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "features/call/json.h"
#include "foundations/text/answer_text.h"

json_t *gm_json_tokens(const uint32_t *tokens, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; array != NULL && i < count; i++) {
        if (json_array_append_new(array, json_integer(tokens[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

static json_t *legacy_completion_json(const struct gm_token_io *speech,
                                      const struct gm_answer *answer, bool chat)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, SIZE_MAX);
    gm_token_io_decode(speech, answer->tokens, answer->count - answer->stopped, &bytes);
    json_t *text =
        bytes.status == GM_OK ? gm_json_text((const char *)bytes.data, bytes.size_bytes) : NULL;
    gm_buf_fini(&bytes);
    return chat ? json_pack("[{s:s, s:o}]", "role", "assistant", "content", text) : text;
}

json_t *gm_json_completion(const struct gm_token_io *speech, const struct gm_prompts *prompts,
                           size_t index, const struct gm_answer *answer)
{
    const struct gm_decode_request prompt = gm_prompts_request(prompts, index, 0, 0, 1);
    const bool chat = gm_prompts_at(prompts, index)->chat;
    struct gm_answer_text text;
    if (prompts->rules == GM_PROMPTS_UNCORRECTED)
        return legacy_completion_json(speech, answer, chat);
    gm_answer_text_init(&text, speech, chat ? GM_ANSWER_CHAT : GM_ANSWER_TEXT, prompt.tokens,
                        prompt.count);
    for (uint32_t i = 0; i + answer->stopped < answer->count; i++)
        gm_answer_text_token_add(&text, answer->tokens[i]);
    json_t *message = gm_answer_text_to_message(&text);
    json_t *completion =
        chat ? json_pack("[O]", message) : json_incref(json_object_get(message, "content"));
    json_decref(message);
    gm_answer_text_fini(&text);
    return completion;
}

/* Rounds to the digits that the output file has, so that events carry exactly the same number. */
static json_t *rounded_real_json(float number)
{
    char digits[32];
    (void)snprintf(digits, sizeof digits, "%.*g", GM_F32_DIGITS, (double)number);
    return isfinite(number) ? json_real(strtod(digits, NULL)) : json_null();
}

json_t *gm_json_reals(const float *numbers, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; array != NULL && i < count; i++) {
        if (json_array_append_new(array, rounded_real_json(numbers[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

json_t *gm_json_answer(const struct gm_answer_origin *origin, const struct gm_answer *answer)
{
    const uint64_t index = answer->number / origin->answers;
    const struct gm_decode_request request = gm_prompts_request(origin->prompts, index, 0, 0, 1);
    return json_pack(
        "{s:I, s:I, s:O, s:o, s:s, s:o, s:o, s:o, s:o, s:I, s:o*}", "index", (json_int_t)index,
        "answer", (json_int_t)(answer->number % origin->answers), "prompt",
        json_object_get(json_array_get(origin->prompts->records, index), "prompt"), "completion",
        gm_json_completion(origin->speech, origin->prompts, index, answer), "finish_reason",
        answer->stopped ? "stop" : "length", "prompt_tokens",
        gm_json_tokens(request.tokens, request.count), "tokens",
        gm_json_tokens(answer->tokens, answer->count), "logprobs",
        gm_json_reals(answer->logprobs, answer->count), "temperature",
        rounded_real_json(origin->temperature), "seed", (json_int_t)origin->seed, "job_version",
        origin->version != 0 ? json_integer((json_int_t)origin->version) : NULL);
}
