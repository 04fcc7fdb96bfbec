#include "verification/drill/lie.h"

#include <string.h>

static const struct {
    const char *name;
    const char *text;
} lies[GM_LIE_COUNT] = {
#define GM_LIE(NAME, name, text) {name, text},
#include "verification/drill/lie.def"
#undef GM_LIE
};

const char *gm_lie_name(enum gm_lie lie)
{
    return lies[lie].name;
}

const char *gm_lie_text(enum gm_lie lie)
{
    return lies[lie].text;
}

enum gm_status gm_lie_find(const char *name, size_t length, enum gm_lie *out)
{
    for (int i = 0; i < GM_LIE_COUNT; i++) {
        if (strlen(lies[i].name) == length && memcmp(lies[i].name, name, length) == 0) {
            *out = (enum gm_lie)i;
            return GM_OK;
        }
    }
    return GM_NOT_FOUND;
}

enum gm_lie gm_lie_of_task(enum gm_lie lie, enum gm_lie_span span, uint64_t first, uint64_t number)
{
    if (number <= first || span == GM_LIE_AFTER)
        return number < first ? GM_LIE_NONE : lie;
    return span == GM_LIE_LAST ? GM_LIE_CRASH : GM_LIE_NONE;
}
