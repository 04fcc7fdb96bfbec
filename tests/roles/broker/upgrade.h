/* Restarts the broker of a desk as a new release would. */
#ifndef GM_BROKER_UPGRADE_H
#define GM_BROKER_UPGRADE_H

#include "desk.h"

/* Loads the broker as from a store that names neither its version nor its protocol, and gives it
   the first event, which migrates the store. */
void gm_desk_upgrade(struct gm_desk *desk);

#endif
