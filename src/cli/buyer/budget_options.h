/* A job's spending limits: the options that `submit` and `budget` share. */
#ifndef GM_CLI_BUYER_BUDGET_OPTIONS_H
#define GM_CLI_BUYER_BUDGET_OPTIONS_H

#include "api/args.h"

/* clang-format off */
#define GM_BUDGET_OPTIONS                                                                          \
    {"--max-price", "CREDITS",                                                                     \
     "the highest price per TFLOPS-hour that the job pays; 0: no limit; auto: the "                \
     "highest at which the budget lasts to the end of the job",                                    \
     NULL},                                                                                        \
    {"--redo", "SHARE",                                                                            \
     "the share of the budget that may be spent on redoing work after proven fraud, "              \
     "such as 30%; beyond it you are asked",                                                     \
     NULL}
/* clang-format on */

/* `usual` where the option is not given. */
enum gm_status gm_budget_price(const struct gm_args *args, uint64_t usual, uint64_t *out,
                               struct gm_error *err) GM_MUST_USE;
enum gm_status gm_budget_redo(const struct gm_args *args, uint64_t usual, uint64_t *out_ppm,
                              struct gm_error *err) GM_MUST_USE;

#endif
