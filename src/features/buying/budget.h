/* The options that say what a job may spend and who may compute it. */
#ifndef GM_BUYING_BUDGET_H
#define GM_BUYING_BUDGET_H

#include "features/call/args.h"
#include "networking/message/member.h"
#include "roles/client/market.h"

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
#define GM_WORKERS_OPTION                                                                          \
    {"--workers", "LIST",                                                                          \
     "send the job's data only to these workers: names, groups and keys, separated by commas. "    \
     "The broker and its operator's trusted workers always get it. An open broker needs this "     \
     "list, or once the word any, which lets all its workers read your jobs' data",                \
     NULL}
/* Read this option with gm_args_given, because an id from the environment would be shared by
   unrelated commands. */
#define GM_ID_OPTION                                                                               \
    {"--id", "TEXT",                                                                               \
     "a name for this request: repeated with the same id, it is booked only once",                 \
     NULL}
/* clang-format on */

/* These parse --max-price and --redo, and give `usual` if the option is absent. */
enum gm_status gm_budget_max_price_read(const struct gm_args *args, uint64_t usual, uint64_t *out,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_budget_redo_share_read(const struct gm_args *args, uint64_t usual,
                                         uint64_t *out_ppm, struct gm_error *err) GM_MUST_USE;

/* A budget together with the lists that it points to. The struct must therefore not be copied. */
struct gm_budget_options {
    struct gm_market_budget budget;
    struct gm_key_public payees[GM_PAYEES_MAX];
    struct gm_key_public second;
    uint8_t workers[GM_ADMITTED_BYTES_MAX];
};
/* Reads the budget from the options of `gradmill submit`. */
enum gm_status gm_budget_read(const struct gm_args *args, struct gm_budget_options *out,
                              struct gm_error *err) GM_MUST_USE;

#endif
