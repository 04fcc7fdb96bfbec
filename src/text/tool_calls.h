/* Reads the tool calls that a model has written between their marks: JSON, Gemma 4's
   call:name{key:value}, and Qwen3.5's <function=name>. */
#ifndef GM_TEXT_TOOL_CALLS_H
#define GM_TEXT_TOOL_CALLS_H

#include <jansson.h>

#include "base/bytes.h"

/* Appends them to the list, in the form that chat templates take. False: the text, which is valid
   UTF-8, is no call, and the list is as it was. */
bool gm_tool_calls_read(struct gm_bytes text, json_t *calls);

#endif
