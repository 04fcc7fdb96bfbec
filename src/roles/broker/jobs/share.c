/* Slurm starts whole jobs in the order of their owners' fair-share factors. With tasks of seconds,
   that order would give a newcomer every worker until its usage had caught up, which takes days. So
   here the factor only scales the buyer's weight, within bounds. Each buyer's `turn` is its recent
   usage divided by that scaled weight, and the next lease goes to the lowest. */
#include "roles/broker/jobs/share.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/members.h"

enum {
    /* Recent usage (`turn`) halves in this many segment times, which is longer than any segment. */
    TURN_SEGMENTS = 6,
    /* The half-life is at least this long, even if segments are configured to be short. */
    TURN_MS_MIN = 60000,
    SPENT_HALF_LIVES = 20,
};
static const double FACTOR_MIN = 0.25;

/* 2^-times, with the same bits on every machine. A float would round away a second's decay. */
static double decay_factor(double times)
{
    enum { TERMS = 18, TIMES_MAX = 1000 };
    if (times > TIMES_MAX)
        return 0;
    const double x = (floor(times) - times) * 0.6931471805599453;
    double power = 1;
    for (int n = TERMS; n > 0; n--)
        power = 1 + power * x / n;
    return ldexp(power, -(int)times);
}

static uint64_t turn_half_life_ms(const struct gm_broker *broker)
{
    const uint64_t ms = TURN_SEGMENTS * broker->config.segment_ms;
    return ms > TURN_MS_MIN ? ms : TURN_MS_MIN;
}

static uint64_t age_ms(const struct gm_broker *broker, struct gm_broker_usage usage)
{
    return broker->buyers.unix_ms > usage.unix_ms ? broker->buyers.unix_ms - usage.unix_ms : 0;
}

static struct gm_broker_usage usage_decayed(const struct gm_broker *broker,
                                            struct gm_broker_usage usage)
{
    const double ms = (double)age_ms(broker, usage);
    const double kept = decay_factor(ms / (double)turn_half_life_ms(broker));
    return (struct gm_broker_usage){
        .flops = usage.flops * decay_factor(ms / (double)broker->config.quotas.half_life_ms),
        .turn = usage.turn * kept,
        .recent = usage.recent * kept,
        .unix_ms = broker->buyers.unix_ms};
}

static double weighted_usage(const struct gm_broker_buyer *buyer, double flops)
{
    return flops / ((double)buyer->weight * buyer->factor);
}

/* ---- which job goes first ---- */

/* Returns the buyer's recent usage plus the penalty for fetching the model. The penalty is capped
   at half the rival's usage; since usage decays, a larger one could keep the model from ever being
   fetched. */
static double claim_weighted_usage(struct gm_broker_claim claim,
                                   const struct gm_broker_buyer *rival)
{
    const struct gm_broker_buyer *buyer = claim.job->buyer;
    if (claim.detour_flops == 0)
        return buyer->usage.turn;
    return buyer->usage.turn +
           fmin(weighted_usage(buyer, (double)claim.detour_flops), rival->usage.turn / 2);
}

bool gm_broker_claim_precedes(struct gm_broker_claim a, struct gm_broker_claim b)
{
    if (a.job->buyer != b.job->buyer)
        return claim_weighted_usage(a, b.job->buyer) < claim_weighted_usage(b, a.job->buyer);
    if (a.job->priority != b.job->priority)
        return a.job->priority > b.job->priority;
    return gm_u64_saturating_add(a.job->work, a.detour_flops) <
           gm_u64_saturating_add(b.job->work, b.detour_flops);
}

bool gm_broker_job_precedes(const struct gm_broker_job *a, const struct gm_broker_job *b)
{
    return gm_broker_claim_precedes((struct gm_broker_claim){a, 0}, (struct gm_broker_claim){b, 0});
}

void gm_broker_priority_set(const struct gm_broker *broker, struct gm_broker_job *job,
                            uint64_t priority)
{
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *other = broker->index.active[i];
        if (other != job && other->state == GM_JOB_RUNNING && other->buyer == job->buyer &&
            other->priority == priority && other->work < least)
            least = other->work;
    }
    job->work = least == UINT64_MAX ? 0 : least;
    job->priority = priority;
    job->dirty = true;
}

/* ---- usage ---- */

static void usage_add(struct gm_broker_buyer *buyer, double flops, double turn, double recent)
{
    buyer->usage.recent = fmax(0, buyer->usage.recent + recent / (double)buyer->weight);
    buyer->usage.flops = fmax(0, buyer->usage.flops + flops);
    buyer->usage.turn = fmax(0, buyer->usage.turn + turn);
    buyer->charged = buyer->usage;
    gm_broker_mark_set(&buyer->mark);
}

void gm_broker_share_charge(struct gm_broker *broker, struct gm_broker_job *job,
                            struct gm_broker_lease *lease, uint64_t flops)
{
    struct gm_broker_buyer *buyer = job->buyer;
    /* An idle buyer saves up no claim: on its return it starts level with the buyer that was served
       last. */
    if (age_ms(broker, buyer->charged) > turn_half_life_ms(broker)) {
        const struct gm_broker_usage served = usage_decayed(broker, broker->buyers.served);
        buyer->usage.turn = fmax(buyer->usage.turn, served.turn);
        buyer->usage.recent = fmax(buyer->usage.recent, served.recent);
    }
    broker->buyers.served = buyer->usage;
    const bool trains = lease->role == GM_BROKER_SEGMENT ||
                        (lease->role == GM_BROKER_RESULT && lease->task.kind == GM_TASK_GRADIENT);
    lease->turn_per_flop = weighted_usage(buyer, 1);
    usage_add(buyer, (double)flops, (double)flops * lease->turn_per_flop,
              trains ? (double)flops : 0);
    job->work = gm_u64_saturating_add(job->work, flops);
    job->dirty = true;
}

void gm_broker_share_refund(const struct gm_broker *broker, struct gm_broker_job *job,
                            const struct gm_broker_lease *lease, uint64_t flops)
{
    if (flops == 0)
        return;
    /* Only the part of the charge that has not decayed yet is refunded. After a restart the lease's
       rate is unknown, so the current one is used. */
    const double rate =
        lease->turn_per_flop != 0 ? lease->turn_per_flop : weighted_usage(job->buyer, 1);
    const struct gm_broker_usage left =
        usage_decayed(broker, (struct gm_broker_usage){(double)flops, (double)flops * rate,
                                                       lease->granted_unix_ms, (double)flops});
    usage_add(job->buyer, -left.flops, -left.turn, -left.recent);
    job->work -= flops < job->work ? flops : job->work;
}

bool gm_broker_usage_has_decayed(const struct gm_broker *broker,
                                 const struct gm_broker_buyer *buyer)
{
    return buyer->charged.unix_ms == 0 ||
           age_ms(broker, buyer->charged) / SPENT_HALF_LIVES > broker->config.quotas.half_life_ms;
}

/* Slurm's classic formula: 1 without usage, 1/2 for a buyer who has had exactly its share. */
static double fair_share_factor(const struct gm_broker_buyers *all,
                                const struct gm_broker_buyer *buyer)
{
    const double flops = all->flops + (buyer->competes ? 0 : buyer->usage.flops);
    const double weight = all->weight + (buyer->competes ? 0 : (double)buyer->weight);
    if (flops == 0)
        return 1;
    return fmax(FACTOR_MIN,
                decay_factor((buyer->usage.flops / flops) / ((double)buyer->weight / weight)));
}

void gm_broker_shares_refresh(struct gm_broker *broker, uint64_t unix_ms)
{
    struct gm_broker_buyers *all = &broker->buyers;
    all->unix_ms = unix_ms;
    all->flops = all->weight = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct gm_broker_buyer *buyer = all->at[i];
        const struct gm_broker_member *member = gm_broker_member_find(broker, &buyer->key);
        buyer->weight = member != NULL && member->weight != 0 ? member->weight : 1;
        buyer->usage = usage_decayed(broker, buyer->charged);
        all->flops += buyer->competes ? buyer->usage.flops : 0;
        all->weight += buyer->competes ? (double)buyer->weight : 0;
    }
    for (size_t i = 0; i < all->count; i++)
        all->at[i]->factor = fair_share_factor(all, all->at[i]);
}
