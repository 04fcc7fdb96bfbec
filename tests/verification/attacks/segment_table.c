/* `segment_table [AUDITS]` measures how often the audit of a segment's step detects a cheat in it,
   on small models with the real engine and checker. It also measures the engine's overhead per
   step. */
#include <math.h>
#include <time.h>

#include "../segment/kit.h"
#include "training/trainer/step.h"

enum { STEP = 3 };

/* Returns whether an audit detects the cheat. Only tasks of the kind `only` are audited, so that
   each kind gets its own rate even if the worker cheats on all tasks. */
static bool audit_detects_lie(struct kit_worker *worker, uint32_t seed, enum gm_task_kind only)
{
    struct kit_query q;
    struct gm_query *query = &q.asked.query;
    uint32_t kept = 0;
    kit_audit_init(&q, worker, STEP, seed);
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        if (gm_segment_task(worker->job->recipe, STEP, query->challenges[i].task).kind == only)
            query->challenges[kept++] = query->challenges[i];
    }
    query->challenge_count = kept;
    MUST(kit_evidence_make(&q));
    MUST(kit_evidence_check(&q, gm_buf_view(&q.evidence)));
    kit_query_fini(&q);
    return q.result.outcome == GM_AUDIT_WRONG;
}

static void rate_print(struct kit_job *job, enum gm_lie lie, enum gm_task_kind kind,
                       uint32_t audits)
{
    struct kit_worker worker;
    uint32_t found = 0;
    kit_worker_open(&worker, job, 1, lie);
    kit_segment_run(&worker, STEP - (lie == GM_LIE_GRADIENT), 1 + (lie == GM_LIE_GRADIENT));
    for (uint32_t seed = 0; seed < audits; seed++)
        found += audit_detects_lie(&worker, seed, kind);
    (void)printf("  %-10s %-10s %.3f\n", gm_task_kind_name(kind), gm_lie_name(lie),
                 (double)found / audits);
    (void)fflush(stdout);
    kit_worker_close(&worker);
}

/* Prints how often audits notice trivial work after a layer's weights have been zeroed, which saves
   that layer's work in all later steps. */
static void idle_detection_print(struct kit_job *job, uint32_t layers, uint32_t audits)
{
    const struct gm_program *update = job->composed.programs.update;
    struct kit_worker worker;
    uint32_t idle = 0;
    char name[32];
    (void)snprintf(name, sizeof name, "h.%u.", layers - 1);
    for (uint32_t i = 0; i < job->recipe->state_count; i++) {
        if (strstr(update->outputs[i].name, name) != NULL)
            kit_state_tensor_fill(job, STEP, i, 0);
    }
    kit_worker_open(&worker, job, 1, GM_LIE_NONE);
    kit_segment_run(&worker, STEP, 2);
    for (uint32_t seed = 0; seed < audits; seed++)
        idle += kit_audit(&worker, STEP + 1, seed).idle;
    (void)printf("  %u layers of zeros: idle %.3f\n", layers, (double)idle / audits);
    kit_worker_close(&worker);
}

static double cpu_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static enum gm_status shard_run(void *ctx, uint32_t shard, struct gm_task_result *out,
                                struct gm_error *err)
{
    const struct gm_step *step = ctx;
    return gm_step_task(step, (struct gm_task_id){GM_TASK_GRADIENT, step->number, 0, shard},
                        step->state, step->recipe->param_count, out, err);
}

/* Runs and hashes the next step's tasks without the segment engine, as a baseline. */
static void tasks_run(struct kit_worker *worker, uint32_t number)
{
    struct gm_step step = {.recipe = worker->job->recipe,
                           .programs = &worker->job->composed.programs,
                           .executor = worker->executor,
                           .number = number,
                           .state = gm_engine_state_roots(worker->engine)};
    struct gm_step_results reduced;
    struct gm_task_result update;
    MUST(gm_step_reduce(&step, shard_run, &step, &reduced, &kit_err));
    MUST(gm_step_update(&step, &reduced, &update, &kit_err));
    gm_step_results_drop(&reduced, step.executor);
    gm_task_result_drop(step.executor, &update);
}

/* Prints the segment engine's overhead. It takes the lowest CPU time of many tries, which is the
   one least disturbed by other programs. */
static void overhead_print(struct kit_shape shape)
{
    struct kit_job job;
    struct kit_worker worker;
    double least[2] = {INFINITY, INFINITY};
    kit_job_open(&job, shape);
    kit_worker_open(&worker, &job, 1, GM_LIE_NONE);
    for (uint32_t i = 0; i < 30 * KIT_STEPS; i++) {
        if (i % KIT_STEPS == 0)
            kit_segment_begin(&worker, (struct gm_segment){.count = KIT_STEPS, .audit_ppm = 1},
                              NULL);
        const double start = cpu_ms();
        tasks_run(&worker, i % KIT_STEPS);
        const double middle = cpu_ms();
        MUST(kit_step(&worker));
        gm_held_step_free(worker.held[i % KIT_STEPS]);
        worker.held[i % KIT_STEPS] = NULL;
        least[1] = fmin(least[1], cpu_ms() - middle);
        least[0] = fmin(least[0], middle - start);
    }
    (void)printf("shards %d, state %llu KiB: tasks %.2f ms, engine %.2f ms\n", shape.shards,
                 (unsigned long long)gm_composed_state_bytes(&job.composed) >> 10, least[0],
                 least[1]);
    kit_worker_close(&worker);
    kit_job_close(&job);
}

int main(int argc, char **argv)
{
    static const enum gm_lie lies[] = {GM_LIE_RANDOM, GM_LIE_TRUNCATED, GM_LIE_ELEMENT};
    const uint32_t audits = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 20;
    overhead_print((struct kit_shape){.shards = 1, .width = 64, .layers = 2, .seq = 128});
    overhead_print((struct kit_shape){.shards = 4, .width = 64, .layers = 2, .seq = 32});
    for (int adapter = 0; audits > 0 && adapter < 2; adapter++) {
        struct kit_job job;
        kit_job_open(&job,
                     (struct kit_shape){
                         .shards = 4, .adapter = adapter, .width = 64, .layers = 4, .seq = 32});
        (void)printf("%s\n", adapter ? "an adapter on a Llama" : "GPT-2");
        for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
            rate_print(&job, lies[i], GM_TASK_GRADIENT, audits);
            rate_print(&job, lies[i], GM_TASK_UPDATE, audits);
        }
        rate_print(&job, GM_LIE_GRADIENT, GM_TASK_GRADIENT, audits);
        for (uint32_t layers = 1; !adapter && layers <= 4; layers++)
            idle_detection_print(&job, layers, audits);
        kit_job_close(&job);
    }
    return 0;
}
