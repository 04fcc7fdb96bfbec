/* Proofs of capacity at the broker's desk: what is proven, what a liar gets, and what costs
 * nothing. */
#include "gm_test.h"

#include <string.h>

#include "prover.h"
#include "roles/broker/state/table.h"

/* One of a crowd of keys that nobody knows: whether it has a lease. */
static bool stranger_asks(struct prover *p, uint8_t number)
{
    const struct gm_message ask = prover_asking(1);
    struct gm_key stranger;
    const uint8_t seed[GM_KEY_SIZE] = {number, 99};
    gm_key_from_seed(&stranger, seed);
    struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST, .peer = stranger.public_key, .message = &ask};
    p->desk.now_ms++;
    gm_desk_event(&p->desk, &event);
    return p->desk.out.replies[p->desk.out.reply_count - 1].message.type == GM_MESSAGE_LEASE;
}

Test(prove, a_chain_that_is_found_right_proves_a_rate_to_the_broker_and_to_others)
{
    struct prover p;
    struct gm_capacity_proven proven;
    prover_init(&p);
    prover_take(&p, 1);
    cr_assert_eq(prover_ask(&p, 1)->type, GM_MESSAGE_LEASE, "a repeated question gets the same");
    prover_compute(&p, p.task.seed);
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    gm_desk_restart(&p.desk); /* after the receipt that costs nothing */
    cr_assert_eq(prover_pledge(&p)->type, GM_MESSAGE_OK);
    prover_upload(&p);
    cr_assert_eq(prover_rate(&p, PROVER_DEVICE), 0, "nothing is proven yet");
    cr_assert_eq(prover_check(&p), GM_AUDIT_RIGHT);
    cr_assert_eq(prover_finding(&p, GM_VERDICT_ACCEPTED), GM_FINDING_AUDITED);

    const struct gm_capacity_proof proof = prover_proof(&p);
    const struct gm_key_public *broker = &p.desk.keys[1].public_key;
    cr_assert_eq(
        gm_capacity_proof_check(&proof, &prover_key(&p)->public_key, broker, &proven, &p.err),
        GM_OK, "%s", p.err.text);
    uint64_t most = gm_program_flops(p.program) / 2;
    cr_assert(proven.flops_per_s > most / 4 * 3 && proven.flops_per_s <= most);
    cr_assert_eq(gm_capacity_proof_check(&proof, &prover_key(&p)->public_key,
                                         &prover_key(&p)->public_key, &proven, NULL),
                 GM_REFUSED, "who challenges itself proves nothing");

    for (int i = 0; i < 2; i++, gm_desk_restart(&p.desk))
        cr_assert_eq(prover_rate(&p, PROVER_DEVICE), proven.flops_per_s);
    cr_assert_eq(prover_rate(&p, (const uint8_t *)"a faster device"), 0);
    prover_fini(&p);
}

Test(prove, a_suspension_of_the_broker_gives_a_device_no_time_for_free)
{
    struct prover p;
    prover_init(&p);
    prover_take(&p, 1);
    p.desk.suspended_ms = 60000;
    prover_compute(&p, p.task.seed);
    prover_expect_error(prover_attest(&p), GM_STALE);
    prover_fini(&p);
}

Test(prove, a_tensor_profile_has_a_rate_of_its_own)
{
    struct prover p;
    struct gm_capacity_proven proven;
    struct gm_message ask = prover_asking(1);
    prover_init(&p);
    ask.prove_ask.profile = GM_PROFILE_FAST;
    prover_expect_error(gm_desk_ask(&p.desk, GM_DESK_WORKER, &ask), GM_INVALID);
    ask.prove_ask.profile = GM_PROFILE_TENSOR24;
    prover_expect_error(gm_desk_ask(&p.desk, GM_DESK_WORKER, &ask), GM_REFUSED);
    prover_take(&p, 2);
    prover_prove_in(&p, 4000);
    const uint64_t f32_per_s = prover_rate(&p, PROVER_DEVICE);
    gm_desk_tick(&p.desk, 600000);
    prover_took(&p, gm_desk_ask(&p.desk, GM_DESK_WORKER, &ask));
    cr_assert_eq(p.task.profile, GM_PROFILE_TENSOR24);
    prover_compute(&p, p.task.seed);
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    gm_desk_restart(&p.desk); /* the store keeps the profile */
    cr_assert_eq(prover_pledge(&p)->type, GM_MESSAGE_OK);
    prover_upload(&p);
    cr_assert_eq(prover_check(&p), GM_AUDIT_RIGHT);
    cr_assert_eq(prover_finding(&p, GM_VERDICT_ACCEPTED), GM_FINDING_AUDITED);

    const struct gm_capacity_proof proof = prover_proof(&p);
    cr_assert_eq(gm_capacity_proof_check(&proof, &prover_key(&p)->public_key,
                                         &p.desk.keys[1].public_key, &proven, &p.err),
                 GM_OK, "%s", p.err.text);
    cr_assert(proven.profile == GM_PROFILE_TENSOR24 && proven.flops_per_s > 0);
    for (int i = 0; i < 2; i++, gm_desk_restart(&p.desk)) {
        const struct gm_broker_worker *worker =
            gm_broker_worker_find(p.desk.broker, &prover_key(&p)->public_key);
        cr_assert_eq(worker->proven_count, 1);
        cr_assert_eq(worker->proven[0].native_flops_per_s, proven.flops_per_s);
        cr_assert_eq(prover_rate(&p, PROVER_DEVICE), f32_per_s);
    }
    prover_fini(&p);
}

/* One proof of memory; what the tokens say of it. */
static struct gm_capacity_proven memory_prove(struct prover *p, uint8_t request, uint64_t after_ms,
                                              bool spoilt)
{
    struct gm_capacity_proven proven;
    struct gm_message ask = prover_asking(request);
    ask.prove_ask.kind = GM_CAPACITY_MEMORY;
    ask.prove_ask.flops_per_s *= 2;
    prover_took(p, gm_desk_ask(&p->desk, GM_DESK_WORKER, &ask));
    prover_compute(p, p->task.seed);
    cr_assert_eq(prover_attest(p)->type, GM_MESSAGE_RECEIPT);
    gm_desk_tick(&p->desk, after_ms);
    prover_recall(p, spoilt);
    gm_desk_tick(&p->desk, 5000); /* the openings may take their time */
    cr_assert_eq(prover_pledge(p)->type, GM_MESSAGE_OK);
    prover_upload(p);
    cr_assert_eq(prover_check(p), GM_AUDIT_RIGHT);
    cr_assert_eq(prover_finding(p, GM_VERDICT_ACCEPTED), GM_FINDING_AUDITED);
    const struct gm_capacity_proof proof = prover_proof(p);
    cr_assert_eq(gm_capacity_proof_check(&proof, &prover_key(p)->public_key,
                                         &p->desk.keys[1].public_key, &proven, &p->err),
                 GM_OK, "%s", p->err.text);
    return proven;
}

Test(prove, products_that_are_named_at_once_prove_memory)
{
    struct prover p;
    prover_init(&p);
    struct gm_message ask = prover_asking(1);
    ask.prove_ask.kind = GM_CAPACITY_MEMORY;
    prover_expect_error(gm_desk_ask(&p.desk, GM_DESK_WORKER, &ask), GM_REFUSED); /* no rate yet */
    prover_take(&p, 2);
    prover_prove_in(&p, 2000);

    struct gm_capacity_proven proven = memory_prove(&p, 3, 0, false);
    const uint64_t all = (uint64_t)4 * p.chain.size * p.chain.size * p.chain.steps;
    cr_assert(proven.memory_bytes > all / 8 && proven.memory_bytes < all / 2);
    cr_assert_eq(proven.recall_ns, 1000000);
    cr_assert_gt(proven.memory_bytes, memory_prove(&p, 4, 80, false).memory_bytes);
    cr_assert_eq(memory_prove(&p, 5, 1500, false).memory_bytes, 0, "time to compute it again");
    proven = memory_prove(&p, 6, 0, true);
    cr_assert(proven.memory_bytes == 0 && proven.recall_ns == 0 && proven.flops_per_s > 0);
    prover_fini(&p);
}

Test(prove, the_chain_of_another_key_is_a_lie_that_its_tiles_prove)
{
    struct prover p;
    prover_init(&p);
    prover_take(&p, 1);
    prover_compute(&p, gm_capacity_seed(p.terms.nonce, &p.desk.keys[GM_DESK_OTHER].public_key,
                                        &p.desk.keys[1].public_key));
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(prover_pledge(&p)->type, GM_MESSAGE_OK);
    prover_upload(&p);
    cr_assert_eq(prover_check(&p), GM_AUDIT_WRONG);
    cr_assert_eq(p.desk.proof_count, 1);
    cr_assert_eq(prover_finding(&p, GM_VERDICT_REJECTED), GM_FINDING_FRAUD);
    prover_expect_error(prover_ask(&p, 2), GM_REFUSED); /* banned */
    prover_fini(&p);
}

Test(prove, a_root_of_nothing_cannot_be_opened_and_proves_nothing)
{
    struct prover p;
    prover_init(&p);
    prover_take(&p, 1);
    prover_compute(&p, p.task.seed);
    p.result.trace_root.bytes[3] ^= 1;
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(prover_pledge(&p)->type, GM_MESSAGE_OK);
    prover_upload(&p);
    cr_assert_eq(prover_check(&p), GM_AUDIT_UNANSWERED);
    cr_assert_eq(prover_finding(&p, GM_VERDICT_VOID), GM_FINDING_SILENT);
    cr_assert_eq(prover_rate(&p, PROVER_DEVICE), 0);
    cr_assert_eq(prover_ask(&p, 2)->type, GM_MESSAGE_LEASE);
    prover_fini(&p);
}

Test(prove, an_answer_that_comes_late_proves_nothing_and_costs_nothing)
{
    struct prover p;
    prover_init(&p);
    prover_take(&p, 1);
    prover_compute(&p, p.task.seed);
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    gm_desk_tick(&p.desk, p.desk.config.upload_ms + 10000);
    prover_expect_error(prover_pledge(&p), GM_STALE);
    cr_assert_eq(prover_finding(&p, GM_VERDICT_VOID), GM_FINDING_SILENT);
    cr_assert_eq(prover_ask(&p, 2)->type, GM_MESSAGE_LEASE);
    prover_fini(&p);
}

Test(prove, a_broker_that_was_started_anew_before_the_receipt_cannot_tell_the_time)
{
    struct prover p;
    prover_init(&p);
    prover_take(&p, 1);
    prover_compute(&p, p.task.seed);
    gm_desk_restart(&p.desk);
    prover_expect_error(prover_attest(&p), GM_STALE);
    cr_assert_eq(prover_ask(&p, 1)->type, GM_MESSAGE_LEASE_NONE, "that lease is over");
    cr_assert_eq(prover_ask(&p, 2)->type, GM_MESSAGE_LEASE);
    prover_fini(&p);
}

Test(prove, a_crowd_of_free_keys_keeps_nobody_out)
{
    struct prover p;
    prover_init(&p);
    for (uint8_t i = 0; i < 100; i++)
        cr_assert(stranger_asks(&p, i), "the first of them gives way");
    prover_take(&p, 1);
    prover_prove_in(&p, 2000);
    /* Who has proven something once is not moved by any number of them. */
    prover_take(&p, 2);
    prover_compute(&p, p.task.seed);
    for (uint8_t i = 100; i < 250; i++)
        cr_assert(stranger_asks(&p, i));
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    prover_fini(&p);
}

Test(prove, not_now_costs_nothing_and_a_key_has_one_proof_open)
{
    struct prover p;
    prover_init(&p);
    prover_take(&p, 1);
    cr_assert_eq(prover_says(&p, GM_MESSAGE_RELEASE)->type, GM_MESSAGE_OK);
    prover_take(&p, 2);
    prover_compute(&p, p.task.seed);
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(prover_says(&p, GM_MESSAGE_RELEASE)->type, GM_MESSAGE_OK);
    prover_take(&p, 3);
    prover_compute(&p, p.task.seed);
    cr_assert_eq(prover_ask(&p, 4)->type, GM_MESSAGE_LEASE);
    prover_expect_error(prover_attest(&p), GM_STALE);
    prover_fini(&p);
}
