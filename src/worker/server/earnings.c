#include "worker/server/earnings.h"

#include <string.h>

#include "trust/token/attestation.h"
#include "trust/token/token_verdict.h"

static struct gm_earnings_lease *lease_find(struct gm_earnings *earnings, const uint8_t *lease)
{
    for (size_t i = 0; i < GM_EARNINGS_OPEN_MAX; i++) {
        if (memcmp(earnings->open[i].lease, lease, GM_TOKEN_ID_BYTES) == 0)
            return &earnings->open[i];
    }
    return NULL;
}

/* Returns the lease's entry, creating it in place of the oldest one if there is none. */
static struct gm_earnings_lease *lease_get(struct gm_earnings *earnings, const uint8_t *lease)
{
    struct gm_earnings_lease *open = lease_find(earnings, lease);
    if (open != NULL)
        return open;
    open = &earnings->open[earnings->open_count++ % GM_EARNINGS_OPEN_MAX];
    *open = (struct gm_earnings_lease){.accepted = false};
    memcpy(open->lease, lease, sizeof open->lease);
    return open;
}

static void attestation_record(struct gm_earnings *earnings, struct gm_bytes token)
{
    struct gm_attestation attestation;
    if (gm_attestation_open(&attestation, token, NULL) != GM_OK)
        return;
    struct gm_earnings_lease *open = lease_get(earnings, attestation.work.lease);
    open->operations = attestation.work.flops;
    open->busy_ns = attestation.time.device_busy_ns;
}

static void verdict_record(struct gm_earnings *earnings, struct gm_bytes token)
{
    struct gm_verdict_token verdict;
    if (gm_verdict_token_open(&verdict, token, NULL) != GM_OK ||
        (verdict.finding != GM_FINDING_ACCEPTED && verdict.finding != GM_FINDING_REPLAYED &&
         verdict.finding != GM_FINDING_AUDITED))
        return;
    const bool earlier = lease_find(earnings, verdict.lease) == NULL;
    struct gm_earnings_lease *open = lease_get(earnings, verdict.lease);
    if (open->accepted)
        return;
    open->accepted = true;
    earnings->sum.accepted++;
    earnings->sum.earlier += earlier;
    earnings->sum.operations += open->operations;
    earnings->sum.busy_ns += open->busy_ns;
}

void gm_earnings_init(struct gm_earnings *earnings)
{
    *earnings = (struct gm_earnings){.lock = PTHREAD_MUTEX_INITIALIZER};
}

void gm_earnings_add(struct gm_earnings *earnings, struct gm_bytes token)
{
    (void)pthread_mutex_lock(&earnings->lock);
    switch (gm_token_kind_of(token)) {
    case GM_TOKEN_ATTESTATION:
        attestation_record(earnings, token);
        break;
    case GM_TOKEN_VERDICT:
        verdict_record(earnings, token);
        break;
    default:
        break;
    }
    (void)pthread_mutex_unlock(&earnings->lock);
}

struct gm_earnings_sum gm_earnings_sum(struct gm_earnings *earnings)
{
    (void)pthread_mutex_lock(&earnings->lock);
    const struct gm_earnings_sum sum = earnings->sum;
    (void)pthread_mutex_unlock(&earnings->lock);
    return sum;
}
