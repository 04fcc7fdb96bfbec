/* The report as bytes: see docs/internals/format-attest.md. */
#include "training/hw/report.h"
#include "training/hw/report_format.h"

enum gm_status gm_report_sign(const struct gm_report *report, const struct gm_key *key,
                              struct gm_buf *out, struct gm_error *err)
{
    struct gm_buf payload;
    gm_buf_init(&payload, GM_REPORT_BYTES_MAX);
    gm_cbor_put_map(&payload, 6);
    gm_claim_put_u64(&payload, GM_CLAIM_IAT, report->issued_s);
    gm_claim_put_confirmation(&payload, &key->public_key);
    gm_claim_put_text(&payload, GM_CLAIM_PROFILE, GM_REPORT_PROFILE);
    gm_claim_put_text(&payload, GM_CLAIM_SWNAME, report->software);
    gm_cbor_put_u64(&payload, GM_CLAIM_SWVERSION);
    gm_cbor_put_array(&payload, 1);
    gm_cbor_put_text(&payload, report->version);
    gm_cbor_put_i64(&payload, GM_REPORT_CLAIM);
    gm_schema_put(gm_report_fields, report, &payload);
    enum gm_status status =
        payload.status == GM_OK
            ? gm_cose_sign(key, GM_REPORT_TYP, gm_buf_view(&payload), out, err)
            : gm_error_set(err, payload.status, "report: it does not fit the space for it");
    gm_buf_fini(&payload);
    return status;
}
