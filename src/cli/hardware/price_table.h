/* Prints the ranking of `gradmill price` as a table, as CSV or as JSON. */
#ifndef GM_CLI_HARDWARE_PRICE_TABLE_H
#define GM_CLI_HARDWARE_PRICE_TABLE_H

#include "features/call/args.h"
#include "verification/pricing/ranking.h"

enum gm_status gm_price_table_print(const struct gm_args *args, const struct gm_ranking *ranking,
                                    struct gm_error *err) GM_MUST_USE;

#endif
