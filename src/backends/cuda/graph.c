/* Runs as graphs: captured when a program meets the same buffers again, then replayed. */
#include <string.h>

#include "backends/cuda/prepared.h"
#include "base/mem.h"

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

static void drop(struct gm_cuda_device *device, struct gm_cuda_graph *graph)
{
    if (graph->executable != NULL)
        (void)device->driver.cuGraphExecDestroy(graph->executable);
    graph->executable = NULL;
    graph->used = 0;
}

void gm_cuda_graphs_fini(struct gm_cuda_prepared *p)
{
    for (int i = 0; i < GM_CUDA_GRAPHS; i++) {
        drop(gm_cuda_prepared_device(p), &p->graphs[i]);
        gm_mem_free(p->graphs[i].addresses);
        p->graphs[i].addresses = NULL;
    }
}

/* The graph of this run's addresses, or else the one that was used longest ago, dropped. */
static struct gm_cuda_graph *find(struct gm_cuda_prepared *p)
{
    size_t size_bytes = place_count(p) * sizeof *p->addresses;
    struct gm_cuda_graph *oldest = &p->graphs[0];
    for (int i = 0; i < GM_CUDA_GRAPHS; i++) {
        struct gm_cuda_graph *graph = &p->graphs[i];
        if (graph->used != 0 && memcmp(graph->addresses, p->addresses, size_bytes) == 0)
            return graph;
        if (graph->used < oldest->used)
            oldest = graph;
    }
    drop(gm_cuda_prepared_device(p), oldest);
    memcpy(oldest->addresses, p->addresses, size_bytes);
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

/* A graph takes device memory that no plan counts. Without it the run is only slower, whereas a
   failed update would lose the state that it writes over. */
static enum gm_status make(struct gm_cuda_prepared *p, struct gm_cuda_graph *graph,
                           struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    struct CUgraph_st *captured;
    GM_TRY(capture(p, &captured, err));
    unsigned code = device->driver.cuGraphInstantiateWithFlags(&graph->executable, captured, 0);
    (void)device->driver.cuGraphDestroy(captured);
    if (code != GM_CUDA_SUCCESS)
        graph->executable = NULL;
    p->graph_refused = code == GM_CUDA_ERROR_OUT_OF_MEMORY;
    return p->graph_refused ? GM_OK
                            : gm_cuda_check(device, code, "cuGraphInstantiateWithFlags", err);
}

enum gm_status gm_cuda_graphs_run(struct gm_cuda_prepared *p, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    struct gm_cuda_graph *graph = find(p);
    bool seen = graph->used != 0;
    graph->used = ++p->run_count;
    if (seen && graph->executable == NULL && !p->graph_refused)
        GM_TRY(make(p, graph, err));
    if (graph->executable == NULL)
        return gm_cuda_enqueue(p, err);
    GM_CU_TRY(err, device, cuGraphLaunch, graph->executable, device->compute.stream);
    return GM_OK;
}
