/* The consistency check of secure aggregation. A site's view is what the broker showed it of a
   round: which sites responded, and with which shares. Its "help" is the shares that it reveals to
   unmask the sum. A broker that could combine help for different views would see a sum of fewer
   sites than the threshold.

   In Bonawitz et al. the sites sign their view and wait for enough signatures, which takes one more
   round trip. Here a site encrypts its help instead, and splits the key into a Shamir share for
   each site. It publishes each share under a one-time pad that depends on the view and on a secret
   of the two sites, and it publishes its own pad for everybody's key. So its help can be read only
   if a threshold of sites published pads for the same view.

   After the rows of shares, the help tensor has a row with the padded shares of the site's key and
   a row with its pads. These functions are pure. */
#ifndef GM_FEDERATED_PRIVACY_SECAGG_VIEW_H
#define GM_FEDERATED_PRIVACY_SECAGG_VIEW_H

#include "foundations/tensors/task.h"

/* Encrypts the revealed shares in `help`, and fills its last two rows with the key's padded shares
   and this site's pads. Returns false if a key is not valid. */
bool gm_secagg_view_lock(const struct gm_task_secagg *sum, const struct gm_key *key,
                         const uint8_t *const *shares, uint8_t *help) GM_MUST_USE;
/* Decrypts all sites' revealed shares in place. Returns false if too few sites revealed any. Shares
   that were revealed for different views decrypt to random bytes. */
bool gm_secagg_view_unlock(const struct gm_task_secagg *sum, uint8_t *const *help) GM_MUST_USE;

#endif
