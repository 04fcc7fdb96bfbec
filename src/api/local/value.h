/* Values for json_pack's "o". */
#ifndef GM_API_LOCAL_VALUE_H
#define GM_API_LOCAL_VALUE_H

#include <math.h>
#include <string.h>

#include "api/json.h"

static inline json_t *gm_value_number(double number)
{
    return isfinite(number) ? json_real(number) : json_null();
}

static inline json_t *gm_value_text(const char *text)
{
    return gm_json_text(text, strlen(text));
}

#endif
