#include "roles/limits/yield.h"

#include <string.h>

#include "foundations/base/mem.h"

enum {
    /* One sample of GPU use counts for at most this long, so yielding takes at least three
       samples. */
    LOOK_MAX_MS = 1200,
    GAP_MS = 10000, /* After this long without a sample, the earlier ones are discarded. */
    SOON_MS = 2500,
};

static const struct {
    uint64_t memory_mib;
    uint32_t percent;
    uint64_t lasts_ms;
} LIMITS[GM_YIELD_KINDS] = {
    /* A game that shares the GPU with the worker gets only about half of its time. */
    [GM_YIELD_PROGRAM] = {1536, 25, SOON_MS},
    [GM_YIELD_UNNAMED] = {3072, 50, SOON_MS},
    [GM_YIELD_DESKTOP] = {6144, 45, 20000},
};

/* Returns the program of this kind that is furthest above its limits, or NULL if none is. Once the
   GPU is yielded the limits are lower, so that use near a limit does not make the decision flap. */
static const struct gm_yield_use *heaviest_gpu_user_find(const struct gm_yield_look *look,
                                                         enum gm_yield_kind kind, bool given_back)
{
    const struct gm_yield_use *heaviest = NULL;
    uint64_t least_percent = given_back ? 85 : 100;
    for (uint32_t i = 0; i < look->count; i++) {
        const struct gm_yield_use *use = &look->uses[i];
        const uint64_t percent =
            gm_u64_max((use->memory_bytes >> 20) * 100 / LIMITS[kind].memory_mib,
                       (uint64_t)use->percent * 100 / LIMITS[kind].percent);
        if (use->kind == kind && percent >= least_percent) {
            heaviest = use;
            least_percent = percent;
        }
    }
    return heaviest;
}

enum gm_limits_answer gm_yield_decision_update(struct gm_yield_state *state,
                                               const struct gm_yield_look *look)
{
    const bool first = state->looked_ms == 0 || look->now_ms - state->looked_ms > GAP_MS;
    const uint64_t passed_ms = gm_u64_min(look->now_ms - state->looked_ms, LOOK_MAX_MS);
    const bool given_back = look->now_ms < state->calm_ms;
    const struct gm_yield_use *rival = NULL, *suspect = NULL;
    state->looked_ms = look->now_ms;
    /* Named programs are checked last, so that their names are reported in preference to the
       desktop's. */
    for (int kind = GM_YIELD_KINDS - 1; kind >= 0; kind--) {
        const struct gm_yield_use *use =
            heaviest_gpu_user_find(look, (enum gm_yield_kind)kind, given_back);
        const uint64_t lasts_ms = LIMITS[kind].lasts_ms;
        uint64_t pressure_ms = first ? 0 : state->pressure_ms[kind];
        /* The pressure shrinks more slowly than it grows, since a game's load has dips. */
        pressure_ms = use != NULL ? gm_u64_min(pressure_ms + passed_ms, lasts_ms)
                                  : pressure_ms - gm_u64_min(pressure_ms, passed_ms * 2 / 3);
        state->pressure_ms[kind] = pressure_ms;
        if (use != NULL && pressure_ms == lasts_ms)
            rival = use;
        if (use != NULL && kind != GM_YIELD_DESKTOP)
            suspect = use;
    }
    /* A game that is already running at the first sample gets the GPU at once. Otherwise the worker
       would open the card and take a lease, only to give both back two seconds later. */
    state->unproven = (first || state->unproven) && suspect != NULL;
    if (rival != NULL)
        state->calm_ms = look->now_ms + GM_YIELD_CALM_MS;
    if (rival != NULL || state->unproven)
        memcpy(state->name, (rival != NULL ? rival : suspect)->name, sizeof state->name);
    if (state->unproven || look->now_ms < state->calm_ms)
        return GM_LIMITS_YES;
    return look->blind ? GM_LIMITS_UNKNOWN : GM_LIMITS_NO;
}
