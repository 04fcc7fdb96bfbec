/* Samples answers to many prompts, with continuous batching: when an answer ends, the next one
   takes its place. Answers to one prompt share its keys and values.

   An answer depends on the weights, the profile, its prompt, the temperature, the seed and its own
   number, and on nothing else. Its log-probabilities have the bits of the training forward pass. */
#ifndef GM_ROLLOUT_DECODE_H
#define GM_ROLLOUT_DECODE_H

#include "rollout/decode_device.h"

enum { GM_DECODE_ENDS_MAX = 2 * GM_MODEL_ENDS_MAX };

struct gm_decode_ends {
    uint32_t count;
    uint32_t tokens[GM_DECODE_ENDS_MAX];
};

bool gm_decode_is_end(const struct gm_decode_ends *ends, uint32_t token);

struct gm_decode_request {
    const uint32_t *tokens; /* of the prompt: at least one, each below the vocabulary */
    uint32_t count;
    uint32_t tokens_max; /* of an answer: at least 1, and within the model's kept_positions */
    const struct gm_decode_ends *ends;
    uint32_t first_number, answer_count; /* at least one answer */
};

/* Valid during the call that gets it. */
struct gm_answer {
    uint32_t number;
    uint32_t count;
    const uint32_t *tokens;
    const float *logprobs; /* the model's own, whatever the temperature */
    bool stopped;          /* its last token is an end token */
};

struct gm_decoding {
    struct gm_device *device;
    const struct gm_model *model;     /* of tokens */
    struct gm_buffer *const *weights; /* gm_model_value_count of them */
    enum gm_profile profile;
    float temperature; /* 0: the likeliest token */
    uint64_t seed;
    uint32_t slots_max;      /* answers at a time; 0: as many as fit, up to 64 */
    const atomic_bool *stop; /* ends it with GM_CANCELLED; may be NULL */
    /* Called in the order in which answers end. Its failure ends the decoding. */
    enum gm_status (*answered)(void *ctx, const struct gm_answer *answer, struct gm_error *err);
    void *ctx;
    /* Stays prepared from call to call, all of which have the same model, profile, temperature and
       seed. Its owner sets its workspace and a shape that suits all requests. NULL: this call takes
       its own memory, and frees it again. */
    struct gm_decode_device *kept;
    /* Asked before a smaller batch is tried. False or NULL: nothing can leave the device. */
    bool (*make_room)(void *room_ctx);
    void *room_ctx;
};

/* GM_UNSUPPORTED, with the reason: no answers are sampled under it. */
enum gm_status gm_decode_profile_check(enum gm_profile profile, struct gm_error *err) GM_MUST_USE;
/* GM_LIMIT: not even one answer fits the device. GM_DIVERGED: the model gives NaN. */
enum gm_status gm_decode(const struct gm_decoding *decoding,
                         const struct gm_decode_request *requests, size_t count,
                         struct gm_error *err) GM_MUST_USE;

#endif
