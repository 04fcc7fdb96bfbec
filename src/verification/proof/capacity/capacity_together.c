#include "verification/proof/capacity/capacity_together.h"

#include <math.h>
#include <string.h>

/* How far apart a broker's two clocks may seem between two receipts: Unix time comes in whole
   seconds. A broker that was started anew has another monotonic clock, and is off by far more. */
static const double CLOCKS_APART_S = 2;

static bool same_lease(const struct gm_receipt_token *a, const struct gm_receipt_token *b)
{
    return gm_key_public_equal(&a->broker, &b->broker) &&
           memcmp(a->lease, b->lease, sizeof a->lease) == 0;
}

/* When the monotonic clock began, in Unix time. */
static double clock_start_s(const struct gm_receipt_token *receipt)
{
    return (double)receipt->issued_s - (double)receipt->t1_ns * 1e-9;
}

static bool same_clock(const struct gm_receipt_token *a, const struct gm_receipt_token *b)
{
    return gm_key_public_equal(&a->broker, &b->broker) &&
           fabs(clock_start_s(a) - clock_start_s(b)) <= CLOCKS_APART_S;
}

/* From one nonce to one receipt. */
struct stretch {
    const struct gm_receipt_token *from, *to;
};

static double length_s(const struct stretch *stretch)
{
    return (double)(stretch->to->t1_ns - stretch->from->t0_ns) * 1e-9;
}

static bool within(const struct gm_capacity_part *part, const struct stretch *stretch)
{
    return part->use != GM_CAPACITY_REPEATED && same_clock(&part->receipt, stretch->from) &&
           part->receipt.t0_ns >= stretch->from->t0_ns && part->receipt.t1_ns <= stretch->to->t1_ns;
}

static double work_of(const struct gm_capacity_part *part)
{
    return (double)part->flops_per_s * (double)gm_receipt_elapsed_ns(&part->receipt) * 1e-9;
}

static double rate_of(const struct gm_capacity_part *parts, uint32_t count,
                      const struct stretch *stretch)
{
    double work = 0;
    for (uint32_t i = 0; i < count; i++)
        work += within(&parts[i], stretch) ? work_of(&parts[i]) : 0;
    return work / length_s(stretch);
}

static void repeated_find(struct gm_capacity_part *parts, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        parts[i].use = GM_CAPACITY_APART;
        parts[i].counted_flops_per_s = 0;
        for (uint32_t before = 0; before < i; before++) {
            if (same_lease(&parts[i].receipt, &parts[before].receipt))
                parts[i].use = GM_CAPACITY_REPEATED;
        }
    }
}

void gm_capacity_together(struct gm_capacity_part *parts, uint32_t count)
{
    struct stretch best = {NULL, NULL};
    double best_rate = 0;
    repeated_find(parts, count);
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < count; j++) {
            const struct stretch stretch = {&parts[i].receipt, &parts[j].receipt};
            if (!within(&parts[i], &stretch) || !within(&parts[j], &stretch))
                continue;
            double rate = rate_of(parts, count, &stretch);
            if (rate > best_rate) {
                best_rate = rate;
                best = stretch;
            }
        }
    }
    for (uint32_t i = 0; i < count && best.from != NULL; i++) {
        if (!within(&parts[i], &best))
            continue;
        parts[i].use = GM_CAPACITY_COUNTS;
        parts[i].counted_flops_per_s = work_of(&parts[i]) / length_s(&best);
    }
}
