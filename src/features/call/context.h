/* The scaffolding around every public function of the library: options, events, the result and
   cancellation. A public function is a few lines that pass its implementation to gm_call_run. */
#ifndef GM_CALL_CONTEXT_H
#define GM_CALL_CONTEXT_H

#include <stdatomic.h>

#include "features/call/args.h"
#include "features/call/json.h"
#include "features/call/record.h"
#include "foundations/base/log.h"
#include "foundations/base/warnings.h"

/* One call of the library, while it runs. */
struct gm_call {
    gradmill_context *context;
    struct gm_args args; /* The parsed options, completed from the environment and the defaults. */
    const atomic_bool *cancelled; /* Long loops poll this flag to notice a cancellation. */
};

typedef enum gm_status gm_call_fn(struct gm_call *call, void *ctx, struct gm_error *err);

/* Runs `work` in the C locale, with IEEE rounding and without SIGPIPE, whatever the host program
   has set. `verb` names the call in messages, and `table` lists its options, or is NULL if it has
   none. */
gradmill_status gm_call_run(gradmill_context *context, const char *verb,
                            const struct gm_option *table, gradmill_options options,
                            gm_call_fn *work, void *ctx);

/* These emit an event and set the call's result, and take ownership of the JSON object. An event
   that is NULL because memory ran out is dropped. Any thread may call them. */
void gm_call_event_emit(struct gm_call *call, json_t *event);
enum gm_status gm_call_result(struct gm_call *call, json_t *result,
                              struct gm_error *err) GM_MUST_USE;
/* Emits a "log" event with a human-readable message. Any thread may call it. */
void gm_call_log(struct gm_call *call, enum gm_log_level level, const char *format, ...)
    GM_PRINTF(3, 4);
/* Emits a "log" event for each of the warnings. */
void gm_call_warn(struct gm_call *call, const struct gm_warnings *warnings);

/* Creates a context for nested library calls. It shares this call's event callback and reward
   function, but is not cancelled with it. Returns NULL if memory runs out. */
gradmill_context *gm_call_context_new(struct gm_call *call);

bool gm_call_has_reward(const struct gm_call *call);
/* Returns the names of the rewards that the user's function computes. *count is 0 if it computes
   only one, unnamed. */
const char *const *gm_call_reward_names(const struct gm_call *call, size_t *count);
/* Calls the user's reward function, and takes ownership of `batch`. */
enum gm_status gm_call_rewards_compute(struct gm_call *call, json_t *batch, double *rewards,
                                       size_t count, struct gm_error *err) GM_MUST_USE;

bool gm_call_has_tools(const struct gm_call *call);
/* Calls the user's function that runs a model's tool calls. This is a gm_tool_runner
   (rollout/episodes.h) whose `ctx` is the struct gm_call. */
enum gm_status gm_call_tools_run(void *call, json_t *calls, json_t *results,
                                 struct gm_error *err) GM_MUST_USE;

/* Registers a cancellation callback, for work that blocks instead of polling `cancelled`. Another
   thread calls `wake` once if the context is cancelled before gm_call_cancel_hook_remove, or
   already was. Only one callback can be registered at a time. */
enum gm_status gm_call_cancel_hook_add(struct gm_call *call, void (*wake)(void *ctx), void *ctx,
                                       struct gm_error *err) GM_MUST_USE;
/* Removes the cancellation callback, and waits if it is running. This is safe even if none was
   registered. */
void gm_call_cancel_hook_remove(struct gm_call *call);

#endif
