/* A program made ready for the CUDA device. */
#ifndef GM_CUDA_PREPARED_H
#define GM_CUDA_PREPARED_H

#include "backends/common/steps.h"
#include "backends/cuda/fast.h"
#include "backends/cuda/fuse/fuse.h"
#include "backends/cuda/launch.h"

/* Two places for the weights, which an update does not write where it reads them, times the eight
   results that one reduction takes in; and as many again for sets that differ in a single number.
 */
enum { GM_CUDA_GRAPHS = 32 };

/* A parameter that is the address of an input or output of the program. */
struct gm_cuda_patch {
    uint32_t param;
    uint32_t place; /* in `addresses` */
};

/* What one step runs: a launch, or a product of the library. */
struct gm_cuda_work {
    uint32_t node; /* that it belongs to */
    struct gm_cuda_launch launch;
    struct gm_cuda_product *product; /* NULL: the launch is a kernel's */
    bool aside;                      /* it may run beside what follows */
};

/* A set of buffers that a program has run on, and the graph of such a run (graph.c). */
struct gm_cuda_graph {
    unsigned long long *addresses;     /* of inputs, then outputs */
    uint64_t used;                     /* the device's clock at its last run; 0: never */
    uint64_t gap;                      /* the longest time between two runs, by that clock */
    struct CUgraphExec_st *executable; /* NULL: the run is launched kernel by kernel */
    uint64_t size_bytes;
    struct gm_cuda_graph *next; /* in the device's list, while it has an executable */
};

/* Fused steps of a traced plan are made anew when a tap comes or goes (fuse.h), in the same memory.
 */
enum gm_cuda_list { GM_CUDA_LIST_ONLY, GM_CUDA_LIST_QUICK, GM_CUDA_LIST_TAPPED, GM_CUDA_LIST_LOST };

struct gm_cuda_prepared {
    struct gm_prepared base; /* first */
    const struct gm_plan *plan;
    struct gm_steps steps;
    struct gm_cuda_products *products; /* NULL: all by kernels */
    struct gm_cuda_fused fused;
    enum gm_cuda_list list;
    /* One block on the device: the arena, scratch memory, fault words, the trace's roots. */
    unsigned long long memory;
    uint64_t memory_bytes;
    bool in_workspace; /* the block is the caller's */
    unsigned long long scratch, faults, roots;
    uint32_t work_count;
    struct gm_cuda_work *work;
    union gm_cuda_param *params; /* of all launches */
    uint32_t param_count;
    struct gm_cuda_patch *patches;
    uint32_t patch_count;
    unsigned long long *addresses; /* of this run's inputs, then outputs; 0 where there is none */
    struct gm_cuda_graph graphs[GM_CUDA_GRAPHS];
    struct gm_transfer_progress progress; /* of the run that is being enqueued */
    uint32_t *fault_words;                /* on the host */
    uint32_t *root_words;                 /* likewise */
    uint64_t used;                        /* mark of the last run on the compute stream */
    bool ran;                             /* since the last wait */
    struct gm_cuda_prepared *ran_next;
};

/* ---- parameters.c ---- */

/* Lays out the parameters of all steps; memory and sizes must be known. */
enum gm_status gm_cuda_parameters_init(struct gm_cuda_prepared *prepared,
                                       struct gm_error *err) GM_MUST_USE;
void gm_cuda_parameters_fini(struct gm_cuda_prepared *prepared);
/* Writes `addresses` where they belong. */
void gm_cuda_parameters_patch(struct gm_cuda_prepared *prepared);

/* ---- prepared.c ---- */

/* Makes the steps those that the device's watch needs. */
enum gm_status gm_cuda_list_choose(struct gm_cuda_prepared *prepared,
                                   struct gm_error *err) GM_MUST_USE;

/* ---- graph.c ---- */

enum gm_status gm_cuda_graphs_init(struct gm_cuda_prepared *prepared,
                                   struct gm_error *err) GM_MUST_USE;
void gm_cuda_graphs_fini(struct gm_cuda_prepared *prepared);
/* Enqueues all work, by a graph where one is worth it. */
enum gm_status gm_cuda_graphs_run(struct gm_cuda_prepared *prepared,
                                  struct gm_error *err) GM_MUST_USE;

/* ---- offload.c ---- */

/* Before the work of an operation: starts the transfers that may run, and waits for those due. */
enum gm_status gm_cuda_offload_before(struct gm_cuda_prepared *prepared, uint32_t node,
                                      struct gm_error *err) GM_MUST_USE;
/* Ends every run, whose `status` it passes on: the stream that computes waits for all transfers. */
enum gm_status gm_cuda_offload_end(struct gm_cuda_prepared *prepared, enum gm_status status,
                                   struct gm_error *err) GM_MUST_USE;

/* ---- run.c ---- */

/* Enqueues all work, one by one. */
enum gm_status gm_cuda_enqueue(struct gm_cuda_prepared *prepared, struct gm_error *err) GM_MUST_USE;
/* Nothing will ask for its faults any more. */
void gm_cuda_forget(struct gm_cuda_prepared *prepared);

static inline struct gm_cuda_device *gm_cuda_prepared_device(const struct gm_cuda_prepared *p)
{
    return gm_cuda_device_of(p->base.device);
}

#endif
