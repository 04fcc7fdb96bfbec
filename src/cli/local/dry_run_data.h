/* What `train --dry-run` shows of a text dataset: the first samples of the training, and the
   lengths of the documents. */
#ifndef GM_CLI_LOCAL_DRY_RUN_DATA_H
#define GM_CLI_LOCAL_DRY_RUN_DATA_H

#include "data/text_spans.h"
#include "train/compose.h"

enum { GM_DRY_RUN_SEQUENCES = 4 };

struct gm_dry_run_data {
    const struct gm_composed *composed; /* NULL: the data is no text, and nothing is printed */
    size_t count;
    struct gm_dry_run_sequence {
        uint64_t sample;  /* from 1, in the order of training */
        const char *side; /* of a pair: "chosen" or "rejected"; otherwise NULL */
        struct gm_text_spans spans;
    } sequences[GM_DRY_RUN_SEQUENCES];
};

/* On success call gm_dry_run_data_fini. */
enum gm_status gm_dry_run_data_read(const struct gm_composed *composed, struct gm_dry_run_data *out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_dry_run_data_fini(struct gm_dry_run_data *data);

void gm_dry_run_data_print(const struct gm_dry_run_data *data);
/* A comma and the member "data" of an object. */
void gm_dry_run_data_print_json(const struct gm_dry_run_data *data);

#endif
