/* The memory plan: where every value that is neither input nor output of the program lives in one
   arena. Inputs and outputs are buffers of the caller, so that weights stay on the device between
   tasks. Values whose lifetimes do not meet share bytes; an operation that allows it writes in
   place.

   For a program that does not fit, the planner derives another that gives the same outputs and the
   same trace in less memory (docs/internals/memory.md). Devices run that like any program. */
#ifndef GM_TENSORS_PLAN_H
#define GM_TENSORS_PLAN_H

#include "foundations/tensors/program.h"

/* What OpenCL devices ask of the start of a sub-buffer; cache lines need less. */
enum { GM_PLAN_ALIGN_BYTES = 512 };
/* What recomputation adds to a program's operations at most. */
enum { GM_PLAN_RECOMPUTE_PERCENT = 35 };

enum gm_place {
    GM_PLACE_ARENA,
    GM_PLACE_INPUT,  /* `index` is the program's input */
    GM_PLACE_OUTPUT, /* `index` is the program's output (the first one that names the value) */
    GM_PLACE_NOWHERE /* written by an operation, read by none: still needs room while it runs */
};

struct gm_plan_value {
    enum gm_place place;
    uint32_t index;
    uint64_t offset_bytes; /* in the arena, a multiple of GM_PLAN_ALIGN_BYTES */
    bool host;             /* an input or output whose buffer is in host memory */
    /* The committed value of the task's program that this one is, or of which it is the rows from
       this byte on. GM_VALUE_NONE for all others, and for a value that is computed again. */
    gm_value origin;
    uint64_t origin_offset_bytes;
    gm_value root_of; /* an output that is the root of this value of the task's; or GM_VALUE_NONE */
};

/* What a run leaves behind besides its outputs, for audits. */
enum gm_trace {
    GM_TRACE_NONE,
    GM_TRACE_ROOTS, /* the roots of committed values, each taken when the value has been written */
    GM_TRACE_KEPT,  /* also their bytes, until the next run */
};

/* A value whose root the trace holds: output `output` of operation `node`. */
struct gm_plan_record {
    uint32_t node; /* `op` of the record (trust/cbor/record.h) */
    uint32_t output;
    gm_value value;
};

struct gm_plan {
    const struct gm_program *task; /* not owned, must outlive the plan */
    /* What devices run: the task's program, or a derived one, which has further outputs. */
    const struct gm_program *program;
    struct gm_derived *derived;
    enum gm_trace trace;
    uint32_t record_count;          /* 0 with GM_TRACE_NONE */
    struct gm_plan_record *records; /* ascending by (node, output) */
    struct gm_plan_value *values;   /* value_count */
    uint64_t arena_bytes;
    uint64_t
        peak_bytes; /* most bytes of the arena's values alive at once: arena_bytes' lower bound */
    uint64_t input_bytes; /* these two on the device */
    uint64_t output_bytes;
    uint64_t host_bytes;
    uint64_t recompute_flops; /* of the operations that run a second time */
    uint64_t spare_bytes;     /* of overhead that a device may take to run it faster */
};

static inline uint64_t gm_plan_device_bytes(const struct gm_plan *plan)
{
    return plan->arena_bytes + plan->input_bytes + plan->output_bytes;
}

/* With GM_TRACE_KEPT values with a commit bit live in the arena to the end. An output that is also
   an input, or is named twice, is copied by the caller of the device (backends/common/exec.h). */
enum gm_status gm_plan_new(const struct gm_program *program, enum gm_trace trace,
                           struct gm_plan **out, struct gm_error *err) GM_MUST_USE;
/* The cheapest plan whose gm_plan_device_bytes are within the limits; that of gm_plan_new if it is.
   Where there is none, that of gm_plan_least. Nothing is derived with GM_TRACE_KEPT. */
struct gm_plan_limits {
    uint64_t device_bytes, host_bytes;
    /* At least this much of the frozen inputs is in host memory. They go there in a fixed order, so
       programs that share weights and this figure expect each weight on the same side. */
    uint64_t offloaded_bytes;
};
enum gm_status gm_plan_nearest(const struct gm_program *program, enum gm_trace trace,
                               struct gm_plan_limits limits, struct gm_plan **out,
                               struct gm_error *err) GM_MUST_USE;
/* The plan with the fewest device bytes. Every limit that is not below them can be kept. */
enum gm_status gm_plan_least(const struct gm_program *program, enum gm_trace trace,
                             uint64_t host_bytes, struct gm_plan **out,
                             struct gm_error *err) GM_MUST_USE;
void gm_plan_free(struct gm_plan *plan);

/* Returns the size of the inputs that the plan keeps in host memory. */
uint64_t gm_plan_offloaded_bytes(const struct gm_plan *plan);
/* Whether only embeddings read this frozen input. They read few rows, so under any plan it can stay
   in host memory. */
bool gm_plan_is_table(const struct gm_program *program, uint32_t input);

/* Which outputs may be written over inputs that nobody needs afterwards, in a run of one iteration:
   over[j] is the input whose place output j may take, or GM_PLAN_NO_INPUT. The operation that
   writes it allows that, and nothing else reads the input. `over` has room for output_count
   numbers. GM_NO_MEMORY. */
#define GM_PLAN_NO_INPUT UINT32_MAX
enum gm_status gm_plan_overwrites(const struct gm_program *program, uint32_t *over) GM_MUST_USE;

static inline uint64_t gm_plan_aligned_bytes(uint64_t size_bytes)
{
    return (size_bytes + GM_PLAN_ALIGN_BYTES - 1) / GM_PLAN_ALIGN_BYTES * GM_PLAN_ALIGN_BYTES;
}

static inline bool gm_plan_is_in_arena(const struct gm_plan *plan, gm_value value)
{
    enum gm_place place = plan->values[value].place;
    return place == GM_PLACE_ARENA || place == GM_PLACE_NOWHERE;
}

#endif
