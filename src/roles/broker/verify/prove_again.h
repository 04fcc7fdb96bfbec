/* Devices are challenged again at moments that nobody can foresee: what one proved months ago may
   not be there any more. */
#ifndef GM_BROKER_VERIFY_PROVE_AGAIN_H
#define GM_BROKER_VERIFY_PROVE_AGAIN_H

#include "roles/broker/state/state.h"

/* How far apart challenges are on average. `doubts`: this would be so many in a row while the
   device claims more than twice what it proved last, as after a proof that others on the machine
   slowed down. The first of them comes soon, so that it need not be taken for slow for long; each
   after it twice as late, since its owner may need the machine every day. 0: there is no doubt. */
uint64_t gm_broker_again_mean_ms(uint64_t every_ms, uint32_t doubts, bool ready);

/* A slot asks for work, and a task for it is ready, or not: whether it is given a proof of capacity
   instead. Of devices that have proven something, or claim much; while tasks are ready mostly not.
 */
enum gm_status gm_broker_prove_again(struct gm_broker *broker,
                                     const struct gm_broker_parked *request, bool ready,
                                     bool *given) GM_MUST_USE;

#endif
