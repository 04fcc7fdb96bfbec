/* Parses the tool calls that a model has written between its call markers. The formats are JSON,
   Gemma 4's call:name{key:value}, and Qwen3.5's <function=name>. */
#ifndef GM_TEXT_TOOL_CALLS_H
#define GM_TEXT_TOOL_CALLS_H

#include <jansson.h>

#include "foundations/base/bytes.h"

/* Returns the name in the "function" object of a call or of a tool's schema, or NULL if it has
   none. */
json_t *gm_tool_name(const json_t *call);
/* Returns the first schema of the list that has this name, or NULL. */
const json_t *gm_tool_find(const json_t *tools, const json_t *name);

/* Parses the calls in `text`, which is valid UTF-8, and appends them to `calls` in the form that
   chat templates take. Returns false, leaving the list unchanged, if the text is not a call. With
   the optional schemas `tools`, a call may omit its arguments, Qwen3.5's untyped values get their
   declared types instead of guessed ones, and integers may exceed 64 bits (text/big_integers.h). */
bool gm_tool_calls_read(struct gm_bytes text, const json_t *tools, json_t *calls);
/* Like gm_tool_calls_read without schemas, but also parses Ministral 3's name[ARGS]{...} and LFM2's
   [name(key=value)]. Use it only to compare answers, because the rewards of existing jobs depend on
   such calls remaining plain text. */
bool gm_tool_calls_read_for_comparison(struct gm_bytes text, json_t *calls);

#endif
