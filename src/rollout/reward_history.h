/* The mean rewards of a GRPO run's steps and evaluations. They follow from the lines of its record
   alone, so they are the same after resuming, and through a broker. */
#ifndef GM_ROLLOUT_REWARD_HISTORY_H
#define GM_ROLLOUT_REWARD_HISTORY_H

#include <jansson.h>

#include "base/bytes.h"

enum {
    GM_RECORD_VERSION = 2,    /* lines without a "version" are of GM_PROMPTS_UNCORRECTED */
    GM_REWARD_NAMES_MAX = 16, /* further functions count only in the sum */
    GM_REWARD_NAME_CHARS = 64,
};

/* Whether the file begins with a line of a record that has no "version". */
bool gm_reward_record_is_uncorrected(const char *path);

struct gm_mean {
    double sum;
    uint32_t count;
};
float gm_mean_value(struct gm_mean mean); /* NaN: it is of nothing */

struct gm_reward_point {
    uint32_t step;
    bool validation;
    struct gm_mean reward, answer_tokens, truncated;
    struct gm_mean functions[GM_REWARD_NAMES_MAX]; /* before their weights */
};

/* Empty when zeroed. */
struct gm_reward_history {
    struct gm_reward_point *points;
    size_t count, capacity;
    uint64_t trained_count; /* of the answers, without those of evaluations */
    uint32_t name_count;
    char names[GM_REWARD_NAMES_MAX][GM_REWARD_NAME_CHARS]; /* need no escapes in any of our files */
};

enum gm_status gm_reward_history_add(struct gm_reward_history *history, const json_t *line,
                                     struct gm_error *err) GM_MUST_USE;
void gm_reward_history_fini(struct gm_reward_history *history);

/* NULL: there is none, or `history` is NULL. */
const struct gm_reward_point *gm_reward_history_find(const struct gm_reward_history *history,
                                                     uint64_t step, bool validation);
/* That point's reward, or NaN. */
float gm_reward_history_at(const struct gm_reward_history *history, uint64_t step, bool validation);

/* Whether the rewards of the last quarter of the first `steps` are below those of the first
   quarter, by more than three standard errors. `means` gets those of the two quarters. */
bool gm_reward_history_falls(const struct gm_reward_history *history, uint64_t steps,
                             double means[2]);

#endif
