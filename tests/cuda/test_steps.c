/* Training on a CUDA device: once it runs, every task is the replay of a graph, and no memory is
   taken or given back. */
#include "gm_test.h"

#include "bench_job.h"
#include "kit.h"
#include "train/local/local_job.h"

Test(cuda_steps, training_becomes_the_replay_of_graphs)
{
    enum { SHARDS = 9, RECORDED = 7, STEPS = 9, TASKS = SHARDS + 2 };
    struct bench_job job;
    struct gm_local *local;
    struct gm_error err = {.status = GM_OK};
    bench_job_open(&job, SHARDS);
    struct gm_device *device = cuda_open(NULL);
    cr_assert_eq(gm_local_new(&job.composed, device, &local, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_local_start(local, &err), GM_OK, "%s", err.text);
    for (int step = 0; step < STEPS; step++) {
        uint64_t captures = cuda_counter("captures");
        uint64_t graphs = cuda_counter("graphs");
        uint64_t allocations = cuda_counter("allocations");
        cr_assert_eq(gm_local_step(local, &err), GM_OK, "%s", err.text);
        if (step < RECORDED)
            continue;
        cr_assert_eq(cuda_counter("graphs"), graphs + TASKS, "step %d", step);
        cr_assert_eq(cuda_counter("captures"), captures, "step %d", step);
        cr_assert_eq(cuda_counter("allocations"), allocations, "step %d", step);
    }
    gm_local_free(local);
    device->ops->close(device);
    bench_job_close(&job);
}
