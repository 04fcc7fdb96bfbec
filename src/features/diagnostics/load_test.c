#include "features/diagnostics/load_test.h"

#include <stdio.h>
#include <string.h>

#include "backends/common/exec.h"
#include "backends/registry.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"

enum { SIDE_FIRST = 128, SIDE_MAX = 8192, CHECKED_ROWS = 4, RING_MAX = 1 << 14, KINDS_MAX = 2 };
/* A matmul that takes this long keeps a GPU busy between two checks of its result. */
static const uint64_t PRODUCT_NS = 10 * 1000 * 1000;

struct test {
    uint64_t for_ms;
    struct gm_load_calls calls;
    pthread_mutex_t lock; /* Guards `reference`. */
    struct gm_device *reference;
    atomic_bool ending, cancelled;
};

/* One compiled matmul with its buffers. The right operand is square. */
struct product {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *left, *right, *result;
    struct gm_hash first;
};

struct run {
    struct test *test;
    struct gm_load_subject *subject;
    pthread_t thread;
    uint64_t side;
    uint32_t kind_count; /* The number of matmuls: 2 if the tensor cores have their own. */
    struct product products[KINDS_MAX];
    uint32_t ring_count, ring_max;
    struct gm_buffer *ring[RING_MAX];
};

/* ---- one matmul ---- */

/* Creates an operand with random signs and mantissas, since a chip draws the most power when all
   its bits toggle. */
static enum gm_status operand_make(struct gm_device *device, uint64_t count, uint32_t state,
                                   struct gm_buffer **out, struct gm_error *err)
{
    GM_TRY(device->ops->buffer_new(device, count * sizeof(float), out, err));
    uint32_t *words = gm_mem_new(count, sizeof *words);
    if (words == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint64_t i = 0; i < count; i++) {
        state ^= state << 13;
        state ^= state >> 17;
        state ^= state << 5;
        words[i] = (state & 0x80ffffffu) | 0x3f000000u;
    }
    const enum gm_status status = device->ops->write(*out, 0, words, count * sizeof *words, err);
    gm_mem_free(words);
    return status;
}

static enum gm_status matmul_init(struct product *product, struct gm_device *device,
                                  enum gm_profile profile, uint64_t rows, uint64_t side,
                                  struct gm_error *err)
{
    const uint64_t left[2] = {rows, side}, right[2] = {side, side}, attrs[3] = {0, 0, 0};
    struct gm_builder *b = gm_builder_new();
    product->device = device;
    if (b == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_value in[2];
    in[0] = gm_builder_input(b, GM_SOURCE_TENSOR, "a", gm_tensor_desc_make(GM_DTYPE_F32, 2, left));
    in[1] = gm_builder_input(b, GM_SOURCE_FROZEN, "b", gm_tensor_desc_make(GM_DTYPE_F32, 2, right));
    gm_builder_output(b, "y", gm_builder_node(b, GM_OP_MATMUL, 2, in, attrs, 0, NULL));
    GM_TRY(gm_builder_finish(b, &product->program, err));
    gm_program_profile_set(product->program, profile);
    GM_TRY(gm_exec_new(device, product->program, profile, GM_TRACE_ROOTS, &product->exec, err));
    GM_TRY(operand_make(device, rows * side, 0x9e3779b9u, &product->left, err));
    GM_TRY(operand_make(device, side * side, 0x85ebca6bu, &product->right, err));
    return device->ops->buffer_new(device, rows * side * sizeof(float), &product->result, err);
}

static void matmul_free(struct product *product)
{
    if (product->device == NULL)
        return;
    gm_exec_free(product->exec);
    product->device->ops->buffer_free(product->left);
    product->device->ops->buffer_free(product->right);
    product->device->ops->buffer_free(product->result);
    gm_program_free(product->program);
    *product = (struct product){.device = NULL};
}

/* Runs the matmul and returns the hash of its result. The device computes the hash itself, as in a
   real task, so it never idles during a copy to the host. */
static enum gm_status matmul_run_and_hash(struct product *product, struct gm_buffer *left,
                                          struct gm_hash *root, struct gm_error *err)
{
    const struct gm_exec_args args = {.seed = 1, .iterations = 1};
    struct gm_buffer *inputs[2] = {left, product->right};
    uint32_t bad;
    uint64_t count;
    GM_TRY(gm_exec_run(product->exec, &args, inputs, &product->result, &bad, err));
    const struct gm_record *records = gm_exec_records(product->exec, &count);
    *root = records[count - 1].root;
    return GM_OK;
}

/* Checks the first rows of the result against the CPU. That is cheap, since they depend only on the
   first rows of the left operand. */
static enum gm_status rows_compare_with_cpu(struct run *run, struct product *product,
                                            enum gm_profile profile, struct gm_error *err)
{
    const uint64_t size_bytes = CHECKED_ROWS * run->side * sizeof(float);
    struct product small = {.device = NULL};
    uint8_t *rows = gm_mem_new(2, size_bytes);
    if (rows == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)pthread_mutex_lock(&run->test->lock);
    enum gm_status status =
        matmul_init(&small, run->test->reference, profile, CHECKED_ROWS, run->side, err);
    if (status == GM_OK)
        status = matmul_run_and_hash(&small, small.left, &small.first, err);
    if (status == GM_OK)
        status = small.device->ops->read(small.result, 0, rows, size_bytes, err);
    matmul_free(&small);
    (void)pthread_mutex_unlock(&run->test->lock);
    if (status == GM_OK)
        status = product->device->ops->read(product->result, 0, rows + size_bytes, size_bytes, err);
    if (status == GM_OK && memcmp(rows, rows + size_bytes, size_bytes) != 0)
        status = gm_error_set(err, GM_UNAVAILABLE, "a result under %s differs from the CPU's",
                              gm_profile_name(profile));
    gm_mem_free(rows);
    return status;
}

/* ---- one device ---- */

/* Doubles the matrix size until a matmul takes PRODUCT_NS, within an eighth of the memory. Each
   size runs twice, since the first run builds the kernels. */
static enum gm_status matrix_size_choose(struct run *run, uint64_t memory_bytes,
                                         struct gm_error *err)
{
    struct product *product = &run->products[0];
    for (run->side = SIDE_FIRST;; run->side *= 2) {
        GM_TRY(matmul_init(product, run->subject->device, GM_PROFILE_EXACT, run->side, run->side,
                           err));
        GM_TRY(matmul_run_and_hash(product, product->left, &product->first, err));
        const uint64_t start_ns = gm_clock_monotonic_ns();
        GM_TRY(matmul_run_and_hash(product, product->left, &product->first, err));
        const uint64_t larger_bytes = 4 * run->side * run->side * sizeof(float) * 3 * KINDS_MAX;
        if (gm_clock_monotonic_ns() - start_ns >= PRODUCT_NS || run->side == SIDE_MAX ||
            larger_bytes > memory_bytes / 8)
            return GM_OK;
        matmul_free(product);
    }
}

static enum gm_status run_prepare(struct run *run, struct gm_error *err)
{
    struct gm_device *device = run->subject->device;
    struct gm_device_info info;
    device->ops->info(device, &info);
    if (!device->profiles[GM_PROFILE_EXACT])
        return gm_error_set(err, GM_UNAVAILABLE, "%s", device->reason);
    GM_TRY(matrix_size_choose(run, info.memory_bytes, err));
    GM_TRY(rows_compare_with_cpu(run, &run->products[0], GM_PROFILE_EXACT, err));
    /* Leave some of a GPU's memory to the desktop, and most of the RAM to other programs. */
    const uint64_t ring_bytes = info.memory_bytes / 8 * (info.discrete ? 7 : 3);
    const uint64_t fitting = ring_bytes / (run->side * run->side * sizeof(float));
    run->ring_max = fitting < RING_MAX ? (uint32_t)fitting : RING_MAX;
    run->kind_count = 1;
    if (device->native == GM_PROFILE_EXACT)
        return GM_OK;
    struct product *product = &run->products[run->kind_count++];
    GM_TRY(matmul_init(product, device, device->native, run->side, run->side, err));
    GM_TRY(matmul_run_and_hash(product, product->left, &product->first, err));
    return rows_compare_with_cpu(run, product, device->native, err);
}

/* Copies the left operand into the ring's next buffer. Each buffer is filled from the one before
   it, so a flipped bit persists until a matmul has read it. */
static enum gm_status buffer_ring_advance(struct run *run, struct gm_buffer **left, uint32_t *at,
                                          struct gm_error *err)
{
    struct gm_device *device = run->subject->device;
    const uint64_t size_bytes = (*left)->size_bytes;
    if (run->ring_count < run->ring_max) {
        const enum gm_status status =
            device->ops->buffer_new(device, size_bytes, &run->ring[run->ring_count], err);
        if (status == GM_NO_MEMORY || status == GM_LIMIT)
            run->ring_max = run->ring_count;
        else
            GM_TRY(status);
        run->ring_count += status == GM_OK;
        run->subject->memory_bytes = run->ring_count * size_bytes;
    }
    if (*at == run->ring_count)
        *at = 0;
    if (run->ring_count == 0 || run->ring[*at] == *left)
        return GM_OK;
    GM_TRY(device->ops->copy(run->ring[*at], 0, *left, size_bytes, err));
    *left = run->ring[(*at)++];
    return GM_OK;
}

static enum gm_status matmul_stress_loop(struct run *run, struct gm_error *err)
{
    struct gm_load_subject *subject = run->subject;
    struct test *test = run->test;
    struct gm_buffer *left = run->products[0].left;
    const uint64_t start_ns = gm_clock_monotonic_ns();
    uint32_t at = 0;
    do {
        struct product *product = &run->products[subject->product_count % run->kind_count];
        struct gm_hash root;
        GM_TRY(buffer_ring_advance(run, &left, &at, err));
        /* Overwrite the previous result, or a kernel that wrote nothing would pass. */
        GM_TRY(subject->device->ops->copy(product->result, 0, left, left->size_bytes, err));
        GM_TRY(matmul_run_and_hash(product, left, &root, err));
        subject->elapsed_ms = (gm_clock_monotonic_ns() - start_ns) / 1000000;
        if (memcmp(&root, &product->first, sizeof root) != 0)
            return gm_error_set(err, GM_UNAVAILABLE,
                                "a result differs from the same product's first. Undo any "
                                "overclock or undervolt, and check the cooling");
        subject->product_count++;
        if (test->calls.stop(test->calls.ctx, subject))
            atomic_store(&test->cancelled, true);
    } while (subject->elapsed_ms < test->for_ms && !atomic_load(&test->ending) &&
             !atomic_load(&test->cancelled));
    return GM_OK;
}

static void *run_main(void *arg)
{
    struct run *run = arg;
    struct gm_error *fault = &run->subject->fault;
    enum gm_status status = run_prepare(run, fault);
    if (status == GM_OK)
        status = matmul_stress_loop(run, fault);
    fault->status = status;
    if (status != GM_OK)
        atomic_store(&run->test->ending, true);
    for (uint32_t i = 0; i < run->ring_count; i++)
        run->subject->device->ops->buffer_free(run->ring[i]);
    for (uint32_t i = 0; i < KINDS_MAX; i++)
        matmul_free(&run->products[i]);
    return NULL;
}

/* ---- all devices ---- */

static enum gm_status runs_join(struct test *test, struct run *runs, uint32_t count,
                                struct gm_error *err)
{
    uint32_t started = 0;
    while (started < count &&
           pthread_create(&runs[started].thread, NULL, run_main, &runs[started]) == 0)
        started++;
    if (started < count)
        atomic_store(&test->ending, true);
    for (uint32_t i = 0; i < started; i++)
        (void)pthread_join(runs[i].thread, NULL);
    if (started < count)
        return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
    for (uint32_t i = 0; i < count; i++) {
        if (runs[i].subject->fault.status != GM_OK)
            return gm_error_set(err, GM_UNAVAILABLE, "%s failed the test under load",
                                runs[i].subject->label);
    }
    return atomic_load(&test->cancelled) ? gm_error_set(err, GM_CANCELLED, "the test was stopped")
                                         : GM_OK;
}

enum gm_status gm_load_test(struct gm_load_subject *subjects, uint32_t count, uint64_t for_ms,
                            struct gm_load_calls calls, struct gm_error *err)
{
    const struct gm_device_options options = {.thread_count = 1};
    struct test test = {.for_ms = for_ms, .calls = calls, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct run *runs = gm_mem_new(count, sizeof *runs);
    if (runs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < count; i++) {
        runs[i].test = &test;
        runs[i].subject = &subjects[i];
    }
    enum gm_status status = gm_device_open("cpu", &options, &test.reference, err);
    if (status == GM_OK) {
        status = runs_join(&test, runs, count, err);
        test.reference->ops->close(test.reference);
    }
    gm_mem_free(runs);
    return status;
}

void gm_load_test_result_text(const struct gm_load_subject *subject,
                              char out[static GM_ERROR_TEXT_SIZE])
{
    char time[GM_TEXT_SIZE_CHARS], size[GM_TEXT_SIZE_CHARS];
    (void)snprintf(out, GM_ERROR_TEXT_SIZE, "%s: %llu right result%s in %s, with %s of memory",
                   subject->label, (unsigned long long)subject->product_count,
                   gm_text_s(subject->product_count),
                   gm_text_from_seconds(time, (double)subject->elapsed_ms / 1000),
                   gm_text_from_size(size, subject->memory_bytes));
    if (subject->fault.status != GM_OK)
        gm_text_append(out, GM_ERROR_TEXT_SIZE, ", and then FAILED: %s", subject->fault.text);
}
