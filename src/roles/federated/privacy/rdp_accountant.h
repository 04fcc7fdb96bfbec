/* The privacy accountant: Renyi differential privacy (RDP) of the sampled Gaussian mechanism
   (arXiv 1908.10530), composed over everything that a site has ever released. Pure functions. */
#ifndef GM_FEDERATED_PRIVACY_RDP_ACCOUNTANT_H
#define GM_FEDERATED_PRIVACY_RDP_ACCOUNTANT_H

#include <stdint.h>

enum { GM_RDP_ORDER_MIN = 2, GM_RDP_ORDER_MAX = 256 };

/* The privacy parameters of one DP-SGD step. */
struct gm_rdp_step {
    double rate;  /* The probability that a person is sampled, from 0 to 1. */
    double noise; /* The noise multiplier: the standard deviation over the clipping norm. */
    double lost;  /* The probability that the sample overflows the fixed batch size. */
};

/* The privacy cost that has accumulated over all steps. Initialize this struct to zeros. */
struct gm_rdp {
    uint64_t steps;
    double lost;
    double spent[GM_RDP_ORDER_MAX + 1]; /* The total RDP cost at each Renyi order. */
    struct gm_rdp_step last;            /* The step whose cost at each order is cached in `cost`. */
    double cost[GM_RDP_ORDER_MAX + 1];
};

void gm_rdp_add(struct gm_rdp *budget, const struct gm_rdp_step *step);
/* Returns the smallest epsilon that holds with this delta, or infinity if none does. `limit` is the
   epsilon that the result will be compared with; it determines how much of delta the probability of
   overflow uses up. */
double gm_rdp_epsilon(const struct gm_rdp *budget, double delta, double limit);

/* Returns e^epsilon, rounded up to hundredths for display. */
double gm_rdp_exp_epsilon(double epsilon);

/* Returns the fixed batch size that a Poisson sample with the mean `expected` almost never exceeds.
 *lost gets the probability that it does. */
uint64_t gm_rdp_padded_batch_size(uint64_t expected, uint64_t people, double *lost);

#endif
