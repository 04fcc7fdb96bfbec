/* Helpers that make JSON values for the "o" format of Jansson's json_pack. */
#ifndef GM_TRAIN_VALUE_H
#define GM_TRAIN_VALUE_H

#include <math.h>
#include <string.h>

#include "features/call/json.h"
#include "training/job/recipe.h"

static inline json_t *gm_value_number(double number)
{
    return isfinite(number) ? json_real(number) : json_null();
}

static inline json_t *gm_value_text(const char *text)
{
    return gm_json_text(text, strlen(text));
}

/* Adds "replicas" and "inner_steps" to an object about a DiLoCo job, whose steps are rounds.
   Returns the object, which may be NULL. */
static inline json_t *gm_value_diloco_add(json_t *object, const struct gm_diloco *diloco)
{
    if (diloco->replicas != 0) {
        (void)json_object_set_new(object, "replicas", json_integer(diloco->replicas));
        (void)json_object_set_new(object, "inner_steps", json_integer(diloco->inner_steps));
    }
    return object;
}

#endif
