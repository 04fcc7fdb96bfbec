/* Holds the tools of a job or an evaluation: their schemas, their limits, and the chat template
   that renders them. Everything that can be checked before an answer is sampled is checked here. */
#ifndef GM_ROLLOUT_TOOLSET_H
#define GM_ROLLOUT_TOOLSET_H

#include "foundations/text/token_io.h"
#include "foundations/text/tool_chat.h"
#include "training/data/text/text_record.h"

struct gm_tool_rules {
    /* the list of the tools' JSON schemas, in the form that chat templates take */
    const json_t *schemas;
    uint64_t turns;        /* At most this many turns of an answer get tool results. */
    uint64_t result_bytes; /* A longer tool result is truncated. */
};

/* A zeroed set has no tools. */
struct gm_toolset {
    struct gm_tool_rules rules;
    json_t *variables; /* These are the template's variables, with "tools" among them. */
    struct gm_tool_chat *chat;
};

/* `variables` may be NULL. They and the schemas are copied, but the tokenizer `speech` must outlive
   the toolset. Call gm_toolset_fini even after a failure. */
enum gm_status gm_toolset_open(const struct gm_token_io *speech, struct gm_tool_rules rules,
                               const json_t *variables, struct gm_toolset *out,
                               struct gm_error *err) GM_MUST_USE;
void gm_toolset_fini(struct gm_toolset *toolset);

static inline bool gm_toolset_exists(const struct gm_toolset *toolset)
{
    return toolset->chat != NULL;
}

/* Adjusts the defaults for reading records so that prompts show the tools. A plain text then
   becomes a user's message. */
struct gm_record_defaults gm_toolset_record_defaults_apply(const struct gm_toolset *toolset,
                                                           struct gm_record_defaults defaults);
/* Sets *out to a new object with the chat template's variables for a record. *out is set even on
   failure. */
enum gm_status gm_toolset_variables(const struct gm_toolset *toolset, const json_t *record,
                                    json_t **out, struct gm_error *err) GM_MUST_USE;
/* Fails if the record's `prompt` would not show these tools to the model. */
enum gm_status gm_toolset_prompt_check(const struct gm_toolset *toolset, const json_t *record,
                                       const json_t *prompt, struct gm_error *err) GM_MUST_USE;

#endif
