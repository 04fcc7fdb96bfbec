/* Decides whether a model's answer equals the record's reference answer. Each is normalized to a
   string, called its value, and equal values match.

   A value has no reasoning and no white space around it. Tool calls enter it in one canonical form,
   so that the order of their arguments and the spelling of their JSON do not matter. */
#ifndef GM_EVAL_MATCH_H
#define GM_EVAL_MATCH_H

#include <jansson.h>

#include "foundations/base/bytes.h"
#include "foundations/base/status.h"

enum gm_match_slot { GM_SLOT_NONE, GM_SLOT_TEXT, GM_SLOT_WORD, GM_SLOT_NUMBER };

/* The rules for comparing answers. A zeroed struct compares whole texts exactly. */
struct gm_matching {
    bool ignores_case, ignores_punctuation;
    /* With an --extract pattern, the answer is the last text of this kind between `before` and
       `after`. */
    enum gm_match_slot slot;
    struct gm_bytes before, after;
};

/* Reads a pattern such as "#### {number}", which must outlive the matching. */
enum gm_status gm_matching_pattern_set(struct gm_matching *matching, const char *pattern,
                                       struct gm_error *err) GM_MUST_USE;

/* Returns an assistant's message normalized for comparison, as a new JSON string, or NULL if memory
   runs out. If the pattern is not found, an answer gives JSON null, but a `reference` is used
   whole. */
json_t *gm_matching_answer_normalize(const struct gm_matching *matching, const json_t *message,
                                     bool reference) GM_MUST_USE;

#endif
