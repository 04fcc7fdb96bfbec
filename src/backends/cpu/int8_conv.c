#include "backends/cpu/int8_conv.h"

#include "backends/cpu/phase.h"

enum {
    LINES = GM_INT8_LINES,
    /* A work item takes some tiles of rows through all columns. Their pixels stay in the L2 cache,
       and so does each panel of the weights while the tiles use it. */
    ITEM_TILES_MAX = 8,
    ITEM_BLOCKS = 128,
    ITEMS_PER_THREAD = 4,
};

struct job {
    const struct gm_int8_conv *conv;
    size_t pixels, ins, outs, taps;
    size_t blocks;               /* of one pixel */
    size_t tiles;                /* of a work item */
    size_t panel_bytes;          /* A half block needs only half of the words. */
    size_t weights_at, lines_at; /* in bytes */
    /* This begins with the image's panels, and then has one of zeros for the padding. */
    unsigned char *area;
    struct gm_phase phase;
};

static size_t pixel_panels(const struct job *job)
{
    return gm_size_divide_up(job->pixels, LINES) * job->blocks;
}

static size_t weight_panels(const struct job *job)
{
    return gm_size_divide_up(job->outs, LINES) * job->taps * job->blocks;
}

static size_t thread_lines(const struct job *job)
{
    return ITEM_TILES_MAX * job->taps * LINES;
}

static struct job job_of(const struct gm_int8_conv *conv)
{
    const struct gm_window s = conv->s;
    struct job job = {.conv = conv,
                      .pixels =
                          conv->samples * (conv->back ? s.oh : s.h) * (conv->back ? s.ow : s.w),
                      .ins = conv->back ? s.o : s.c,
                      .outs = conv->back ? s.c : s.o,
                      .taps = (size_t)s.kh * s.kw};
    job.blocks = gm_size_divide_up(job.ins, GM_INT8_BLOCK);
    job.panel_bytes = conv->kernels->panel_bytes;
    if (gm_int8_is_half(job.ins))
        job.panel_bytes -= (job.panel_bytes - sizeof(struct gm_int8_panel)) / 2;
    job.weights_at = (pixel_panels(&job) + job.blocks) * job.panel_bytes;
    job.lines_at = job.weights_at + weight_panels(&job) * job.panel_bytes;
    return job;
}

static struct gm_int8_panel *panel_at(const struct job *job, size_t area_at, size_t index)
{
    return (void *)(job->area + area_at + index * job->panel_bytes);
}

static size_t terms_from(const struct job *job, size_t block)
{
    return job->ins - block % job->blocks * GM_INT8_BLOCK;
}

static void pixels_quantize(void *ctx, size_t index, size_t)
{
    const struct job *job = ctx;
    const struct gm_gemm_operand image = {
        .data = job->conv->image, .row_stride = job->ins, .col_stride = 1};
    const size_t first = gm_size_min(index / job->blocks * LINES, job->pixels);
    const size_t terms = terms_from(job, index);
    gm_int8_panel_make(
        job->conv->kernels, job->conv->level,
        (struct gm_int8_block){&image, true, first, job->pixels - first, job->ins - terms, terms},
        panel_at(job, 0, index));
}

static void weights_quantize(void *ctx, size_t index, size_t)
{
    const struct job *job = ctx;
    const size_t first = index / job->blocks / job->taps * LINES, terms = terms_from(job, index);
    const size_t k = (index / job->blocks % job->taps + 1) * job->ins - terms;
    gm_int8_panel_make(
        job->conv->kernels, job->conv->level,
        (struct gm_int8_block){&job->conv->weights, false, first, job->outs - first, k, terms},
        panel_at(job, job->weights_at, index));
}

/* Finds the first block of the pixels that a tile's rows read through each tap. The lines of a tap
   that misses the phase begin with NULL. */
static void tile_lines_find(const struct job *job, size_t row, gm_int8_line *lines)
{
    const struct gm_phase *phase = &job->phase;
    const struct gm_window_place first = gm_phase_place(phase, row);
    for (size_t number = 0; number < job->taps; number++, lines += LINES) {
        const struct gm_phase_tap tap = gm_phase_tap_of(phase, number);
        struct gm_window_place at = first;
        lines[0] = NULL;
        for (size_t i = 0; tap.meets && i < LINES; i++, gm_phase_advance(phase, &at)) {
            const int64_t pixel = row + i < phase->rows ? gm_phase_source(phase, at, tap) : -1;
            const size_t panel =
                pixel < 0 ? pixel_panels(job) : (size_t)pixel / LINES * job->blocks;
            lines[i] = gm_int8_line_of(panel_at(job, 0, panel), (size_t)pixel % LINES);
        }
    }
}

/* Finds where the rows of a tile go, and prefetches them. */
static void tile_targets_find(const struct job *job, size_t row, size_t col, size_t targets[LINES])
{
    struct gm_window_place at = gm_phase_place(&job->phase, row);
    for (size_t i = 0; i < LINES; i++, gm_phase_advance(&job->phase, &at)) {
        targets[i] = gm_phase_target(&job->phase, at) * job->outs + col;
        const uintptr_t address = (uintptr_t)job->conv->result + targets[i] * sizeof(float);
        __builtin_prefetch((const void *)address, 0, 2);
        __builtin_prefetch((const void *)(address + 64), 0, 2);
    }
}

static void tile_store(const struct job *job, size_t row, size_t col, const size_t *targets,
                       float chains[LINES][LINES])
{
    static const float ZEROS[LINES];
    const struct gm_int8_conv *conv = job->conv;
    const size_t rows = gm_size_min(job->phase.rows - row, LINES);
    const size_t cols = gm_size_min(job->outs - col, LINES);
    const size_t run = job->phase.down.spread * job->phase.across.spread == 1 ? rows : 1;
    if (conv->bias != NULL)
        conv->kernels->add(*chains, LINES, chains, ZEROS, 0, rows, cols);
    for (size_t i = 0; i < rows; i += run)
        conv->kernels->add(conv->result + targets[i], job->outs, chains + i,
                           conv->bias != NULL ? conv->bias + col : ZEROS, 0, run, cols);
}

/* `from` is what the chains of all rows begin with. */
static void tile_run(const struct job *job, const gm_int8_line *lines, size_t row, size_t col,
                     const float *from)
{
    const struct gm_int8_kernels *kernels = job->conv->kernels;
    const size_t first = col / LINES * job->taps * job->blocks;
    alignas(64) float chains[LINES][LINES];
    size_t targets[LINES];
    tile_targets_find(job, row, col, targets);
    for (size_t tap = 0; tap < job->taps; tap++, lines += LINES) {
        for (size_t block = 0; lines[0] != NULL && block < job->blocks; block++) {
            kernels->multiply_lines(
                lines, block * job->panel_bytes,
                panel_at(job, job->weights_at, first + tap * job->blocks + block),
                gm_int8_is_half(terms_from(job, block)), from, from == *chains ? LINES : 0, chains);
            from = *chains;
        }
    }
    for (size_t i = 0; from != *chains && i < (size_t)LINES * LINES; i++)
        chains[i / LINES][i % LINES] = from[i % LINES];
    tile_store(job, row, col, targets, chains);
}

/* A tap that misses the phase multiplies zeros, which leaves a trace only where its scale is
   NaN. */
static void missed_taps_add(const struct job *job, const gm_int8_line *lines, size_t col,
                            float chains[LINES])
{
    for (size_t block = 0; block < job->taps * job->blocks; block++) {
        const float *scales =
            panel_at(job, job->weights_at, col / LINES * job->taps * job->blocks + block)->scales;
        for (size_t j = 0; lines[block / job->blocks * LINES] == NULL && j < LINES; j++)
            chains[j] += 0.0f * scales[j];
    }
}

static void item_run(void *ctx, size_t index, size_t thread)
{
    const struct job *job = ctx;
    gm_int8_line *lines =
        (gm_int8_line *)(void *)(job->area + job->lines_at) + thread * thread_lines(job);
    const size_t first = index * job->tiles * LINES;
    const size_t end = gm_size_min(first + job->tiles * LINES, job->phase.rows);
    for (size_t row = first; row < end; row += LINES)
        tile_lines_find(job, row, lines + (row - first) * job->taps);
    for (size_t col = 0; col < job->outs; col += LINES) {
        float from[LINES] = {0};
        missed_taps_add(job, lines, col, from);
        for (size_t row = first; row < end; row += LINES)
            tile_run(job, lines + (row - first) * job->taps, row, col, from);
    }
}

size_t gm_int8_conv_workspace_bytes(const struct gm_int8_conv *conv, size_t thread_count)
{
    const struct job job = job_of(conv);
    return job.lines_at + thread_count * thread_lines(&job) * sizeof(gm_int8_line);
}

void gm_int8_conv_run(const struct gm_int8_conv *conv, struct gm_pool *pool, void *workspace)
{
    struct job job = job_of(conv);
    job.area = workspace;
    gm_pool_run(pool, pixel_panels(&job) + job.blocks, pixels_quantize, &job);
    gm_pool_run(pool, weight_panels(&job), weights_quantize, &job);
    for (size_t number = 0; number < gm_phase_count(conv->s, conv->back); number++) {
        job.phase = gm_phase_of(conv->s, conv->samples, conv->back, number);
        const size_t tiles = gm_size_divide_up(job.phase.rows, LINES);
        job.tiles =
            gm_size_min(gm_size_divide_up(tiles, ITEMS_PER_THREAD * gm_pool_thread_count(pool)),
                        gm_size_min(gm_size_divide_up(ITEM_BLOCKS, job.blocks), ITEM_TILES_MAX));
        gm_pool_run(pool, gm_size_divide_up(tiles, job.tiles), item_run, &job);
    }
}
