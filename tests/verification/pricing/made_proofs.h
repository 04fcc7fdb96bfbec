/* A fixture with a fake hardware report, whose proofs of capacity carry real signatures. */
#ifndef GM_TEST_MADE_PROOFS_H
#define GM_TEST_MADE_PROOFS_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/tensors/task.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_verdict.h"
#include "verification/pricing/quote.h"

enum { START_S = 1798000000, PROOF_S = 2, DAY_S = 86400, CLAIMED = 1000000000 };
static const uint64_t NS = 1000000000;
static struct gm_capacity_shape shape = {64, 200, GM_PROFILE_EXACT};

static struct gm_key worker, broker;
static struct gm_report *report;
static struct gm_price_file file;
static struct gm_price_basis basis;
static struct gm_buf token;

static void must(bool holds)
{
    if (!holds)
        abort();
}

/* Creates a report of two devices, which claim a FLOP rate far above what they will prove. */
static void fixture_open(void)
{
    gm_key_from_seed(&worker, (const uint8_t[GM_KEY_SIZE]){1});
    gm_key_from_seed(&broker, (const uint8_t[GM_KEY_SIZE]){2});
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    report = gm_report_new();
    must(report != NULL && gm_price_file_read(&file, NULL, NULL) == GM_OK);
    report->worker = worker.public_key;
    report->device_count = 2;
    for (size_t i = 0; i < 2; i++)
        *gm_report_figure_add(&report->devices[i].figures) =
            (struct gm_figure){.kind = GM_FIGURE_MATMUL,
                               .profile = GM_PROFILE_EXACT,
                               .work = CLAIMED,
                               .sample_count = 1,
                               .samples_ns = {NS}};
    basis = (struct gm_price_basis){&file, &broker.public_key, 1, START_S};
}

static void fixture_close(void)
{
    gm_buf_fini(&token);
    gm_price_file_fini(&file);
    gm_report_free(report);
}

/* Moves the token that was just signed into the report's newest proof, and returns its hash. */
static struct gm_hash token_store(enum gm_report_token which, enum gm_status signing)
{
    struct gm_report_proof *proof = &report->proofs[report->proof_count - 1];
    const struct gm_hash hash = gm_token_hash(gm_buf_view(&token));
    must(signing == GM_OK);
    memcpy(proof->tokens[which], token.data, token.size_bytes);
    proof->token_sizes[which] = (uint32_t)token.size_bytes;
    token.size_bytes = 0;
    return hash;
}

/* Signs the lease and the attestation for a proof's chain of matmuls. Returns the attestation's
   hash. */
static struct gm_hash lease_and_attestation_sign(uint8_t id)
{
    struct gm_lease_token lease = {
        .worker = gm_key_thumbprint(&worker.public_key),
        .nonce = {id},
        .lease = {id},
        .iterations = 1,
        .audit = gm_audit_commitment((const uint8_t[GM_TOKEN_NONCE_BYTES]){id})};
    struct gm_program *program;
    struct gm_task task;
    must(gm_capacity_program(&shape, &program, NULL) == GM_OK);
    must(gm_task_init(&task, program->input_count) == GM_OK);
    must(gm_program_hash(program, &task.program) == GM_OK);
    lease.program = task.program;
    task.profile = shape.profile;
    lease.seed = task.seed = gm_capacity_seed(lease.nonce, &worker.public_key, &broker.public_key);
    must(gm_task_hash(&task, &lease.task) == GM_OK);
    struct gm_attestation attestation = {.audience = gm_key_thumbprint(&broker.public_key),
                                         .nonce = {id},
                                         .software = "gradmill",
                                         .version = "0.1.0",
                                         .work = {.task = lease.task,
                                                  .program = lease.program,
                                                  .has_trace = true,
                                                  .record_count = shape.steps,
                                                  .flops = gm_program_flops(program),
                                                  .lease = {id}}};
    (void)snprintf(lease.profile, sizeof lease.profile, "%s", gm_profile_name(shape.profile));
    memcpy(attestation.work.profile, lease.profile, sizeof lease.profile);
    gm_task_fini(&task);
    gm_program_free(program);
    (void)token_store(GM_REPORT_LEASE, gm_lease_token_sign(&lease, &broker, &token, NULL));
    return token_store(GM_REPORT_ATTESTATION,
                       gm_attestation_sign(&attestation, &worker, &token, NULL));
}

/* Adds a proof that the device computed under lease `id`, starting at second `from_s`. With
   `recall`, it also proves the device's memory. */
static void proof_add(uint32_t device, uint8_t id, uint64_t from_s, bool recall)
{
    report->proofs[report->proof_count++] =
        (struct gm_report_proof){.device = device, .size = shape.size, .steps = shape.steps};
    const struct gm_hash attested = lease_and_attestation_sign(id),
                         who = gm_key_thumbprint(&worker.public_key);
    const struct gm_receipt_token receipt = {.worker = who,
                                             .issued_s = START_S + from_s,
                                             .attestation = attested,
                                             .lease = {id},
                                             .has_t0 = true,
                                             .t0_ns = from_s * NS,
                                             .t1_ns = (from_s + PROOF_S) * NS};
    const struct gm_challenge_token challenge = {.worker = who,
                                                 .attestation = attested,
                                                 .lease = {id},
                                                 .nonce = {id},
                                                 .kind = GM_CHALLENGE_TILES,
                                                 .samples = 128};
    struct gm_answer_token answer = {.audience = gm_key_thumbprint(&broker.public_key),
                                     .lease = {id}};
    struct gm_verdict_token verdict = {.worker = who,
                                       .issued_s = receipt.issued_s,
                                       .attestation = attested,
                                       .lease = {id},
                                       .finding = GM_FINDING_AUDITED,
                                       .has_challenge = true,
                                       .has_answer = true,
                                       .tile_count = 400,
                                       .recall_ns = recall ? 1000000 : 0};
    (void)token_store(GM_REPORT_RECEIPT, gm_receipt_token_sign(&receipt, &broker, &token, NULL));
    answer.challenge = verdict.challenge = token_store(
        GM_REPORT_CHALLENGE, gm_challenge_token_sign(&challenge, &broker, &token, NULL));
    verdict.answer =
        token_store(GM_REPORT_ANSWER, gm_answer_token_sign(&answer, &worker, &token, NULL));
    (void)token_store(GM_REPORT_VERDICT, gm_verdict_token_sign(&verdict, &broker, &token, NULL));
}

#endif
