#include "roles/broker/server/checker.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/trust/token/token_challenge.h"
#include "verification/proof/capacity/capacity_memory.h"
#include "verification/proof/fraud/fraud.h"

/* A check with copies of all its bytes behind it. */
struct gm_broker_audit_job {
    struct gm_broker_audit_job *next;
    struct gm_broker_check check;
    uint8_t bytes[];
};

void gm_broker_finding_free(struct gm_broker_finding *finding)
{
    if (finding == NULL)
        return;
    gm_buf_fini(&finding->proof);
    gm_mem_free(finding);
}

/* ---- one check ---- */

enum gm_status gm_broker_checker_load(struct gm_blob_store *blobs, const struct gm_hash *root,
                                      uint64_t limit_bytes, struct gm_buf *out,
                                      struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    uint64_t size_bytes;
    gm_buf_init(out, limit_bytes);
    if (!gm_blob_store_has(blobs, root, &size_bytes))
        return gm_error_set(err, GM_NOT_FOUND, "blob %s is not stored here",
                            gm_hash_hex(hex, root));
    uint8_t *room = gm_buf_extend(out, size_bytes);
    if (room == NULL)
        return gm_error_set(err, out->status, "blob %s has %llu bytes", gm_hash_hex(hex, root),
                            (unsigned long long)size_bytes);
    return gm_blob_store_read(blobs, root, 0, room, size_bytes, err);
}

enum gm_broker_outcome gm_broker_checker_outcome(enum gm_audit_outcome outcome)
{
    static const enum gm_broker_outcome outcomes[] = {[GM_AUDIT_RIGHT] = GM_BROKER_OUTCOME_RIGHT,
                                                      [GM_AUDIT_WRONG] = GM_BROKER_OUTCOME_WRONG,
                                                      [GM_AUDIT_UNANSWERED] =
                                                          GM_BROKER_OUTCOME_UNANSWERED};
    return outcomes[outcome];
}

static enum gm_status program_find(struct gm_broker_check_thread *thread,
                                   const struct gm_broker_check *check, struct gm_error *err)
{
    const struct gm_hash *root = &check->program;
    struct gm_buf bytes;
    if (thread->program != NULL && gm_hash_equal(&thread->program_root, root))
        return GM_OK;
    gm_program_free(thread->program);
    thread->program = NULL;
    thread->program_root = *root;
    if (check->chain.size != 0)
        return gm_capacity_program(&check->chain, &thread->program, err);
    enum gm_status status =
        gm_broker_checker_load(thread->pool->blobs, root, GM_PROGRAM_ENCODED_MAX, &bytes, err);
    if (status == GM_OK)
        status = gm_program_decode(gm_buf_view(&bytes), &thread->program, err);
    gm_buf_fini(&bytes);
    return status;
}

/* The proof of what was found wrong; without one nobody is accused. */
static enum gm_status proof_make(const struct gm_audit_case *audit,
                                 const struct gm_broker_check *check, struct gm_bytes answer,
                                 const struct gm_audit_known *known,
                                 const struct gm_audit_result *result,
                                 struct gm_broker_finding *out, struct gm_error *err)
{
    GM_TRY(gm_fraud_make(audit, check->answer, answer, known, result, &out->proof, err));
    out->checked.proof = gm_buf_view(&out->proof);
    return GM_OK;
}

static enum gm_status recall_compare(const struct gm_broker_check *check,
                                     const struct gm_audit_case *audit, struct gm_bytes answer,
                                     struct gm_broker_finding *out, struct gm_error *err)
{
    struct gm_hash opened;
    GM_TRY(gm_capacity_recall_opened(audit, answer, &opened, err));
    out->checked.recalled = gm_hash_equal(&opened, &check->recall);
    return GM_OK;
}

static enum gm_status case_check(struct gm_broker_check_thread *thread,
                                 const struct gm_broker_check *check,
                                 const struct gm_audit_case *audit, struct gm_broker_finding *out,
                                 struct gm_error *err)
{
    const struct gm_audit_known known = {thread->pool->blobs, gm_blob_store_reader};
    struct gm_audit_result result;
    struct gm_buf answer;
    enum gm_status status = gm_broker_checker_load(thread->pool->blobs, &check->answer_root,
                                                   GM_AUDIT_ANSWER_MAX, &answer, err);
    if (status == GM_OK)
        status = gm_audit_check(audit, gm_buf_view(&answer), &known, &result, err);
    if (status == GM_OK && result.outcome == GM_AUDIT_RIGHT && check->has_recall)
        status = recall_compare(check, audit, gm_buf_view(&answer), out, err);
    if (status == GM_OK && result.outcome == GM_AUDIT_WRONG)
        status = proof_make(audit, check, gm_buf_view(&answer), &known, &result, out, err);
    gm_buf_fini(&answer);
    GM_TRY(status);
    out->checked.idle = result.idle;
    if (result.idle)
        return gm_error_set(err, GM_REFUSED, "most of the sampled multiplications are by zero");
    out->checked.outcome = gm_broker_checker_outcome(result.outcome);
    out->checked.tile_count = result.tile_count;
    (void)snprintf(out->text, sizeof out->text, "%s", result.text);
    return GM_OK;
}

static enum gm_status check_do(struct gm_broker_check_thread *thread,
                               const struct gm_broker_check *check, struct gm_broker_finding *out,
                               struct gm_error *err)
{
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct gm_task task;
    if (check->side_count > 0)
        return gm_broker_checker_segment(thread, check, out, err);
    GM_TRY(program_find(thread, check, err));
    GM_TRY(gm_attestation_open(&attestation, check->attestation, err));
    GM_TRY(gm_challenge_token_open(&challenge, check->challenge, err));
    GM_TRY(gm_task_decode(check->task, &task, err));
    const struct gm_audit_case audit = {
        .program = thread->program,
        .task = &task,
        .attestation = &attestation,
        .attestation_token = check->attestation,
        .challenge = &challenge,
        .challenge_token = check->challenge,
        .lease_token = check->lease_token,
    };
    enum gm_status status = case_check(thread, check, &audit, out, err);
    gm_task_fini(&task);
    return status;
}

static void check_run(struct gm_broker_check_thread *thread, const struct gm_broker_check *check)
{
    struct gm_error err = {.text = ""};
    struct gm_broker_finding *finding = gm_mem_new(1, sizeof *finding);
    if (finding == NULL) /* asked for again when the broker is loaded anew */
        return;
    gm_buf_init(&finding->proof, GM_FRAUD_BYTES_MAX);
    memcpy(finding->checked.lease, check->lease, GM_ID_BYTES);
    finding->checked.text = finding->text;
    if (check_do(thread, check, finding, &err) != GM_OK) {
        finding->checked.outcome = GM_BROKER_OUTCOME_FAILED;
        (void)snprintf(finding->text, sizeof finding->text, "%.400s", err.text);
    }
    thread->pool->found(thread->pool->ctx, finding);
}

/* ---- the queue ---- */

void gm_broker_checker_init(struct gm_broker_checker *checker)
{
    memset(checker, 0, sizeof *checker);
    checker->last = &checker->first;
    (void)pthread_mutex_init(&checker->lock, NULL);
    (void)pthread_cond_init(&checker->filled, NULL);
}

static void *checker_run(void *context)
{
    struct gm_broker_check_thread *thread = context;
    struct gm_broker_checker *checker = thread->pool;
    for (;;) {
        (void)pthread_mutex_lock(&checker->lock);
        while (checker->first == NULL && !checker->closed)
            (void)pthread_cond_wait(&checker->filled, &checker->lock);
        struct gm_broker_audit_job *job = checker->closed ? NULL : checker->first;
        if (job != NULL)
            checker->first = job->next;
        if (checker->first == NULL)
            checker->last = &checker->first;
        (void)pthread_mutex_unlock(&checker->lock);
        if (job == NULL)
            return NULL;
        check_run(thread, &job->check);
        gm_mem_free(job);
    }
}

/* A check holds its evidence in memory. */
static size_t threads_fitting(void)
{
    const uint64_t cpus = gm_machine_cpu_count(), memory_bytes = gm_machine_memory_bytes();
    return gm_u64_max(1, gm_u64_min(cpus, memory_bytes / 2 / GM_SEGMENT_EVIDENCE_MAX));
}

enum gm_status gm_broker_checker_start(struct gm_broker_checker *checker, size_t threads_max,
                                       struct gm_error *err)
{
    const size_t count = gm_u64_min(threads_fitting(), threads_max);
    checker->threads = gm_mem_new(count, sizeof *checker->threads);
    for (; checker->threads != NULL && checker->thread_count < count; checker->thread_count++) {
        struct gm_broker_check_thread *thread = &checker->threads[checker->thread_count];
        thread->pool = checker;
        if (pthread_create(&thread->id, NULL, checker_run, thread) != 0)
            break;
    }
    return checker->thread_count > 0
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "cannot start a thread for audits");
}

static void bytes_move(uint8_t **to, struct gm_bytes *bytes)
{
    if (bytes->size_bytes != 0)
        memcpy(*to, bytes->data, bytes->size_bytes);
    bytes->data = *to;
    *to += bytes->size_bytes;
}

enum gm_status gm_broker_checker_put(struct gm_broker_checker *checker,
                                     const struct gm_broker_check *check)
{
    size_t size = check->task.size_bytes + check->lease_token.size_bytes +
                  check->attestation.size_bytes + check->challenge.size_bytes +
                  check->answer.size_bytes;
    for (uint32_t i = 0; i < check->side_count; i++)
        size += check->sides[i].commit.size_bytes + check->sides[i].query.size_bytes;
    struct gm_broker_audit_job *job = gm_mem_new(1, sizeof *job + size);
    if (job == NULL)
        return GM_NO_MEMORY;
    uint8_t *at = job->bytes;
    job->check = *check;
    bytes_move(&at, &job->check.task);
    bytes_move(&at, &job->check.lease_token);
    bytes_move(&at, &job->check.attestation);
    bytes_move(&at, &job->check.challenge);
    bytes_move(&at, &job->check.answer);
    for (uint32_t i = 0; i < check->side_count; i++) {
        bytes_move(&at, &job->check.sides[i].commit);
        bytes_move(&at, &job->check.sides[i].query);
    }
    (void)pthread_mutex_lock(&checker->lock);
    *checker->last = job;
    checker->last = &job->next;
    (void)pthread_cond_signal(&checker->filled);
    (void)pthread_mutex_unlock(&checker->lock);
    return GM_OK;
}

void gm_broker_checker_clear(struct gm_broker_checker *checker)
{
    (void)pthread_mutex_lock(&checker->lock);
    struct gm_broker_audit_job *job = checker->first;
    checker->first = NULL;
    checker->last = &checker->first;
    (void)pthread_mutex_unlock(&checker->lock);
    while (job != NULL) {
        struct gm_broker_audit_job *next = job->next;
        gm_mem_free(job);
        job = next;
    }
}

void gm_broker_checker_fini(struct gm_broker_checker *checker)
{
    (void)pthread_mutex_lock(&checker->lock);
    checker->closed = true;
    (void)pthread_cond_broadcast(&checker->filled);
    (void)pthread_mutex_unlock(&checker->lock);
    for (size_t i = 0; i < checker->thread_count; i++) {
        struct gm_broker_check_thread *thread = &checker->threads[i];
        (void)pthread_join(thread->id, NULL);
        gm_program_free(thread->program);
        gm_broker_checker_job_drop(thread);
    }
    gm_mem_free(checker->threads);
    gm_broker_checker_clear(checker);
    (void)pthread_cond_destroy(&checker->filled);
    (void)pthread_mutex_destroy(&checker->lock);
}
