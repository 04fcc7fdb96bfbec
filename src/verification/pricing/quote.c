#include "verification/pricing/quote.h"

#include <stdio.h>
#include <string.h>

#include "training/job/cost.h"
#include "verification/proof/capacity/capacity_together.h"

enum { DAY_S = 86400 };

/* A proof of capacity that has passed its own checks, before it is compared with the others. */
struct valid {
    const struct gm_report_proof *proof;
    struct gm_capacity_proven proven;
};

struct pricing {
    const struct gm_report *report;
    const struct gm_price_basis *basis;
    struct gm_quote *quote;
};

static struct gm_bytes proof_token(const struct gm_report_proof *proof, enum gm_report_token token)
{
    return (struct gm_bytes){proof->tokens[token], proof->token_sizes[token]};
}

struct gm_capacity_proof gm_report_proof_tokens(const struct gm_report_proof *proof)
{
    return (struct gm_capacity_proof){
        .shape = {.size = proof->size, .steps = proof->steps},
        .lease = proof_token(proof, GM_REPORT_LEASE),
        .attestation = proof_token(proof, GM_REPORT_ATTESTATION),
        .receipt = proof_token(proof, GM_REPORT_RECEIPT),
        .challenge = proof_token(proof, GM_REPORT_CHALLENGE),
        .answer = proof_token(proof, GM_REPORT_ANSWER),
        .verdict = proof_token(proof, GM_REPORT_VERDICT),
    };
}

/* Succeeds if the proof is valid for any of the trusted brokers' keys. Otherwise `err` has the
   reason for the last key tried. */
static enum gm_status proof_check(const struct pricing *pricing, const struct gm_report_proof *at,
                                  struct gm_capacity_proven *out, struct gm_error *err)
{
    const struct gm_capacity_proof proof = gm_report_proof_tokens(at);
    enum gm_status status = gm_error_set(err, GM_UNTRUSTED, "no key is trusted: see --trust");
    for (size_t i = 0; i < pricing->basis->trusted_count && status != GM_OK; i++)
        status = gm_capacity_proof_check(&proof, &pricing->report->worker,
                                         &pricing->basis->trusted[i], out, err);
    return status;
}

static enum gm_status age_check(const struct pricing *pricing,
                                const struct gm_capacity_proven *proven, struct gm_error *err)
{
    uint64_t age_s =
        pricing->basis->now_s > proven->issued_s ? pricing->basis->now_s - proven->issued_s : 0;
    if (pricing->basis->file->proof_age_ms_max == 0 ||
        age_s <= pricing->basis->file->proof_age_ms_max / 1000)
        return GM_OK;
    return gm_error_set(
        err, GM_STALE, "it is %.1f days old, and the policy's proof_age_max is %.1f",
        (double)age_s / DAY_S, (double)pricing->basis->file->proof_age_ms_max / 1000 / DAY_S);
}

/* Checks one proof's signatures and age, without regard to the report's other proofs. */
static enum gm_status proof_validate(const struct pricing *pricing,
                                     const struct gm_report_proof *proof, struct valid *out,
                                     struct gm_capacity_part *part, struct gm_error *err)
{
    *out = (struct valid){.proof = proof};
    if (pricing->report->devices[proof->device].info.cpu_again)
        return gm_error_set(err, GM_REFUSED, "the CPU is counted once");
    GM_TRY(proof_check(pricing, proof, &out->proven, err));
    GM_TRY(age_check(pricing, &out->proven, err));
    part->flops_per_s = out->proven.flops_per_s;
    return gm_receipt_token_open(&part->receipt, gm_report_proof_tokens(proof).receipt, err);
}

static void proof_apply(struct gm_quote_device *priced, const struct valid *valid,
                        const struct gm_capacity_part *part)
{
    if (part->use != GM_CAPACITY_COUNTS) {
        (void)snprintf(priced->note, sizeof priced->note, "%s",
                       part->use == GM_CAPACITY_REPEATED
                           ? "the same lease proves another device"
                           : "it is of another time than the best, and one device can do both");
        return;
    }
    if (!priced->facts.flops_proven)
        priced->facts.flops_per_s = 0; /* The proven rate replaces the claimed one. */
    if (!priced->facts.flops_proven || valid->proven.issued_s > priced->proven.issued_s)
        priced->proven = valid->proven;
    priced->facts.flops_proven = true;
    priced->facts.flops_per_s += part->counted_flops_per_s;
}

/* Prices the devices by their proven tensor-core rates, if that gives a higher total than the
   proven f32 rates. A device without a tensor-core proof contributes its f32 rate. One device's two
   rates are never added, since that would count it twice. */
static void tensor_core_proofs_apply(const struct pricing *pricing, const struct valid *valid,
                                     const struct gm_capacity_part *all, uint32_t all_count)
{
    struct gm_quote_device *devices = pricing->quote->devices;
    struct gm_capacity_part parts[GM_REPORT_PROOFS_MAX];
    const struct valid *chosen[GM_REPORT_PROOFS_MAX];
    bool native[GM_DEVICES_MAX] = {false}, any = false;
    uint32_t count = 0;
    for (uint32_t i = 0; i < all_count; i++)
        any |= native[valid[i].proof->device] |= valid[i].proven.profile != GM_PROFILE_EXACT;
    for (uint32_t i = 0; any && i < all_count; i++) {
        chosen[count] = &valid[i];
        parts[count] = all[i];
        count += native[valid[i].proof->device] == (valid[i].proven.profile != GM_PROFILE_EXACT);
    }
    gm_capacity_together(parts, count);
    double gain = 0;
    for (uint32_t i = 0; i < count; i++)
        gain += parts[i].counted_flops_per_s;
    for (uint32_t i = 0; i < pricing->report->device_count; i++)
        gain -= devices[i].facts.flops_proven ? devices[i].facts.flops_per_s : 0;
    for (uint32_t i = 0; gain > 0 && i < count; i++) {
        struct gm_price_facts *facts = &devices[chosen[i]->proof->device].facts;
        facts->best_proven = true;
        facts->best_flops_per_s += parts[i].counted_flops_per_s;
        facts->best_profile = chosen[i]->proven.profile;
    }
}

static void f32_proofs_apply(const struct pricing *pricing, const struct valid *valid,
                             const struct gm_capacity_part *all, uint32_t all_count)
{
    struct gm_capacity_part parts[GM_REPORT_PROOFS_MAX];
    const struct valid *chosen[GM_REPORT_PROOFS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < all_count; i++) {
        chosen[count] = &valid[i];
        parts[count] = all[i];
        count += valid[i].proven.profile == GM_PROFILE_EXACT;
    }
    gm_capacity_together(parts, count);
    /* The proofs that count are applied first, so that a device with such a proof gets no note
       about a spare one. A CPU has a spare, since it proves its rate again while tensor cores prove
       theirs. */
    for (int counts = 1; counts >= 0; counts--) {
        for (uint32_t i = 0; i < count; i++) {
            struct gm_quote_device *priced = &pricing->quote->devices[chosen[i]->proof->device];
            if (parts[i].use == GM_CAPACITY_COUNTS ? counts
                                                   : !counts && !priced->facts.flops_proven)
                proof_apply(priced, chosen[i], &parts[i]);
        }
    }
}

static void proofs_apply(const struct pricing *pricing)
{
    struct valid valid[GM_REPORT_PROOFS_MAX];
    struct gm_capacity_part parts[GM_REPORT_PROOFS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < pricing->report->proof_count; i++) {
        const struct gm_report_proof *proof = &pricing->report->proofs[i];
        struct gm_error err = {.text = ""};
        struct gm_quote_device *priced = &pricing->quote->devices[proof->device];
        if (proof_validate(pricing, proof, &valid[count], &parts[count], &err) != GM_OK) {
            memcpy(priced->note, err.text, sizeof err.text);
            continue;
        }
        const struct gm_capacity_proven *proven = &valid[count].proven;
        if (proven->memory_bytes > priced->memory.memory_bytes)
            priced->memory = *proven;
        /* A proof with a recall time was made to prove memory rather than top speed, so it is left
           out of the rates. */
        count += proven->recall_ns == 0;
    }
    f32_proofs_apply(pricing, valid, parts, count);
    tensor_core_proofs_apply(pricing, valid, parts, count);
}

/* Credits proven memory only to the device that proves the most, because several devices could use
   the same memory one after the other. The proof is used only where it is worth more than the
   claim. */
static void proven_memory_apply(const struct pricing *pricing)
{
    struct gm_quote_device *most = NULL;
    for (uint32_t i = 0; i < pricing->report->device_count; i++) {
        struct gm_quote_device *priced = &pricing->quote->devices[i];
        if (priced->facts.flops_proven &&
            gm_capacity_memory_counts(priced->memory.flops_per_s, priced->proven.flops_per_s) &&
            (most == NULL || priced->memory.memory_bytes > most->memory.memory_bytes))
            most = priced;
    }
    if (most == NULL || (double)most->memory.memory_bytes <
                            (double)most->facts.memory_bytes *
                                pricing->basis->file->policy.constants[GM_PRICE_CLAIMED])
        return;
    most->facts.memory_bytes = most->memory.memory_bytes;
    most->facts.memory_proven = true;
}

/* Starts from the device's claimed results, but drops them all if they contradict one another. */
static void claims_apply(struct gm_quote_device *priced, const struct gm_report_device *device)
{
    const struct gm_figure *outside = gm_price_outside(device);
    char label[GM_FIGURE_LABEL_SIZE];
    priced->facts = gm_price_claims(device);
    priced->claimed_flops_per_s = priced->facts.flops_per_s;
    if (outside == NULL)
        return;
    (void)snprintf(priced->outside, sizeof priced->outside, "%s", gm_figure_label(label, outside));
    priced->facts = (struct gm_price_facts){.flops_per_s = 0};
}

static void devices_price(const struct pricing *pricing)
{
    const struct gm_report *report = pricing->report;
    for (uint32_t i = 0; i < report->device_count; i++)
        claims_apply(&pricing->quote->devices[i], &report->devices[i]);
    proofs_apply(pricing);
    proven_memory_apply(pricing);
    for (uint32_t i = 0; i < report->device_count; i++) {
        struct gm_quote_device *priced = &pricing->quote->devices[i];
        priced->price = gm_price_of(&priced->facts, &pricing->basis->file->policy);
        if (report->devices[i].info.cpu_again)
            continue; /* This is the CPU again, under another backend. */
        pricing->quote->per_hour += priced->price.per_hour;
        pricing->quote->flops_per_s += gm_price_proven_rate(&priced->facts);
    }
}

void gm_quote_make(struct gm_quote *quote, const struct gm_report *report,
                   const struct gm_price_basis *basis)
{
    memset(quote, 0, sizeof *quote);
    devices_price(&(struct pricing){report, basis, quote});
}

double gm_quote_per_exaflop(const struct gm_quote *quote)
{
    return quote->flops_per_s > 0 ? quote->per_hour / (quote->flops_per_s * 3600.0) * 1e18 : 0;
}

double gm_quote_per_tflops_hour(const struct gm_quote *quote)
{
    return gm_quote_per_exaflop(quote) * (double)GM_COST_UNIT * 1e-18;
}
