/* The report as a file: what is written is read back, byte for byte, and nothing else is a report.
 */
#include "sample_report.h"

#include "training/hw/report_format.h"

static void sign(const struct gm_report *report, struct gm_buf *out)
{
    struct gm_key key = sample_key(5);
    struct gm_error err = {.text = ""};
    gm_buf_init(out, GM_REPORT_BYTES_MAX);
    cr_assert_eq(gm_report_sign(report, &key, out, &err), GM_OK, "%s", err.text);
}

static struct gm_report *open_report(const struct gm_buf *bytes)
{
    struct gm_report *report = NULL;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_report_open(gm_buf_view(bytes), &report, &err), GM_OK, "%s", err.text);
    return report;
}

Test(report, comes_back_as_it_was_written)
{
    struct gm_report *report = sample_report();
    struct gm_key key = sample_key(5);
    struct gm_buf bytes, again;
    report->proof_count = 1;
    report->proofs[0].device = 1;
    report->proofs[0].size = 64;
    report->proofs[0].steps = 16;
    report->proofs[0].token_sizes[GM_REPORT_VERDICT] = 3;
    memcpy(report->proofs[0].tokens[GM_REPORT_VERDICT], "abc", 3);
    sign(report, &bytes);
    struct gm_report *back = open_report(&bytes);
    cr_assert(gm_key_public_equal(&back->worker, &key.public_key));
    cr_assert_eq(back->device_count, 2);
    cr_assert_eq(back->devices[0].sustained.readings[1].temperature_mc, -5000);
    cr_assert_str_eq(back->devices[1].reason, "reason ?[31m", "%s", back->devices[1].reason);
    cr_assert(back->devices[1].info.cpu_again);
    cr_assert(gm_bytes_equal(back->topology, report->topology));
    cr_assert_eq(back->proofs[0].token_sizes[GM_REPORT_VERDICT], 3);
    for (uint32_t i = 0; i < back->devices[0].figures.count; i++)
        cr_assert(
            gm_figure_same(&back->devices[0].figures.list[i], &report->devices[0].figures.list[i]));
    sign(back, &again);
    cr_assert(gm_bytes_equal(gm_buf_view(&bytes), gm_buf_view(&again)));
    gm_buf_fini(&bytes);
    gm_buf_fini(&again);
    gm_report_free(report);
    gm_report_free(back);
}

Test(report, is_refused_when_any_byte_is_another)
{
    struct gm_report *report = sample_report();
    struct gm_buf bytes;
    sign(report, &bytes);
    for (size_t i = 0; i < bytes.size_bytes; i++) {
        struct gm_report *back = NULL;
        struct gm_error err = {.text = ""};
        bytes.data[i] ^= 1;
        enum gm_status status = gm_report_open(gm_buf_view(&bytes), &back, &err);
        cr_assert(status == GM_INVALID || status == GM_UNTRUSTED, "byte %zu: %d", i, (int)status);
        cr_assert_null(back);
        cr_assert(err.text[0] != '\0');
        bytes.data[i] ^= 1;
    }
    gm_buf_fini(&bytes);
    gm_report_free(report);
}

Test(report, is_refused_when_its_end_is_missing_or_something_follows)
{
    struct gm_report *report = sample_report(), *back = NULL;
    struct gm_buf bytes;
    sign(report, &bytes);
    for (size_t size = 0; size < bytes.size_bytes; size++)
        cr_assert_eq(gm_report_open((struct gm_bytes){bytes.data, size}, &back, NULL), GM_INVALID);
    gm_buf_append(&bytes, "", 1);
    cr_assert_eq(gm_report_open(gm_buf_view(&bytes), &back, NULL), GM_INVALID);
    gm_buf_fini(&bytes);
    gm_report_free(report);
}

/* Signed by its key, and still no report. */
static void refuse(struct gm_report *report)
{
    struct gm_report *back = NULL;
    struct gm_buf bytes;
    sign(report, &bytes);
    cr_assert_eq(gm_report_open(gm_buf_view(&bytes), &back, NULL), GM_INVALID);
    gm_buf_fini(&bytes);
    gm_report_free(report);
}

Test(report, is_refused_for_values_that_no_measurement_gives)
{
    struct gm_report *report = sample_report();
    report->devices[0].figures.list[0].samples_ns[1] = 0;
    refuse(report);
    report = sample_report();
    report->devices[0].figures.list[0].sample_count = 0;
    refuse(report);
    report = sample_report();
    report->devices[0].figures.list[0].work = 0;
    refuse(report);
    report = sample_report();
    report->devices[0].figures.list[0].kind = GM_FIGURE_KIND_LIMIT;
    refuse(report);
    report = sample_report();
    report->devices[0].figures.list[0].flops = UINT64_MAX;
    refuse(report);
    report = sample_report();
    (void)snprintf(report->devices[0].info.name, sizeof report->devices[0].info.name, "\x1b[2J");
    refuse(report);
    report = sample_report();
    report->proof_count = 1;
    report->proofs[0].device = 2;
    refuse(report);
    report = sample_report();
    report->devices[0].sustained.readings[1].throttle = GM_THROTTLE_ALL + 1;
    refuse(report);
}

Test(report, is_no_other_signed_message)
{
    struct gm_report *back = NULL;
    struct gm_key key = sample_key(5);
    struct gm_error err = {.text = ""};
    struct gm_buf bytes;
    gm_buf_init(&bytes, 4096);
    cr_assert_eq(
        gm_cose_sign(&key, "application/eat+cwt", (struct gm_bytes){NULL, 0}, &bytes, &err), GM_OK);
    cr_assert_eq(gm_report_open(gm_buf_view(&bytes), &back, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "no benchmark report"));
    gm_buf_fini(&bytes);
}
