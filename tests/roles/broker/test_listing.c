#include "gm_test.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "networking/message/message.h"
#include "roles/broker/report/curve.h"
#include "roles/broker/report/listing.h"

static char text[1 << 16];

static const char *buf_to_text_and_free(struct gm_buf *buf)
{
    (void)snprintf(text, sizeof text, "%.*s", (int)buf->size_bytes,
                   buf->size_bytes > 0 ? (char *)buf->data : "");
    gm_buf_fini(buf);
    return text;
}

/* ---- curves ---- */

enum { STEPS = 100000 };
static uint8_t points[STEPS * GM_POINT_BYTES];

static void loss_set(size_t step, bool validation, float loss)
{
    uint32_t bits;
    memcpy(&bits, &loss, sizeof bits);
    gm_store_u32(points + step * GM_POINT_BYTES + (validation ? 4 : 0), bits);
}

static const char *sample_curve_text(bool validation, struct gm_curve_choice choice)
{
    struct gm_buf out;
    memset(points, 0xff, sizeof points);
    for (size_t step = 0; step < STEPS; step++)
        loss_set(step, false, 2);
    loss_set(54321, false, 9);
    loss_set(54322, false, 1);
    loss_set(70001, false, NAN);
    loss_set(500, true, 3);
    loss_set(501, true, 4);
    loss_set(502, true, 5);
    gm_buf_init(&out, SIZE_MAX);
    gm_curve_write(&out, NULL, (struct gm_bytes){points, sizeof points}, validation, &choice);
    return buf_to_text_and_free(&out);
}

Test(sample_curve_text, a_long_curve_keeps_its_spikes_and_its_ends)
{
    size_t pairs = 0;
    sample_curve_text(false, (struct gm_curve_choice){{0, UINT64_MAX}, 600, false});
    cr_assert(strncmp(text, "[[0,2],", 7) == 0);
    cr_assert(strstr(text, "[54321,9],[54322,1]") != NULL);
    cr_assert(strstr(text, "[70001,null]") != NULL);
    cr_assert(strstr(text, "[99999,2]]") != NULL);
    for (const char *at = text + 1; *at != '\0'; at++)
        pairs += *at == '[';
    cr_assert(pairs >= 300 && pairs <= 1202);
    sample_curve_text(false, (struct gm_curve_choice){{0, UINT64_MAX}, 59, true});
    cr_assert(strncmp(text, "[[99999,2],", 11) == 0);
    cr_assert(strstr(text, "[54322,1],[54321,9]") != NULL);
}

Test(sample_curve_text, a_short_or_sparse_curve_is_whole)
{
    cr_assert(strcmp(sample_curve_text(true, (struct gm_curve_choice){{0, STEPS}, 2, false}),
                     "[[500,3],[501,4],[502,5]]") == 0);
    cr_assert(strcmp(sample_curve_text(false, (struct gm_curve_choice){{54320, 54322}, 9, false}),
                     "[[54320,2],[54321,9]]") == 0);
    cr_assert(
        strcmp(sample_curve_text(false, (struct gm_curve_choice){{STEPS + 1, UINT64_MAX}, 9, true}),
               "[]") == 0);
}

/* ---- tables ---- */

static bool row_get(const void *ctx, size_t at, struct gm_row *row)
{
    static const char *const names[] = {"run-10", "Run-9", "hidden", "other"};
    static const double losses[] = {2, NAN, 0, 1};
    (void)ctx;
    gm_row_begin(row, at == 3 ? "done" : "running", 9 - at);
    gm_row_text(row, "name", names[at]);
    gm_row_real(row, "loss", losses[at]);
    return at != 2;
}

/* Runs the query, and returns the names of the rows found, each followed by a space. */
static const char *matching_row_names(struct gm_listing_query query)
{
    static char found[64];
    struct gm_buf out;
    size_t length = 0;
    gm_buf_init(&out, SIZE_MAX);
    const enum gm_status status =
        gm_listing_write(&(struct gm_listing){4, row_get, NULL, NULL}, &query, &out);
    found[0] = '\0';
    for (const char *at = buf_to_text_and_free(&out); (at = strstr(at, "\"name\":\"")) != NULL;) {
        at += strlen("\"name\":\"");
        length += (size_t)snprintf(found + length, sizeof found - length, "%.*s ",
                                   (int)strcspn(at, "\""), at);
    }
    return status == GM_OK ? found : "refused";
}

#define NAMES_ARE(wanted, ...)                                                                     \
    cr_assert(strcmp(matching_row_names((struct gm_listing_query){__VA_ARGS__, false}), wanted) == \
              0)

Test(listing, rows_sort_as_people_expect)
{
    NAMES_ARE("other Run-9 run-10 ", "", "", "", false, 0, 9);
    NAMES_ARE("run-10 Run-9 other ", "", "", "name", true, 0, 9);
    NAMES_ARE("other run-10 Run-9 ", "", "", "loss", false, 0, 9);
    NAMES_ARE("run-10 other Run-9 ", "", "", "loss", true, 0, 9);
    NAMES_ARE("refused", "", "", "colour", false, 0, 9);
}

Test(listing, rows_are_filtered_and_paged)
{
    NAMES_ARE("Run-9 ", " 9  RUN-", "", "", false, 0, 9);
    NAMES_ARE("", "hidden", "", "", false, 5, 9);
    NAMES_ARE("run-10 ", "", "", "", false, 50, 2);
    NAMES_ARE("other ", "", "done", "", false, 0, 9);
    cr_assert(strstr(text, "\"total\":3,\"states\":{\"running\":2,\"done\":1},\"matched\":1") !=
              NULL);
}
