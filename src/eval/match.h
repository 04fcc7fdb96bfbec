/* Whether an answer equals the record's. Each of the two is reduced to a text, its value, and
   equal values match.

   A value has no reasoning and no white space around it. Tool calls enter it in one canonical
   form, so that the order of their arguments and the spelling of their JSON do not matter. */
#ifndef GM_EVAL_MATCH_H
#define GM_EVAL_MATCH_H

#include <jansson.h>

#include "base/bytes.h"
#include "base/status.h"

enum gm_match_slot { GM_SLOT_NONE, GM_SLOT_TEXT, GM_SLOT_WORD, GM_SLOT_NUMBER };

/* A zeroed one compares whole texts exactly. */
struct gm_matching {
    bool ignores_case, ignores_punctuation;
    /* The final answer is the last text that fills this slot between `before` and `after`. */
    enum gm_match_slot slot;
    struct gm_bytes before, after;
};

/* Reads a pattern such as "#### {number}", which must outlive the matching. */
enum gm_status gm_matching_pattern_set(struct gm_matching *matching, const char *pattern,
                                       struct gm_error *err) GM_MUST_USE;

/* Returns the value of an assistant's message as a new string, or NULL without memory. An answer
   without the pattern has the value null, but a `reference` without it is taken whole. */
json_t *gm_matching_value(const struct gm_matching *matching, const json_t *message,
                          bool reference) GM_MUST_USE;

#endif
