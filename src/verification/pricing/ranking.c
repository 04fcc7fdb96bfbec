#include "verification/pricing/ranking.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/buf_print.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "foundations/trust/blake3/blake3.h"
#include "verification/pricing/cautions.h"

enum { TEXT_SIZE = 4096 };

static const char *const COLUMNS[] = {"rank",
                                      "report",
                                      "key",
                                      "measured",
                                      "devices",
                                      "per_hour",
                                      "per_tflops_hour",
                                      "proven_flops_per_s",
                                      "claimed_flops_per_s",
                                      "profiles",
                                      "proven_memory_bytes",
                                      "claimed_memory_bytes",
                                      "throttled",
                                      "disturbed",
                                      "notes",
                                      "problem"};
enum { COLUMN_COUNT = sizeof COLUMNS / sizeof *COLUMNS };

void gm_ranking_fini(struct gm_ranking *ranking)
{
    json_decref(ranking->rows);
    json_decref(ranking->seen);
    *ranking = (struct gm_ranking){.rows = NULL};
}

/* ---- rows ---- */

static json_t *printable_json_string(const char *text)
{
    char plain[TEXT_SIZE];
    gm_plain_copy(plain, sizeof plain, (struct gm_bytes){(const uint8_t *)text, strlen(text)});
    return json_string(plain);
}

/* Adds a row, and takes ownership of `fields`. The row gets every column, with null in those that
   `fields` lacks. */
static enum gm_status row_add(struct gm_ranking *ranking, const char *name, json_t *fields)
{
    json_t *row = json_object();
    int failed = 0;
    for (size_t i = 0; i < COLUMN_COUNT; i++)
        failed |= json_object_set_new(row, COLUMNS[i], json_null());
    failed |= json_object_update(row, fields);
    failed |= json_object_set_new(row, "report", printable_json_string(name));
    json_decref(fields);
    if (ranking->rows == NULL)
        ranking->rows = json_array();
    failed |= json_array_append_new(ranking->rows, row);
    return failed != 0 ? GM_NO_MEMORY : GM_OK;
}

enum gm_status gm_ranking_refuse(struct gm_ranking *ranking, const char *name, const char *problem)
{
    return row_add(ranking, name, json_pack("{s:o}", "problem", printable_json_string(problem)));
}

/* These are sums over a machine's devices. A device's claimed rate is taken in the same numeric
   profile as its proven rate, so that the two can be compared. */
struct totals {
    double claimed_flops_per_s;
    uint64_t proven_bytes, claimed_bytes;
    json_t *devices, *profiles, *notes;
};

static void device_add(struct totals *totals, const struct gm_report_device *device,
                       const struct gm_quote_device *priced)
{
    const struct gm_price_facts *facts = &priced->facts;
    const enum gm_profile profile = facts->best_proven ? facts->best_profile : GM_PROFILE_EXACT;
    totals->claimed_flops_per_s += profile == GM_PROFILE_EXACT
                                       ? priced->claimed_flops_per_s
                                       : gm_price_claims(device).tensor_flops_per_s[profile];
    totals->proven_bytes += facts->memory_proven ? facts->memory_bytes : 0;
    totals->claimed_bytes +=
        gm_u64_min(device->info.memory_bytes, INT64_MAX - totals->claimed_bytes);
    (void)json_array_append_new(totals->devices, json_string(device->info.name));
    (void)json_array_append_new(totals->profiles, json_string(gm_profile_name(profile)));
    if (priced->outside[0] != '\0')
        (void)json_array_append_new(
            totals->notes,
            json_sprintf("the claims of %s do not count: %s is outside its own roofline",
                         device->label, priced->outside));
    if (facts->flops_proven || facts->best_proven)
        return;
    char note[TEXT_SIZE];
    if (priced->note[0] != '\0')
        (void)snprintf(note, sizeof note, "the proof of %s does not count: %s", device->label,
                       priced->note);
    else
        (void)snprintf(note, sizeof note, "%s has no proof", device->label);
    (void)json_array_append_new(totals->notes, printable_json_string(note));
}

static json_t *caution_json(enum gm_caution caution)
{
    return caution == GM_CAUTION_UNKNOWN ? json_null() : json_boolean(caution == GM_CAUTION_YES);
}

static json_t *machine_json(const struct gm_report *report, const struct gm_quote *quote)
{
    char key[GM_KEY_HEX_SIZE], when[GM_TEXT_TIME_CHARS];
    struct totals totals = {
        .devices = json_array(), .profiles = json_array(), .notes = json_array()};
    const enum gm_caution disturbed = gm_caution_disturbed(report, totals.notes);
    const enum gm_caution throttled = gm_caution_throttled(report, totals.notes);
    for (uint32_t i = 0; i < report->device_count; i++) {
        if (!report->devices[i].info.cpu_again)
            device_add(&totals, &report->devices[i], &quote->devices[i]);
    }
    if (report->quick)
        (void)json_array_append_new(totals.notes, json_string("it was measured with --quick"));
    return json_pack(
        "{s:s, s:s, s:o, s:f, s:o, s:f, s:f, s:o, s:I, s:I, s:o, s:o, s:o}", "key",
        gm_key_public_hex(key, &report->worker), "measured",
        gm_text_from_time(when, report->issued_s), "devices", totals.devices, "per_hour",
        quote->per_hour, "per_tflops_hour",
        quote->flops_per_s > 0 ? json_real(gm_quote_per_tflops_hour(quote)) : json_null(),
        "proven_flops_per_s", quote->flops_per_s, "claimed_flops_per_s", totals.claimed_flops_per_s,
        "profiles", totals.profiles, "proven_memory_bytes", (json_int_t)totals.proven_bytes,
        "claimed_memory_bytes", (json_int_t)totals.claimed_bytes, "throttled",
        caution_json(throttled), "disturbed", caution_json(disturbed), "notes", totals.notes);
}

/* ---- detecting duplicate reports ---- */

enum { MARK_SIZE = 2 * GM_HASH_SIZE + 1 };

/* Writes the hash by which a duplicate of proof `number` is recognized, or of the whole file if
   `number` is the count of proofs. A proof's hash includes the report's key, so that nobody can
   push a report out of the ranking by copying its proof. */
static char *duplicate_key(char out[static MARK_SIZE], const struct gm_hash *file,
                           const struct gm_report *report, uint32_t number)
{
    struct gm_hash hash = *file;
    if (number < report->proof_count) {
        const struct gm_bytes lease = gm_report_proof_tokens(&report->proofs[number]).lease;
        struct gm_blake3 hasher;
        gm_blake3_init_keyed(&hasher, report->worker.bytes);
        gm_blake3_update(&hasher, lease.data, lease.size_bytes);
        hash = gm_blake3_final(&hasher);
    }
    gm_hex_encode(out, hash.bytes, sizeof hash.bytes);
    return out;
}

enum gm_status gm_ranking_add(struct gm_ranking *ranking, const char *name,
                              const struct gm_hash *file, const struct gm_report *report,
                              const struct gm_quote *quote)
{
    char mark[MARK_SIZE], problem[TEXT_SIZE];
    if (ranking->seen == NULL)
        ranking->seen = json_object();
    for (uint32_t i = report->proof_count + 1; i-- > 0;) {
        const json_t *first = json_object_get(ranking->seen, duplicate_key(mark, file, report, i));
        if (first == NULL)
            continue;
        (void)snprintf(problem, sizeof problem, "it repeats %s%s",
                       i < report->proof_count ? "a proof of " : "", json_string_value(first));
        return gm_ranking_refuse(ranking, name, problem);
    }
    for (uint32_t i = 0; i <= report->proof_count; i++) {
        if (json_object_set_new(ranking->seen, duplicate_key(mark, file, report, i),
                                printable_json_string(name)) != 0)
            return GM_NO_MEMORY;
    }
    return row_add(ranking, name, machine_json(report, quote));
}

/* ---- sorting ---- */

static double price_of(const json_t *row)
{
    const json_t *price = json_object_get(row, "per_hour");
    return json_is_number(price) ? json_number_value(price) : -1;
}

struct place {
    json_t *row;
    size_t given; /* Rows of equal price stay in the order in which they were given. */
};

static int row_price_compare(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    const double first = price_of(a->row), second = price_of(b->row);
    return first != second ? (first < second) - (first > second)
                           : (a->given > b->given) - (a->given < b->given);
}

enum gm_status gm_ranking_sort(struct gm_ranking *ranking)
{
    const size_t count = json_array_size(ranking->rows);
    struct place *places = gm_mem_new(count, sizeof *places);
    if (places == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        places[i] = (struct place){json_incref(json_array_get(ranking->rows, i)), i};
    qsort(places, count, sizeof *places, row_price_compare);
    int failed = 0;
    for (size_t i = 0; i < count; i++) {
        if (price_of(places[i].row) >= 0)
            failed |= json_object_set_new(places[i].row, "rank", json_integer((json_int_t)i + 1));
        failed |= json_array_set_new(ranking->rows, i, places[i].row);
    }
    gm_mem_free(places);
    return failed != 0 ? GM_NO_MEMORY : GM_OK;
}

/* ---- CSV ---- */

static void cell_put(struct gm_buf *out, const json_t *value)
{
    char number[32];
    if (json_is_number(value)) {
        (void)snprintf(number, sizeof number, "%.15g", json_number_value(value));
        gm_buf_text_append(out, number);
    } else if (json_is_boolean(value)) {
        gm_buf_text_append(out, json_is_true(value) ? "yes" : "no");
    } else if (!json_is_null(value)) {
        gm_buf_text_append(out, "\"");
        if (json_is_string(value))
            gm_buf_csv_escaped_append(out, json_string_value(value));
        for (size_t i = 0; i < json_array_size(value); i++) {
            gm_buf_text_append(out, i > 0 ? " | " : "");
            gm_buf_csv_escaped_append(out, json_string_value(json_array_get(value, i)));
        }
        gm_buf_text_append(out, "\"");
    }
}

enum gm_status gm_ranking_csv(const struct gm_ranking *ranking, struct gm_buf *out)
{
    for (size_t row = 0; row <= json_array_size(ranking->rows); row++) {
        for (size_t i = 0; i < COLUMN_COUNT; i++) {
            if (row == 0)
                gm_buf_text_append(out, COLUMNS[i]);
            else
                cell_put(out, json_object_get(json_array_get(ranking->rows, row - 1), COLUMNS[i]));
            gm_buf_text_append(out, i + 1 < COLUMN_COUNT ? "," : "\n");
        }
    }
    return out->status;
}
