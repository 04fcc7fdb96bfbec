/* Secure aggregation after Bonawitz and others, ePrint 2017/281, over integers modulo 2^32. Any two
   sites add and subtract the same mask, which cancels in the sum, and each adds a self-mask. With
   its result a site sends every other site Shamir shares of the seeds of all its masks, sealed.
   When it is known who came, the sites help: they reveal their shares of the seeds that are still
   in the sum, which are the self-masks of those who came and their masks with those who did not.

   Version 2 holds against a broker that deviates, together with fewer than a third of the sites:
   - seeds and seals depend on a round that each site computes itself
   (federated/privacy/secagg_keys.h);
   - help can be read only if two thirds gave it for the same results
   (federated/privacy/secagg_view.h);
   - a site helps once in a round (federated/privacy/secagg_rules.h), and two such groups share an
   honest site. So a round reveals one sum at most, of two thirds of the sites or more. Version 1
   has only the last of these, and a broker can unmask a site (tests/federated/test_sum_attack.c).

   Pure functions. `sum` comes from gm_secagg_bind. `shares` and `help` of a site are the tensors of
   job/secagg.h: zeros, if it did not come. */
#ifndef GM_FEDERATED_PRIVACY_SECAGG_H
#define GM_FEDERATED_PRIVACY_SECAGG_H

#include "job/secagg.h"
#include "trust/stream.h"

bool gm_secagg_came(const struct gm_task_secagg *sum, const uint8_t *shares, uint32_t site);

/* Hides the numbers, and writes the shares of what they are hidden by. Nobody but the site knows
   `seed`, nor is it that of another result. False: one of the sites' keys is none. */
bool gm_secagg_mask(const struct gm_task_secagg *sum, const struct gm_key *key,
                    const uint8_t seed[static GM_STREAM_KEY_BYTES], uint32_t *numbers,
                    uint64_t count, uint8_t *shares) GM_MUST_USE;

/* What the site says of the others' shares. Those that were changed on the way it leaves out.
   GM_REFUSED: too few came, or too few of their seals are of this round. */
enum gm_status gm_secagg_help(const struct gm_task_secagg *sum, const struct gm_key *key,
                              const uint8_t *const *shares, uint8_t *help,
                              struct gm_error *err) GM_MUST_USE;

/* Of the numbers of those that came, added up, makes their sum. False: too few helped, or a site
   revealed another share than it was given. Decrypts `help` in place. */
bool gm_secagg_unmask(const struct gm_task_secagg *sum, const uint8_t *const *shares,
                      uint8_t *const *help, uint32_t *numbers, uint64_t count) GM_MUST_USE;

/* What one stands for in the integers of this task: so much that the sum has room. */
double gm_secagg_unit(const struct gm_task *task);
/* Cut to what has room. */
uint32_t gm_secagg_whole(double value, double unit, uint32_t sites);

#endif
