/* Runs the real code of `train`, or of a worker's segments, on the counting driver, for a base
   model of which only config.json exists. It prints JSON lines: the memory plan, and then the cost
   of each event.

     cuda_host_steps JOB STORE train|segments EVENTS FREE_MIB LATER_FREE_MIB NODE_BYTES
                     CARDS GRADIENT_MS REDUCTION_MS UPDATE_MS BUS_BYTES_PER_S

   EVENTS has a letter for each event: s is a step, e an evaluation in `train`, and a an audit's
   rerun of a segment's last step. The free memory changes to LATER_FREE_MIB once the device is
   open. The last four numbers give the work a duration, and may be 0. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "backends/registry.h"
#include "counting.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/trainer/local/local_executor.h"
#include "training/trainer/local/local_rollouts.h"
#include "verification/rules/fit.h"
#include "verification/segment/engine/engine.h"

static struct gm_error err;

static void must(enum gm_status status)
{
    if (status == GM_OK)
        return;
    (void)fprintf(stderr, "%s\n", err.text);
    exit(1);
}

static double cpu_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static struct gm_placement cards;
static double gradient_s, reduction_s, update_s;
static uint32_t state_count;

static struct event {
    _Atomic uint64_t plans, loaded_bytes;
    uint64_t begin_ns;
    double begin_ms;
    /* time spent copying the training state to the host, which overlaps with the GPU's work */
    double copy_ms;
} event;

/* Returns and resets the call counts of all GPUs since the last event. `least` gets the kernel
   count of the least busy GPU. */
static struct counting_calls call_counts_read_and_reset(uint64_t *least)
{
    struct counting_calls sum = {0};
    *least = UINT64_MAX;
    for (int i = 0; i < (int)cards.count; i++) {
        struct counting_calls *calls = &counting_card(i)->calls;
        sum.allocations += calls->allocations;
        sum.launched += calls->launched;
        sum.captured += calls->captured;
        sum.replayed += calls->replayed;
        sum.copied_bytes += calls->copied_bytes;
        sum.waits += calls->waits;
        *least = gm_u64_min(*least, calls->launched + calls->replayed);
        *calls = (struct counting_calls){0};
    }
    return sum;
}

/* Prints an event's costs as JSON. "ms" is the main thread's CPU time, and the memory is that of
   the first GPU. */
static void event_print(char letter)
{
    const struct counting_card *card = counting_card(0);
    uint64_t least;
    const struct counting_calls calls = call_counts_read_and_reset(&least);
    printf("{\"event\": \"%c\", \"ms\": %.1f, \"copy_ms\": %.1f, \"plans\": %" PRIu64
           ", \"loaded_bytes\": %" PRIu64 ", \"allocations\": %" PRIu64 ", \"launched\": %" PRIu64
           ", \"captured\": %" PRIu64 ", \"replayed\": %" PRIu64 ", \"bytes\": %" PRIu64
           ", \"graph_bytes\": %" PRIu64 ", \"least_kernels\": %" PRIu64
           ", \"copied_bytes\": %" PRIu64 ", \"waits\": %" PRIu64 ", \"wall_ms\": %.1f}\n",
           letter, cpu_ms() - event.begin_ms - event.copy_ms, event.copy_ms, event.plans,
           event.loaded_bytes, calls.allocations, calls.launched, calls.captured, calls.replayed,
           card->asked_bytes, card->graph_bytes, least, calls.copied_bytes, calls.waits,
           (double)(gm_clock_monotonic_ns() - event.begin_ns) / 1e6);
    event = (struct event){.begin_ms = cpu_ms(), .begin_ns = gm_clock_monotonic_ns()};
}

/* The shard scheduler's clock. It stands still if gradients take no time, so that every GPU gets a
   shard. */
static uint64_t scheduler_ns(void)
{
    return gradient_s > 0 ? gm_clock_monotonic_ns() : 1;
}

/* ---- wrappers (ld --wrap) that stand in for the tensors' contents ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define WRAP(name)                                                                                 \
    typeof(name) __real_##name, __wrap_##name;                                                     \
    enum gm_status __wrap_##name

static thread_local struct gm_hash running_task;
static thread_local uint64_t root_count;

WRAP(gm_plan_nearest)
(const struct gm_program *program, enum gm_trace trace, struct gm_plan_limits limits,
 struct gm_plan **out, struct gm_error *error)
{
    event.plans++;
    return __real_gm_plan_nearest(program, trace, limits, out, error);
}

WRAP(gm_task_source_tensor)
(const struct gm_task_source *source, const struct gm_hash *root, const struct gm_tensor_desc *desc,
 const struct gm_tensor_sink *sink, struct gm_error *error)
{
    (void)source, (void)root, (void)sink, (void)error;
    event.loaded_bytes += gm_tensor_size_bytes(desc);
    return GM_OK;
}

WRAP(gm_executor_run)
(struct gm_executor *executor, const struct gm_task *task, struct gm_task_result *out,
 struct gm_error *error)
{
    GM_TRY(gm_task_hash(task, &running_task));
    return __real_gm_executor_run(executor, task, out, error);
}

WRAP(gm_exec_run)
(struct gm_exec *exec, const struct gm_exec_args *args, struct gm_buffer *const *inputs,
 struct gm_buffer *const *outputs, uint32_t *bad_output, struct gm_error *error)
{
    root_count = gm_exec_state(exec).plan->record_count;
    const struct gm_program *program = gm_exec_state(exec).plan->program;
    counting_current()->launch_s = program->output_count > state_count ? update_s : reduction_s;
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (program->inputs[i].frozen)
            counting_current()->launch_s = gradient_s;
    }
    return __real_gm_exec_run(exec, args, inputs, outputs, bad_output, error);
}

/* Makes up Merkle roots from the task's hash. They all differ, and a task that runs again gets the
   same ones. */
static enum gm_status fake_merkle_roots_make(struct gm_prepared *prepared, struct gm_hash *out,
                                             struct gm_error *error)
{
    (void)prepared, (void)error;
    for (uint64_t i = 0; i < root_count; i++) {
        out[i] = running_task;
        gm_store_u64(out[i].bytes, gm_load_u64(running_task.bytes) + i);
    }
    return GM_OK;
}

/* Stores a tensor's root at the start of its host copy, from where the wrapper of gm_executor_put
   reads it back. */
WRAP(gm_executor_get)
(struct gm_executor *executor, const struct gm_hash *root, const struct gm_tensor_desc *desc,
 void *out, struct gm_error *error)
{
    const double begin_ms = cpu_ms();
    GM_TRY(__real_gm_executor_get(executor, root, desc, out, error));
    if (gm_tensor_size_bytes(desc) >= sizeof *root) {
        memcpy(out, root, sizeof *root);
        event.copy_ms += cpu_ms() - begin_ms;
    }
    return GM_OK;
}

WRAP(gm_executor_put)
(struct gm_executor *executor, const struct gm_tensor *tensor, struct gm_hash *root,
 struct gm_error *error)
{
    memcpy(root, tensor->data, sizeof *root);
    GM_TRY(gm_executor_adopt(executor, root, &tensor->desc, tensor->data, error));
    gm_executor_release(executor, root, &tensor->desc);
    return GM_OK;
}

typeof(memset) __real_memset, __wrap_memset;

/* Skips the backend's clearing of fresh pinned memory, since gigabytes of it cost nothing while
   their pages stay untouched. */
void *__wrap_memset(void *target, int byte, size_t size_bytes)
{
    if (size_bytes < 1 << 20 || byte != 0 || target != counting_current()->untouched)
        return __real_memset(target, byte, size_bytes);
    counting_current()->untouched = NULL;
    return target;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- the job ---- */

static void plan_print(const struct gm_local_memory *memory, bool broker_fits)
{
    printf("{\"fits\": %d, \"broker_fits\": %d, \"steady\": %d, \"limit_bytes\": %" PRIu64
           ", \"peak_bytes\": %" PRIu64 ", \"host_bytes\": %" PRIu64
           ", \"recomputed\": %.3f, \"cache_rows\": %u}\n",
           memory->fits, broker_fits, memory->steady, memory->limit_bytes, memory->peak_bytes,
           memory->host_bytes, (double)memory->recompute_flops / (double)memory->step_flops,
           memory->decoding.cache_rows);
}

static void grpo_step(struct gm_local *local)
{
    struct gm_rollouts rollouts;
    must(gm_local_rollouts_sample(local, (struct gm_rollout_batch){local->step, 0}, &rollouts,
                                  &err));
    event_print('d');
    for (uint32_t i = 0; i < rollouts.count; i++)
        rollouts.list[i].reward = (float)(i % 2);
    must(gm_local_rollouts_step(local, &rollouts, &err));
    gm_local_rollouts_fini(&rollouts);
}

static void train(const struct gm_composed *job, struct gm_device *device, const char *events)
{
    struct gm_local *local;
    must(gm_local_new(job, device, &local, &err));
    if (cards.count > 1)
        must(gm_placement_choose(&cards, job, &err));
    must(gm_local_spread(local, &cards, scheduler_ns, &err));
    plan_print(&local->memory, false);
    must(gm_local_start(local, &err));
    for (; *events != '\0'; event_print(*events++)) {
        if (job->prompts != NULL)
            grpo_step(local);
        else
            must(*events == 'e' ? gm_local_evaluate(local, &err) : gm_local_step(local, &err));
    }
    gm_local_free(local);
}

static bool broker_fits(const struct gm_memory_request *request)
{
    struct gm_job_sizes sizes;
    must(gm_job_sizes_make(request->recipe, request->programs, &sizes, &err));
    must(gm_job_sizes_lower(request->recipe, request->programs, &sizes, &err));
    return gm_fit_offer_can_run_segment(
        &sizes, &(struct gm_fit_offer){.memory_bytes = request->limit_bytes,
                                       .host_bytes = request->host_bytes,
                                       .segment_bytes = request->host_bytes});
}

/* Imitates an audit, since a real one would find the made-up results wrong. This query gives the
   device the same work: it runs the step again from a copy of an earlier state, and one gradient
   once more to read a value. */
static void audit_imitate(struct gm_engine *engine, const struct gm_held_step *step,
                          const struct gm_program *gradient)
{
    struct gm_query query = {.step = gm_held_step_number(step), .kind = GM_QUERY_CHUNKS};
    struct gm_buf evidence;
    bool faulty;
    while ((gradient->nodes[query.place.node].commit & 1) == 0)
        query.place.node++;
    gm_buf_init(&evidence, SIZE_MAX);
    must(gm_engine_evidence(engine, step, &query, &evidence, &faulty, &err));
    gm_buf_fini(&evidence);
}

static struct gm_parallel_member members[COUNTING_CARDS_MAX];

static void group_open(const struct gm_composed *job, struct gm_engine_config *config)
{
    const struct gm_task_source source = gm_local_task_source(job);
    struct gm_parallel_member *list[COUNTING_CARDS_MAX];
    for (uint32_t i = 0; i < cards.count; i++) {
        list[i] = &members[i];
        members[i].memory = config->memory;
        must(gm_executor_new(cards.devices[i].device, &source, true, &members[i].executor, &err));
        gm_engine_executor_prepare(members[i].executor, config->memory, config->segment);
    }
    must(gm_data_parallel_new(scheduler_ns, &config->group, &err));
    gm_data_parallel_members_set(config->group, list, cards.count);
    config->executor = members[0].executor;
}

static void group_close(struct gm_data_parallel *group)
{
    gm_data_parallel_free(group);
    for (uint32_t i = 0; i < cards.count; i++) {
        struct gm_executor *executor = members[i].executor;
        gm_parallel_member_fini(&members[i]);
        gm_executor_free(executor);
    }
}

static void segment_run(const struct gm_composed *job, struct gm_device *device, const char *events)
{
    static struct gm_hash state[GM_RECIPE_TENSORS_MAX];
    static const struct gm_key key;
    struct gm_memory_request request =
        gm_memory_request_make(&job->recipe, &job->programs, device, GM_MEMORY_SEGMENTS);
    request.device_count = cards.count;
    const struct gm_segment segment = {.count = (uint32_t)strlen(events),
                                       .audit_ppm = 50000,
                                       .state_count = job->recipe.state_count,
                                       .state = state};
    struct gm_local_memory memory;
    struct gm_engine_config config = {.recipe = &job->recipe,
                                      .programs = &job->programs,
                                      .memory = &memory,
                                      .segment = &segment,
                                      .key = &key,
                                      .software = "gradmill",
                                      .version = "1",
                                      .copy_every = 8};
    struct gm_engine *engine;
    struct gm_held_step *last = NULL;
    for (uint32_t i = 0; i < segment.state_count; i++)
        state[i] = gm_blake3((uint32_t[]){i, 0, 0}, 3 * sizeof i);
    must(gm_job_memory_plan(&request, &memory, &err));
    plan_print(&memory, broker_fits(&request));
    group_open(job, &config);
    must(gm_engine_new(&config, NULL, &engine, &err));
    for (; *events != '\0'; event_print(*events++)) {
        if (*events == 'a') {
            audit_imitate(engine, last, job->programs.gradient);
            continue;
        }
        gm_held_step_free(last);
        must(gm_engine_step(engine, &last, &err));
    }
    gm_held_step_free(last);
    gm_engine_free(engine);
    group_close(config.group);
}

static void cards_open(char **argv)
{
    static struct gm_device_list list;
    static struct gm_device_ops ops;
    const struct gm_backend *cuda = gm_backend_find("cuda");
    const struct gm_device_options options = {.host_memory_bytes = UINT64_C(16) << 30};
    cards.count = (uint32_t)gm_u64_min(strtoull(argv[8], NULL, 10), COUNTING_CARDS_MAX);
    for (int i = 0; i < (int)cards.count; i++)
        *counting_card(i) =
            (struct counting_card){.memory_bytes = strtoull(argv[5], NULL, 10) << 20,
                                   .node_bytes = strtoull(argv[7], NULL, 10),
                                   .bus_bytes_per_s = strtod(argv[12], NULL)};
    must(cuda->probe(&list, &err));
    for (int i = 0; i < (int)cards.count; i++) {
        struct gm_device **device = &cards.devices[i].device;
        must(cuda->open(&list.devices[i], &options, device, &err));
        counting_card(i)->memory_bytes = strtoull(argv[6], NULL, 10) << 20;
        ops = *(*device)->ops;
        ops.roots = fake_merkle_roots_make;
        (*device)->ops = &ops;
    }
}

int main(int argc, char **argv)
{
    struct gm_blob_store *store;
    struct gm_composed job;
    uint64_t used_bytes = 0;
    if (argc != 13)
        return 2;
    cards_open(argv);
    gradient_s = strtod(argv[9], NULL) / 1000;
    reduction_s = strtod(argv[10], NULL) / 1000;
    update_s = strtod(argv[11], NULL) / 1000;
    must(gm_blob_store_open(argv[2], 0, &store, &err));
    must(gm_compose_source(&(struct gm_job_source){.path = argv[1], .has_rewards = true},
                           GM_COMPOSE_OUTLINE, store, &job, &err));
    state_count = job.recipe.state_count;
    (strcmp(argv[3], "train") == 0 ? train : segment_run)(&job, cards.devices[0].device, argv[4]);
    for (int i = 0; i < (int)cards.count; i++) {
        cards.devices[i].device->ops->close(cards.devices[i].device);
        used_bytes += counting_card(i)->used_bytes;
    }
    return used_bytes != 0;
}
