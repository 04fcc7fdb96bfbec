/* Tests the broker's checker thread with audit evidence from real workers. */
#include <semaphore.h>

#include "gm_test.h"
#include "kit.h"
#include "roles/broker/server/checker.h"

static struct kit_job job;
static struct gm_broker_checker checker;
static struct gm_broker_finding *finding;
static sem_t done;

static void finding_receive(void *ctx, struct gm_broker_finding *result)
{
    (void)ctx;
    finding = result;
    (void)sem_post(&done);
}

/* Has the checker thread verify the queries' evidence, and waits for the result. The encodings are
   freed before it finishes, so it must have copied them. */
static const struct gm_broker_checked *checker_run(struct kit_query *queries, uint32_t count,
                                                   const struct gm_hash *recipe)
{
    struct gm_broker_check asked = {.recipe = *recipe, .side_count = count};
    struct gm_buf bytes[4] = {{0}};
    for (uint32_t i = 0; i < count; i++) {
        struct kit_query *q = &queries[i];
        struct gm_buf *commit = &bytes[i], *query = &bytes[2 + i];
        q->asked.query.number = 5 + i;
        MUST(kit_evidence_make(q));
        gm_buf_init(commit, 1 << 16);
        gm_buf_init(query, 1 << 16);
        gm_step_commit_encode(&q->asked.commit, commit);
        gm_query_encode(&q->asked.query, query);
        asked.sides[i] = (struct gm_broker_side){
            q->asked.worker, q->asked.before, gm_buf_view(commit), gm_buf_view(query), {{0}}};
        MUST(gm_blob_store_put(job.store, gm_buf_view(&q->evidence), &asked.sides[i].evidence,
                               &kit_err));
        kit_query_fini(q);
    }
    gm_broker_finding_free(finding);
    MUST(gm_broker_checker_put(&checker, &asked));
    for (int i = 0; i < 4; i++)
        gm_buf_fini(&bytes[i]);
    cr_assert_eq(sem_wait(&done), 0);
    cr_assert_eq(finding->checked.query, 5);
    return &finding->checked;
}

Test(segment_checker, checks_one_side_and_compares_two)
{
    const struct gm_hash unknown = {{1}}, *recipe = &job.composed.recipe_name;
    struct kit_worker workers[2];
    struct kit_query queries[2];
    struct gm_fraud_report report;
    kit_job_open(&job, (struct kit_shape){.shards = 2, .adapter = true});
    cr_assert_eq(sem_init(&done, 0, 0), 0);
    gm_broker_checker_init(&checker);
    checker.blobs = job.store;
    checker.found = finding_receive;
    MUST(gm_broker_checker_start(&checker, 4, &kit_err));
    for (uint8_t i = 0; i < 2; i++) {
        kit_worker_open(&workers[i], &job, 1 + i, i == 0 ? GM_LIE_NONE : GM_LIE_UPDATE);
        kit_segment_run(&workers[i], 0, 2);
    }
    kit_audit_init(queries, &workers[0], 1, 1);
    const struct gm_broker_checked *checked = checker_run(queries, 1, recipe);
    cr_assert(checked->outcome == GM_BROKER_OUTCOME_RIGHT && checked->tile_count > 0 &&
              !checked->idle);
    kit_audit_init(queries, &workers[0], 1, 1);
    cr_assert_eq(checker_run(queries, 1, &unknown)->outcome, GM_BROKER_OUTCOME_FAILED);
    kit_audit_init(queries, &workers[0], 1, 1);
    queries[0].asked.commit.loss ^= 1;
    cr_assert_eq(checker_run(queries, 1, recipe)->outcome, GM_BROKER_OUTCOME_UNANSWERED);
    kit_audit_init(queries, &workers[1], 1, 1);
    checked = checker_run(queries, 1, recipe);
    cr_assert_eq(checked->outcome, GM_BROKER_OUTCOME_WRONG);
    MUST(gm_fraud_verify(checked->proof, &report, &kit_err));
    for (int i = 0; i < 2; i++)
        kit_query_init(&queries[i], &workers[i], 1, GM_QUERY_TRACE);
    checked = checker_run(queries, 2, recipe);
    cr_assert(checked->outcome == GM_BROKER_OUTCOME_RIGHT && checked->difference.found);
    cr_assert_eq(checked->difference.place.task, 2);
    gm_broker_checker_fini(&checker);
    gm_broker_finding_free(finding);
    for (int i = 0; i < 2; i++)
        kit_worker_close(&workers[i]);
    kit_job_close(&job);
}
