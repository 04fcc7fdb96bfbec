#include "training/rollout/prompt_rows.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/num/gumbel.h"

static_assert(GM_PROMPT_HEAD - GM_PROMPT_ENDS == GM_DECODE_ENDS_MAX, "a row has every end token");

void gm_prompt_row_write(const struct gm_decode_request *request, uint32_t number, uint32_t seq,
                         uint32_t *row)
{
    assert((uint64_t)request->count + request->tokens_max <= (uint64_t)seq + 1);
    memset(row, 0, gm_prompt_row_words(seq) * sizeof *row);
    row[GM_PROMPT_COUNT] = request->count;
    row[GM_PROMPT_TOKENS_MAX] = request->tokens_max;
    row[GM_PROMPT_NUMBER] = number;
    for (uint32_t i = 0; i < GM_DECODE_ENDS_MAX; i++)
        row[GM_PROMPT_ENDS + i] =
            i < request->ends->count ? request->ends->tokens[i] : GM_SAMPLE_NONE;
    memcpy(row + GM_PROMPT_HEAD, request->tokens, request->count * sizeof *row);
}

bool gm_prompt_row_read(const uint32_t *row, const struct gm_prompt_limits *limits,
                        struct gm_decode_ends *ends, struct gm_decode_request *out)
{
    const uint32_t count = row[GM_PROMPT_COUNT];
    if (count == 0 || count > limits->seq)
        return false;
    ends->count = GM_DECODE_ENDS_MAX;
    memcpy(ends->tokens, row + GM_PROMPT_ENDS, sizeof ends->tokens);
    *out = (struct gm_decode_request){
        .tokens = row + GM_PROMPT_HEAD,
        .count = count,
        .tokens_max = (uint32_t)gm_u64_min(
            gm_u64_min(row[GM_PROMPT_TOKENS_MAX], limits->tokens_max), limits->seq + 1 - count),
        .ends = ends,
        .first_number = row[GM_PROMPT_NUMBER],
        .answer_count = 1};
    for (uint32_t i = 0; i < count; i++) {
        if (out->tokens[i] >= limits->vocab)
            return false;
    }
    return out->tokens_max > 0;
}

struct gm_answer gm_prompt_row_answer_extract(const struct gm_decode_request *request,
                                              uint32_t number, uint32_t vocab,
                                              const uint32_t *chosen)
{
    struct gm_answer answer = {.number = number, .tokens = chosen + request->count - 1};
    while (answer.count < request->tokens_max && !answer.stopped &&
           answer.tokens[answer.count] < vocab)
        answer.stopped = gm_decode_is_end(request->ends, answer.tokens[answer.count++]);
    return answer;
}
