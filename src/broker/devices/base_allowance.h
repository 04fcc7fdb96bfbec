/* Keys are free, and a base costs the operator gigabytes of traffic. So all new keys together have
   a daily allowance for the bases that the broker sends, and another for those that it fetches. */
#ifndef GM_BROKER_DEVICES_BASE_ALLOWANCE_H
#define GM_BROKER_DEVICES_BASE_ALLOWANCE_H

#include "broker/state/state.h"

/* Whether the job's base would have to be sent to this slot, and the allowance does not cover it.
 */
bool gm_broker_base_withheld(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request);

#endif
