/* Verifies a benchmark report: its signature and its proofs of capacity. Its other measurements are
   only the signer's claims. */
#include "features/diagnostics/bench.h"
#include "features/verify/verify.h"
#include "foundations/trust/token/token_lease.h"
#include "verification/pricing/quote.h"

struct checked {
    const struct gm_report *report;
    const struct gm_verify *verify;
    bool trusted;
    struct gm_error broken; /* the error of the first proof that failed its check */
};

static const char proves[] =
    "The holder of the signer's key claims these measurements. Only the entries of \"proven\" that "
    "hold were checked by someone else: the broker that each of them names timed a challenge.";

/* Checks a proof of capacity against the key of the broker that signed its lease. It is up to the
   user whether to trust that broker. */
static enum gm_status proof_check(struct checked *checked, const struct gm_report_proof *at,
                                  struct gm_key_public *broker, struct gm_capacity_proven *out)
{
    const struct gm_capacity_proof proof = gm_report_proof_tokens(at);
    struct gm_error err = {.text = ""};
    struct gm_lease_token lease;
    enum gm_status status = gm_lease_token_open(&lease, proof.lease, &err);
    if (status == GM_OK) {
        *broker = lease.broker;
        status = gm_capacity_proof_check(&proof, &checked->report->worker, broker, out, &err);
    }
    if (status == GM_OK)
        checked->trusted = checked->trusted || gm_verify_key_is_listed(checked->verify, broker);
    else if (checked->broken.status == GM_OK)
        (void)gm_error_set(&checked->broken, status, "%s: %s",
                           checked->report->devices[at->device].label, err.text);
    return status;
}

static json_t *proofs_json(struct checked *checked)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < checked->report->proof_count; i++) {
        const struct gm_report_proof *at = &checked->report->proofs[i];
        struct gm_capacity_proven proven = {.flops_per_s = 0};
        struct gm_key_public broker = {{0}};
        const bool holds = proof_check(checked, at, &broker, &proven) == GM_OK;
        (void)json_array_append_new(
            list, json_pack("{s:s, s:b, s:o, s:s, s:I, s:I}", "device",
                            checked->report->devices[at->device].label, "holds", (int)holds,
                            "broker", gm_json_hex(broker.bytes, sizeof broker.bytes), "profile",
                            gm_profile_name(proven.profile), "flops_per_s",
                            (json_int_t)(holds ? proven.flops_per_s : 0), "memory_bytes",
                            (json_int_t)(holds ? proven.memory_bytes : 0)));
    }
    return list;
}

static json_t *result_json(struct checked *checked)
{
    json_t *object = gm_bench_json(checked->report, NULL);
    json_t *proven = proofs_json(checked);
    json_t *head = json_pack("{s:s, s:b, s:b, s:o}", "kind", "report", "valid", 1, "trusted",
                             (int)checked->trusted, "proven", proven);
    if (json_object_update(object, head) != 0) {
        json_decref(object);
        object = NULL;
    }
    json_decref(head);
    return object;
}

static enum gm_status report_check(struct checked *checked, struct gm_error *err)
{
    const char *path = checked->verify->path;
    checked->trusted = gm_verify_key_is_listed(checked->verify, &checked->report->worker);
    GM_TRY(gm_verify_outcome_set(checked->verify, result_json(checked), proves, err));
    if (checked->broken.status != GM_OK)
        return gm_error_set(err, GM_UNTRUSTED, "%s: a proof in it does not hold: %s", path,
                            checked->broken.text);
    if (checked->verify->key_count > 0 && !checked->trusted)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: valid, but --key names neither its signer nor a broker to whom "
                            "something was proven",
                            path);
    return GM_OK;
}

enum gm_status gm_verify_report(const struct gm_verify *verify, struct gm_bytes bytes,
                                struct gm_error *err)
{
    struct gm_report *report;
    enum gm_status status = gm_report_open(bytes, &report, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: not valid", verify->path);
    status = report_check(&(struct checked){.verify = verify, .report = report}, err);
    gm_report_free(report);
    return status;
}
