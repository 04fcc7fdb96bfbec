/* What streams hold, and in which order it runs. Within a stream in order; between streams as
   events say, and otherwise as GM_FAKE_CUDA_ORDER likes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "fake.h"

enum { STREAMS_MAX = 64 };

static struct CUstream_st streams[STREAMS_MAX];

/* ---- one operation ---- */

static void fault_if_due(int device)
{
    fake.kernels++;
    if (fake.kernels == fake.fail_launch || fake_card_file("fail", device, NULL))
        fake.sticky[device] = fake.fail_code;
    if (fake.fail_file == NULL || access(fake.fail_file, F_OK) != 0)
        return;
    for (int other = 0; other < FAKE_DEVICES_MAX; other++)
        fake.sticky[other] = fake.fail_code;
}

/* What a kernel has written is known only by comparing. Both halves of a word may be numbers. */
static void wrong_run(int device, const struct fake_op *op, void *const *params)
{
    uint32_t *before[FAKE_POINTERS_MAX] = {NULL}, *at[FAKE_POINTERS_MAX];
    size_t counts[FAKE_POINTERS_MAX] = {0};
    for (unsigned i = 0; i < op->pointer_count; i++) {
        if (op->pointers[i] == 0)
            continue;
        at[i] = fake_memory_at(device, op->pointers[i], 1);
        counts[i] = fake_memory_rest(op->pointers[i]) / 4;
        before[i] = memcpy(malloc(4 * counts[i] + 1), at[i], 4 * counts[i]);
    }
    fake_kernel_run(op->kernel, params, op->grid, op->block, op->shared_bytes);
    /* Ranges overlap, so all of them are compared before any is changed. */
    for (unsigned i = 0; i < op->pointer_count; i++) {
        for (size_t j = 0; j < counts[i]; j++)
            before[i][j] = at[i][j] ^ (before[i][j] == at[i][j] ? 0 : 0x00400040);
    }
    for (unsigned i = 0; i < op->pointer_count; i++) {
        if (before[i] != NULL)
            memcpy(at[i], before[i], 4 * counts[i]);
        free(before[i]);
    }
}

static void kernel_run(int device, const struct fake_op *op)
{
    void *params[FAKE_PARAMS_MAX];
    uint64_t values[FAKE_DATA_WORDS];
    memcpy(values, op->data, sizeof values);
    for (size_t i = 0, word = 0; i < op->kernel->param_count; i++) {
        params[i] = &values[word];
        word += (op->kernel->param_bytes[i] + 7) / 8;
    }
    for (unsigned i = 0; i < op->pointer_count; i++) {
        void *at = fake_memory_at(device, op->pointers[i], 1);
        if (at == NULL && op->pointers[i] != 0)
            fake_fail("%s: parameter %u is %llx, no address of device %d", op->kernel->name,
                      op->pointer_words[i], op->pointers[i], device);
        memcpy(&values[op->pointer_words[i]], &at, sizeof at);
    }
    fault_if_due(device);
    if (fake.watchdog_blocks != 0 && (uint64_t)op->grid.x * op->grid.y > fake.watchdog_blocks) {
        (void)fprintf(stderr, "fake cuda: the watchdog ends %s, of %u by %u blocks\n",
                      op->kernel->name, op->grid.x, op->grid.y);
        fake.sticky[device] = 702; /* CUDA_ERROR_LAUNCH_TIMEOUT */
    }
    if (fake.sticky[device] != 0 || fake.idle)
        return;
    if (fake.wrong != NULL &&
        strncmp(fake.wrong, op->kernel->name,
                strcspn(fake.wrong, "*") + (strchr(fake.wrong, '*') == NULL)) == 0)
        wrong_run(device, op, params);
    else
        fake_kernel_run(op->kernel, params, op->grid, op->block, op->shared_bytes);
}

static void op_run(int device, struct fake_op *op)
{
    if (op->kind == FAKE_RECORD) {
        struct timespec now;
        clock_gettime(CLOCK_MONOTONIC, &now);
        op->marker->ms = (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
        op->marker->done = true;
    }
    if (fake.sticky[device] != 0)
        return;
    switch (op->kind) {
    case FAKE_KERNEL:
        kernel_run(device, op);
        break;
    case FAKE_COPY:
        memmove(op->target, op->source, op->size_bytes);
        break;
    case FAKE_CALL:
        op->call(device, op->data);
        break;
    case FAKE_RECORD:
    case FAKE_WAIT:
        break;
    }
}

static bool ready(const struct CUstream_st *stream)
{
    const struct fake_op *op = stream->first;
    return op != NULL && (op->kind != FAKE_WAIT || op->marker->done);
}

static void run_first(struct CUstream_st *stream)
{
    struct fake_op *op = stream->first;
    stream->first = op->next;
    if (stream->first == NULL)
        stream->last = NULL;
    op_run(stream->device, op);
    if (op->marker != NULL)
        fake_marker_release(op->marker);
    free(op);
}

/* ---- order ---- */

static uint64_t draw(void)
{
    fake.random ^= fake.random << 13;
    fake.random ^= fake.random >> 7;
    fake.random ^= fake.random << 17;
    return fake.random;
}

static bool run_any(void)
{
    unsigned start = (unsigned)(draw() % STREAMS_MAX);
    for (unsigned i = 0; i < STREAMS_MAX; i++) {
        struct CUstream_st *stream = &streams[(start + i) % STREAMS_MAX];
        if (stream->live && ready(stream)) {
            run_first(stream);
            return true;
        }
    }
    return false;
}

/* Everything but kernels that nothing holds back. */
static void run_copies(void)
{
    for (bool ran = fake.order == FAKE_COPIES_FIRST; ran;) {
        ran = false;
        for (unsigned s = 0; s < STREAMS_MAX; s++) {
            if (!streams[s].live || !ready(&streams[s]) || streams[s].first->kind == FAKE_KERNEL)
                continue;
            run_first(&streams[s]);
            ran = true;
        }
    }
}

/* The least that lets the first of the stream go on. */
static void run_needed(struct CUstream_st *stream)
{
    while (!ready(stream)) {
        stream = stream->first->marker->stream;
        if (stream->first == NULL)
            fake_fail("waiting for an event that nothing records");
    }
    run_first(stream);
    run_copies();
}

void fake_run_stream(struct CUstream_st *stream)
{
    while (stream->first != NULL) {
        if (fake.order == FAKE_RANDOM)
            run_any();
        else
            run_needed(stream);
    }
}

void fake_run_marker(struct fake_marker *marker)
{
    while (!marker->done) {
        if (marker->stream->first == NULL)
            fake_fail("waiting for an event that nothing records");
        if (fake.order == FAKE_RANDOM)
            run_any();
        else
            run_needed(marker->stream);
    }
}

static void run_some(void)
{
    if (fake.order == FAKE_EAGER) {
        while (run_any())
            ;
    } else if (fake.order == FAKE_RANDOM) {
        for (uint64_t n = draw() % 3; n > 0; n--)
            run_any();
    }
    run_copies();
}

/* ---- queues ---- */

static struct fake_op *op_copy(const struct fake_op *op)
{
    struct fake_op *copy = malloc(sizeof *copy);
    if (copy == NULL)
        fake_fail("no memory for an operation");
    *copy = *op;
    copy->next = NULL;
    if (copy->marker != NULL)
        copy->marker->references++;
    return copy;
}

static void append(struct fake_op **first, struct fake_op **last, struct fake_op *op)
{
    if (*last == NULL)
        *first = op;
    else
        (*last)->next = op;
    *last = op;
}

void fake_enqueue(struct CUstream_st *stream, const struct fake_op *op)
{
    append(&stream->first, &stream->last, op_copy(op));
    run_some();
}

void fake_graph_append(struct CUgraph_st *graph, const struct fake_op *op)
{
    append(&graph->first, &graph->last, op_copy(op));
}

/* A stream of the driver's own for every further lane of the device's graphs. */
static struct CUstream_st *lane_stream(int device, unsigned lane)
{
    static struct CUstream_st *hidden[FAKE_DEVICES_MAX][FAKE_LANES_MAX];
    if (hidden[device][lane] == NULL) {
        hidden[device][lane] = fake_stream_new(device);
        hidden[device][lane]->hidden = true;
    }
    return hidden[device][lane];
}

void fake_graph_launch(const struct CUgraph_st *graph, struct CUstream_st *stream)
{
    for (const struct fake_op *op = graph->first; op != NULL; op = op->next) {
        struct CUstream_st *target = op->lane == 0 ? stream : lane_stream(graph->device, op->lane);
        struct fake_op own = *op;
        if (op->kind == FAKE_RECORD) {
            op->marker->fresh = calloc(1, sizeof *op->marker->fresh);
            op->marker->fresh->references = 1;
            op->marker->fresh->stream = target;
        }
        if (op->marker != NULL)
            own.marker = op->marker->fresh;
        fake_enqueue(target, &own);
    }
    for (const struct fake_op *op = graph->first; op != NULL; op = op->next) {
        if (op->kind == FAKE_RECORD) {
            fake_marker_release(op->marker->fresh);
            op->marker->fresh = NULL;
        }
    }
}

struct CUgraph_st *fake_capture_find(uint64_t number)
{
    for (unsigned s = 0; s < STREAMS_MAX; s++) {
        if (streams[s].capture != NULL && streams[s].capture->capture == number)
            return streams[s].capture;
    }
    return NULL;
}

void fake_graph_clear(struct CUgraph_st *graph)
{
    while (graph->first != NULL) {
        struct fake_op *op = graph->first;
        graph->first = op->next;
        if (op->marker != NULL)
            fake_marker_release(op->marker);
        free(op);
    }
    graph->last = NULL;
}

void fake_marker_release(struct fake_marker *marker)
{
    if (--marker->references == 0)
        free(marker);
}

static bool uses(const struct fake_op *op, unsigned long long first)
{
    for (unsigned i = 0; i < op->pointer_count; i++) {
        if (fake_memory_within(first, op->pointers[i]))
            return true;
    }
    return false;
}

bool fake_in_use(unsigned long long first)
{
    for (unsigned s = 0; s < STREAMS_MAX; s++) {
        for (const struct fake_op *op = streams[s].first; op != NULL; op = op->next) {
            if (uses(op, first))
                return true;
        }
    }
    return false;
}

struct CUstream_st *fake_stream_new(int device)
{
    for (unsigned s = 0; s < STREAMS_MAX; s++) {
        if (!streams[s].live) {
            streams[s] = (struct CUstream_st){.device = device, .live = true};
            return &streams[s];
        }
    }
    fake_fail("more than %d streams", STREAMS_MAX);
}

void fake_stream_free(struct CUstream_st *stream)
{
    while (stream->first != NULL) {
        struct fake_op *op = stream->first;
        stream->first = op->next;
        if (op->marker != NULL)
            fake_marker_release(op->marker);
        free(op);
    }
    stream->last = NULL;
    stream->live = false;
}

unsigned fake_stream_count(int device)
{
    unsigned count = 0;
    for (unsigned s = 0; s < STREAMS_MAX; s++)
        count += streams[s].live && !streams[s].hidden && streams[s].device == device;
    return count;
}
