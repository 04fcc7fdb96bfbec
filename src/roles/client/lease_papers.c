#include "roles/client/lease_papers.h"

#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"

/* ---- reading ---- */

static enum gm_status worker_read(struct gm_paper *out, struct gm_bytes token, struct gm_error *err)
{
    struct gm_attestation attestation;
    struct gm_answer_token answer;
    if (out->kind == GM_TOKEN_ATTESTATION) {
        GM_TRY(gm_attestation_open(&attestation, token, err));
        out->broker = attestation.audience;
        memcpy(out->lease, attestation.work.lease, GM_TOKEN_ID_BYTES);
        return GM_OK;
    }
    GM_TRY(gm_answer_token_open(&answer, token, err));
    out->broker = answer.audience;
    out->about = answer.challenge;
    memcpy(out->lease, answer.lease, GM_TOKEN_ID_BYTES);
    return GM_OK;
}

static enum gm_status lease_read(struct gm_paper *out, struct gm_bytes token, struct gm_error *err)
{
    struct gm_lease_token lease;
    GM_TRY(gm_lease_token_open(&lease, token, err));
    out->broker = gm_key_thumbprint(&lease.broker);
    out->audit = lease.audit;
    memcpy(out->lease, lease.lease, GM_TOKEN_ID_BYTES);
    return GM_OK;
}

static enum gm_status receipt_read(struct gm_paper *out, struct gm_bytes token,
                                   struct gm_error *err)
{
    struct gm_receipt_token receipt;
    GM_TRY(gm_receipt_token_open(&receipt, token, err));
    out->broker = gm_key_thumbprint(&receipt.broker);
    out->about = receipt.attestation;
    memcpy(out->lease, receipt.lease, GM_TOKEN_ID_BYTES);
    return GM_OK;
}

static enum gm_status challenge_read(struct gm_paper *out, struct gm_bytes token,
                                     struct gm_error *err)
{
    struct gm_challenge_token challenge;
    GM_TRY(gm_challenge_token_open(&challenge, token, err));
    out->broker = gm_key_thumbprint(&challenge.broker);
    out->about = challenge.attestation;
    out->audit = gm_audit_commitment(challenge.nonce);
    memcpy(out->lease, challenge.lease, GM_TOKEN_ID_BYTES);
    return GM_OK;
}

static enum gm_status verdict_read(struct gm_paper *out, struct gm_bytes token,
                                   struct gm_error *err)
{
    struct gm_verdict_token verdict;
    GM_TRY(gm_verdict_token_open(&verdict, token, err));
    out->broker = gm_key_thumbprint(&verdict.broker);
    out->about = verdict.attestation;
    out->finding = verdict.finding;
    out->names_answer = verdict.has_answer;
    memcpy(out->lease, verdict.lease, GM_TOKEN_ID_BYTES);
    return GM_OK;
}

enum gm_status gm_paper_read(struct gm_paper *out, struct gm_bytes token, struct gm_error *err)
{
    *out = (struct gm_paper){.kind = gm_token_kind_of(token), .name = gm_token_hash(token)};
    switch (out->kind) {
    case GM_TOKEN_ATTESTATION:
    case GM_TOKEN_ANSWER:
        return worker_read(out, token, err);
    case GM_TOKEN_LEASE:
        return lease_read(out, token, err);
    case GM_TOKEN_RECEIPT:
        return receipt_read(out, token, err);
    case GM_TOKEN_CHALLENGE:
        return challenge_read(out, token, err);
    case GM_TOKEN_VERDICT:
        return verdict_read(out, token, err);
    case GM_TOKEN_POSTING: /* no part of a lease's proof */
    case GM_TOKEN_TERMS:
    case GM_TOKEN_PAYOUT:
    case GM_TOKEN_UNKNOWN:
    case GM_TOKEN_KIND_COUNT:
        break;
    }
    return gm_error_set(err, GM_INVALID, "not a token");
}

int gm_paper_compare(const void *a, const void *b)
{
    const struct gm_paper *one = a;
    const struct gm_paper *other = b;
    int order = memcmp(one->lease, other->lease, GM_TOKEN_ID_BYTES);
    return order != 0 ? order : gm_hash_compare(&one->broker, &other->broker);
}

/* ---- judging ---- */

static const struct gm_paper *find(const struct gm_paper *papers, size_t count,
                                   enum gm_token_kind kind)
{
    for (size_t i = 0; i < count; i++) {
        if (papers[i].kind == kind)
            return &papers[i];
    }
    return NULL;
}

/* Whether the broker signed that it had the statement. */
static bool received(const struct gm_paper *papers, size_t count, const struct gm_paper *statement)
{
    for (size_t i = 0; i < count && statement != NULL; i++) {
        if (papers[i].kind == GM_TOKEN_RECEIPT && gm_hash_equal(&papers[i].about, &statement->name))
            return true;
    }
    return false;
}

struct gm_papers_say gm_papers_judge(const struct gm_paper *papers, size_t count)
{
    const struct gm_paper *lease = find(papers, count, GM_TOKEN_LEASE);
    const struct gm_paper *attestation = find(papers, count, GM_TOKEN_ATTESTATION);
    const struct gm_paper *challenge = find(papers, count, GM_TOKEN_CHALLENGE);
    struct gm_papers_say say = {
        .received = received(papers, count, attestation),
        .answered = received(papers, count, find(papers, count, GM_TOKEN_ANSWER)),
    };
    if (lease != NULL && challenge != NULL && !gm_hash_equal(&lease->audit, &challenge->audit))
        say.broken = "its challenge is not the one that its lease committed to: it chose after it "
                     "had seen the result";
    for (size_t i = 0; i < count; i++) {
        if (papers[i].kind != GM_TOKEN_VERDICT)
            continue;
        say.finding = papers[i].finding;
        if (say.answered && say.finding == GM_FINDING_SILENT && !papers[i].names_answer)
            say.broken = "it says that no answer came, and has signed that it had all of it";
        if (say.received && !gm_hash_equal(&papers[i].about, &attestation->name))
            say.broken = "it judges another result than the one that it has signed for";
    }
    return say;
}
