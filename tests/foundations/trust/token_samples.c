#include "token_samples.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/record.h"
#include "foundations/trust/merkle/root.h"
#include "gm_test.h"

enum { NOW_S = 1767225600, DTYPE_F32 = 1 };

const char *sample_name(enum sample sample)
{
    static const char *const names[SAMPLE_COUNT] = {
        "attestation",    "attestation_fast", "attestation_diverged",
        "lease",          "receipt",          "challenge",
        "answer",         "verdict",          "verdict_rejected",
        "verdict_silent", "lease_priced",     "posting",
        "terms"};
    return names[sample];
}

enum gm_token_kind sample_kind(enum sample sample)
{
    static const enum gm_token_kind kinds[SAMPLE_COUNT] = {
        GM_TOKEN_ATTESTATION, GM_TOKEN_ATTESTATION, GM_TOKEN_ATTESTATION, GM_TOKEN_LEASE,
        GM_TOKEN_RECEIPT,     GM_TOKEN_CHALLENGE,   GM_TOKEN_ANSWER,      GM_TOKEN_VERDICT,
        GM_TOKEN_VERDICT,     GM_TOKEN_VERDICT,     GM_TOKEN_LEASE,       GM_TOKEN_POSTING,
        GM_TOKEN_TERMS};
    return kinds[sample];
}

/* ---- who, and what was computed ---- */

void sample_keys(struct gm_key *worker, struct gm_key *broker)
{
    uint8_t seed[GM_KEY_SIZE];
    memset(seed, 7, sizeof seed);
    gm_key_from_seed(broker, seed);
    if (gm_hex_decode(seed, sizeof seed,
                      "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60"))
        gm_key_from_seed(worker, seed);
}

static struct gm_hash print_of(bool of_worker)
{
    struct gm_key worker, broker;
    sample_keys(&worker, &broker);
    return gm_key_thumbprint(of_worker ? &worker.public_key : &broker.public_key);
}

static struct gm_hash hash_of(uint8_t byte)
{
    struct gm_hash hash;
    memset(hash.bytes, byte, sizeof hash.bytes);
    return hash;
}

enum { WORDS_MAX = 40 * 33 };

struct tensor {
    struct gm_tile_layout layout;
    uint32_t rank;
    uint64_t dims[2];
    uint8_t data[4 * WORDS_MAX];
};

/* Word i is (start + i) * 2654435761 modulo 2^32. */
static void tensor_make(struct tensor *tensor, uint32_t rank, uint64_t d0, uint64_t d1,
                        uint32_t start)
{
    *tensor = (struct tensor){.rank = rank, .dims = {d0, d1}};
    cr_assert_eq(gm_tile_layout_init(&tensor->layout, 4, rank, tensor->dims, NULL), GM_OK);
    for (uint32_t i = 0; 4 * i < tensor->layout.data_bytes; i++)
        gm_store_u32(tensor->data + (size_t)4 * i, (start + i) * 2654435761u);
}

/* Tensors "a", "b" and "c". */
static void tensor_of(char name, struct tensor *tensor)
{
    if (name == 'a')
        tensor_make(tensor, 2, 40, 33, 0);
    else if (name == 'b')
        tensor_make(tensor, 1, 300, 0, 7);
    else
        tensor_make(tensor, 1, 1, 0, 13);
}

static struct gm_record record_of(uint64_t iteration, uint64_t op, uint64_t output, char name)
{
    struct tensor tensor;
    tensor_of(name, &tensor);
    struct gm_record record = {.iteration = iteration,
                               .op = op,
                               .output = output,
                               .dtype = DTYPE_F32,
                               .rank = tensor.rank,
                               .root = gm_tensor_root(&tensor.layout, tensor.data)};
    memcpy(record.dims, tensor.dims, tensor.rank * sizeof tensor.dims[0]);
    return record;
}

void sample_roots(struct gm_hash *trace, struct gm_hash *inputs, struct gm_hash *outputs)
{
    const struct gm_record traced[3] = {record_of(0, 2, 0, 'a'), record_of(0, 5, 1, 'b'),
                                        record_of(1, 2, 0, 'c')};
    const struct gm_record in = record_of(0, 0, 0, 'b');
    const struct gm_record out[2] = {record_of(0, 0, 0, 'a'), record_of(0, 0, 1, 'c')};
    cr_assert_eq(gm_trace_root(traced, 3, trace, NULL), GM_OK);
    cr_assert_eq(gm_tensor_list_root(&in, 1, inputs, NULL), GM_OK);
    cr_assert_eq(gm_tensor_list_root(out, 2, outputs, NULL), GM_OK);
}

const struct gm_chunk_run sample_runs[SAMPLE_RUNS] = {{1, 2}, {6, 1}};

struct gm_hash sample_opening(uint8_t data[static SAMPLE_OPENED_BYTES], struct gm_buf *siblings)
{
    struct tensor a;
    uint8_t cvs[SAMPLE_CHUNKS * GM_HASH_SIZE];
    tensor_of('a', &a);
    cr_assert_eq(a.layout.tile_count, SAMPLE_CHUNKS);
    gm_tile_pack(&a.layout, a.data, GM_TILE_BYTES, data, (size_t)2 * GM_TILE_BYTES);
    gm_tile_pack(&a.layout, a.data, (uint64_t)6 * GM_TILE_BYTES, data + 2 * GM_TILE_BYTES,
                 GM_TILE_BYTES);
    gm_chunk_values(&a.layout, a.data, 0, SAMPLE_CHUNKS, cvs);
    gm_opening_make(cvs, SAMPLE_CHUNKS, sample_runs, SAMPLE_RUNS, siblings);
    return gm_tensor_root(&a.layout, a.data);
}

/* ---- what was said of it ---- */

static struct gm_attestation attestation_of(enum sample sample)
{
    struct gm_attestation a = {
        .audience = print_of(false),
        .issued_s = NOW_S,
        .software = "gradmill",
        .version = "0.1.0",
        .work = {.task = hash_of(0x21),
                 .program = hash_of(0x22),
                 .has_trace = true,
                 .record_count = 3,
                 .profile = "exact-f32/1",
                 .flops = 6000000000001},
        .time = {1000, 2000, 3000000000, 2999999000},
    };
    sample_roots(&a.work.trace_root, &a.work.inputs_root, &a.work.outputs_root);
    a.chain.sequence = 5;
    a.chain.previous = hash_of(0x33);
    memset(a.nonce, 0x11, sizeof a.nonce);
    memset(a.work.lease, 0x2a, sizeof a.work.lease);
    memset(a.chain.instance, 0x31, sizeof a.chain.instance);
    if (sample == SAMPLE_ATTESTATION_FAST) {
        a.work.has_trace = false;
        (void)snprintf(a.work.profile, sizeof a.work.profile, "fast/1");
    }
    if (sample == SAMPLE_ATTESTATION_DIVERGED) {
        a.work.status = GM_WORK_DIVERGED;
        a.work.has_place = true;
        a.work.bad_iteration = 1;
        a.work.bad_op = 300;
        a.work.bad_output = 1;
        a.work.bad_tile = 70000;
    }
    return a;
}

static struct gm_hash hash_of_sample(enum sample sample)
{
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(sample_sign(sample, &token), GM_OK);
    struct gm_hash hash = gm_token_hash(gm_buf_view(&token));
    gm_buf_fini(&token);
    return hash;
}

struct gm_hash sample_attestation_hash(void)
{
    return hash_of_sample(SAMPLE_ATTESTATION);
}

void sample_audit_nonce(uint8_t out[static GM_TOKEN_NONCE_BYTES])
{
    struct gm_key worker, broker;
    uint8_t lease[GM_TOKEN_ID_BYTES], nonce[GM_TOKEN_NONCE_BYTES];
    sample_keys(&worker, &broker);
    memset(lease, 0x2a, sizeof lease);
    memset(nonce, 0x11, sizeof nonce);
    gm_audit_nonce(out, &broker, lease, nonce);
}

static struct gm_lease_token lease_of_sample(enum sample sample)
{
    struct gm_hash trace, outputs;
    uint8_t audit_nonce[GM_TOKEN_NONCE_BYTES];
    sample_audit_nonce(audit_nonce);
    struct gm_lease_token lease = {.worker = print_of(true),
                                   .issued_s = NOW_S,
                                   .task = hash_of(0x21),
                                   .program = hash_of(0x22),
                                   .iterations = 2,
                                   .seed = 0xfedcba9876543210,
                                   .deadline_unix_ms = 1767225690123,
                                   .profile = "exact-f32/1",
                                   .audit = gm_audit_commitment(audit_nonce)};
    sample_roots(&trace, &lease.inputs_root, &outputs);
    memset(lease.nonce, 0x11, sizeof lease.nonce);
    memset(lease.job, 0x40, sizeof lease.job);
    memset(lease.lease, 0x2a, sizeof lease.lease);
    if (sample == SAMPLE_LEASE_PRICED) {
        lease.price = 20000000;
        lease.terms = hash_of_sample(SAMPLE_TERMS);
    }
    return lease;
}

struct gm_receipt_token sample_receipt(void)
{
    struct gm_receipt_token receipt = {.worker = print_of(true),
                                       .issued_s = NOW_S + 1,
                                       .attestation = sample_attestation_hash(),
                                       .has_t0 = true,
                                       .t0_ns = 123456789,
                                       .t1_ns = 987654321};
    memset(receipt.lease, 0x2a, sizeof receipt.lease);
    return receipt;
}

/* Held pay that is free, less a fee. */
static struct gm_posting_token posting_of_sample(void)
{
    struct gm_key worker, broker;
    sample_keys(&worker, &broker);
    struct gm_posting_token posting = {
        .issued_s = NOW_S + 4,
        .number = 70000,
        .kind = GM_POSTING_RELEASE,
        .move_count = 2,
        .moves = {{gm_account_make(GM_ACCOUNT_HELD, worker.public_key.bytes),
                   gm_account_make(GM_ACCOUNT_FREE, worker.public_key.bytes), 9850000000},
                  {gm_account_make(GM_ACCOUNT_HELD, worker.public_key.bytes),
                   gm_account_make(GM_ACCOUNT_OPERATOR, NULL), 150000000}},
        .verdict = hash_of(0x51),
        .flops = 6000000000001,
        .price = 20000000,
        .note = "invoice 17",
    };
    memset(posting.nonce, 0x11, sizeof posting.nonce);
    memset(posting.job, 0x40, sizeof posting.job);
    memset(posting.lease, 0x2a, sizeof posting.lease);
    return posting;
}

static struct gm_terms_token terms_of_sample(void)
{
    return (struct gm_terms_token){.issued_s = NOW_S,
                                   .from_s = NOW_S + 86400,
                                   .terms = {.price = 20000000,
                                             .moves = 1,
                                             .fee_ppm = 15000,
                                             .held_days = 7,
                                             .held_tasks = 20,
                                             .flops_a_byte = 100,
                                             .replay_first = 10,
                                             .audit_samples = 8,
                                             .audit_full_every = 20,
                                             .replica_ppm = 10000,
                                             .currency = "euros"}};
}

static struct gm_challenge_token challenge_of_sample(void)
{
    struct gm_challenge_token challenge = {.worker = print_of(true),
                                           .issued_s = NOW_S + 1,
                                           .attestation = sample_attestation_hash(),
                                           .samples = 8,
                                           .kind = GM_CHALLENGE_TILES,
                                           .deadline_unix_ms = 1767225700456};
    sample_audit_nonce(challenge.nonce);
    memset(challenge.lease, 0x2a, sizeof challenge.lease);
    return challenge;
}

/* The answer's bytes are the proof and then the chunks. */
static struct gm_answer_token answer_of_sample(void)
{
    uint8_t data[SAMPLE_OPENED_BYTES];
    struct gm_buf bytes;
    gm_buf_init(&bytes, 1 << 16);
    (void)sample_opening(data, &bytes);
    gm_buf_append(&bytes, data, sizeof data);
    cr_assert_eq(bytes.status, GM_OK);
    struct gm_answer_token answer = {.audience = print_of(false),
                                     .issued_s = NOW_S + 2,
                                     .challenge = hash_of_sample(SAMPLE_CHALLENGE),
                                     .root = gm_blake3(bytes.data, bytes.size_bytes),
                                     .size_bytes = bytes.size_bytes};
    memset(answer.lease, 0x2a, sizeof answer.lease);
    gm_buf_fini(&bytes);
    return answer;
}

struct gm_verdict_token sample_verdict(enum sample sample)
{
    struct gm_verdict_token verdict = {.worker = print_of(true),
                                       .issued_s = NOW_S + 3,
                                       .attestation = sample_attestation_hash(),
                                       .finding = GM_FINDING_AUDITED};
    memset(verdict.lease, 0x2a, sizeof verdict.lease);
    if (sample == SAMPLE_VERDICT_REJECTED) {
        verdict.finding = GM_FINDING_REJECTED;
        (void)snprintf(verdict.reason, sizeof verdict.reason, "output 0 differs");
        return verdict;
    }
    verdict.has_challenge = true;
    verdict.challenge = hash_of_sample(SAMPLE_CHALLENGE);
    if (sample == SAMPLE_VERDICT_SILENT) {
        verdict.finding = GM_FINDING_SILENT;
        (void)snprintf(verdict.reason, sizeof verdict.reason, "no answer");
        return verdict;
    }
    verdict.has_answer = true;
    verdict.answer = hash_of_sample(SAMPLE_ANSWER);
    verdict.tile_count = 8;
    verdict.recall_ns = 12000000;
    return verdict;
}

/* ---- signed and opened ---- */

enum gm_status sample_sign(enum sample sample, struct gm_buf *out)
{
    struct gm_key worker, broker;
    sample_keys(&worker, &broker);
    switch (sample_kind(sample)) {
    case GM_TOKEN_ATTESTATION: {
        const struct gm_attestation attestation = attestation_of(sample);
        return gm_attestation_sign(&attestation, &worker, out, NULL);
    }
    case GM_TOKEN_LEASE: {
        const struct gm_lease_token lease = lease_of_sample(sample);
        return gm_lease_token_sign(&lease, &broker, out, NULL);
    }
    case GM_TOKEN_RECEIPT: {
        const struct gm_receipt_token receipt = sample_receipt();
        return gm_receipt_token_sign(&receipt, &broker, out, NULL);
    }
    case GM_TOKEN_CHALLENGE: {
        const struct gm_challenge_token challenge = challenge_of_sample();
        return gm_challenge_token_sign(&challenge, &broker, out, NULL);
    }
    case GM_TOKEN_ANSWER: {
        const struct gm_answer_token answer = answer_of_sample();
        return gm_answer_token_sign(&answer, &worker, out, NULL);
    }
    case GM_TOKEN_POSTING: {
        const struct gm_posting_token posting = posting_of_sample();
        return gm_posting_token_sign(&posting, &broker, out, NULL);
    }
    case GM_TOKEN_TERMS: {
        const struct gm_terms_token terms = terms_of_sample();
        return gm_terms_token_sign(&terms, &broker, out, NULL);
    }
    default: {
        const struct gm_verdict_token verdict = sample_verdict(sample);
        return gm_verdict_token_sign(&verdict, &broker, out, NULL);
    }
    }
}

enum gm_status sample_open(enum sample sample, struct gm_bytes token, struct gm_buf *again)
{
    struct gm_key worker, broker;
    struct gm_attestation attestation;
    struct gm_lease_token lease;
    struct gm_receipt_token receipt;
    struct gm_challenge_token challenge;
    struct gm_answer_token answer;
    struct gm_verdict_token verdict;
    struct gm_posting_token posting;
    struct gm_terms_token terms;
    sample_keys(&worker, &broker);
    switch (sample_kind(sample)) {
    case GM_TOKEN_ATTESTATION:
        GM_TRY(gm_attestation_open(&attestation, token, NULL));
        return gm_attestation_sign(&attestation, &worker, again, NULL);
    case GM_TOKEN_LEASE:
        GM_TRY(gm_lease_token_open(&lease, token, NULL));
        return gm_lease_token_sign(&lease, &broker, again, NULL);
    case GM_TOKEN_RECEIPT:
        GM_TRY(gm_receipt_token_open(&receipt, token, NULL));
        return gm_receipt_token_sign(&receipt, &broker, again, NULL);
    case GM_TOKEN_CHALLENGE:
        GM_TRY(gm_challenge_token_open(&challenge, token, NULL));
        return gm_challenge_token_sign(&challenge, &broker, again, NULL);
    case GM_TOKEN_ANSWER:
        GM_TRY(gm_answer_token_open(&answer, token, NULL));
        return gm_answer_token_sign(&answer, &worker, again, NULL);
    case GM_TOKEN_POSTING:
        GM_TRY(gm_posting_token_open(&posting, token, NULL));
        return gm_posting_token_sign(&posting, &broker, again, NULL);
    case GM_TOKEN_TERMS:
        GM_TRY(gm_terms_token_open(&terms, token, NULL));
        return gm_terms_token_sign(&terms, &broker, again, NULL);
    default:
        GM_TRY(gm_verdict_token_open(&verdict, token, NULL));
        return gm_verdict_token_sign(&verdict, &broker, again, NULL);
    }
}
