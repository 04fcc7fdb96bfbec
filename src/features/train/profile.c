#include "features/train/profile.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

enum { SHAPES = 3, ROWS_PRINTED = 24, LABEL_CHARS = 96, LINE_CHARS = 320 };

/* An operation on these shapes: of its first two operands and its first result. Or a GPU's kernel.
 */
struct gm_profile_kind {
    const char *kernel; /* a static name, or NULL for an operation */
    enum gm_op op;
    uint32_t shape_count;
    struct gm_tensor_desc shapes[SHAPES];
    uint64_t flops, bytes; /* of one */
    uint64_t count, time_ns;
    uint64_t timed_count; /* without those that another operation did on its way */
};

struct gm_profile_event {
    uint64_t start_ns;
    uint32_t duration_ns; /* at most four seconds of them */
    uint32_t kind;
};

/* ---- gathering ---- */

static struct gm_profile_kind kind_of(const struct gm_program *program, uint32_t index)
{
    const struct gm_node *node = &program->nodes[index];
    const struct gm_op_desc *op = gm_op_find(node->op);
    const struct gm_tensor_desc *outputs = &program->values[node->output_first];
    struct gm_tensor_desc inputs[GM_OP_INPUTS_MAX];
    struct gm_profile_kind kind = {.op = node->op};
    for (uint32_t i = 0; i < node->input_count; i++) {
        inputs[i] = program->values[node->inputs[i]];
        kind.bytes += gm_tensor_size_bytes(&inputs[i]);
        if (i + 1 < SHAPES)
            kind.shapes[kind.shape_count++] = inputs[i];
    }
    for (uint32_t j = 0; j < op->output_count; j++)
        kind.bytes += gm_tensor_size_bytes(&outputs[j]);
    kind.shapes[kind.shape_count++] = outputs[0];
    struct gm_op_call call = {node->input_count, inputs, node->attrs, node->dim_count, node->dims};
    kind.flops = op->flops(&call, outputs);
    return kind;
}

static bool kind_equal(const struct gm_profile_kind *a, const struct gm_profile_kind *b)
{
    bool equal = a->kernel == b->kernel && a->op == b->op && a->shape_count == b->shape_count;
    for (uint32_t i = 0; equal && i < a->shape_count; i++)
        equal = gm_tensor_desc_equal(&a->shapes[i], &b->shapes[i]);
    return equal;
}

/* Its place among the kinds, as a new one if need be; false without memory. */
static bool kind_find(struct gm_profiler *profiler, const struct gm_profile_kind *kind,
                      size_t *index)
{
    for (*index = 0; *index < profiler->kind_count; (*index)++) {
        if (kind_equal(&profiler->kinds[*index], kind))
            return true;
    }
    if (profiler->kind_count == profiler->kind_capacity) {
        size_t capacity = profiler->kind_capacity == 0 ? 64 : 2 * profiler->kind_capacity;
        void *kinds = gm_mem_resize(profiler->kinds, capacity, sizeof *profiler->kinds);
        if (kinds == NULL)
            return false;
        profiler->kinds = kinds;
        profiler->kind_capacity = capacity;
    }
    profiler->kinds[profiler->kind_count++] = *kind;
    return true;
}

static void operation_add(void *ctx, const struct gm_program *program, uint32_t node,
                          uint64_t start_ns, uint64_t end_ns)
{
    struct gm_profiler *profiler = ctx;
    struct gm_profile_kind kind = kind_of(program, node);
    uint64_t duration_ns = end_ns - start_ns;
    size_t index;
    if (!kind_find(profiler, &kind, &index)) {
        profiler->partial = true;
        return;
    }
    profiler->kinds[index].count++;
    profiler->kinds[index].timed_count += duration_ns > 0;
    profiler->kinds[index].time_ns += duration_ns;
    if (profiler->events == NULL || profiler->event_count == GM_PROFILER_EVENTS)
        return;
    profiler->events[profiler->event_count++] = (struct gm_profile_event){
        start_ns, duration_ns < UINT32_MAX ? (uint32_t)duration_ns : UINT32_MAX, (uint32_t)index};
}

static void kernel_add(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns)
{
    struct gm_profiler *profiler = ctx;
    size_t index;
    if (!kind_find(profiler, &(struct gm_profile_kind){.kernel = name}, &index)) {
        profiler->partial = true;
        return;
    }
    profiler->kinds[index].count++;
    profiler->kinds[index].time_ns += end_ns - start_ns;
}

enum gm_status gm_profiler_init(struct gm_profiler *profiler, const char *path,
                                struct gm_error *err)
{
    *profiler = (struct gm_profiler){
        .watch = {.ctx = profiler, .operation = operation_add, .kernel = kernel_add},
        .start_ns = gm_clock_monotonic_ns()};
    if (path == NULL)
        return GM_OK;
    GM_TRY(gm_file_writer_open(&profiler->file, path, 0644, err));
    profiler->writes = true;
    profiler->events = gm_mem_new(GM_PROFILER_EVENTS, sizeof *profiler->events);
    if (profiler->events != NULL)
        return GM_OK;
    gm_profiler_fini(profiler);
    return gm_error_set(err, GM_NO_MEMORY, "no memory for a profile");
}

enum gm_status gm_profiler_init_beside(struct gm_profiler *profiler,
                                       const struct gm_profiler *first, struct gm_error *err)
{
    *profiler = (struct gm_profiler){
        .watch = {.ctx = profiler, .operation = operation_add, .kernel = kernel_add},
        .start_ns = first->start_ns};
    if (first->events == NULL)
        return GM_OK;
    profiler->events = gm_mem_new(GM_PROFILER_EVENTS, sizeof *profiler->events);
    return profiler->events != NULL ? GM_OK
                                    : gm_error_set(err, GM_NO_MEMORY, "no memory for a profile");
}

void gm_profiler_fini(struct gm_profiler *profiler)
{
    if (profiler->writes)
        gm_file_writer_discard(&profiler->file);
    gm_mem_free(profiler->kinds);
    gm_mem_free(profiler->events);
    *profiler = (struct gm_profiler){0};
}

/* ---- the table ---- */

/* "matmul 256x768 768x3072 -> 256x3072" */
static const char *label_of(const struct gm_profile_kind *kind, char out[LABEL_CHARS])
{
    size_t at = (size_t)snprintf(out, LABEL_CHARS, "%s", gm_op_find(kind->op)->name);
    for (uint32_t i = 0; i < kind->shape_count; i++) {
        const char *before = i + 1 == kind->shape_count && i > 0 ? " -> " : " ";
        for (uint32_t d = 0; d < kind->shapes[i].rank && at < LABEL_CHARS; d++)
            at += (size_t)snprintf(out + at, LABEL_CHARS - at, "%s%" PRIu64, d == 0 ? before : "x",
                                   kind->shapes[i].dims[d]);
    }
    return out;
}

/* Operations come before kernels. */
static int by_time(const void *a, const void *b)
{
    const struct gm_profile_kind *left = *(const struct gm_profile_kind *const *)a;
    const struct gm_profile_kind *right = *(const struct gm_profile_kind *const *)b;
    const int order = (left->kernel != NULL) - (right->kernel != NULL);
    return order != 0 ? order : (left->time_ns < right->time_ns) - (left->time_ns > right->time_ns);
}

static void GM_PRINTF(2, 3) put(struct gm_buf *out, const char *format, ...)
{
    char line[LINE_CHARS];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    gm_buf_append(out, line, strlen(line));
}

static void row_print(struct gm_buf *out, const char *label, double count, double time_ns,
                      double steps, double elapsed_ns)
{
    put(out, "%10.3f %5.1f %7.1f", time_ns / steps * 1e-6, 100.0 * time_ns / elapsed_ns,
        count / steps);
    put(out, "  %s", label);
}

static void kinds_print(struct gm_buf *out, const struct gm_profile_kind **sorted, size_t count,
                        uint64_t elapsed_ns, uint32_t steps)
{
    char label[LABEL_CHARS];
    double rest_ns = 0, rest_count = 0;
    put(out, "   ms/step     %%   calls  operation  (GFLOP/s, GB/s)\n");
    for (size_t i = 0; i < count; i++) {
        const struct gm_profile_kind *kind = sorted[i];
        double time_ns = (double)kind->time_ns + 1;
        if (i >= ROWS_PRINTED) {
            rest_ns += time_ns;
            rest_count += (double)kind->count;
            continue;
        }
        row_print(out, label_of(kind, label), (double)kind->count, time_ns, steps,
                  (double)elapsed_ns);
        put(out, "  (%.1f, %.1f)\n", (double)kind->timed_count * (double)kind->flops / time_ns,
            (double)kind->timed_count * (double)kind->bytes / time_ns);
    }
    if (rest_count > 0) {
        row_print(out, "all others", rest_count, rest_ns, steps, (double)elapsed_ns);
        put(out, "\n");
    }
}

/* The shares are those of all kernels' time, which leaves out the waiting for each. */
static void kernels_print(struct gm_buf *out, const struct gm_profile_kind **sorted, size_t count,
                          uint32_t steps)
{
    double all_ns = 1, all_count = 0;
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++)
        all_ns += (double)sorted[i]->time_ns, all_count += (double)sorted[i]->count;
    put(out, "\n   ms/step     %%   calls  kernel\n");
    for (size_t i = 0; i < count; i++) {
        row_print(out, sorted[i]->kernel, (double)sorted[i]->count, (double)sorted[i]->time_ns,
                  steps, all_ns);
        put(out, "\n");
    }
    row_print(out, "all kernels", all_count, all_ns, steps, all_ns);
    put(out, "\n");
}

void gm_profiler_print(const struct gm_profiler *profiler, uint64_t elapsed_ns, uint32_t steps,
                       struct gm_buf *out)
{
    const struct gm_profile_kind **sorted =
        gm_mem_new(profiler->kind_count, sizeof(struct gm_profile_kind *));
    uint64_t inside_ns = 0;
    size_t operations = 0;
    if (sorted == NULL || steps == 0 || elapsed_ns == 0) {
        gm_mem_free(sorted);
        return;
    }
    for (size_t i = 0; i < profiler->kind_count; i++) {
        sorted[i] = &profiler->kinds[i];
        operations += sorted[i]->kernel == NULL;
        inside_ns += sorted[i]->kernel == NULL ? sorted[i]->time_ns : 0;
    }
    qsort(sorted, profiler->kind_count, sizeof(struct gm_profile_kind *), by_time);
    kinds_print(out, sorted, operations, elapsed_ns, steps);
    row_print(out, "between operations", 0, (double)(elapsed_ns - inside_ns), steps,
              (double)elapsed_ns);
    put(out, "\n");
    kernels_print(out, sorted + operations, profiler->kind_count - operations, steps);
    if (profiler->partial)
        put(out, "some operations are missing: there was no memory to count them\n");
    gm_mem_free(sorted);
}

/* ---- the file ---- */

static enum gm_status event_write(struct gm_profiler *profilers, uint32_t track, size_t index,
                                  bool first, struct gm_error *err)
{
    const struct gm_profiler *profiler = &profilers[track];
    const struct gm_profile_event *event = &profiler->events[index];
    const struct gm_profile_kind *kind = &profiler->kinds[event->kind];
    char label[LABEL_CHARS];
    char line[LINE_CHARS];
    /* What another operation did on its way has no rate. */
    double per_ns = event->duration_ns > 0 ? 1 / (double)event->duration_ns : 0;
    int size = snprintf(
        line, sizeof line,
        "%s{\"name\":\"%s\",\"ph\":\"X\",\"pid\":1,\"tid\":%u,\"ts\":%.3f,\"dur\":%.3f,"
        "\"args\":{\"call\":\"%s\",\"GFLOP/s\":%.1f,\"GB/s\":%.1f}}",
        first ? "" : ",\n", gm_op_find(kind->op)->name, track + 1,
        (double)(event->start_ns - profiler->start_ns) * 1e-3, (double)event->duration_ns * 1e-3,
        label_of(kind, label), (double)kind->flops * per_ns, (double)kind->bytes * per_ns);
    return gm_file_writer_write(&profilers->file, line, (size_t)size, err);
}

enum gm_status gm_profiler_write(struct gm_profiler *profilers, uint32_t count,
                                 struct gm_error *err)
{
    struct gm_profiler *profiler = &profilers[0];
    size_t written = 0;
    static const char begin[] = "{\"traceEvents\":[\n";
    static const char end[] = "\n]}\n";
    if (!profiler->writes)
        return GM_OK;
    GM_TRY(gm_file_writer_write(&profiler->file, begin, sizeof begin - 1, err));
    for (uint32_t track = 0; track < count; track++) {
        for (size_t i = 0; i < profilers[track].event_count; i++, written++)
            GM_TRY(event_write(profilers, track, i, written == 0, err));
    }
    GM_TRY(gm_file_writer_write(&profiler->file, end, sizeof end - 1, err));
    profiler->writes = false;
    return gm_file_writer_commit(&profiler->file, err);
}
