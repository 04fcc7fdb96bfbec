/* Measures the false alarm rate of the check that warns when a text dataset's held-out samples
   differ from its training samples. The check runs once on the file's own order, and then on many
   random splits, where every alarm is false.

     bench_dataset_alarms MODEL-FOLDER FILE ORDERS */
#include <inttypes.h>
#include <stdio.h>

#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/data/held_out.h"

enum { SEQ = 128 };

static enum gm_status alarms_count(struct gm_dataset *dataset, uint64_t orders,
                                   struct gm_error *err)
{
    const uint64_t samples = gm_dataset_sample_count(dataset, SEQ);
    const uint64_t held = gm_split_held_out(samples, 0.05);
    uint64_t alarms = 0;
    bool own, differs;
    if (samples < 2)
        return gm_error_set(err, GM_INVALID, "the file has only one sample");
    GM_TRY(
        gm_held_out_distribution_differs(&(struct gm_samples){.data = *dataset}, held, &own, err));
    for (uint64_t seed = 0; seed < orders; seed++) {
        GM_TRY(gm_held_out_draw(dataset, held, seed, err));
        GM_TRY(gm_held_out_distribution_differs(&(struct gm_samples){.data = *dataset}, held,
                                                &differs, err));
        alarms += differs;
    }
    (void)printf("%" PRIu64 " samples; as they are: %s; false alarms: %" PRIu64 " of %" PRIu64 "\n",
                 samples, own ? "alarm" : "no alarm", alarms, orders);
    return GM_OK;
}

static enum gm_status dataset_alarms_measure(char **argv, struct gm_blob_store *store,
                                             struct gm_error *err)
{
    struct gm_model_files model;
    struct gm_text_facts facts;
    struct gm_dataset dataset;
    uint64_t orders;
    GM_TRY(gm_text_u64("ORDERS", argv[3], 0, UINT32_MAX, &orders, err));
    GM_TRY(gm_model_files_open(argv[1], &model, err));
    const struct gm_text_rules rules = {.model = &model, .seq = SEQ, .join = GM_JOIN_NONE};
    enum gm_status status = gm_dataset_import_text(store, argv[2], &rules, &facts, &dataset, err);
    gm_model_files_close(&model);
    GM_TRY(status);
    status = alarms_count(&dataset, orders, err);
    gm_dataset_fini(&dataset);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err = {0};
    struct gm_blob_store *store = NULL;
    char *scratch = NULL;
    enum gm_status status = argc == 4
                                ? gm_scratch_make(&scratch, &err)
                                : gm_error_set(&err, GM_USAGE, "expected MODEL-FOLDER FILE ORDERS");
    if (status == GM_OK)
        status = gm_blob_store_open(scratch, 0, &store, &err);
    if (status == GM_OK)
        status = dataset_alarms_measure(argv, store, &err);
    gm_blob_store_close(store);
    if (scratch != NULL)
        gm_scratch_remove(scratch);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return gm_status_exit_code(status);
}
