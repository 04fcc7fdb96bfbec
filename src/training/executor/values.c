/* What an auditor asks about the last run: committed values, from where the run left them, or from
   running it once more in the same memory. */
#include "foundations/base/mem.h"
#include "training/executor/state.h"

/* ---- what is there ---- */

const struct gm_program *gm_executor_last_program(const struct gm_executor *executor)
{
    return executor->last.program != NULL ? executor->last.program->program : NULL;
}

const struct gm_task *gm_executor_last_task(const struct gm_executor *executor)
{
    if (executor->told.inputs != NULL)
        return &executor->told;
    return executor->last.program != NULL ? &executor->last.task : NULL;
}

bool gm_executor_values_kept(const struct gm_executor *executor)
{
    const struct gm_run *run = &executor->last;
    return run->program != NULL && run->program->trace == GM_TRACE_KEPT &&
           run->task.iterations == 1;
}

/* Outputs are read from the cache: one that had been there before is not the buffer that was
   written. NULL: a second run has spoiled it. */
static struct gm_cached_tensor *result_find(const struct gm_run *run, uint32_t output)
{
    return gm_tensor_cache_find(&run->executor->tensors, &run->results[output].root,
                                &run->results[output].desc);
}

/* The first output that names the value; result_count if none does. */
static uint32_t output_of(const struct gm_run *run, gm_value value)
{
    uint32_t j = 0;
    while (j < run->result_count && run->program->program->outputs[j].value != value)
        j++;
    return j;
}

static bool is_left(const struct gm_run *run, uint64_t iteration, gm_value value)
{
    return iteration + 1 == run->task.iterations &&
           (run->program->trace == GM_TRACE_KEPT || output_of(run, value) < run->result_count);
}

static enum gm_status left_feed(const struct gm_run *run, const struct gm_tap *tap, gm_value value,
                                struct gm_error *err)
{
    const struct gm_program *program = run->program->program;
    const uint32_t output = output_of(run, value);
    const struct gm_tap_source source = {
        .iteration = run->task.iterations - 1,
        .value = value,
        .size_bytes = gm_tensor_size_bytes(&program->values[value]),
        .device = run->executor->device,
        .buffer = output < run->result_count ? result_find(run, output)->buffer : NULL,
        .prepared = gm_exec_state(run->exec).prepared,
        .at = value}; /* a plan that keeps values is of the program itself */
    return gm_tap_feed(tap, program, &source, err);
}

/* ---- running again ---- */

/* The second run, and the tap on it: for what is wanted and was not left by the first. */
struct rerun {
    struct gm_run *run;
    const struct gm_tap *tap;
    bool *borrowed; /* per output: its buffer is the cached result's */
};

static bool rerun_wants(void *ctx, uint64_t iteration, gm_value value)
{
    const struct rerun *rerun = ctx;
    return rerun->tap->wants(rerun->tap->ctx, iteration, value) &&
           !is_left(rerun->run, iteration, value);
}

static enum gm_status rerun_take(void *ctx, const struct gm_tap_piece *piece, struct gm_error *err)
{
    const struct rerun *rerun = ctx;
    return rerun->tap->take(rerun->tap->ctx, piece, err);
}

static bool is_among(const struct gm_buffer *buffer, struct gm_buffer *const *buffers,
                     uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (buffers[i] == buffer)
            return true;
    }
    return false;
}

/* The results are written over with the same bytes. But equal tensors share a buffer in the cache,
   so one that equals an input or another result needs its own again, as in the first run. */
static enum gm_status outputs_borrow(struct rerun *rerun, struct gm_error *err)
{
    struct gm_run *run = rerun->run;
    for (uint32_t j = 0; j < run->result_count; j++) {
        struct gm_buffer *buffer = result_find(run, j)->buffer;
        rerun->borrowed[j] = !is_among(buffer, run->inputs, run->task.input_count) &&
                             !is_among(buffer, run->outputs, j);
        if (rerun->borrowed[j])
            run->outputs[j] = buffer;
        else
            GM_TRY(gm_executor_buffer(run->executor, buffer->size_bytes, &run->outputs[j], err));
    }
    return GM_OK;
}

/* A result that may hold other bytes than its root names must not be uploaded or computed with. */
static void outputs_return(struct rerun *rerun, bool spoiled)
{
    struct gm_run *run = rerun->run;
    for (uint32_t j = 0; j < run->result_count; j++) {
        if (!rerun->borrowed[j])
            gm_tensor_cache_buffer_free(&run->executor->tensors, run->outputs[j]);
        else if (spoiled)
            gm_tensor_cache_spoil(&run->executor->tensors, result_find(run, j));
        run->outputs[j] = NULL;
    }
}

static enum gm_status trace_root(const struct gm_run *run, struct gm_hash *root,
                                 struct gm_error *err)
{
    uint64_t count;
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    return gm_trace_root(records, count, root, err);
}

/* GM_OK: the results are what they were. */
static enum gm_status outputs_rewrite(struct gm_run *run, struct gm_error *err)
{
    const struct gm_run_hooks *hooks = run->executor->hooks;
    const struct gm_exec_args args = {run->task.seed, run->task.step, run->task.iterations};
    struct gm_hash first;
    struct gm_hash second;
    GM_TRY(trace_root(run, &first, err));
    const enum gm_status status =
        gm_exec_run(run->exec, &args, run->inputs, run->outputs, NULL, err);
    if (status != GM_OK && status != GM_DIVERGED)
        return status;
    GM_TRY(trace_root(run, &second, err));
    if (!gm_hash_equal(&first, &second))
        return gm_error_set(err, GM_UNTRUSTED,
                            "this device gave a wrong result: two runs of one task differ");
    /* A drill changes the outputs as it did the first time. */
    struct gm_task_result result = {.outputs = run->results};
    return hooks != NULL ? hooks->after(run, &result, err) : GM_OK;
}

static enum gm_status rerun_tapped(struct rerun *rerun, struct gm_error *err)
{
    struct gm_run *run = rerun->run;
    const struct gm_tap tap = {rerun, rerun_wants, rerun_take};
    struct gm_tapping tapping;
    enum gm_status status = outputs_borrow(rerun, err);
    if (status != GM_OK) {
        outputs_return(rerun, false);
        return status;
    }
    gm_tapping_begin(&tapping, &tap, run->program->program, run->exec, run->executor->device);
    status = outputs_rewrite(run, err);
    gm_tapping_end(&tapping);
    run->spoiled = status != GM_OK;
    outputs_return(rerun, run->spoiled);
    if (status != GM_OK || tapping.status == GM_OK)
        return status;
    return gm_error_set(err, tapping.status, "%s", tapping.err.text);
}

/* ---- reading ---- */

static gm_value record_value(const struct gm_run *run, const struct gm_record *record)
{
    return run->program->program->nodes[record->op].output_first + (gm_value)record->output;
}

static enum gm_status rerun_if_needed(struct gm_run *run, const struct gm_tap *tap,
                                      struct gm_error *err)
{
    struct rerun rerun = {.run = run, .tap = tap};
    uint64_t count;
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    uint64_t i = 0;
    while (i < count && !rerun_wants(&rerun, records[i].iteration, record_value(run, &records[i])))
        i++;
    if (i == count)
        return GM_OK;
    rerun.borrowed = gm_mem_new(run->result_count, sizeof *rerun.borrowed);
    if (rerun.borrowed == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    const enum gm_status status = rerun_tapped(&rerun, err);
    gm_mem_free(rerun.borrowed);
    return status;
}

enum gm_status gm_executor_tap(struct gm_executor *executor, const struct gm_tap *tap,
                               struct gm_error *err)
{
    struct gm_run *run = &executor->last;
    if (run->program == NULL || run->spoiled)
        return gm_error_set(err, GM_STALE, "the task is no longer there to be asked about");
    GM_TRY(rerun_if_needed(run, tap, err));
    uint64_t count;
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    for (uint64_t i = 0; i < count; i++) {
        const gm_value value = record_value(run, &records[i]);
        if (tap->wants(tap->ctx, records[i].iteration, value) &&
            is_left(run, records[i].iteration, value))
            GM_TRY(left_feed(run, tap, value, err));
    }
    return GM_OK;
}

enum gm_status gm_executor_columns_read(struct gm_executor *executor, gm_value value,
                                        uint64_t first, void *out, struct gm_error *err)
{
    if (!gm_executor_values_kept(executor))
        return gm_error_set(err, GM_NOT_FOUND, "this device had no room to keep the last run");
    return gm_exec_columns_read(executor->last.exec, value, first, out, err);
}

void gm_executor_last_drop(struct gm_executor *executor)
{
    struct gm_cached_program *program = executor->last.program;
    gm_executor_forget(executor);
    if (program != NULL)
        gm_program_cache_idle(&executor->programs, program);
}

/* ---- what the task names ---- */

enum gm_status gm_executor_known_read(struct gm_executor *executor, const struct gm_hash *root,
                                      uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                      struct gm_error *err)
{
    const struct gm_task *task = gm_executor_last_task(executor);
    if (gm_tensor_cache_find_root(&executor->tensors, root) != NULL)
        return gm_executor_read_part(executor, root, offset_bytes, out, size_bytes, err);
    for (uint32_t i = 0; task != NULL && i < task->input_count; i++) {
        const struct gm_task_input *input = &task->inputs[i];
        if (input->kind == GM_TASK_INPUT_TENSOR && gm_hash_equal(&input->root, root))
            return executor->source.read(executor->source.ctx, root, offset_bytes, out, size_bytes,
                                         err);
        if (input->kind == GM_TASK_INPUT_SLICE && gm_hash_equal(&input->slice.root, root))
            return executor->source.data(executor->source.ctx, root, offset_bytes, out, size_bytes,
                                         err);
    }
    return gm_error_set(err, GM_NOT_FOUND, "a blob that the last task does not name");
}
