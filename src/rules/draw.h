/* The draw of a key that checks another one's work. An owner with a share q of the entrants' weight
   wins with probability q, however it splits that weight among keys. A key that leaves changes
   nobody else's lot. */
#ifndef GM_RULES_DRAW_H
#define GM_RULES_DRAW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct gm_draw_entrant {
    uint64_t lot;       /* uniform, and secret */
    double weight;      /* recent verified work */
    double flops_per_s; /* 0: unknown */
    bool established;
    bool struck; /* it has failed at such work for this job */
};

/* Only the entrants of the highest tier take part. In all but the first they have equal chances. */
enum gm_draw_tier {
    GM_DRAW_WEIGHTED,
    GM_DRAW_ESTABLISHED,
    GM_DRAW_NEW,
    GM_DRAW_STRUCK,
    GM_DRAW_NOBODY,
};

struct gm_draw_result {
    enum gm_draw_tier tier;
    size_t index;
};

/* False: this one does not enter. It is asked twice about each, and must answer the same. */
typedef bool gm_draw_get(const void *ctx, size_t index, struct gm_draw_entrant *out);

/* Entrants that are far slower than the weighted median of their tier are passed over. */
struct gm_draw_result gm_draw_key(gm_draw_get *get, const void *ctx, size_t count);

#endif
