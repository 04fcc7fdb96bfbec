/* Holds the weighted lottery for the worker key that checks another key's work. An owner with a
   share q of the entrants' weight wins with probability q, however that weight is split among keys.
   A key that leaves does not change any other key's random number. */
#ifndef GM_RULES_DRAW_H
#define GM_RULES_DRAW_H

#include <stddef.h>
#include <stdint.h>

struct gm_draw_entrant {
    uint64_t lot;       /* the key's secret, uniformly distributed random number */
    double weight;      /* the key's recent verified work */
    double flops_per_s; /* the key's speed, or 0 if it is unknown */
    bool established;
    bool struck; /* The key has already failed at checking work for this job. */
};

/* Only the entrants of the best tier that has any take part. In every tier but the first, they have
   equal chances. */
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

/* Describes candidate `index`, or returns false if it does not enter the lottery. It is called
   twice for each, and must give the same answer. */
typedef bool gm_draw_get(const void *ctx, size_t index, struct gm_draw_entrant *out);

/* Picks the winner among `count` candidates. Entrants that are far slower than the weighted median
   of their tier are skipped. */
struct gm_draw_result gm_draw_checker_key(gm_draw_get *get, const void *ctx, size_t count);

/* Returns how many entrants of equal weight the best tier is worth. Keys with little weight add
   next to nothing, however many they are. */
double gm_draw_effective_count(gm_draw_get *get, const void *ctx, size_t count);

/* Returns the most pairs of twins for a job in shards that asks for `asked`, or for 0. Each pair is
   another chance for a forger. */
uint64_t gm_draw_pairs_max(uint64_t asked);

#endif
