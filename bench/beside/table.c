#include "table.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

static int compare_doubles(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static double quantile(const double *sorted, uint32_t count, double share)
{
    return sorted[(uint32_t)(share * (count - 1) + 0.5)];
}

static enum gm_status timed(struct side *side, uint32_t times, double *seconds,
                            struct gm_error *err)
{
    uint64_t start_ns = gm_clock_monotonic_ns();
    GM_TRY(side->ops->run(side, times, err));
    *seconds = (double)(gm_clock_monotonic_ns() - start_ns) * 1e-9 / times;
    return GM_OK;
}

/* Warms up, and finds how many products make a slice. */
static enum gm_status slice_find(const struct contest *contest, struct side *side, uint32_t *times,
                                 struct gm_error *err)
{
    double once;
    GM_TRY(timed(side, 1, &once, err));
    GM_TRY(timed(side, 1, &once, err));
    *times = once * 1000 < contest->slice_s ? 1000
             : once > contest->slice_s      ? 1
                                            : (uint32_t)(contest->slice_s / once);
    return GM_OK;
}

struct row {
    double seconds[2][ROUNDS_MAX];
    double ratios[ROUNDS_MAX];
    uint64_t differing;
    double apart;
};

/* What two ways to round can be apart, bf16 among them. */
#define APART_MAX 0x1p-5

static enum gm_status rounds_run(const struct contest *contest, struct row *row,
                                 struct gm_error *err)
{
    uint32_t times[2] = {0};
    for (int i = 0; i < 2 && contest->sides[i] != NULL; i++)
        GM_TRY(slice_find(contest, contest->sides[i], &times[i], err));
    for (uint32_t round = 0; round < contest->rounds; round++) {
        for (int i = 0; i < 2 && contest->sides[i] != NULL; i++)
            GM_TRY(timed(contest->sides[i], times[i], &row->seconds[i][round], err));
        row->ratios[round] = row->seconds[1][round] / row->seconds[0][round];
    }
    for (int i = 0; i < 2; i++)
        qsort(row->seconds[i], contest->rounds, sizeof(double), compare_doubles);
    qsort(row->ratios, contest->rounds, sizeof(double), compare_doubles);
    return GM_OK;
}

/* Bits, or for sides that round otherwise how far apart they are: a share of the largest result. */
static enum gm_status results_compare(const struct contest *contest, const struct product *p,
                                      struct row *row, struct gm_error *err)
{
    uint64_t count = p->m * p->n;
    float *y[2] = {gm_mem_new((size_t)count, sizeof(float)),
                   gm_mem_new((size_t)count, sizeof(float))};
    enum gm_status status = y[0] != NULL && y[1] != NULL ? GM_OK : GM_NO_MEMORY;
    double greatest = 0, apart = 0;
    for (int i = 0; status == GM_OK && i < 2; i++)
        status = contest->sides[i]->ops->result(contest->sides[i], y[i], err);
    for (uint64_t i = 0; status == GM_OK && i < count; i++) {
        row->differing += contest->same_bits && memcmp(&y[0][i], &y[1][i], sizeof(float)) != 0;
        greatest = fmax(greatest, fabs((double)y[0][i]));
        apart = fmax(apart, fabs((double)y[0][i] - (double)y[1][i]));
    }
    row->apart = greatest > 0 ? apart / greatest : apart;
    gm_mem_free(y[0]);
    gm_mem_free(y[1]);
    return status;
}

static void row_print(const struct contest *contest, const struct product *p, const struct row *row)
{
    double work = 2e-9 * (double)p->m * (double)p->n * (double)p->k;
    char shape[48];
    snprintf(shape, sizeof shape, "%" PRIu64 "x%" PRIu64 "x%" PRIu64, p->m, p->n, p->k);
    printf("%-12s %c%c %20s %10.1f", p->name, p->a_transposed ? 'T' : 'N',
           p->b_transposed ? 'T' : 'N', shape,
           work / quantile(row->seconds[0], contest->rounds, 0.5));
    if (contest->sides[1] != NULL)
        printf(" %10.1f   %.3f (%.3f to %.3f)",
               work / quantile(row->seconds[1], contest->rounds, 0.5),
               quantile(row->ratios, contest->rounds, 0.5),
               quantile(row->ratios, contest->rounds, 0.25),
               quantile(row->ratios, contest->rounds, 0.75));
    if (row->differing > 0)
        printf("   %" PRIu64 " values DIFFER", row->differing);
    else if (!(row->apart <= APART_MAX))
        printf("   results are APART by %.2g", row->apart);
    printf("\n");
    fflush(stdout);
}

void table_head(const struct contest *contest)
{
    printf("first:  %s\n", contest->sides[0]->name);
    if (contest->sides[1] != NULL)
        printf("beside: %s\n", contest->sides[1]->name);
    printf("%" PRIu32 " rounds in turn; GFLOP/s are medians\n\n%-12s %2s %20s %10s",
           contest->rounds, "product", "op", "m x n x k", "first");
    if (contest->sides[1] != NULL)
        printf(" %10s   ratio (quartiles)", "beside");
    printf("\n");
}

enum gm_status table_row(const struct contest *contest, const struct product *product,
                         struct sums *sums, struct gm_error *err)
{
    struct row row = {.differing = 0};
    enum gm_status status = GM_OK;
    for (int i = 0; status == GM_OK && i < 2 && contest->sides[i] != NULL; i++)
        status = contest->sides[i]->ops->load(contest->sides[i], product, err);
    if (status == GM_OK)
        status = rounds_run(contest, &row, err);
    if (status == GM_OK && contest->sides[1] != NULL)
        status = results_compare(contest, product, &row, err);
    for (int i = 0; i < 2 && contest->sides[i] != NULL; i++)
        contest->sides[i]->ops->unload(contest->sides[i]);
    if (status == GM_NO_MEMORY || status == GM_LIMIT) {
        printf("%-12s left out: %s\n", product->name, err->text);
        return GM_OK;
    }
    GM_TRY(status);
    row_print(contest, product, &row);
    sums->differing += row.differing;
    for (int i = 0; i < 2; i++)
        sums->step_s[i] += product->per_step * quantile(row.seconds[i], contest->rounds, 0.5);
    if (contest->sides[1] != NULL) {
        sums->log_ratio += log(quantile(row.ratios, contest->rounds, 0.5));
        sums->ratio_count++;
    }
    return GM_OK;
}

void table_foot(const struct contest *contest, const struct sums *sums, uint64_t tokens)
{
    printf("\n");
    if (sums->ratio_count > 0)
        printf("geometric mean of the ratios: %.3f over %" PRIu32 " products\n",
               exp(sums->log_ratio / sums->ratio_count), sums->ratio_count);
    if (contest->same_bits)
        printf("differing values: %" PRIu64 "\n", sums->differing);
    for (int i = 0; i < 2 && contest->sides[i] != NULL; i++) {
        if (sums->step_s[i] > 0)
            printf("products of one GPT-2 124M step of %" PRIu64 " tokens, %s: %.1f ms alone, %.0f "
                   "tokens/s\n",
                   tokens, i == 0 ? "first" : "beside", sums->step_s[i] * 1e3,
                   (double)tokens / sums->step_s[i]);
    }
}
