#include "roles/federated/privacy/rdp_accountant.h"

#include <math.h>
#include <pthread.h>

/* The largest accepted probability that a step samples more people than its batch holds. */
static const double LOST_MAX = 1e-18;

/* log(exp(a) + exp(b)) */
static double log_add(double a, double b)
{
    const double high = fmax(a, b), low = fmin(a, b);
    return low == -INFINITY ? high : high + log1p(exp(low - high));
}

static double log_factorial(int n)
{
    /* lgamma writes its sign to a global variable, and Windows has no lgamma_r. */
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    (void)pthread_mutex_lock(&lock);
    const double result = lgamma(n + 1.0);
    (void)pthread_mutex_unlock(&lock);
    return result;
}

static double log_choose(int n, int k)
{
    return log_factorial(n) - log_factorial(k) - log_factorial(n - k);
}

/* Returns the RDP cost of one step at an integer Renyi order. */
static double step_rdp_cost(const struct gm_rdp_step *step, int order)
{
    const double variance = step->noise * step->noise;
    double sum = -INFINITY;
    if (step->rate >= 1)
        return order / (2 * variance);
    for (int k = 0; k <= order; k++)
        sum = log_add(sum, log_choose(order, k) + (order - k) * log1p(-step->rate) +
                               k * log(step->rate) + (double)k * (k - 1) / (2 * variance));
    return fmax(sum, 0) / (order - 1);
}

void gm_rdp_add(struct gm_rdp *budget, const struct gm_rdp_step *step)
{
    if (step->rate <= 0) /* An entry that samples nobody costs no privacy. */
        return;
    const struct gm_rdp_step *last = &budget->last;
    const int known = last->noise > 0 && last->rate == step->rate && last->noise == step->noise;
    for (int order = GM_RDP_ORDER_MIN; order <= GM_RDP_ORDER_MAX; order++) {
        if (!known)
            budget->cost[order] = step_rdp_cost(step, order);
        budget->spent[order] += budget->cost[order];
    }
    budget->last = *step;
    budget->lost += step->lost;
    budget->steps++;
}

double gm_rdp_epsilon(const struct gm_rdp *budget, double delta, double limit)
{
    const double left = delta - budget->lost * (1 + exp(limit));
    double least = INFINITY;
    if (budget->steps == 0)
        return 0;
    for (int order = GM_RDP_ORDER_MIN; left > 0 && order <= GM_RDP_ORDER_MAX; order++)
        least = fmin(least, budget->spent[order] + log1p(-1.0 / order) -
                                (log(left) + log(order)) / (order - 1));
    return fmax(least, 0);
}

double gm_rdp_exp_epsilon(double epsilon)
{
    return ceil(100 * exp(epsilon)) / 100;
}

uint64_t gm_rdp_padded_batch_size(uint64_t expected, uint64_t people, double *lost)
{
    const double mean = (double)expected;
    for (uint64_t slots = expected + 1; slots < people; slots++) {
        const double count = (double)slots + 1; /* The smallest sample that overflows the batch. */
        const double chance = exp(count - mean - count * log(count / mean)); /* Chernoff's bound */
        *lost = chance;
        if (chance <= LOST_MAX)
            return slots;
    }
    *lost = 0;
    return people;
}
