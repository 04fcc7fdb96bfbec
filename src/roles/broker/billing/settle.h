/* Who is paid what when a lease ends. The code that checks results decides only the outcome; the
   table in settle.c says what follows from it for the verdict, trust, escrow and pay. */
#ifndef GM_BROKER_BILLING_SETTLE_H
#define GM_BROKER_BILLING_SETTLE_H

#include "roles/broker/state/state.h"

enum gm_settlement {
    GM_SETTLE_USED, /* The job continues from this result, which could be audited. */
    /* The job continues from a result that nobody can check (profile fast/1). */
    GM_SETTLE_UNTRACED,
    GM_SETTLE_UNUSED, /* The result was checked, but came too late or its task was dropped. */
    /* The lease was a replay, or a second key's run that agreed with the first or exposed a
       cheater. */
    GM_SETTLE_SECOND_RUN,
    /* A second key's run differed from the first, and a trusted worker confirmed it. */
    GM_SETTLE_UPHELD,
    /* The lease was a segment, a second run of one (twin or replay), or the rerun that won its
       dispute. */
    GM_SETTLE_SEGMENT,
    GM_SETTLE_CAPACITY, /* a valid proof of capacity */
    /* Nobody needs the result, or its worker failed to defend it when challenged. */
    GM_SETTLE_VOID,
    GM_SETTLE_REJECTED, /* proven wrong; the caller bans the key */
};

/* Signs the lease's verdict, and does all that the outcome entails. A lease is paid once at most,
   but a result that was paid may still be rejected. */
enum gm_status gm_broker_lease_settle(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      enum gm_settlement outcome) GM_MUST_USE;

/* Releases the escrowed work whose holding time is over, except for keys with an unanswered audit
   challenge. */
void gm_broker_escrows_tick(struct gm_broker *broker);

#endif
