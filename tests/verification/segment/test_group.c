/* Checks that a group of devices commits the same results as one device, and is audited like
   one. */
#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"

enum { CARDS = 3 };

static struct kit_job job;
static struct kit_worker cards[CARDS], *const worker = cards;
static struct gm_parallel_member members[CARDS];

/* A frozen clock makes all devices seem equally fast, so shard i of the first round goes to device
   i. */
static uint64_t frozen_clock_ns(void)
{
    return 1;
}

static const char *kernel_name_stub(const struct gm_device *device, uint32_t index)
{
    (void)device, (void)index;
    return NULL;
}

static void group_resize(uint32_t count)
{
    gm_data_parallel_members_set(
        worker->group, (struct gm_parallel_member *[]){members, members + 1, members + 2}, count);
}

/* Begins a segment on a group of devices. With `overlaps`, they act like GPUs, which copy results
   during their next run. */
static void group_begin(enum gm_lie lie, bool overlaps)
{
    for (int i = 0; i < CARDS; i++)
        kit_worker_open(&cards[i], &job, 1, lie);
    MUST(gm_data_parallel_new(frozen_clock_ns, &worker->group, &kit_err));
    kit_segment_begin(worker, (struct gm_segment){.count = KIT_STEPS, .audit_ppm = GM_PPM}, NULL);
    worker->memory.spare_results = overlaps ? 2 : 0;
    for (int i = 0; i < CARDS; i++) {
        cards[i].device->kernel_at = overlaps ? kernel_name_stub : NULL;
        members[i] =
            (struct gm_parallel_member){.executor = cards[i].executor, .memory = &worker->memory};
        gm_engine_executor_prepare(cards[i].executor, &worker->memory, &worker->segment);
    }
    group_resize(CARDS);
}

/* Closes the group. Closing each worker also checks that it has leaked no tensor. */
static void group_end(void)
{
    gm_data_parallel_free(worker->group);
    for (int i = 0; i < CARDS; i++) {
        cr_assert_gt(members[i].shard_count, 0);
        gm_parallel_member_fini(&members[i]);
        kit_worker_close(&cards[i]);
    }
}

static struct gm_hash single_device_chain(uint32_t steps)
{
    kit_worker_open(worker, &job, 1, GM_LIE_NONE);
    kit_segment_begin(worker, (struct gm_segment){.count = KIT_STEPS, .audit_ppm = GM_PPM}, NULL);
    while (steps-- > 0)
        MUST(kit_step(worker));
    const struct gm_hash chain = gm_engine_segment_head(worker->engine)->chain;
    kit_worker_close(worker);
    return chain;
}

Test(group, the_chain_is_that_of_one_device_while_members_come_and_go)
{
    static const uint32_t counts[] = {3, 1, 2, 3};
    kit_job_open(&job, (struct kit_shape){.shards = 10, .eval_every = 2, .adapter = true});
    const struct gm_hash expected = single_device_chain(4);
    for (int overlaps = gm_trials_least(); overlaps < 2; overlaps++) {
        group_begin(GM_LIE_NONE, overlaps);
        for (uint32_t step = 0; step < 4; step++) {
            group_resize(counts[step]);
            MUST(kit_step(worker));
            if (step % 2 == 1) /* The audit runs on a different set of devices than the step did. */
                cr_assert_eq(kit_audit(worker, step - 1, step).outcome, GM_AUDIT_RIGHT);
        }
        cr_assert(gm_hash_equal(&gm_engine_segment_head(worker->engine)->chain, &expected));
        group_end();
    }
    kit_job_close(&job);
}

Test(group, a_step_that_loses_a_member_can_be_repeated_without_it)
{
    kit_job_open(&job, (struct kit_shape){.shards = 6});
    const struct gm_hash expected = single_device_chain(2);
    group_begin(GM_LIE_NONE, true);
    MUST(kit_step(worker));
    cards[2].device->stop = &cards[2].stop;
    atomic_store(&cards[2].stop, true);
    cr_assert_eq(kit_step(worker), GM_CANCELLED);
    for (int i = 0; i < CARDS; i++)
        cr_assert_eq(members[i].failure.status, i == 2 ? GM_CANCELLED : GM_OK);
    group_resize(2);
    MUST(kit_step(worker));
    cr_assert(gm_hash_equal(&gm_engine_segment_head(worker->engine)->chain, &expected));
    group_end();
    kit_job_close(&job);
}

static void shard_challenge(struct kit_query *q, uint32_t shard)
{
    kit_query_init(q, worker, 0, GM_QUERY_AUDIT);
    kit_challenge(q, shard,
                  (struct gm_challenge_token){.kind = GM_CHALLENGE_FULL_SET, .samples = 1});
}

Test(group, a_lie_on_the_second_device_gives_a_fraud_proof)
{
    kit_job_open(&job, (struct kit_shape){.shards = CARDS});
    group_begin(GM_LIE_SHARD, true);
    MUST(kit_step(worker));
    for (uint32_t shard = 0; shard < CARDS; shard++) {
        struct kit_query q;
        cr_assert_eq(members[shard].shard_count, 1);
        shard_challenge(&q, shard);
        MUST(kit_evidence_make(&q));
        MUST(kit_evidence_check(&q, gm_buf_view(&q.evidence)));
        cr_assert_eq(q.result.outcome, shard == 1 ? GM_AUDIT_WRONG : GM_AUDIT_RIGHT);
        kit_query_fini(&q);
    }
    group_end();
    kit_job_close(&job);
}

Test(group, an_honest_worker_finds_its_faulty_device_before_the_broker_does)
{
    struct kit_query q;
    kit_job_open(&job, (struct kit_shape){.shards = CARDS});
    group_begin(GM_LIE_NONE, false);
    gm_lie_set(cards[1].executor, GM_LIE_ELEMENT);
    MUST(kit_step(worker));
    shard_challenge(&q, 1);
    cr_assert_eq(kit_evidence_make(&q), GM_UNTRUSTED);
    cr_assert(q.faulty);
    kit_query_fini(&q);
    group_end();
    kit_job_close(&job);
}
