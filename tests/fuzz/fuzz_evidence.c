/* Fuzzes the evidence with which workers answer an audit of a segment. The first byte chooses the
   audit query, and whether the rest is the whole evidence or patches to the honest one. Only the
   honest evidence may pass, nobody may be accused of fraud, and bad evidence must never make the
   check itself return an error. The same bytes are also decoded as a segment and as a query. */
#include <assert.h>
#include <stdint.h>

#include "../verification/segment/kit.h"
#include "zero_case.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

enum { QUERIES = 3 };

static struct kit_job job;
static struct kit_worker worker;
static struct kit_query queries[QUERIES];

static void queries_close(void)
{
    for (int i = 0; i < QUERIES; i++)
        kit_query_fini(&queries[i]);
    kit_worker_close(&worker);
    kit_job_close(&job);
}

static void queries_open(void)
{
    kit_job_open(
        &job, (struct kit_shape){.shards = 1, .eval_every = 1, .width = 8, .layers = 1, .seq = 4});
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    kit_segment_run(&worker, 0, 1);
    kit_audit_init(&queries[0], &worker, 0, 1);
    kit_query_init(&queries[1], &worker, 0, GM_QUERY_TRACE);
    kit_query_init(&queries[2], &worker, 0, GM_QUERY_CHUNKS);
    struct gm_query_place *place = &queries[2].asked.query.place;
    for (place->task = 1; job.composed.programs.gradient->nodes[place->node].op != GM_OP_MATMUL;)
        place->node++;
    for (int i = 0; i < QUERIES; i++)
        MUST(kit_evidence_make(&queries[i]));
    (void)atexit(queries_close);
}

static void evidence_check(struct kit_query *q, struct gm_bytes evidence)
{
    const struct gm_evidence_case cases[2] = {q->asked, q->asked};
    const struct gm_bytes sides[2] = {gm_buf_view(&q->evidence), evidence};
    const bool honest = gm_bytes_equal(sides[0], sides[1]);
    struct gm_evidence_difference difference;
    if (q->asked.query.kind == GM_QUERY_AUDIT) {
        MUST(kit_evidence_check(q, evidence));
        assert(q->result.outcome == (honest ? GM_AUDIT_RIGHT : GM_AUDIT_UNANSWERED));
        return;
    }
    MUST(gm_evidence_compare(cases, sides, &difference, &kit_err));
    assert(difference.valid[0] && difference.valid[1] == honest && !difference.found);
}

static void segment_and_query_decode(struct gm_bytes bytes)
{
    struct gm_bytes rest = bytes;
    struct gm_segment segment;
    struct gm_query query;
    struct gm_buf again;
    gm_buf_init(&again, bytes.size_bytes);
    if (gm_segment_decode(bytes, &segment, NULL) == GM_OK) {
        gm_segment_encode(&segment, &again);
        assert(gm_bytes_equal(gm_buf_view(&again), bytes));
    } else if (gm_query_decode_next(&rest, &query, NULL) == GM_OK) {
        gm_query_encode(&query, &again);
        assert(gm_bytes_equal(gm_buf_view(&again),
                              (struct gm_bytes){bytes.data, bytes.size_bytes - rest.size_bytes}));
        const enum gm_status status =
            gm_query_check(&query, job.recipe, &job.composed.programs, NULL);
        assert(status == GM_OK || status == GM_INVALID);
    }
    gm_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (job.store == NULL)
        queries_open();
    if (size_bytes == 0)
        return 0;
    struct kit_query *q = &queries[data[0] / 2 % QUERIES];
    const struct gm_bytes rest = {data + 1, size_bytes - 1};
    if (data[0] % 2 == 0) {
        segment_and_query_decode(rest);
        evidence_check(q, rest);
        return 0;
    }
    struct gm_buf evidence;
    zero_case_patch(&evidence, gm_buf_view(&q->evidence), rest.data, rest.size_bytes);
    evidence_check(q, gm_buf_view(&evidence));
    gm_buf_fini(&evidence);
    return 0;
}
