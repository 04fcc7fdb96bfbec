/* Decodes a generated answer token by token, as transformers does when it skips special tokens. A
   chat's reasoning and tool calls are split from the content if their markers are special tokens,
   which would otherwise vanish, or if the tokenizer has a response template. Other markers stay in
   the content, where reward functions for TRL look for them. */
#ifndef GM_TEXT_ANSWER_TEXT_H
#define GM_TEXT_ANSWER_TEXT_H

#include <jansson.h>

#include "foundations/text/token_io.h"

enum gm_answer_kind {
    /* Text that is shown right after its prompt, and so keeps a leading space. */
    GM_ANSWER_CONTINUATION,
    GM_ANSWER_TEXT,
    GM_ANSWER_CHAT,
    /* A chat answer for comparison, which is split into parts even without a response template. */
    GM_ANSWER_PARSED_CHAT,
};

enum gm_answer_part { GM_PART_CONTENT, GM_PART_REASONING, GM_PART_CALL, GM_PART_COUNT };

struct gm_answer_text {
    const struct gm_token_io *speech;
    enum gm_answer_kind kind;
    enum gm_token_strip strip; /* which leading spaces to strip; cleared after the first text */
    /* the markers of the open part, or NULL within the content */
    const struct gm_answer_marks *open;
    const char *heading; /* a prefix to remove from the reasoning, such as "thought\n" */
    /* Added tokens count as markers too, and tool calls are left out of the content. */
    bool parses;
    bool compared;      /* The tool call formats of Ministral 3 and LFM2 are parsed too. */
    bool trims;         /* White space around the content is removed. */
    struct gm_buf held; /* pending bytes whose decoding depends on the next tokens */
    bool held_fallback; /* `held` is a run of byte-fallback tokens. */
    struct gm_buf parts[GM_PART_COUNT];
    json_t *calls;
};

/* Starts decoding an answer. The prompt is needed because its last tokens may already have opened
   the reasoning section. */
void gm_answer_text_init(struct gm_answer_text *text, const struct gm_token_io *speech,
                         enum gm_answer_kind kind, const uint32_t *prompt, size_t prompt_count);
void gm_answer_text_fini(struct gm_answer_text *text); /* A zeroed struct is allowed. */

void gm_answer_text_token_add(struct gm_answer_text *text, uint32_t token);
/* Call this after the last token. Returns a new message with "role" and "content", plus
   "reasoning_content" and "tool_calls" if there are any, or NULL without memory. */
json_t *gm_answer_text_to_message(struct gm_answer_text *text) GM_MUST_USE;
/* Returns the content or the reasoning so far, as valid UTF-8. Later tokens only append to it. */
struct gm_bytes gm_answer_text_part(const struct gm_answer_text *text, enum gm_answer_part part);

#endif
