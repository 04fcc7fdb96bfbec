/* The report from bytes. Everything is bounded before it is taken. */
#include <inttypes.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "training/hw/report.h"
#include "training/hw/report_format.h"

static enum gm_status read_text_key(struct gm_cbor_reader *r, int64_t key, const char *field,
                                    char *out, size_t size)
{
    GM_TRY(gm_cbor_map_key(r, key, field));
    return gm_report_text_read(r, field, out, size);
}

static enum gm_status read_body(struct gm_cbor_reader *r, struct gm_report *report)
{
    GM_TRY(gm_cbor_map_key(r, GM_REPORT_CLAIM, "report"));
    GM_TRY(gm_schema_read(gm_report_fields, "report", report, r));
    for (uint32_t i = 0; i < report->proof_count; i++) {
        if (report->proofs[i].device >= report->device_count)
            return gm_error_set(r->err, GM_INVALID,
                                "proof's device: number %" PRIu32 " of %" PRIu32,
                                report->proofs[i].device, report->device_count);
    }
    return GM_OK;
}

static enum gm_status read_claims(struct gm_cbor_reader *r, struct gm_report *report)
{
    char profile[GM_REPORT_TEXT_SIZE];
    GM_TRY(gm_cbor_map_begin(r, "claims", NULL));
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_IAT, "iat"));
    GM_TRY(gm_cbor_read_u64_max(r, "iat", INT64_MAX, &report->issued_s));
    GM_TRY(gm_claim_confirmation(r, &report->worker));
    GM_TRY(read_text_key(r, GM_CLAIM_PROFILE, "eat_profile", profile, sizeof profile));
    if (strcmp(profile, GM_REPORT_PROFILE) != 0)
        return gm_error_set(r->err, GM_INVALID, "eat_profile: expected %s, found %s",
                            GM_REPORT_PROFILE, profile);
    GM_TRY(read_text_key(r, GM_CLAIM_SWNAME, "swname", report->software, sizeof report->software));
    GM_TRY(gm_cbor_map_key(r, GM_CLAIM_SWVERSION, "swversion"));
    GM_TRY(gm_cbor_array_begin(r, "swversion", NULL));
    GM_TRY(gm_report_text_read(r, "swversion", report->version, sizeof report->version));
    GM_TRY(gm_cbor_end(r));
    GM_TRY(read_body(r, report));
    GM_TRY(gm_cbor_end(r));
    return gm_cbor_read_done(r);
}

static enum gm_status open_into(struct gm_bytes bytes, struct gm_report *report,
                                struct gm_error *err)
{
    struct gm_cose cose;
    struct gm_cbor_reader reader;
    if (bytes.size_bytes > GM_REPORT_BYTES_MAX)
        return gm_error_set(err, GM_INVALID, "report: %zu bytes, expected at most %d",
                            bytes.size_bytes, GM_REPORT_BYTES_MAX);
    GM_TRY(gm_cose_parse(&cose, bytes, err));
    if (strcmp(cose.typ, GM_REPORT_TYP) != 0)
        return gm_error_set(err, GM_INVALID, "report: a signed message, but no benchmark report");
    gm_cbor_reader_init(&reader, cose.payload, err);
    GM_TRY(read_claims(&reader, report));
    return gm_cose_verify(&cose, &report->worker, err);
}

struct gm_hash gm_report_hash(struct gm_bytes bytes)
{
    return gm_blake3(bytes.data, bytes.size_bytes);
}

bool gm_report_recognise(struct gm_bytes bytes)
{
    struct gm_cose cose;
    return gm_cose_parse(&cose, bytes, NULL) == GM_OK && strcmp(cose.typ, GM_REPORT_TYP) == 0;
}

enum gm_status gm_report_open(struct gm_bytes bytes, struct gm_report **out, struct gm_error *err)
{
    struct gm_report *report = gm_report_new();
    *out = NULL;
    if (report == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a report");
    enum gm_status status = open_into(bytes, report, err);
    if (status == GM_OK)
        *out = report;
    else
        gm_report_free(report);
    return status;
}
