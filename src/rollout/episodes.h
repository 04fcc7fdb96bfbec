/* With tools, an answer is an episode: the model takes a turn, its calls are run, their results are
   appended, and it takes another turn. This module is the decoder's replier for a batch of them.

   An episode ends with a turn that calls nothing, at its limit of tokens or of turns, or when the
   results do not fit into the tokens that are left. A malformed call and an unknown tool get an
   error message, and never reach the runner.

   Results are all that comes from outside. Each is noted, even if it does not fit, so that the same
   episode can be sampled again without the tools.

   Threads: the decoders of several devices may share the replier, and take turns in it. */
#ifndef GM_ROLLOUT_EPISODES_H
#define GM_ROLLOUT_EPISODES_H

#include <pthread.h>

#include "base/os/thread.h"
#include "rollout/decode.h"
#include "rollout/toolset.h"

/* Appends an object with "content" and "failed" to `results` for each of the `calls`, which are as
   gradmill_tools gets them. */
typedef enum gm_status gm_tool_runner(void *ctx, json_t *calls, json_t *results,
                                      struct gm_error *err);

struct gm_episode {
    /* The caller sets these four before sampling, and keeps what they point to. */
    uint64_t index;
    const json_t *record; /* This is the row of the data that has the prompt. */
    struct gm_token_run prompt;
    const json_t *recorded; /* Without a runner, these are the "tool_results" of an earlier run. */

    json_t *messages, *results;
    json_t *calls;  /* These are the last turn's, until their results are in `messages`. */
    uint32_t read;  /* So many tokens of the answer are in `messages`. */
    uint32_t turns; /* So many turns have had calls. */
    uint32_t call_count, failure_count;
    struct gm_buf reply; /* This holds the uint32_t that the decoder has been given. */
};

struct gm_episodes {
    struct gm_replier replier;
    const struct gm_toolset *toolset;
    gm_tool_runner *run;
    void *run_ctx;
    uint32_t first_number, count;
    pthread_mutex_t lock;
    struct gm_locale *locale; /* Other threads render templates in that of the caller. */
    struct gm_error failure;  /* After one failure, no tool is called for any device. */
    struct gm_episode list[];
};

/* Makes the episodes of `count` answers from `first_number` on. If `run` is NULL, they take their
   recorded results. It returns NULL without memory. */
struct gm_episodes *gm_episodes_new(const struct gm_toolset *toolset, uint32_t first_number,
                                    uint32_t count, gm_tool_runner *run, void *run_ctx) GM_MUST_USE;
void gm_episodes_free(struct gm_episodes *episodes); /* NULL is allowed. */

/* Returns a finished answer's fields in the record (docs/reference/tools.md), or NULL without
   memory: "completion", "finish_reason", and those that begin with "tool_". */
json_t *gm_episode_json(struct gm_episodes *episodes, const struct gm_answer *answer) GM_MUST_USE;

/* Earlier releases trimmed the strings in Qwen3.5's calls, and their records must still replay.
   This trims each argument in the list of messages that the recorded list has in that form. */
void gm_episode_trim_like(json_t *messages, const json_t *recorded);

#endif
