/* The pay of accepted work is held in escrow, so that a lie found later costs more than it
   spared. It is free 7 days later, or earlier, oldest first, while 20 times the largest task of
   those days stays held: small tasks must not free the pay of a large one. */
#ifndef GM_BROKER_STATE_ESCROW_H
#define GM_BROKER_STATE_ESCROW_H

#include "broker/state/state.h"

uint64_t gm_broker_escrow_held(const struct gm_broker_escrow *escrow);
/* Days pass, and nothing is freed: what is over its time waits another day. */
void gm_broker_escrow_wait(struct gm_broker_escrow *escrow, uint64_t unix_ms);
void gm_broker_escrow_hold(struct gm_broker_escrow *escrow, uint64_t flops, uint64_t unix_ms);
/* Another day has begun, and may free something. */
bool gm_broker_escrow_due(const struct gm_broker_escrow *escrow, uint64_t unix_ms);
/* Frees what may be free by now. */
void gm_broker_escrow_release(struct gm_broker_escrow *escrow, uint64_t unix_ms);
/* A ban, or a wrong result that an answer is owed for. */
void gm_broker_escrow_void(struct gm_broker_escrow *escrow);

#endif
