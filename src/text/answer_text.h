/* Decodes an answer, token by token, as transformers does without special tokens. A chat's
   reasoning and tool calls are taken apart if their marks are special tokens, which would vanish,
   or if the tokenizer has a response template. Other marks stay in the content, where reward
   functions for TRL look for them. */
#ifndef GM_TEXT_ANSWER_TEXT_H
#define GM_TEXT_ANSWER_TEXT_H

#include <jansson.h>

#include "text/token_io.h"

enum gm_answer_kind {
    GM_ANSWER_CONTINUATION, /* is shown behind its prompt, so it keeps a leading space */
    GM_ANSWER_TEXT,
    GM_ANSWER_CHAT,
    GM_ANSWER_PARSED_CHAT, /* To be compared, it is taken apart even without a response template. */
};

enum gm_answer_part { GM_PART_CONTENT, GM_PART_REASONING, GM_PART_CALL, GM_PART_COUNT };

struct gm_answer_text {
    const struct gm_token_io *speech;
    enum gm_answer_kind kind;
    enum gm_token_strip strip;          /* until the text has begun */
    const struct gm_answer_marks *open; /* NULL: the content is being written */
    const char *heading;                /* of the reasoning */
    bool parses;                        /* Added tokens are marks too, and calls are no content. */
    bool compared;                      /* The calls of Ministral 3 and LFM2 are read too. */
    bool trims;                         /* the content has no white space around it */
    struct gm_buf held;                 /* bytes whose meaning depends on what follows */
    bool held_fallback;                 /* they are a run of fallback tokens */
    struct gm_buf parts[GM_PART_COUNT];
    json_t *calls;
};

/* The prompt may have opened the reasoning. */
void gm_answer_text_init(struct gm_answer_text *text, const struct gm_token_io *speech,
                         enum gm_answer_kind kind, const uint32_t *prompt, size_t prompt_count);
void gm_answer_text_fini(struct gm_answer_text *text); /* zeroed is allowed */

void gm_answer_text_add(struct gm_answer_text *text, uint32_t token);
/* After the last token: a new object with "role" and "content", and with "reasoning_content" and
   "tool_calls" if there are any. NULL: no memory. */
json_t *gm_answer_text_end(struct gm_answer_text *text) GM_MUST_USE;
/* The content or the reasoning so far, as valid UTF-8. Later tokens only add to it. */
struct gm_bytes gm_answer_text_part(const struct gm_answer_text *text, enum gm_answer_part part);

#endif
