/* The tools of a job or an evaluation: their schemas, their limits, and the chat template that
   writes them. All that can be checked before an answer is sampled is checked here. */
#ifndef GM_ROLLOUT_TOOLSET_H
#define GM_ROLLOUT_TOOLSET_H

#include "data/text/text_record.h"
#include "text/token_io.h"
#include "text/tool_chat.h"

struct gm_tool_rules {
    const json_t *schemas; /* This list has the form that chat templates take. */
    uint64_t turns;        /* At most so many turns of an answer get results. */
    uint64_t result_bytes; /* A longer result is cut. */
};

/* A zeroed set has no tools. */
struct gm_toolset {
    struct gm_tool_rules rules;
    json_t *variables; /* These are the template's variables, with "tools" among them. */
    struct gm_tool_chat *chat;
};

/* `variables` may be NULL. They and the schemas are copied, and `speech` outlives the set. The
   caller calls gm_toolset_fini even after a failure. */
enum gm_status gm_toolset_open(const struct gm_token_io *speech, struct gm_tool_rules rules,
                               const json_t *variables, struct gm_toolset *out,
                               struct gm_error *err) GM_MUST_USE;
void gm_toolset_fini(struct gm_toolset *toolset);

static inline bool gm_toolset_exists(const struct gm_toolset *toolset)
{
    return toolset->chat != NULL;
}

/* Returns the defaults with which prompts show the tools. A text is then the user's message. */
struct gm_record_defaults gm_toolset_defaults(const struct gm_toolset *toolset,
                                              struct gm_record_defaults defaults);
/* Sets *out to a new object with the template's variables for a record, also after a failure. */
enum gm_status gm_toolset_variables(const struct gm_toolset *toolset, const json_t *record,
                                    json_t **out, struct gm_error *err) GM_MUST_USE;
/* Refuses a record whose `prompt` would not show the model these tools. */
enum gm_status gm_toolset_prompt_check(const struct gm_toolset *toolset, const json_t *record,
                                       const json_t *prompt, struct gm_error *err) GM_MUST_USE;

#endif
