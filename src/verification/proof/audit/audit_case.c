/* Whether the parts of a case belong together. */
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/token_lease.h"
#include "verification/proof/audit/audit.h"

static enum gm_status same_hash(const struct gm_hash *a, const struct gm_hash *b, const char *text,
                                struct gm_error *err)
{
    return gm_hash_equal(a, b) ? GM_OK : gm_error_set(err, GM_UNTRUSTED, "audit: %s", text);
}

static enum gm_status check_task(const struct gm_audit_case *audit, struct gm_error *err)
{
    const struct gm_work *work = &audit->attestation->work;
    struct gm_hash hash;
    GM_TRY(gm_task_check(audit->task, audit->program, err));
    GM_TRY(gm_program_hash(audit->program, &hash));
    GM_TRY(same_hash(&hash, &audit->task->program, "the program is not the task's", err));
    GM_TRY(same_hash(&hash, &work->program, "the attestation is of another program", err));
    GM_TRY(gm_task_hash(audit->task, &hash));
    GM_TRY(same_hash(&hash, &work->task, "the attestation is of another task", err));
    if (!gm_profile_is_exact(audit->task->profile))
        return gm_error_set(err, GM_UNSUPPORTED, "audit: a task of profile %s has no trace",
                            gm_profile_name(audit->task->profile));
    if (!work->has_trace)
        return gm_error_set(err, GM_INVALID, "audit: the attestation has no trace root");
    return GM_OK;
}

static enum gm_status check_challenge(const struct gm_audit_case *audit, struct gm_error *err)
{
    const struct gm_attestation *attestation = audit->attestation;
    const struct gm_challenge_token *challenge = audit->challenge;
    struct gm_hash token = gm_token_hash(audit->attestation_token);
    struct gm_hash broker = gm_key_thumbprint(&challenge->broker);
    struct gm_hash worker = gm_key_thumbprint(&attestation->worker);
    GM_TRY(
        same_hash(&token, &challenge->attestation, "the challenge is of another attestation", err));
    GM_TRY(same_hash(&broker, &attestation->audience,
                     "the challenge is not by the broker that the attestation is for", err));
    GM_TRY(same_hash(&worker, &challenge->worker, "the challenge is for another worker", err));
    if (memcmp(challenge->lease, attestation->work.lease, sizeof challenge->lease) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "audit: the challenge is of another lease");
    return GM_OK;
}

static enum gm_status check_lease(const struct gm_audit_case *audit, struct gm_error *err)
{
    const struct gm_attestation *attestation = audit->attestation;
    struct gm_lease_token lease;
    GM_TRY(gm_lease_token_open(&lease, audit->lease_token, err));
    struct gm_hash broker = gm_key_thumbprint(&lease.broker);
    struct gm_hash worker = gm_key_thumbprint(&attestation->worker);
    struct gm_hash commitment = gm_audit_commitment(audit->challenge->nonce);
    GM_TRY(same_hash(&broker, &attestation->audience, "the lease is by another broker", err));
    GM_TRY(same_hash(&worker, &lease.worker, "the lease is for another worker", err));
    GM_TRY(same_hash(&lease.task, &attestation->work.task, "the lease is of another task", err));
    GM_TRY(same_hash(&commitment, &lease.audit,
                     "the challenge's nonce is not the one that the lease commits to", err));
    if (memcmp(lease.lease, attestation->work.lease, sizeof lease.lease) != 0 ||
        memcmp(lease.nonce, attestation->nonce, sizeof lease.nonce) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "audit: the attestation is of another lease");
    return GM_OK;
}

enum gm_status gm_audit_case_check(const struct gm_audit_case *audit, struct gm_error *err)
{
    GM_TRY(check_task(audit, err));
    GM_TRY(check_challenge(audit, err));
    return audit->lease_token.size_bytes > 0 ? check_lease(audit, err) : GM_OK;
}
