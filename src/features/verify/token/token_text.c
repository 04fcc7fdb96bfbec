#include "features/verify/token/token_text.h"

#include "features/verify/token/token_text_facts.h"

static const char attestation_proves[] =
    "The holder of the signer's key states that this task gave these outputs. Together "
    "with the broker's receipt it is proven that the outputs were committed to between "
    "the nonce and the receipt. It does not prove by itself that they are right (replays "
    "and audits do), nor which device computed them; its clock is the worker's own.";

static const char lease_proves[] =
    "The broker promised this task to the worker's key alone until the "
    "deadline, and fixed the nonce of its challenge before it saw any result: "
    "\"audit\" must be the \"audit\" of the challenge. It proves nothing about any "
    "work.";

static const char receipt_proves[] =
    "The broker had the attestation of this name by then, or the answer of this "
    "name with all of its bytes. The elapsed time is by the broker's one clock, "
    "from the nonce to the arrival; where none is stated, none is claimed. It "
    "says nothing about whether the work is right.";

static const char verdict_proves[] =
    "What the broker made of the attestation of this name: accepted (unchecked), "
    "audited (an audit found nothing wrong), replayed (a replay gave the same "
    "outputs), rejected (a replay gave others), fraud (an audit proved a piece "
    "wrong), silent (no valid answer in time) or void (not used). It is the "
    "broker's word; of fraud there is a proof that stands alone.";

static const char challenge_proves[] =
    "The broker asked the worker to open pieces of the attestation of this "
    "name until the deadline. Which pieces follows from \"seed\" alone. The "
    "choice was free of what the worker had done only if \"audit\" stands in "
    "the lease, too.";

static const char answer_proves[] =
    "The holder of the signer's key answered this challenge with these bytes "
    "and no others. An audit decides whether they are right, and any error "
    "that they reveal counts against this key.";

static const char posting_proves[] =
    "The broker moved these credits between accounts of its ledger. Its "
    "transparency log has the SHA-256 of this token, so that everybody sees "
    "the same ledger; gradmill log verify checks that.";

static const char terms_proves[] =
    "The broker announced these terms. A lease that names this token was given "
    "on them; the transparency log shows since when they were known.";

static const char payout_proves[] =
    "The holder of the signer's key wants its pay there. From when on it does, "
    "and what has gone there, the broker's transparency log says.";

const char *gm_token_kind_explanation(enum gm_token_kind kind)
{
    switch (kind) {
    case GM_TOKEN_ATTESTATION:
        return attestation_proves;
    case GM_TOKEN_LEASE:
        return lease_proves;
    case GM_TOKEN_RECEIPT:
        return receipt_proves;
    case GM_TOKEN_VERDICT:
        return verdict_proves;
    case GM_TOKEN_CHALLENGE:
        return challenge_proves;
    case GM_TOKEN_ANSWER:
        return answer_proves;
    case GM_TOKEN_POSTING:
        return posting_proves;
    case GM_TOKEN_TERMS:
        return terms_proves;
    case GM_TOKEN_PAYOUT:
        return payout_proves;
    case GM_TOKEN_UNKNOWN:
    case GM_TOKEN_KIND_COUNT:
        break;
    }
    return "";
}

enum gm_status gm_token_text_open(struct gm_token_text *out, struct gm_bytes token,
                                  struct gm_error *err)
{
    *out = (struct gm_token_text){.kind = gm_token_kind_of(token), .name = gm_token_hash(token)};
    switch (out->kind) {
    case GM_TOKEN_ATTESTATION:
        return gm_token_text_attestation(out, token, err);
    case GM_TOKEN_LEASE:
        return gm_token_text_lease(out, token, err);
    case GM_TOKEN_RECEIPT:
        return gm_token_text_receipt(out, token, err);
    case GM_TOKEN_VERDICT:
        return gm_token_text_verdict(out, token, err);
    case GM_TOKEN_CHALLENGE:
        return gm_token_text_challenge(out, token, err);
    case GM_TOKEN_ANSWER:
        return gm_token_text_answer(out, token, err);
    case GM_TOKEN_POSTING:
        return gm_token_text_posting(out, token, err);
    case GM_TOKEN_TERMS:
        return gm_token_text_terms(out, token, err);
    case GM_TOKEN_PAYOUT:
        return gm_token_text_payout(out, token, err);
    case GM_TOKEN_UNKNOWN:
    case GM_TOKEN_KIND_COUNT:
        break;
    }
    return gm_error_set(err, GM_INVALID, "not a token");
}
