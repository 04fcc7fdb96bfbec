/* Checks a fraud proof, and reports what it proves. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "features/verify/verify.h"
#include "verification/proof/fraud/fraud.h"

static const char proves[] =
    "The worker signed a result that is wrong: recomputing the place that the proof names, from "
    "values that the worker committed to, gives something else. This needs no trust in the broker.";

static const char *kind_name(enum gm_fraud_kind kind)
{
    switch (kind) {
    case GM_FRAUD_TILE:
        return "tile";
    case GM_FRAUD_STAGE:
        return "stage";
    case GM_FRAUD_SUM:
        return "sum";
    case GM_FRAUD_OUTPUTS:
        return "outputs";
    case GM_FRAUD_PLACE:
        return "place";
    case GM_FRAUD_NONE:
        break;
    }
    return "?";
}

static json_t *bits_text(uint32_t bits)
{
    char text[16];
    (void)snprintf(text, sizeof text, "0x%08" PRIx32, bits);
    return json_string(text);
}

static json_t *report_json(const struct gm_fraud_report *r, size_t size_bytes)
{
    /* json_pack takes ownership of "o" values even when it fails. */
    json_t *where = json_pack("{s:I, s:I, s:s, s:I, s:I, s:I, s:I, s:I}", "iteration",
                              (json_int_t)r->tile.iteration, "operation", (json_int_t)r->tile.node,
                              "name", r->operation, "output", (json_int_t)r->tile.output, "tile",
                              (json_int_t)r->tile.chunk, "stage", (json_int_t)r->stage, "row",
                              (json_int_t)r->row, "column", (json_int_t)r->column);
    return json_pack("{s:s, s:b, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o, s:I, s:o}",
                     "kind", "fraud proof", "proven", 1, "fraud", kind_name(r->kind), "worker",
                     gm_json_hex(r->worker.bytes, sizeof r->worker.bytes), "broker_thumbprint",
                     gm_json_hex(r->broker.bytes, sizeof r->broker.bytes), "attestation",
                     gm_json_hex(r->attestation.bytes, sizeof r->attestation.bytes), "task",
                     gm_json_hex(r->task.bytes, sizeof r->task.bytes), "program",
                     gm_json_hex(r->program.bytes, sizeof r->program.bytes), "lease",
                     gm_json_hex(r->lease, sizeof r->lease), "with_lease", r->with_lease, "where",
                     where, "expected_bits", bits_text(r->expected_bits), "found_bits",
                     bits_text(r->found_bits), "size_bytes", (json_int_t)size_bytes, "says",
                     gm_json_text(r->text, strlen(r->text)));
}

enum gm_status gm_verify_fraud(const struct gm_verify *verify, struct gm_bytes proof,
                               struct gm_error *err)
{
    struct gm_fraud_report report;
    enum gm_status status = gm_fraud_verify(proof, &report, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: not proven", verify->path);
    GM_TRY(gm_verify_outcome_set(verify, report_json(&report, proof.size_bytes), proves, err));
    if (verify->key_count > 0 && !gm_verify_key_is_listed(verify, &report.worker))
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: proven, but of a worker that --key does not name", verify->path);
    return GM_OK;
}
