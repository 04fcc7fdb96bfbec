/* With tools, an answer is an episode: the model takes a turn, its tool calls are run, their
   results are appended, and it takes another turn. This module supplies those results to the
   decoder (struct gm_replier) for a batch of episodes.

   An episode ends with a turn that calls nothing, at its limit of tokens or of turns, or when the
   results do not fit into the tokens that are left. A malformed call and an unknown tool get an
   error message, and never reach the tool runner.

   Tool results are the only outside input. Each is recorded, even if it does not fit, so that the
   same episode can be sampled again without the tools.

   The decoders of several devices may share the replier from different threads, and a lock
   serializes their replies. */
#ifndef GM_ROLLOUT_EPISODES_H
#define GM_ROLLOUT_EPISODES_H

#include <pthread.h>

#include "foundations/base/os/thread.h"
#include "training/rollout/decode.h"
#include "training/rollout/toolset.h"

/* Runs tool calls, and appends an object with "content" and "failed" to `results` for each. `calls`
   has the form that the public callback gradmill_tools receives. */
typedef enum gm_status gm_tool_runner(void *ctx, json_t *calls, json_t *results,
                                      struct gm_error *err);

struct gm_episode {
    /* The caller sets the first four fields before sampling, and keeps what they point to valid. */
    uint64_t index;
    const json_t *record; /* the dataset record that the prompt comes from */
    struct gm_token_run prompt;
    /* If there is no tool runner, these "tool_results" of an earlier run are replayed. */
    const json_t *recorded;

    json_t *messages, *results;
    json_t *calls;  /* the last turn's tool calls, until their results are in `messages` */
    uint32_t read;  /* how many of the answer's tokens have been parsed into `messages` */
    uint32_t turns; /* the number of turns that have called tools */
    uint32_t call_count, failure_count;
    struct gm_buf reply; /* the uint32_t tokens of the last reply given to the decoder */
};

struct gm_episodes {
    struct gm_replier replier;
    const struct gm_toolset *toolset;
    gm_tool_runner *run;
    void *run_ctx;
    uint32_t first_number, count;
    pthread_mutex_t lock;
    /* the caller's locale, which other threads use to render chat templates */
    struct gm_locale *locale;
    struct gm_error failure; /* After one failure, no tool is called for any device. */
    struct gm_episode list[];
};

/* Creates the episodes of `count` answers from `first_number` on. If `run` is NULL, they replay
   their recorded tool results. Returns NULL if memory runs out. */
struct gm_episodes *gm_episodes_new(const struct gm_toolset *toolset, uint32_t first_number,
                                    uint32_t count, gm_tool_runner *run, void *run_ctx) GM_MUST_USE;
void gm_episodes_free(struct gm_episodes *episodes); /* NULL is allowed. */

/* Returns a finished answer's fields for the run's record (docs/reference/tools.md): "completion",
   "finish_reason", and those that begin with "tool_". Returns NULL if memory runs out. */
json_t *gm_episode_json(struct gm_episodes *episodes, const struct gm_answer *answer) GM_MUST_USE;

/* Earlier releases trimmed the whitespace from string arguments of Qwen3.5's tool calls, and their
   records must still replay. This trims each argument in `messages` that `recorded` has in trimmed
   form. */
void gm_episode_trim_as_recorded(json_t *messages, const json_t *recorded);

#endif
