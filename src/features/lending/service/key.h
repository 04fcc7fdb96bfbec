/* Keeps a worker's key from changing unnoticed, since its pay and its payout address belong to it.
 */
#ifndef GM_LENDING_SERVICE_KEY_H
#define GM_LENDING_SERVICE_KEY_H

#include "features/device_choice/device.h"
#include "features/lending/service/find.h"

/* Compares the folder's worker.key with its worker.key.pub, and creates a new key if only the
   public key is left. If they do not match, the old public key is saved under another name, and
   `notes` gets a warning. */
enum gm_status gm_service_key_change_check(const char *folder, struct gm_device_notes notes,
                                           struct gm_error *err) GM_MUST_USE;

/* Finds the settings of this user's service, if it works for the broker in `line` and no key has
   joined a broker yet. A second key would only have an empty account there. */
bool gm_service_key_find(const char *line, struct gm_config *out);

#endif
