/* Lists the claims of the tokens that a broker signs: leases, receipts, challenges, verdicts,
   ledger postings and terms. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "features/verify/token/token_text_facts.h"
#include "foundations/base/text.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_posting.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_terms.h"
#include "foundations/trust/token/token_verdict.h"

enum gm_status gm_token_text_lease(struct gm_token_text *out, struct gm_bytes token,
                                   struct gm_error *err)
{
    struct gm_lease_token lease;
    char seed[24], price[GM_TEXT_CREDITS_CHARS];
    GM_TRY(gm_lease_token_open(&lease, token, err));
    out->signer = lease.broker;
    gm_fact_hash_add(out, "worker", &lease.worker);
    gm_fact_bytes_add(out, "lease", lease.lease, sizeof lease.lease);
    gm_fact_bytes_add(out, "job", lease.job, sizeof lease.job);
    gm_fact_hash_add(out, "task", &lease.task);
    gm_fact_hash_add(out, "program", &lease.program);
    gm_fact_hash_add(out, "inputs_root", &lease.inputs_root);
    gm_fact_number_add(out, "iterations", lease.iterations);
    /* The seed is given as text, because JSON readers may round a 64-bit number. */
    (void)snprintf(seed, sizeof seed, "%" PRIu64, lease.seed);
    gm_fact_text_add(out, "seed", seed);
    gm_fact_text_add(out, "profile", lease.profile);
    gm_fact_bytes_add(out, "nonce", lease.nonce, sizeof lease.nonce);
    gm_fact_hash_add(out, "audit", &lease.audit);
    if (lease.price != 0)
        gm_fact_text_add(out, "price", gm_text_from_credits(price, lease.price));
    if (lease.price != 0)
        gm_fact_hash_add(out, "terms", &lease.terms);
    gm_fact_time_add(out, "issued", lease.issued_s);
    gm_fact_time_add(out, "deadline", lease.deadline_unix_ms / 1000);
    gm_fact_number_add(out, "deadline_unix_ms", lease.deadline_unix_ms);
    return GM_OK;
}

enum gm_status gm_token_text_receipt(struct gm_token_text *out, struct gm_bytes token,
                                     struct gm_error *err)
{
    struct gm_receipt_token receipt;
    GM_TRY(gm_receipt_token_open(&receipt, token, err));
    out->signer = receipt.broker;
    gm_fact_hash_add(out, "worker", &receipt.worker);
    gm_fact_hash_add(out, "attestation", &receipt.attestation);
    gm_fact_bytes_add(out, "lease", receipt.lease, sizeof receipt.lease);
    gm_fact_time_add(out, "issued", receipt.issued_s);
    if (receipt.has_t0) {
        gm_fact_number_add(out, "clock_nonce_ns", receipt.t0_ns);
        gm_fact_number_add(out, "elapsed_ns", gm_receipt_elapsed_ns(&receipt));
    }
    gm_fact_number_add(out, "clock_arrival_ns", receipt.t1_ns);
    return GM_OK;
}

enum gm_status gm_token_text_challenge(struct gm_token_text *out, struct gm_bytes token,
                                       struct gm_error *err)
{
    struct gm_challenge_token challenge;
    GM_TRY(gm_challenge_token_open(&challenge, token, err));
    struct gm_hash commitment = gm_audit_commitment(challenge.nonce);
    struct gm_hash seed = gm_audit_seed(challenge.nonce, &challenge.attestation);
    out->signer = challenge.broker;
    gm_fact_text_add(out, "asks_for", gm_challenge_kind_name(challenge.kind));
    gm_fact_number_add(out, "samples", challenge.samples);
    gm_fact_hash_add(out, "worker", &challenge.worker);
    gm_fact_hash_add(out, "attestation", &challenge.attestation);
    gm_fact_bytes_add(out, "lease", challenge.lease, sizeof challenge.lease);
    gm_fact_bytes_add(out, "nonce", challenge.nonce, sizeof challenge.nonce);
    gm_fact_hash_add(out, "audit", &commitment);
    gm_fact_hash_add(out, "seed", &seed);
    gm_fact_time_add(out, "issued", challenge.issued_s);
    gm_fact_time_add(out, "deadline", challenge.deadline_unix_ms / 1000);
    gm_fact_number_add(out, "deadline_unix_ms", challenge.deadline_unix_ms);
    return GM_OK;
}

enum gm_status gm_token_text_verdict(struct gm_token_text *out, struct gm_bytes token,
                                     struct gm_error *err)
{
    struct gm_verdict_token verdict;
    GM_TRY(gm_verdict_token_open(&verdict, token, err));
    out->signer = verdict.broker;
    gm_fact_text_add(out, "finding", gm_finding_name(verdict.finding));
    gm_fact_text_add(out, "reason", verdict.reason);
    gm_fact_hash_add(out, "worker", &verdict.worker);
    gm_fact_hash_add(out, "attestation", &verdict.attestation);
    gm_fact_bytes_add(out, "lease", verdict.lease, sizeof verdict.lease);
    if (verdict.has_challenge)
        gm_fact_hash_add(out, "challenge", &verdict.challenge);
    if (verdict.has_answer)
        gm_fact_hash_add(out, "answer", &verdict.answer);
    gm_fact_number_add(out, "tiles", verdict.tile_count);
    if (verdict.recall_ns > 0)
        gm_fact_number_add(out, "recall_ns", verdict.recall_ns);
    gm_fact_time_add(out, "issued", verdict.issued_s);
    return GM_OK;
}

enum gm_status gm_token_text_posting(struct gm_token_text *out, struct gm_bytes token,
                                     struct gm_error *err)
{
    /* These names become keys of one JSON object and must differ, so all transfers but the last get
       numbered names. */
    static const char *const names[GM_POSTING_MOVES_MAX][3] = {{"from", "to", "credits"},
                                                               {"from_1", "to_1", "credits_1"},
                                                               {"from_2", "to_2", "credits_2"}};
    static_assert(GM_POSTING_MOVES_MAX == 3, "every move has its names");
    struct gm_posting_token posting;
    char text[GM_ACCOUNT_CHARS], amount[GM_TEXT_CREDITS_CHARS];
    GM_TRY(gm_posting_token_open(&posting, token, err));
    out->signer = posting.broker;
    gm_fact_text_add(out, "kind", gm_posting_kind_name(posting.kind));
    gm_fact_number_add(out, "number", posting.number);
    for (uint32_t i = 0; i < posting.move_count; i++) {
        const struct gm_posting_move *move = &posting.moves[i];
        const char *const *name = names[(i + 1) % posting.move_count];
        gm_fact_text_add(out, name[0], gm_account_text(text, &move->from));
        gm_fact_text_add(out, name[1], gm_account_text(text, &move->to));
        gm_fact_text_add(out, name[2], gm_text_from_credits(amount, move->nano));
    }
    gm_fact_bytes_add(out, "job", posting.job, sizeof posting.job);
    gm_fact_bytes_add(out, "lease", posting.lease, sizeof posting.lease);
    gm_fact_hash_add(out, "verdict", &posting.verdict);
    gm_fact_number_add(out, "operations", posting.flops);
    gm_fact_text_add(out, "price", gm_text_from_credits(amount, posting.price));
    gm_fact_text_add(out, "note", posting.note);
    gm_fact_time_add(out, "issued", posting.issued_s);
    return GM_OK;
}

enum gm_status gm_token_text_terms(struct gm_token_text *out, struct gm_bytes token,
                                   struct gm_error *err)
{
    static const char *const operators[GM_TERMS_OPERATORS_MAX] = {
        "operator_1", "operator_2", "operator_3", "operator_4",
        "operator_5", "operator_6", "operator_7"};
    static const char *const contracts[GM_TERMS_CONTRACTS_MAX] = {
        "pays_on_1", "pays_on_2", "pays_on_3", "pays_on_4",
        "pays_on_5", "pays_on_6", "pays_on_7", "pays_on_8"};
    struct gm_terms_token said;
    char amount[GM_TEXT_CREDITS_CHARS];
    GM_TRY(gm_terms_token_open(&said, token, err));
    out->signer = said.broker;
    gm_fact_text_add(out, "price", gm_text_from_credits(amount, said.terms.price));
    gm_fact_text_add(out, "currency", said.terms.currency);
    gm_fact_number_add(out, "price_moves", said.terms.moves);
    gm_fact_number_add(out, "fee_ppm", said.terms.fee_ppm);
    gm_fact_number_add(out, "held_days", said.terms.held_days);
    gm_fact_number_add(out, "held_tasks", said.terms.held_tasks);
    gm_fact_number_add(out, "operations_a_byte", said.terms.flops_a_byte);
    gm_fact_number_add(out, "replay_first", said.terms.replay_first);
    gm_fact_number_add(out, "audit_samples", said.terms.audit_samples);
    gm_fact_number_add(out, "audit_full_every", said.terms.audit_full_every);
    gm_fact_number_add(out, "replica_ppm", said.terms.replica_ppm);
    if (said.terms.operator_count > 0)
        gm_fact_number_add(out, "operators_needed", said.terms.needed);
    for (size_t i = 0; i < said.terms.operator_count; i++)
        gm_fact_bytes_add(out, operators[i], said.terms.operators[i].bytes, GM_KEY_SIZE);
    if (said.terms.burn_ppm + said.terms.stake_ppm + said.terms.demand_ppm > 0) {
        gm_fact_number_add(out, "burn_ppm", said.terms.burn_ppm);
        gm_fact_number_add(out, "bond_ppm", said.terms.stake_ppm);
        gm_fact_number_add(out, "demand_ppm", said.terms.demand_ppm);
    }
    for (size_t i = 0; i < said.terms.contract_count; i++) {
        char text[GM_CHAIN_CONTRACT_CHARS];
        gm_fact_text_add(out, contracts[i], gm_chain_contract_text(text, &said.terms.contracts[i]));
    }
    gm_fact_time_add(out, "issued", said.issued_s);
    if (said.from_s == 0)
        gm_fact_text_add(out, "from", "not yet: they are proposed");
    else
        gm_fact_time_add(out, "from", said.from_s);
    return GM_OK;
}
