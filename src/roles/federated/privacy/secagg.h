/* Secure aggregation after Bonawitz et al., ePrint 2017/281, over integers modulo 2^32. Each pair
   of sites shares a mask, which one adds and the other subtracts, so that it cancels in the sum.
   Each site also adds a self-mask. With its result, a site sends every other site encrypted
   ("sealed") Shamir shares of the seeds of all its masks. Once it is known which sites have
   responded, they "help": they reveal their shares of the seeds whose masks remain in the sum.
   Those are the self-masks of the sites that responded, and their masks with the sites that dropped
   out.

   The protocol is secure against a dishonest broker that colludes with fewer than a third of the
   sites, for three reasons:
   - Seeds and seals depend on a round id that each site computes itself
   (federated/privacy/secagg_keys.h).
   - Help can be decrypted only if two thirds of the sites gave it for the same results
   (federated/privacy/secagg_view.h).
   - A site helps only once in a round (federated/privacy/secagg_rules.h), and any two groups of two
   thirds share an honest site.

   A round therefore reveals at most one sum, of two thirds of the sites or more.

   These functions are pure. `sum` comes from gm_secagg_round_derive. A site's `shares` and `help`
   are the tensors of job/secagg.h, and are zeros if it did not respond. */
#ifndef GM_FEDERATED_PRIVACY_SECAGG_H
#define GM_FEDERATED_PRIVACY_SECAGG_H

#include "foundations/trust/stream.h"
#include "training/job/secagg.h"

bool gm_secagg_site_responded(const struct gm_task_secagg *sum, const uint8_t *shares,
                              uint32_t site);

/* Masks `numbers`, and writes the sealed Shamir shares of the masks' seeds. `seed` must be secret
   to the site, and never used for another result. Returns false if a site's key is not valid. */
bool gm_secagg_mask(const struct gm_task_secagg *sum, const struct gm_key *key,
                    const uint8_t seed[static GM_STREAM_KEY_BYTES], uint32_t *numbers,
                    uint64_t count, uint8_t *shares) GM_MUST_USE;

/* Writes to `help` this site's shares of the seeds that are needed to unmask the sum. Shares that
   were tampered with are left out. Returns GM_REFUSED if too few sites responded, or too few of
   their sealed shares belong to this round. */
enum gm_status gm_secagg_shares_reveal(const struct gm_task_secagg *sum, const struct gm_key *key,
                                       const uint8_t *const *shares, uint8_t *help,
                                       struct gm_error *err) GM_MUST_USE;

/* Removes the masks from `numbers`, the sum of the responding sites' masked results. Returns false
   if too few sites helped, or if one revealed a wrong share. Decrypts `help` in place. */
bool gm_secagg_unmask(const struct gm_task_secagg *sum, const uint8_t *const *shares,
                      uint8_t *const *help, uint32_t *numbers, uint64_t count) GM_MUST_USE;

/* Returns the value of one fixed-point unit in this task, chosen so that the sum over all sites
   fits in 32 bits. */
double gm_secagg_fixed_point_unit(const struct gm_task *task);
/* Converts a value to fixed point, clamped so that the sum over `sites` cannot overflow. */
uint32_t gm_secagg_to_fixed_point(double value, double unit, uint32_t sites);

#endif
