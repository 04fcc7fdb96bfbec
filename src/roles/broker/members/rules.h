/* Who may send which request. Every request passes here first, on either port. */
#ifndef GM_BROKER_MEMBERS_RULES_H
#define GM_BROKER_MEMBERS_RULES_H

#include "roles/broker/state/state.h"

/* Whether the key may act in one of these roles (enum gm_member_role) now. */
bool gm_broker_has_role(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint64_t roles);
/* Whether the operator has banned the key, or has removed it from a broker that is closed. */
bool gm_broker_is_expelled(const struct gm_broker *broker, const struct gm_key_public *key);

#endif
