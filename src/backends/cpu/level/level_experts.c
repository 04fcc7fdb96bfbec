/* Mixture-of-experts matmuls. The rows are sorted by expert, and each expert's rows are multiplied
   as an ordinary matmul. */
#include <string.h>

#include "backends/cpu/level/level_fast.h"
#include "foundations/base/size.h"

enum { TILE_ROWS = 256, ALIGN_BYTES = 64, TILES_PER_THREAD = 2 };

/* A range of rows that are all routed to one expert. */
struct tile {
    uint32_t expert, first, count; /* `first` and `count` index job.sorted */
};

struct job {
    const struct gm_cpu_call *call;
    size_t m, n, terms, experts, tile_rows;
    /* The pool that runs each tile's matmul, or NULL if each thread takes whole tiles instead. */
    struct gm_pool *pool;
    uint32_t *sorted, *ends;
    struct tile *tiles;
    unsigned char *areas; /* for each thread: rows of a, rows of y, the matmul's scratch memory */
    size_t lists_bytes, a_bytes, y_bytes, area_bytes;
};

/* Describes one tile as an ordinary matmul. */
struct product {
    struct gm_node node;
    struct gm_tensor_desc a, w, y;
    struct gm_cpu_call call;
};

static size_t aligned_size_bytes(size_t bytes)
{
    return gm_size_round_up(bytes, ALIGN_BYTES);
}

static void matmul_init(struct product *p, const struct job *job, size_t rows)
{
    const struct gm_cpu_call *call = job->call;
    p->node = *call->node;
    p->node.op = GM_OP_MATMUL;
    p->node.input_count = 2;
    p->node.attrs[0] = p->node.attrs[2] = 0;
    p->a = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, job->terms});
    p->y = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, job->n});
    p->w = *call->inputs[1];
    p->w.dims[0] /= job->experts;
    p->call = (struct gm_cpu_call){.ops = call->ops,
                                   .pool = job->pool,
                                   .gemm = call->gemm,
                                   .node = &p->node,
                                   .inputs = {&p->a, &p->w},
                                   .outputs = &p->y};
}

static struct job job_of(const struct gm_cpu_call *call)
{
    struct job job = {.call = call,
                      .m = (size_t)gm_tensor_rows(call->outputs),
                      .n = (size_t)gm_tensor_cols(call->outputs),
                      .terms = (size_t)gm_tensor_cols(call->inputs[0]),
                      .experts = (size_t)call->node->attrs[0]};
    const size_t tiles = gm_size_max(gm_size_min(job.m, job.experts), job.m / TILE_ROWS);
    job.pool = tiles < TILES_PER_THREAD * gm_pool_thread_count(call->pool) ? call->pool : NULL;
    job.tile_rows = gm_size_min(job.m, TILE_ROWS);
    job.lists_bytes = aligned_size_bytes((job.m + job.experts) * sizeof(uint32_t) +
                                         (job.experts + job.m / TILE_ROWS) * sizeof(struct tile));
    job.a_bytes = aligned_size_bytes(job.tile_rows * job.terms * sizeof(float));
    job.y_bytes = aligned_size_bytes(job.tile_rows * job.n * sizeof(float));
    /* Try every row count, since a smaller matmul may need more scratch memory. */
    for (size_t rows = 1; rows <= job.tile_rows; rows++) {
        struct product p;
        matmul_init(&p, &job, rows);
        job.area_bytes = gm_size_max(job.area_bytes, GM_LEVEL(gm_cpu_matmul_scratch)(&p.call));
    }
    job.area_bytes = aligned_size_bytes(job.area_bytes) + job.a_bytes + job.y_bytes;
    return job;
}

/* Sorts the rows by expert, and splits each expert's rows into tiles of about equal size. Returns
   the number of tiles. */
static size_t rows_sort(const struct job *job)
{
    const uint32_t *index = job->call->in[2];
    size_t count = 0;
    uint32_t first = 0;
    memset(job->ends, 0, job->experts * sizeof *job->ends);
    for (size_t row = 0; row < job->m; row++)
        job->ends[index[row]]++;
    for (uint32_t expert = 0; expert < job->experts; expert++) {
        uint32_t left = job->ends[expert];
        job->ends[expert] = first;
        while (left > 0) {
            const uint32_t rows = left / (uint32_t)gm_size_divide_up(left, TILE_ROWS);
            job->tiles[count++] = (struct tile){expert, first, rows};
            first += rows;
            left -= rows;
        }
    }
    for (uint32_t row = 0; row < job->m; row++)
        job->sorted[job->ends[index[row]]++] = row;
    return count;
}

static void tile_run(void *ctx, size_t item_index, size_t thread_index)
{
    const struct job *job = ctx;
    const struct gm_cpu_call *call = job->call;
    const struct tile tile = job->tiles[item_index];
    const uint32_t *rows = job->sorted + tile.first;
    const size_t share = job->m / (size_t)gm_tensor_rows(call->inputs[0]);
    const size_t a_row_bytes = job->terms * sizeof(float), y_row_bytes = job->n * sizeof(float);
    unsigned char *a = job->areas + thread_index * job->area_bytes, *y = a + job->a_bytes;
    struct product p;
    matmul_init(&p, job, tile.count);
    p.call.in[0] = a;
    p.call.in[1] = (unsigned char *)call->in[1] + tile.expert * gm_tensor_size_bytes(&p.w);
    p.call.out[0] = y;
    p.call.scratch = y + job->y_bytes;
    for (size_t i = 0; i < tile.count; i++)
        memcpy(a + i * a_row_bytes, (unsigned char *)call->in[0] + rows[i] / share * a_row_bytes,
               a_row_bytes);
    GM_LEVEL(gm_cpu_matmul_run)(&p.call);
    for (size_t i = 0; i < tile.count; i++)
        memcpy((unsigned char *)call->out[0] + rows[i] * y_row_bytes, y + i * y_row_bytes,
               y_row_bytes);
}

size_t GM_LEVEL(gm_cpu_expert_matmul_scratch)(const struct gm_cpu_call *call)
{
    const struct job job = job_of(call);
    return job.lists_bytes +
           job.area_bytes * (job.pool == NULL ? gm_pool_thread_count(call->pool) : 1);
}

void GM_LEVEL(gm_cpu_expert_matmul_run)(const struct gm_cpu_call *call)
{
    struct job job = job_of(call);
    job.sorted = (uint32_t *)(void *)call->scratch;
    job.ends = job.sorted + job.m;
    job.tiles = (struct tile *)(void *)(job.ends + job.experts);
    job.areas = call->scratch + job.lists_bytes;
    gm_pool_run(job.pool == NULL ? call->pool : NULL, rows_sort(&job), tile_run, &job);
}
