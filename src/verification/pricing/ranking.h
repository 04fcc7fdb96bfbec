/* Ranks machines by the hourly price that their benchmark reports earn. A row is a JSON object with
   the fields that docs/reference/bench.md lists, and its strings are safe to print. The functions
   are pure. */
#ifndef GM_PRICING_RANKING_H
#define GM_PRICING_RANKING_H

#include <jansson.h>

#include "foundations/base/bytes.h"
#include "verification/pricing/quote.h"

/* Zero a ranking before its first use. */
struct gm_ranking {
    json_t *rows; /* This is an array, or NULL before the first row. */
    /* This maps the hashes of ranked reports and of their proofs to the reports' names, to detect
       duplicates. */
    json_t *seen;
};

void gm_ranking_fini(struct gm_ranking *ranking);

/* Adds a row for one machine. `file` is the hash of the report's bytes. If the report is a copy of
   an earlier one, or shares a proof with an earlier report of the same key, its row says so and
   gets no rank. */
enum gm_status gm_ranking_add(struct gm_ranking *ranking, const char *name,
                              const struct gm_hash *file, const struct gm_report *report,
                              const struct gm_quote *quote) GM_MUST_USE;
/* Adds a row without a rank, for a report that could not be priced. */
enum gm_status gm_ranking_refuse(struct gm_ranking *ranking, const char *name,
                                 const char *problem) GM_MUST_USE;
/* Sorts and numbers the rows. The highest price comes first, and rows with a problem come last. */
enum gm_status gm_ranking_sort(struct gm_ranking *ranking) GM_MUST_USE;
/* Appends a header and the rows as CSV, escaped so that a spreadsheet takes no text for a
   formula. */
enum gm_status gm_ranking_csv(const struct gm_ranking *ranking, struct gm_buf *out) GM_MUST_USE;

#endif
