/* Benchmark reports: whole ones, and the claims of one signed here, because no fuzzer finds a
   signature. What opens must sign to the same bytes again, and can be drawn. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "again.h"
#include "training/hw/plot.h"
#include "training/hw/report_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static void opened(const struct gm_report *report, const struct gm_key *key, struct gm_bytes input)
{
    struct gm_buf again, drawing;
    struct gm_error err = {.text = ""};
    gm_buf_init(&drawing, GM_PLOT_BYTES_MAX);
    enum gm_status status = gm_plot_roofline(report, &drawing, &err);
    assert(status == GM_OK || status == GM_NOT_FOUND || status == GM_LIMIT);
    gm_buf_fini(&drawing);
    gm_buf_init(&again, GM_REPORT_BYTES_MAX);
    if (key != NULL)
        fuzz_same(gm_report_sign(report, key, &again, &err), &again, input);
}

static void open(struct gm_bytes input, const struct gm_key *key)
{
    struct gm_report *report = NULL;
    struct gm_error err = {.text = ""};
    enum gm_status status = gm_report_open(input, &report, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return;
    }
    opened(report, key, input);
    gm_report_free(report);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    uint8_t seed[GM_KEY_SIZE];
    struct gm_key key;
    struct gm_buf signed_report;
    memset(seed, 5, sizeof seed);
    gm_key_from_seed(&key, seed);
    open((struct gm_bytes){data, size_bytes}, NULL);
    gm_buf_init(&signed_report, GM_REPORT_BYTES_MAX);
    if (gm_cose_sign(&key, GM_REPORT_TYP, (struct gm_bytes){data, size_bytes}, &signed_report,
                     NULL) == GM_OK)
        open(gm_buf_view(&signed_report), &key);
    gm_buf_fini(&signed_report);
    return 0;
}
