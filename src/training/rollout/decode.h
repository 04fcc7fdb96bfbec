/* GRPO and batch generation need answers to many prompts, and the answers differ in length, so a
   fixed batch would mostly wait for its longest one.

   The decoder therefore uses continuous batching. It prefills a prompt into the KV cache, where the
   answers to that prompt share it, as prompts share what they begin with. Each decode step then
   samples one token for every running answer, and when an answer ends, the next one takes its slot.

   An answer may have several turns. It then keeps its slot and its KV cache while it waits for a
   reply, such as a tool's result, and only the reply's tokens are prefilled.

   An answer depends only on the weights, the numeric profile, its prompt, its replies, the
   temperature, the seed and its own number, and never on the batch or the device. Its
   log-probabilities have the same bits as those of the training forward pass. */
#ifndef GM_ROLLOUT_DECODE_H
#define GM_ROLLOUT_DECODE_H

#include "training/rollout/decode_device.h"

enum { GM_DECODE_ENDS_MAX = 2 * GM_MODEL_ENDS_MAX };

struct gm_decode_ends {
    uint32_t count;
    uint32_t tokens[GM_DECODE_ENDS_MAX];
};

bool gm_decode_is_end(const struct gm_decode_ends *ends, uint32_t token);

struct gm_decode_request {
    const uint32_t *tokens; /* The prompt has at least one token, and all are in the vocabulary. */
    uint32_t count;
    /* The token limit of each answer is at least 1, and must fit the model's kept_positions. */
    uint32_t tokens_max;
    const struct gm_decode_ends *ends;
    uint32_t first_number, answer_count; /* A request has at least one answer. */
};

/* An answer's arrays are valid only during the callback that receives it. */
struct gm_answer {
    uint32_t number;
    uint32_t count;
    const uint32_t *tokens;
    /* The log-probabilities are taken at temperature 1, and are 0 for inserted tokens. */
    const float *logprobs;
    bool stopped; /* The last token is an end token. */
    /* This marks the tokens that were not sampled, such as a tool's result, or is NULL if all
       were. The first token is always sampled. */
    const bool *inserted;
};

static inline bool gm_answer_is_sampled(const struct gm_answer *answer, uint32_t position)
{
    return answer->inserted == NULL || !answer->inserted[position];
}

/* Describes an answer that has ended its turn and waits for a reply, such as a tool's result. */
struct gm_turn {
    uint32_t number;
    uint32_t room; /* The reply may have at most this many tokens. */
    /* The replier sets the reply's tokens, and keeps them valid until the answer's next turn has
       ended. An empty reply ends the answer. */
    const uint32_t *reply;
    uint32_t reply_count;
};

/* A replier supplies the replies, such as tool results, in answers with several turns. If either
   callback fails, decoding ends. */
struct gm_replier {
    /* This is called at every end token, and sets `waits` to say whether the answer waits for a
       reply or is over. */
    enum gm_status (*turn_ended)(void *ctx, const struct gm_answer *answer, bool *waits,
                                 struct gm_error *err);
    /* This is called with all waiting answers, once they are at least half of the batch. Slow
       replies can thus be made in parallel, and a long turn does not keep many others waiting. */
    enum gm_status (*reply)(void *ctx, struct gm_turn *turns, uint32_t count, struct gm_error *err);
    void *ctx;
};

struct gm_decoding {
    struct gm_device *device;
    const struct gm_model *model;     /* The model must be a language model. */
    struct gm_buffer *const *weights; /* There are gm_model_value_count buffers. */
    enum gm_profile profile;
    float temperature; /* At 0, decoding is greedy. */
    uint64_t seed;
    uint32_t slots_max;      /* This limits the batch; 0 takes as many answers as fit, up to 64. */
    const atomic_bool *stop; /* This optional flag ends decoding with GM_CANCELLED. */
    /* This callback gets the answers in the order in which they end. Its failure ends decoding. */
    enum gm_status (*answered)(void *ctx, const struct gm_answer *answer, struct gm_error *err);
    void *ctx;
    const struct gm_replier *replier; /* Without a replier, the first end token ends an answer. */
    /* This optional device state is reused across calls with the same model, profile, temperature
       and seed. Its owner sets the workspace and a shape that suits all requests. If it is NULL,
       the call allocates and frees its own memory. */
    struct gm_decode_device *kept;
    /* This optional callback is asked to free device memory before a smaller batch is tried. It
       returns false if it cannot. */
    bool (*make_room)(void *room_ctx);
    void *room_ctx;
};

/* Fails with GM_UNSUPPORTED and a reason if the profile cannot sample answers. */
enum gm_status gm_decode_profile_check(enum gm_profile profile, struct gm_error *err) GM_MUST_USE;
/* Samples all answers. It fails with GM_LIMIT if not even one answer fits the device, and with
   GM_DIVERGED if the model gives NaN. */
enum gm_status gm_decode(const struct gm_decoding *decoding,
                         const struct gm_decode_request *requests, size_t count,
                         struct gm_error *err) GM_MUST_USE;

#endif
