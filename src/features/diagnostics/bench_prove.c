#include "features/diagnostics/bench_prove.h"

#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "features/call/version.h"
#include "features/diagnostics/bench_network.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "roles/worker/server/runner.h"
#include "training/hw/price.h"
#include "verification/proof/capacity/capacity_proof.h"

enum { SECONDS = 10, SECONDS_QUICK = 2 };

/* The state of one device while it proves its speed and memory to the broker. */
struct prover {
    struct gm_call *call;
    const struct gm_report *report; /* The benchmark results that are to be proven. */
    uint32_t index;                 /* The device's index in `report`. */
    struct gm_runner_slot slot;     /* The speed and memory that are claimed for the device. */
    struct gm_worker_proof asked;
    struct gm_market_settings settings;
    struct gm_market market;
    struct gm_runner *runner; /* NULL if the device has nothing to prove. */
    struct gm_capacity_proven proven;
    struct gm_report_proof proofs[3];
    uint32_t proof_count; /* Finished proofs. New tokens go into proofs[proof_count]. */
    pthread_t thread;
    enum gm_status (*work)(struct prover *p, struct gm_error *err);
    enum gm_status status; /* What `work` returned. */
    struct gm_error err;
};

/* Stores a signed token in the current proof. Only the first token of each kind is kept, since a
   second receipt is only for the answer to the challenge. */
static void proof_token_store(void *ctx, struct gm_bytes token)
{
    static const int places[GM_TOKEN_KIND_COUNT] = {
        [GM_TOKEN_UNKNOWN] = -1,
        [GM_TOKEN_ATTESTATION] = GM_REPORT_ATTESTATION,
        [GM_TOKEN_LEASE] = GM_REPORT_LEASE,
        [GM_TOKEN_RECEIPT] = GM_REPORT_RECEIPT,
        [GM_TOKEN_VERDICT] = GM_REPORT_VERDICT,
        [GM_TOKEN_CHALLENGE] = GM_REPORT_CHALLENGE,
        [GM_TOKEN_ANSWER] = GM_REPORT_ANSWER,
    };
    struct prover *p = ctx;
    struct gm_report_proof *proof = &p->proofs[p->proof_count];
    const int place = places[gm_token_kind_of(token)];
    if (place < 0 || proof->token_sizes[place] != 0)
        return;
    memcpy(proof->tokens[place], token.data, token.size_bytes);
    proof->token_sizes[place] = (uint32_t)token.size_bytes;
}

static struct gm_bytes token_get(const struct prover *p, enum gm_report_token which)
{
    const struct gm_report_proof *proof = &p->proofs[p->proof_count];
    return (struct gm_bytes){proof->tokens[which], proof->token_sizes[which]};
}

/* Verifies the proof's tokens locally, as any third party who reads the report will. */
static enum gm_status proof_verify(struct prover *p, struct gm_error *err)
{
    const struct gm_capacity_proof proof = {
        .shape = p->asked.chain,
        .lease = token_get(p, GM_REPORT_LEASE),
        .attestation = token_get(p, GM_REPORT_ATTESTATION),
        .receipt = token_get(p, GM_REPORT_RECEIPT),
        .verdict = token_get(p, GM_REPORT_VERDICT),
        .challenge = token_get(p, GM_REPORT_CHALLENGE),
        .answer = token_get(p, GM_REPORT_ANSWER),
    };
    return gm_capacity_proof_check(&proof, &p->market.key.public_key, &p->market.broker, &p->proven,
                                   err);
}

static void proven_rate_log(const struct prover *p)
{
    const bool native = p->proven.profile != GM_PROFILE_EXACT;
    gm_call_log(p->call, GM_LOG_INFO,
                "proven %.1f GFLOP/s of %.1f claimed%s%s: %" PRIu32 " matmuls of size %" PRIu32
                " in %.2f s, %" PRIu64 " elements checked",
                (double)p->proven.flops_per_s * 1e-9, (double)p->slot.flops_per_s * 1e-9,
                native ? " under " : "", native ? gm_profile_name(p->proven.profile) : "",
                p->asked.chain.steps, p->asked.chain.size, (double)p->proven.elapsed_ns * 1e-9,
                p->proven.tile_count);
}

static void proven_memory_log(const struct prover *p)
{
    const struct gm_capacity_shape *chain = &p->asked.chain;
    const uint64_t all = (uint64_t)4 * chain->size * chain->size * chain->steps;
    char proven[GM_TEXT_SIZE_CHARS], products[GM_TEXT_SIZE_CHARS];
    gm_call_log(p->call, GM_LOG_INFO,
                "proven %s of memory: %s of matmul results, named %.0f ms after "
                "the receipt; any memory will do that takes %.2f GB/s",
                gm_text_from_size(proven, p->proven.memory_bytes), gm_text_from_size(products, all),
                (double)p->proven.recall_ns * 1e-6,
                (double)gm_capacity_stream(chain, p->proven.elapsed_ns) * 1e-9);
}

/* ---- one device ---- */

/* Chooses the chain of matmuls for a proof. Returns false if no chain would prove anything about
   this device. */
static bool matmul_chain_choose(struct prover *p, enum gm_capacity_kind kind)
{
    struct gm_worker_proof *asked = &p->asked;
    *asked = (struct gm_worker_proof){.kind = kind,
                                      .seconds = p->report->quick ? SECONDS_QUICK : SECONDS};
    /* A slow device gets more time to prove its rate. More time would not help a memory proof. */
    while (!gm_capacity_shape_for(kind, p->slot.flops_per_s, p->slot.memory_bytes,
                                  (double)asked->seconds, &asked->chain)) {
        asked->seconds *= 2;
        if (kind == GM_CAPACITY_MEMORY || asked->seconds > GM_PROVE_SECONDS_MAX)
            return false;
    }
    p->proofs[p->proof_count] = (struct gm_report_proof){
        .device = p->index, .size = asked->chain.size, .steps = asked->chain.steps};
    return true;
}

static enum gm_status stop_check(const struct prover *p, struct gm_error *err)
{
    return atomic_load(p->call->cancelled)
               ? gm_error_set(err, GM_CANCELLED, "stopped while proving")
               : GM_OK;
}

static void prover_close(struct prover *p)
{
    gm_runner_free(p->runner);
    p->runner = NULL;
    gm_market_close(&p->market);
}

/* Connects to the broker and prepares the runner, but does not yet request the challenge. */
static enum gm_status prover_open(struct prover *p, struct gm_error *err)
{
    GM_TRY(gm_bench_dial(p->call, &p->settings, &p->market, err));
    const struct gm_runner_config config = {
        .key = &p->market.key,
        .client = p->market.client,
        .broker = p->market.broker,
        .slots = &p->slot,
        .slot_count = 1,
        .version = GM_VERSION,
        .proof = &p->asked,
        .keep = proof_token_store,
        .keep_ctx = p,
        .stop = p->call->cancelled,
    };
    GM_TRY(gm_runner_new(&config, &p->runner, err));
    return stop_check(p, err);
}

static enum gm_status challenge_run_and_verify(struct prover *p, struct gm_error *err)
{
    enum gm_status status = gm_runner_run(p->runner, err);
    GM_TRY(stop_check(p, err));
    GM_TRY(status);
    GM_TRY(proof_verify(p, err));
    prover_close(p);
    return GM_OK;
}

static enum gm_status rate_proof_prepare(struct prover *p, struct gm_error *err)
{
    if (!p->slot.device->profiles[GM_PROFILE_EXACT])
        return GM_OK;
    if (!matmul_chain_choose(p, GM_CAPACITY_RATE))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "too slow, or too little memory, for a proof of capacity");
    return prover_open(p, err);
}

/* Logs why no memory was proven. This is not an error, since the rate is still proven. */
static enum gm_status unproven_memory_log(const struct prover *p, const char *why)
{
    gm_call_log(p->call, GM_LOG_INFO, "no memory is proven: %s", why);
    return GM_OK;
}

static enum gm_status rate_and_memory_prove(struct prover *p, struct gm_error *err)
{
    if (p->runner == NULL)
        return GM_OK;
    GM_TRY(challenge_run_and_verify(p, err));
    proven_rate_log(p);
    p->proof_count++;
    const uint64_t flops_per_s = p->proven.flops_per_s;
    if (!matmul_chain_choose(p, GM_CAPACITY_MEMORY))
        return unproven_memory_log(p,
                                   "the memory is filled faster than a challenge can be answered");
    GM_TRY(prover_open(p, err));
    GM_TRY(challenge_run_and_verify(p, err));
    if (p->proven.memory_bytes == 0)
        return unproven_memory_log(p, "there was enough time to recompute the answer");
    if (!gm_capacity_memory_counts(p->proven.flops_per_s, flops_per_s))
        return unproven_memory_log(
            p, "the device was less than half as fast as when it proved its throughput");
    proven_memory_log(p);
    p->proof_count++;
    return GM_OK;
}

/* Prepares the proof of the tensor core rate. A device without tensor cores proves its f32 rate
   again, since only rates that were proven at the same time may be added up. */
static enum gm_status tensor_rate_prepare(struct prover *p, struct gm_error *err)
{
    const enum gm_profile native = p->slot.device->native;
    const struct gm_price_facts claims = gm_price_claims(&p->report->devices[p->index]);
    if (gm_profile_is_tensor(native))
        p->slot.flops_per_s = (uint64_t)claims.tensor_flops_per_s[native];
    if (!matmul_chain_choose(p, GM_CAPACITY_RATE))
        return GM_OK;
    p->asked.chain.profile = native;
    return prover_open(p, err);
}

static enum gm_status tensor_rate_prove(struct prover *p, struct gm_error *err)
{
    if (p->runner == NULL)
        return GM_OK;
    GM_TRY(challenge_run_and_verify(p, err));
    proven_rate_log(p);
    p->proof_count++;
    return GM_OK;
}

/* ---- all devices ---- */

static void *prover_main(void *ctx)
{
    struct prover *p = ctx;
    p->status = p->work(p, &p->err);
    return NULL;
}

/* Runs `work` for each device in its own thread, waits for all, and returns the first error. */
static enum gm_status provers_run_parallel(struct prover *provers, uint32_t count,
                                           enum gm_status (*work)(struct prover *p,
                                                                  struct gm_error *err),
                                           struct gm_error *err)
{
    enum gm_status status = GM_OK;
    uint32_t started = 0;
    for (; started < count; started++) {
        provers[started].work = work;
        if (pthread_create(&provers[started].thread, NULL, prover_main, &provers[started]) != 0)
            break;
    }
    for (uint32_t i = 0; i < started; i++) {
        (void)pthread_join(provers[i].thread, NULL);
        if (status == GM_OK && provers[i].status != GM_OK)
            status = gm_error_set(err, provers[i].status, "%s", provers[i].err.text);
    }
    return status == GM_OK && started < count
               ? gm_error_set(err, GM_NO_MEMORY, "cannot start a thread")
               : status;
}

static enum gm_status tensor_rates_prove(struct prover *provers, uint32_t count,
                                         struct gm_error *err)
{
    uint32_t i = 0;
    while (i < count && !gm_profile_is_tensor(provers[i].slot.device->native))
        i++;
    if (i == count)
        return GM_OK;
    if (3 * count > GM_REPORT_PROOFS_MAX) {
        gm_call_log(
            provers[i].call, GM_LOG_INFO,
            "the rate of tensor cores is not proven: a report has room for that of ten devices");
        return GM_OK;
    }
    GM_TRY(provers_run_parallel(provers, count, tensor_rate_prepare, err));
    return provers_run_parallel(provers, count, tensor_rate_prove, err);
}

static void prover_init(struct prover *p, struct gm_device *device)
{
    const struct gm_price_facts claims = gm_price_claims(&p->report->devices[p->index]);
    p->slot.device = device;
    p->slot.flops_per_s = (uint64_t)claims.flops_per_s;
    p->slot.memory_bytes =
        /* A quarter is left for other allocations. */
        claims.memory_bytes - claims.memory_bytes / 4;
}

static void proofs_copy_to_report(const struct prover *p, struct gm_report *report)
{
    for (uint32_t i = 0; i < p->proof_count && report->proof_count < GM_REPORT_PROOFS_MAX; i++)
        report->proofs[report->proof_count++] = p->proofs[i];
}

enum gm_status gm_bench_prove(struct gm_call *call, const struct gm_devices *devices,
                              struct gm_report *report, struct gm_error *err)
{
    uint32_t count = devices->count < GM_REPORT_PROOFS_MAX ? devices->count : GM_REPORT_PROOFS_MAX;
    struct prover *provers = gm_mem_new(count, sizeof *provers);
    if (provers == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < count; i++) {
        provers[i] = (struct prover){.call = call, .report = report, .index = i};
        prover_init(&provers[i], devices->devices[i]);
    }
    enum gm_status status = provers_run_parallel(provers, count, rate_proof_prepare, err);
    if (status == GM_OK)
        status = provers_run_parallel(provers, count, rate_and_memory_prove, err);
    if (status == GM_OK)
        status = tensor_rates_prove(provers, count, err);
    for (uint32_t i = 0; i < count; i++) {
        prover_close(&provers[i]);
        if (status == GM_OK)
            proofs_copy_to_report(&provers[i], report);
    }
    gm_mem_free(provers);
    return status;
}
