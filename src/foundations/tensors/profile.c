#include "foundations/tensors/profile.h"

#include <assert.h>
#include <string.h>

#include "foundations/tensors/format.h"

static const char *const NAMES[GM_PROFILE_END] = {
    [GM_PROFILE_EXACT] = GM_PROFILE_EXACT_F32,
    [GM_PROFILE_FAST] = "fast/1",
    [GM_PROFILE_TENSOR25_1] = "tensor25/1",
    [GM_PROFILE_TENSOR24_1] = "tensor24/1",
    [GM_PROFILE_TENSOR25] = "tensor25/2",
    [GM_PROFILE_TENSOR24] = "tensor24/2",
    [GM_PROFILE_INT8] = "int8/1",
    [GM_PROFILE_INT8_2] = "int8/2",
};

static const char PRIVATE[] = "private/1";

const char *gm_profile_name(enum gm_profile profile)
{
    if (profile == GM_PROFILE_PRIVATE)
        return PRIVATE;
    assert(profile < GM_PROFILE_END);
    return NAMES[profile];
}

bool gm_profile_find(const char *name, enum gm_profile *out)
{
    if (strcmp(name, PRIVATE) == 0) {
        *out = GM_PROFILE_PRIVATE;
        return true;
    }
    for (int i = 0; i < GM_PROFILE_END; i++) {
        if (strcmp(NAMES[i], name) == 0) {
            *out = (enum gm_profile)i;
            return true;
        }
    }
    return false;
}
