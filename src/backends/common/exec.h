/* Runs a program on a device: plan, buffers, iterations and carries, the trace, and the check for
   NaN and infinity. Everything the market computes goes through here: shards, reductions, updates.
 */
#ifndef GM_BACKENDS_COMMON_EXEC_H
#define GM_BACKENDS_COMMON_EXEC_H

#include "backends/common/workspace.h"
#include "foundations/trust/cbor/record.h"

struct gm_exec;

/* Records of one run, over all its iterations: 512 MiB of them. */
enum { GM_EXEC_RECORDS_MAX = 1 << 22 };

struct gm_exec_memory {
    uint64_t arena_bytes;
    uint64_t input_bytes;
    uint64_t output_bytes;
    uint64_t overhead_bytes;  /* packing space, tables, the prepared program itself, its trace */
    uint64_t host_bytes;      /* beside all these, which are the device's */
    uint64_t offloaded_bytes; /* the inputs among those */
    uint64_t workspace_bytes; /* what a workspace can hold of the arena and the overhead */
    uint64_t recompute_flops;
};

static inline uint64_t gm_exec_device_bytes(struct gm_exec_memory memory)
{
    return memory.arena_bytes + memory.input_bytes + memory.output_bytes + memory.overhead_bytes;
}

/* Plans and prepares. Owns neither device nor program; both must outlive it. GM_UNSUPPORTED: the
   device is not offered for the profile, or does not run an operation. */
enum gm_status gm_exec_new(struct gm_device *device, const struct gm_program *program,
                           enum gm_profile profile, enum gm_trace trace, struct gm_exec **out,
                           struct gm_error *err) GM_MUST_USE;
/* The plan with which a run takes no more than `limit_bytes` of the device, its inputs, outputs and
   overhead included, and no more host memory than the device may use. Nothing is allocated on the
   device. Where there is none it is the smallest, and *memory is above the limit. */
enum gm_status gm_exec_plan(const struct gm_device *device, const struct gm_program *program,
                            enum gm_profile profile, enum gm_trace trace, uint64_t limit_bytes,
                            struct gm_plan **out, struct gm_exec_memory *memory,
                            struct gm_error *err) GM_MUST_USE;
/* The same with limits for host memory that need not be the device's. */
enum gm_status gm_exec_plan_within(const struct gm_device *device, const struct gm_program *program,
                                   enum gm_profile profile, enum gm_trace trace,
                                   struct gm_plan_limits limits, struct gm_plan **out,
                                   struct gm_exec_memory *memory, struct gm_error *err) GM_MUST_USE;
struct gm_exec_memory gm_exec_plan_memory(const struct gm_device *device,
                                          const struct gm_plan *plan, enum gm_profile profile);
/* As gm_exec_new, with a plan, which it owns from then on, also on failure. */
enum gm_status gm_exec_planned(struct gm_device *device, struct gm_plan *plan,
                               enum gm_profile profile, struct gm_exec **out,
                               struct gm_error *err) GM_MUST_USE;
/* The same without taking device memory. It cannot run before gm_exec_prepare. */
enum gm_status gm_exec_unprepared(struct gm_device *device, struct gm_plan *plan,
                                  enum gm_profile profile, struct gm_exec **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Takes the device memory for a run, unless it has that already: in the workspace, or with NULL an
   arena of its own. What a run leaves in a workspace lasts until another program runs there. */
enum gm_status gm_exec_prepare(struct gm_exec *exec, struct gm_workspace *workspace,
                               struct gm_error *err) GM_MUST_USE;
/* Undoes that, and keeps the plan. Returns whether it was prepared. NULL is allowed. */
bool gm_exec_release(struct gm_exec *exec);
/* The plan counts on a host buffer for this input. */
bool gm_exec_input_on_host(const struct gm_exec *exec, uint32_t input);
void gm_exec_free(struct gm_exec *exec); /* NULL is allowed */
struct gm_exec_memory gm_exec_memory(const struct gm_exec *exec);

/* What one run needs besides its tensors. */
struct gm_exec_args {
    uint64_t seed;
    uint32_t step; /* of the first iteration */
    uint32_t iterations;
};

/* inputs[i]: buffers for every input whose source is TENSOR or DATA (others NULL: exec makes them);
   outputs[j]: a buffer for every output, all different. Inputs are not changed, carries included,
   but for those whose buffer is given as that of the output that may take their place, too
   (gm_plan_overwrites).
   Blocks until done. GM_LIMIT: a trace of more than GM_EXEC_RECORDS_MAX records. GM_DIVERGED: an
   f32 output holds NaN or infinity; the outputs are all written, and *bad_output says which was
   first. */
enum gm_status gm_exec_run(struct gm_exec *exec, const struct gm_exec_args *args,
                           struct gm_buffer *const *inputs, struct gm_buffer *const *outputs,
                           uint32_t *bad_output, struct gm_error *err) GM_MUST_USE;

/* Where a run stands, for the device's watch (backends/common/tap.h). */
struct gm_exec_state {
    const struct gm_plan *plan;
    struct gm_prepared *prepared;
    struct gm_buffer *const *outputs; /* those of the plan's program, in this iteration */
    uint32_t iteration;
};
struct gm_exec_state gm_exec_state(const struct gm_exec *exec);

/* The trace of the last run, if it ended with GM_OK or GM_DIVERGED: one record per committed value
   and iteration, ascending by (iteration, op, output), as gm_trace_root takes them. None (NULL)
   without a trace. Valid until the next run. */
const struct gm_record *gm_exec_records(const struct gm_exec *exec, uint64_t *count);
/* Bytes [offset_bytes, + size_bytes) of a value of the last run's last iteration, row-major: inputs
   and outputs, whose buffers must still be there and unchanged, and with GM_TRACE_KEPT every
   committed value. GM_NOT_FOUND for others, and before a run has ended. GM_INVALID: beyond its end.
   Blocks. */
enum gm_status gm_exec_value_read(struct gm_exec *exec, gm_value value, uint64_t offset_bytes,
                                  void *target, uint64_t size_bytes,
                                  struct gm_error *err) GM_MUST_USE;
/* Columns [first, first + 16) of a committed matrix of 4-byte elements that is kept, no output,
   row after row: what a proof of memory asks for at once. Errors as above. */
enum { GM_EXEC_COLUMNS = 16 };
enum gm_status gm_exec_columns_read(struct gm_exec *exec, gm_value value, uint64_t first,
                                    void *target, struct gm_error *err) GM_MUST_USE;

#endif
