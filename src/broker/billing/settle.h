/* Who is paid what when a lease ends. The code that checks results decides only the outcome; the
   table in settle.c says what follows from it for the verdict, trust, escrow and pay. */
#ifndef GM_BROKER_BILLING_SETTLE_H
#define GM_BROKER_BILLING_SETTLE_H

#include "broker/state/state.h"

enum gm_settlement {
    GM_SETTLE_USED,       /* the job continues from this result, which could be audited */
    GM_SETTLE_UNTRACED,   /* the same, of a result that nobody can check (fast/1) */
    GM_SETTLE_UNUSED,     /* a checked result that came too late, or whose task was dropped */
    GM_SETTLE_SECOND_RUN, /* a replay, or a second key's run that agreed or contradicted a liar */
    GM_SETTLE_UPHELD,     /* a second key's run that differed, and a trusted worker confirmed it */
    GM_SETTLE_SEGMENT,    /* a segment, its twin or replay, or the rerun that won its dispute */
    GM_SETTLE_CAPACITY,   /* a valid proof of capacity */
    GM_SETTLE_VOID,       /* nobody needs the result, or its worker did not stand by it */
    GM_SETTLE_REJECTED,   /* proven wrong; the caller bans the key */
};

/* Signs the lease's verdict, and does all that the outcome entails. A lease is paid once at most,
   but a result that was paid may still be rejected. */
enum gm_status gm_broker_lease_settle(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      enum gm_settlement outcome) GM_MUST_USE;

/* Frees the work in escrow whose time has come, except of keys with an unanswered challenge. */
void gm_broker_escrows_tick(struct gm_broker *broker);

#endif
