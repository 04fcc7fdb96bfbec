/* Reads the YAML at the top of a Markdown file, which a stranger may have written. */
#ifndef GM_DATA_SURVEY_FRONT_MATTER_H
#define GM_DATA_SURVEY_FRONT_MATTER_H

#include <jansson.h>

#include "foundations/base/bytes.h"

/* Parses `yaml`, which begins with its line of dashes. Every scalar becomes a string of at most
   GM_PATH_MAX bytes. Returns GM_INVALID for broken YAML, very deep nesting, and aliases that stand
   for megabytes, so the caller may walk all of *out. The caller owns *out. */
enum gm_status gm_front_matter_parse(struct gm_bytes yaml, json_t **out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
