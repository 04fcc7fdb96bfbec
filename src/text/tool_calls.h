/* Reads the tool calls that a model has written between their marks: JSON, Gemma 4's
   call:name{key:value}, and Qwen3.5's <function=name>. */
#ifndef GM_TEXT_TOOL_CALLS_H
#define GM_TEXT_TOOL_CALLS_H

#include <jansson.h>

#include "base/bytes.h"

/* A call and a tool's schema both have their name in "function". It is NULL if there is none. */
json_t *gm_tool_name(const json_t *call);
/* Returns the first schema of the list that has this name, or NULL. */
const json_t *gm_tool_find(const json_t *tools, const json_t *name);

/* Appends them to the list, in the form that chat templates take. False: the text, which is valid
   UTF-8, is no call, and the list is as it was. With the optional schemas `tools`, a call may omit
   its arguments, and Qwen3.5's untyped values get the declared types instead of guessed ones. Its
   integers may then also be large (text/big_integers.h). */
bool gm_tool_calls_read(struct gm_bytes text, const json_t *tools, json_t *calls);
/* The same without schemas, which also reads Ministral 3's name[ARGS]{...} and LFM2's
   [name(key=value)]. It only serves to compare answers, because the rewards of released jobs depend
   on such calls staying text. */
bool gm_tool_calls_read_compared(struct gm_bytes text, json_t *calls);

#endif
