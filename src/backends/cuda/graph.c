/* CUDA graphs. Launching thousands of small kernels takes the host longer than it takes the GPU to
   run them, so a run is captured when a program meets the same buffers again, and replayed from
   then on. Addresses are part of a graph, so there is one for each set of buffers. (Updating the
   addresses of one graph would not reach into the kernels of cuBLASLt.)

   Graphs take device memory, and are only an optimization. They get what buffers leave of the
   memory limit, give way to any allocation, and never make a run fail for lack of memory. */
#include <string.h>

#include "backends/cuda/prepared.h"
#include "foundations/base/mem.h"

enum {
    /* The driver does not tell what a node takes. These figures are from NVIDIA/cccl #3768, and
       from PyTorch's documentation of CUDAGraph Trees. */
    NODE_BYTES = 10 << 10,
    OLD_NODE_BYTES = 64 << 10,
    SMALL_NODES_VERSION = 12040, /* driver 550 */
    STALE_GAPS = 3,
    LOWERED_RUNS = 4096,
};

/* ---- the graphs of a device ---- */

void gm_cuda_graph_size_init(struct gm_cuda_device *device)
{
    int version = 0;
    (void)device->driver.cuDriverGetVersion(&version);
    device->base.graph_node_bytes = version >= SMALL_NODES_VERSION ? NODE_BYTES : OLD_NODE_BYTES;
}

/* Another program may have taken the memory for a while only, so the limit is not lowered for good.
 */
static void limit_lower(struct gm_cuda_graphs *all)
{
    all->lowered_bytes = all->bytes;
    all->lowered_until = all->clock + LOWERED_RUNS;
}

static void drop(struct gm_cuda_device *device, struct gm_cuda_graph *graph)
{
    struct gm_cuda_graph **link = &device->graphs.first;
    if (graph->executable == NULL)
        return;
    while (*link != graph)
        link = &(*link)->next;
    *link = graph->next;
    (void)device->driver.cuGraphExecDestroy(graph->executable);
    graph->executable = NULL;
    device->graphs.bytes -= graph->size_bytes;
}

void gm_cuda_graphs_trim(struct gm_cuda_device *device, uint64_t size_bytes)
{
    while (device->graphs.bytes > size_bytes)
        drop(device, device->graphs.first);
}

bool gm_cuda_graphs_yield(struct gm_cuda_device *device, unsigned code)
{
    if (code != GM_CUDA_ERROR_OUT_OF_MEMORY || device->graphs.first == NULL)
        return false;
    drop(device, device->graphs.first);
    limit_lower(&device->graphs);
    return true;
}

/* A job's runs come in a cycle, in which evicting the least recently used graph would capture each
   one anew in every step. So a graph is evicted only once it has missed several of its turns. */
static bool is_stale(const struct gm_cuda_device *device, const struct gm_cuda_graph *graph)
{
    return device->graphs.clock - graph->used > STALE_GAPS * graph->gap;
}

static bool room_make(struct gm_cuda_device *device, uint64_t size_bytes)
{
    const struct gm_cuda_graphs *all = &device->graphs;
    const uint64_t limit_bytes = all->clock < all->lowered_until
                                     ? all->lowered_bytes
                                     : device->memory_bytes_max / GM_GRAPH_PART;
    const uint64_t room_bytes =
        gm_u64_min(limit_bytes, device->memory_bytes_max - device->memory_bytes_used);
    for (struct gm_cuda_graph *graph = all->first;
         graph != NULL && size_bytes <= room_bytes && all->bytes + size_bytes > room_bytes;
         graph = graph->next) {
        if (is_stale(device, graph))
            drop(device, graph);
    }
    return all->bytes + size_bytes <= room_bytes;
}

/* ---- the graphs of a program ---- */

static size_t place_count(const struct gm_cuda_prepared *p)
{
    return (size_t)p->plan->program->input_count + p->plan->program->output_count;
}

enum gm_status gm_cuda_graphs_init(struct gm_cuda_prepared *p, struct gm_error *err)
{
    for (int i = 0; i < GM_CUDA_GRAPHS; i++) {
        p->graphs[i].addresses = gm_mem_new(place_count(p), sizeof *p->graphs[i].addresses);
        if (p->graphs[i].addresses == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for a program's graphs");
    }
    return GM_OK;
}

void gm_cuda_graphs_fini(struct gm_cuda_prepared *p)
{
    for (int i = 0; i < GM_CUDA_GRAPHS; i++) {
        drop(gm_cuda_prepared_device(p), &p->graphs[i]);
        gm_mem_free(p->graphs[i].addresses);
        p->graphs[i].addresses = NULL;
    }
}

/* Returns the entry for this run's addresses, which may replace the oldest one. NULL: all entries
   have graphs that are in use. */
static struct gm_cuda_graph *find(struct gm_cuda_prepared *p)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    size_t size_bytes = place_count(p) * sizeof *p->addresses;
    struct gm_cuda_graph *oldest = NULL;
    for (int i = 0; i < GM_CUDA_GRAPHS; i++) {
        struct gm_cuda_graph *graph = &p->graphs[i];
        if (graph->used != 0 && memcmp(graph->addresses, p->addresses, size_bytes) == 0)
            return graph;
        if ((graph->executable == NULL || is_stale(device, graph)) &&
            (oldest == NULL || graph->used < oldest->used))
            oldest = graph;
    }
    if (oldest == NULL)
        return NULL;
    drop(device, oldest);
    *oldest =
        (struct gm_cuda_graph){.addresses = memcpy(oldest->addresses, p->addresses, size_bytes)};
    return oldest;
}

/* A capture that began must end, whatever came of it. */
static enum gm_status capture(struct gm_cuda_prepared *p, struct CUgraph_st **out,
                              struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    struct CUgraph_st *graph = NULL;
    GM_CU_TRY(err, device, cuStreamBeginCapture_v2, device->compute.stream,
              GM_CU_STREAM_CAPTURE_MODE_THREAD_LOCAL);
    enum gm_status status = gm_cuda_enqueue(p, err);
    unsigned code = device->driver.cuStreamEndCapture(device->compute.stream, &graph);
    if (status == GM_OK)
        status = gm_cuda_check(device, code, "cuStreamEndCapture", err);
    if (status != GM_OK && graph != NULL)
        (void)device->driver.cuGraphDestroy(graph);
    *out = graph;
    return status;
}

/* A launch may have several parts, and a batch has one node for all its members. */
static uint64_t node_count(const struct gm_cuda_prepared *p)
{
    uint64_t count = p->steps.transfer_count;
    for (uint32_t i = 0; p->fused.turns != NULL && i < p->work_count; i++)
        count -= p->fused.turns[i].joins;
    for (const struct gm_cuda_work *work = p->work; work < p->work + p->work_count; work++)
        count += gm_cuda_launch_count(&work->launch);
    return count;
}

static uint64_t free_bytes(const struct gm_cuda_device *device)
{
    size_t left = 0, total = 0;
    (void)device->driver.cuMemGetInfo_v2(&left, &total);
    return left;
}

static enum gm_status make(struct gm_cuda_prepared *p, struct gm_cuda_graph *graph,
                           struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    struct CUgraph_st *captured;
    struct CUgraphExec_st *executable;
    graph->size_bytes = node_count(p) * device->base.graph_node_bytes;
    if (!room_make(device, graph->size_bytes))
        return GM_OK;
    GM_TRY(capture(p, &captured, err));
    const uint64_t before_bytes = free_bytes(device);
    const unsigned code = device->driver.cuGraphInstantiateWithFlags(&executable, captured, 0);
    (void)device->driver.cuGraphDestroy(captured);
    GM_TRY(gm_cuda_check(device, code, "cuGraphInstantiateWithFlags", err));
    device->base.graphs.nodes += node_count(p);
    device->base.graphs.bytes += before_bytes - gm_u64_min(before_bytes, free_bytes(device));
    graph->executable = executable;
    graph->next = device->graphs.first;
    device->graphs.first = graph;
    device->graphs.bytes += graph->size_bytes;
    return GM_OK;
}

/* Nothing is enqueued unless it succeeds, and the graph then has an executable. */
static enum gm_status replay(struct gm_cuda_prepared *p, struct gm_cuda_graph *graph,
                             struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    if (graph->used != 0)
        graph->gap = gm_u64_max(graph->gap, device->graphs.clock - graph->used);
    graph->used = device->graphs.clock;
    if (graph->gap != 0 && graph->executable == NULL)
        GM_TRY(make(p, graph, err));
    if (graph->executable == NULL)
        return GM_OK;
    GM_CU_TRY(err, device, cuGraphLaunch, graph->executable, device->compute.stream);
    device->base.graphs.replays++;
    return GM_OK;
}

enum gm_status gm_cuda_graphs_run(struct gm_cuda_prepared *p, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    device->graphs.clock++;
    struct gm_cuda_graph *graph = find(p);
    if (graph == NULL)
        return gm_cuda_enqueue(p, err);
    const enum gm_status status = replay(p, graph, err);
    if (status == GM_NO_MEMORY) {
        drop(device, graph);
        limit_lower(&device->graphs);
    } else if (status != GM_OK || graph->executable != NULL) {
        return status;
    }
    return gm_cuda_enqueue(p, err);
}
