/* Tests the things that a worker signs besides its results: the Merkle roots of its tensors, the
   values that it reveals in an audit, and the claim that a result is not finite. If a device got
   these wrong, an honest worker would be convicted of fraud. */
#include <string.h>

#include "backends/common/exec.h"
#include "backends/common/selftest/selftest.h"
#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"

/* The largest test tensor has more tiles than one thread block hashes on any device, and partial
   tiles at its edges. */
enum { ROWS = 16 * 15 + 3, COLUMNS = 16 * 16 + 5, WORDS = ROWS * COLUMNS };

static const struct sample {
    enum gm_dtype dtype;
    uint32_t rank;
    uint64_t dims[2];
    uint64_t expected; /* gm_selftest_digest of the tensor's Merkle root, as computed with b3sum */
} SAMPLES[] = {
    {GM_DTYPE_F32, 2, {ROWS, COLUMNS}, UINT64_C(0x71c5a9114abd67be)},
    /* one BLAKE3 chunk, which is also the root */
    {GM_DTYPE_F32, 1, {7}, UINT64_C(0x290530a09b51b0bc)},
    /* three chunks, ending in a partial word */
    {GM_DTYPE_U8, 1, {2051}, UINT64_C(0x9f6e5e7ab21fbb9a)},
};

struct run {
    struct gm_device *device;
    struct gm_selftest_report *report;
    /* The test data, and the data read back as for an audit. Each has WORDS words. */
    uint32_t *words, *opened;
    struct gm_program *program;
    struct gm_exec *exec;
    gm_value committed;
    struct gm_buffer *input, *output;
};

static void expect(const struct run *run, bool holds, const char *name)
{
    if (!holds)
        gm_selftest_report_fail(run->report, name);
}

/* Runs a program that copies the input twice, so that the first copy is an intermediate tensor in
   the arena, like those that a real task hashes. */
static enum gm_status copy_program_run(struct run *run, struct gm_tensor_desc desc,
                                       struct gm_error *err)
{
    struct gm_device *device = run->device;
    const uint64_t size_bytes = gm_tensor_size_bytes(&desc);
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const gm_value x = gm_builder_input(builder, GM_SOURCE_TENSOR, "x", desc);
    run->committed = gm_builder_node(builder, GM_OP_COPY, 1, &x, NULL, 0, NULL);
    gm_builder_output(builder, "y",
                      gm_builder_node(builder, GM_OP_COPY, 1, &run->committed, NULL, 0, NULL));
    GM_TRY(gm_builder_finish(builder, &run->program, err));
    run->program->nodes[0].commit = 1;
    GM_TRY(gm_exec_new(device, run->program, GM_PROFILE_EXACT, GM_TRACE_KEPT, &run->exec, err));
    GM_TRY(device->ops->buffer_new(device, size_bytes, &run->input, err));
    GM_TRY(device->ops->buffer_new(device, size_bytes, &run->output, err));
    GM_TRY(device->ops->write(run->input, 0, run->words, size_bytes, err));
    const enum gm_status status = gm_exec_run(run->exec, &(struct gm_exec_args){.iterations = 1},
                                              &run->input, &run->output, NULL, err);
    expect(run, status != GM_DIVERGED, "the check for NaN");
    return status == GM_DIVERGED ? GM_OK : status;
}

static bool root_is_right(const struct sample *sample, struct gm_hash root)
{
    return gm_selftest_digest(root.bytes, GM_HASH_SIZE / sizeof(uint32_t)) == sample->expected;
}

static enum gm_status infinity_check(const struct run *run, struct gm_error *err)
{
    const struct gm_device_ops *ops = run->device->ops;
    const uint32_t infinity = 0x7f800000;
    bool finite;
    GM_TRY(ops->write(run->output, run->output->size_bytes - sizeof infinity, &infinity,
                      sizeof infinity, err));
    GM_TRY(ops->finite(&run->output, 1, &finite, err));
    expect(run, !finite, "the check for NaN");
    return GM_OK;
}

static enum gm_status sample_check(struct run *run, const struct sample *sample,
                                   struct gm_error *err)
{
    const struct gm_tensor_desc desc =
        gm_tensor_desc_make(sample->dtype, sample->rank, sample->dims);
    struct gm_tile_layout layout;
    uint64_t count;
    GM_TRY(gm_tensor_layout(&desc, &layout, err));
    expect(run, root_is_right(sample, gm_tensor_root(&layout, run->words)), "hashing on the host");
    GM_TRY(copy_program_run(run, desc, err));
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    for (uint64_t i = 0; i < count; i++)
        expect(run, root_is_right(sample, records[i].root), "hashing");
    GM_TRY(gm_exec_value_read(run->exec, run->committed, 0, run->opened, layout.data_bytes, err));
    expect(run, memcmp(run->opened, run->words, layout.data_bytes) == 0, "reading for audits");
    return sample->dtype == GM_DTYPE_F32 ? infinity_check(run, err) : GM_OK;
}

enum gm_status gm_selftest_roots_run(struct gm_device *device, struct gm_selftest_report *report,
                                     struct gm_error *err)
{
    uint32_t *words = gm_mem_new((size_t)2 * WORDS, sizeof *words);
    if (words == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (uint32_t i = 0; i < WORDS; i++)
        /* the mask keeps every word finite as an f32 */
        words[i] = (i + 1) * 0x9e3779b1u & 0xbfffffffu;
    enum gm_status status = GM_OK;
    for (size_t i = 0; status == GM_OK && i < sizeof SAMPLES / sizeof *SAMPLES; i++) {
        struct run run = {
            .device = device, .report = report, .words = words, .opened = words + WORDS};
        status = sample_check(&run, &SAMPLES[i], err);
        device->ops->buffer_free(run.input);
        device->ops->buffer_free(run.output);
        gm_exec_free(run.exec);
        gm_program_free(run.program);
    }
    gm_mem_free(words);
    return status;
}
