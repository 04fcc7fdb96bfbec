/* Lists the claims of the tokens that a worker signs: attestations of results, answers to
   challenges, and payout addresses. */
#include <inttypes.h>
#include <stdio.h>

#include "features/verify/token/token_text_facts.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_payout.h"

static void result_add(struct gm_token_text *out, const struct gm_work *work)
{
    char text[160];
    if (work->status == GM_WORK_DONE)
        (void)snprintf(text, sizeof text, "done");
    else if (!work->has_place)
        (void)snprintf(text, sizeof text, "diverged");
    else
        (void)snprintf(text, sizeof text,
                       "diverged at iteration %" PRIu64 ", operation %" PRIu64 ", output %" PRIu64
                       ", tile %" PRIu64,
                       work->bad_iteration, work->bad_op, work->bad_output, work->bad_tile);
    gm_fact_text_add(out, "result", text);
}

enum gm_status gm_token_text_attestation(struct gm_token_text *out, struct gm_bytes token,
                                         struct gm_error *err)
{
    struct gm_attestation a;
    GM_TRY(gm_attestation_open(&a, token, err));
    out->signer = a.worker;
    result_add(out, &a.work);
    gm_fact_hash_add(out, "task", &a.work.task);
    gm_fact_hash_add(out, "program", &a.work.program);
    gm_fact_hash_add(out, "inputs_root", &a.work.inputs_root);
    gm_fact_hash_add(out, "outputs_root", &a.work.outputs_root);
    if (a.work.has_trace)
        gm_fact_hash_add(out, "trace_root", &a.work.trace_root);
    gm_fact_number_add(out, "records", a.work.record_count);
    gm_fact_text_add(out, "profile", a.work.profile);
    gm_fact_number_add(out, "flops", a.work.flops);
    gm_fact_bytes_add(out, "lease", a.work.lease, sizeof a.work.lease);
    gm_fact_bytes_add(out, "nonce", a.nonce, sizeof a.nonce);
    gm_fact_hash_add(out, "broker", &a.audience);
    gm_fact_time_add(out, "issued", a.issued_s);
    gm_fact_number_add(out, "clock_nonce_ns", a.time.nonce_ns);
    gm_fact_number_add(out, "clock_first_kernel_ns", a.time.first_kernel_ns);
    gm_fact_number_add(out, "clock_root_ns", a.time.root_ns);
    gm_fact_number_add(out, "device_busy_ns", a.time.device_busy_ns);
    gm_fact_bytes_add(out, "instance", a.chain.instance, sizeof a.chain.instance);
    gm_fact_number_add(out, "sequence", a.chain.sequence);
    gm_fact_hash_add(out, "previous", &a.chain.previous);
    gm_fact_text_add(out, "software", a.software);
    gm_fact_text_add(out, "version", a.version);
    return GM_OK;
}

enum gm_status gm_token_text_answer(struct gm_token_text *out, struct gm_bytes token,
                                    struct gm_error *err)
{
    struct gm_answer_token answer;
    GM_TRY(gm_answer_token_open(&answer, token, err));
    out->signer = answer.worker;
    gm_fact_hash_add(out, "challenge", &answer.challenge);
    gm_fact_bytes_add(out, "lease", answer.lease, sizeof answer.lease);
    gm_fact_hash_add(out, "answer_root", &answer.root);
    gm_fact_number_add(out, "answer_bytes", answer.size_bytes);
    gm_fact_hash_add(out, "broker", &answer.audience);
    gm_fact_time_add(out, "issued", answer.issued_s);
    return GM_OK;
}

enum gm_status gm_token_text_payout(struct gm_token_text *out, struct gm_bytes token,
                                    struct gm_error *err)
{
    struct gm_payout_token payout;
    char chain[GM_CHAIN_CHARS], address[GM_CHAIN_ADDRESS_CHARS];
    GM_TRY(gm_payout_token_open(&payout, token, err));
    out->signer = payout.worker;
    gm_fact_text_add(out, "chain", gm_chain_text(chain, payout.chain));
    gm_fact_text_add(out, "address", gm_chain_address_text(address, payout.chain, payout.address));
    gm_fact_hash_add(out, "broker", &payout.audience);
    gm_fact_time_add(out, "issued", payout.issued_s);
    return GM_OK;
}
