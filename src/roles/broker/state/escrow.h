/* The pay for accepted work is held in escrow, so that cheating which is found later costs more
   than it saved. Pay is released after 7 days. It is released earlier, oldest first, as long as 20
   times the largest task of those days stays held, so that small tasks cannot free a large one's
   pay. */
#ifndef GM_BROKER_STATE_ESCROW_H
#define GM_BROKER_STATE_ESCROW_H

#include "roles/broker/state/state.h"

uint64_t gm_broker_escrow_held(const struct gm_broker_escrow *escrow);
/* Advances the escrow to the current day without releasing anything. Pay that was due waits another
   day. */
void gm_broker_escrow_postpone(struct gm_broker_escrow *escrow, uint64_t unix_ms);
void gm_broker_escrow_hold(struct gm_broker_escrow *escrow, uint64_t flops, uint64_t unix_ms);
/* Returns whether a new day has begun while pay is held, so that some may be due for release. */
bool gm_broker_escrow_due(const struct gm_broker_escrow *escrow, uint64_t unix_ms);
/* Releases all pay that is due by now. */
void gm_broker_escrow_release(struct gm_broker_escrow *escrow, uint64_t unix_ms);
/* Forfeits all held pay, after a ban or after a result with an unanswered challenge proved
   wrong. */
void gm_broker_escrow_void(struct gm_broker_escrow *escrow);

#endif
