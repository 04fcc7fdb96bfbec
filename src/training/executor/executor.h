/* Runs tasks: the one path by which anything is computed, in a worker of the market or alone in one
   process. Fetches what a task needs from a source, keeps tensors on the device by their root, so
   that weights travel once, and keeps programs ready by their name. What nobody holds gives way to
   what comes, in the same buffers: all together they are never more than was once needed at a time,
   nor than the device's memory limit.

   Threads: one at a time. */
#ifndef GM_EXECUTOR_EXECUTOR_H
#define GM_EXECUTOR_EXECUTOR_H

#include "backends/common/tap.h"
#include "foundations/tensors/task.h"
#include "training/executor/task_source.h"

struct gm_task_output {
    struct gm_tensor_desc desc;
    struct gm_hash root;
};

/* A tile of a committed value, by the trace's numbers. */
struct gm_task_place {
    uint64_t iteration, op, output;
    uint64_t tile; /* of the value's blob */
};

struct gm_task_result {
    bool diverged;
    uint32_t bad_output; /* when diverged: the first output with NaN or infinity */
    /* When diverged and traced: the first tile with NaN or infinity, of all that was kept; else of
       that output. */
    bool has_place;
    struct gm_task_place place;
    uint32_t output_count;
    struct gm_task_output *outputs;
    struct gm_hash inputs_root;  /* tensors/task.h */
    struct gm_hash outputs_root; /* the list root (trust/cbor/record.h) of the outputs */
    bool has_trace;              /* of a traced executor's exact tasks */
    struct gm_hash trace_root;   /* over the records */
    uint64_t record_count;
    struct gm_record *records;
    uint64_t flops;
    uint64_t first_kernel_ns; /* monotonic */
    uint64_t root_ns;         /* when the last output's root was known */
    uint64_t busy_ns;         /* the device's, between the two */
};

struct gm_executor;

/* Owns neither device nor source; both must outlive it. `traced`: exact tasks leave a trace, which
   the market asks for; who computes for himself does not pay for the hashing. */
enum gm_status gm_executor_new(struct gm_device *device, const struct gm_task_source *source,
                               bool traced, struct gm_executor **out,
                               struct gm_error *err) GM_MUST_USE;
void gm_executor_free(struct gm_executor *executor); /* NULL is allowed */
struct gm_device *gm_executor_device(const struct gm_executor *executor);
const struct gm_task_source *gm_executor_source(const struct gm_executor *executor);

/* For who computes for himself: outputs are named by the task and their number instead of by their
   bytes, which are then not hashed. Such names mean nothing to anybody else. And outputs are
   written over inputs that nobody holds, where operations allow it, so that a state is there once:
   such inputs are gone once the run has all its memory, also if it then fails. */
void gm_executor_set_alone(struct gm_executor *executor);

/* How a job that runs whole steps divides the device's memory (trainer/job_memory.h). */
enum { GM_BUDGET_PROGRAMS = 3, GM_BUDGET_VARIANTS_MAX = 20 };
struct gm_memory_budget {
    uint64_t tensor_bytes; /* of the buffers that are reused from step to step, weights included */
    struct gm_program_budget {
        struct gm_hash name;
        uint64_t device_bytes, offloaded_bytes; /* the limits for its plan */
    } programs[GM_BUDGET_PROGRAMS];
    /* Each of these programs runs instead of the one at its place, and has the same limits. */
    uint32_t variant_count;
    struct gm_budget_variant {
        struct gm_hash name;
        uint32_t place;
    } variants[GM_BUDGET_VARIANTS_MAX];
};
/* From now on the named programs are planned within their budgets, whatever else is held, and the
   next tensor may overwrite any that is not held or frozen. NULL ends that. It forgets the last
   run. */
void gm_executor_set_budget(struct gm_executor *executor, const struct gm_memory_budget *budget);

/* Runs the task under its profile and names its outputs, which stay on the device until the result
   is dropped; after that they are kept as long as there is room. GM_DIVERGED is not returned: a
   diverged task is a result. GM_UNSUPPORTED: the device is not offered for the profile, or lacks an
   operation. GM_UNAVAILABLE: the device is lost, and with it all that was kept. On failure nothing
   is held. */
enum gm_status gm_executor_run(struct gm_executor *executor, const struct gm_task *task,
                               struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;
/* The list root (trust/cbor/record.h) of outputs. */
enum gm_status gm_task_outputs_root(const struct gm_task_output *outputs, uint32_t count,
                                    struct gm_hash *root, struct gm_error *err) GM_MUST_USE;
void gm_task_result_drop(struct gm_executor *executor, struct gm_task_result *result);

/* Takes a tensor from host memory, so that later tasks find it by its root. */
enum gm_status gm_executor_put(struct gm_executor *executor, const struct gm_tensor *tensor,
                               struct gm_hash *root, struct gm_error *err) GM_MUST_USE;

/* The same under the name that another executor gave it, which is not checked. It is held. */
enum gm_status gm_executor_adopt(struct gm_executor *executor, const struct gm_hash *root,
                                 const struct gm_tensor_desc *desc, const void *data,
                                 struct gm_error *err) GM_MUST_USE;

/* Tells the source that these tensors will be loaded next, so that it can fetch many at once. */
enum gm_status gm_executor_announce(struct gm_executor *executor, const struct gm_hash *roots,
                                    size_t count, struct gm_error *err) GM_MUST_USE;
/* Reads a tensor from the source, if it is not kept already, and holds it. */
enum gm_status gm_executor_load(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_tensor_desc *desc,
                                struct gm_error *err) GM_MUST_USE;

/* Loads and holds a program's input, for a caller that runs its own programs. It is moved to the
   device, unless it is an embedding table. */
enum gm_status gm_executor_lend(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_program *program, uint32_t input,
                                struct gm_error *err) GM_MUST_USE;
/* Returns the buffer of a held input. Equal tensors share it, so it is valid only until another is
   lent or a task runs. A frozen input is from now on among the last to be evicted. */
struct gm_buffer *gm_executor_input_use(struct gm_executor *executor, const struct gm_hash *root,
                                        const struct gm_input *input);
/* Such a caller may use the workspace until the next task. It forgets the last run. */
struct gm_workspace *gm_executor_workspace(struct gm_executor *executor);
/* Frees the buffers that nobody holds, and the workspace; false: there was nothing. */
bool gm_executor_shed(struct gm_executor *executor);

/* Copies a tensor that is kept into host memory, row-major; GM_NOT_FOUND when it is not kept. */
enum gm_status gm_executor_get(struct gm_executor *executor, const struct gm_hash *root,
                               const struct gm_tensor_desc *desc, void *out,
                               struct gm_error *err) GM_MUST_USE;
/* The same for a range of the elements' bytes. */
enum gm_status gm_executor_get_range(struct gm_executor *executor, const struct gm_hash *root,
                                     const struct gm_tensor_desc *desc, uint64_t offset_bytes,
                                     void *out, uint64_t size_bytes,
                                     struct gm_error *err) GM_MUST_USE;

/* Hashes a tensor that is kept under `name`, on up to `thread_count` threads. */
enum gm_status gm_executor_root(struct gm_executor *executor, const struct gm_hash *name,
                                uint32_t thread_count, struct gm_hash *out,
                                struct gm_error *err) GM_MUST_USE;

/* Bytes of the tensor's blob, in tile order, read from its start to its end; GM_NOT_FOUND when it
   is not kept. */
enum gm_status gm_executor_read_blob(struct gm_executor *executor, const struct gm_hash *root,
                                     uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                     struct gm_error *err) GM_MUST_USE;
/* The same for reading here and there, and in several tensors by turns. */
enum gm_status gm_executor_read_part(struct gm_executor *executor, const struct gm_hash *root,
                                     uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                     struct gm_error *err) GM_MUST_USE;

/* Holds a tensor that is kept against dropping, and lets it go; calls count. */
enum gm_status gm_executor_hold(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_tensor_desc *desc) GM_MUST_USE;
void gm_executor_release(struct gm_executor *executor, const struct gm_hash *root,
                         const struct gm_tensor_desc *desc);

/* ---- what an auditor asks about the last run ----
   Of a traced executor, until the next run. With room on the device committed values are kept
   there; else, and for iterations before the last, the task is run once more. */

/* Whether committed values are kept on the device, from the next run on: true at first. Who is
   never asked, as a house worker, has the memory for other things. */
void gm_executor_set_keeping(struct gm_executor *executor, bool keeping);
/* Whether another plan for a program costs little beside a run of it, as on a CPU. */
bool gm_executor_plans_cheaply(const struct gm_executor *executor);
/* A GPU calls the task while it computes its next program, and a CPU at once. One that is still
   waiting when the next is set is called then. */
void gm_executor_meanwhile(struct gm_executor *executor, struct gm_device_task task);
/* A traced executor may leave the trace out for a while. */
void gm_executor_set_tracing(struct gm_executor *executor, bool tracing);
/* Gives the tap every committed value that it wants, with at most one more run, which takes the
   device memory of the first and writes its outputs in their place. If that run fails or is stopped
   the outputs are lost. GM_UNTRUSTED: it gave another trace. GM_STALE: there is no last run, or its
   outputs are lost. */
enum gm_status gm_executor_tap(struct gm_executor *executor, const struct gm_tap *tap,
                               struct gm_error *err) GM_MUST_USE;
/* Columns [first, first + 16) of a committed matrix, row after row, if it is kept from the last run
   (gm_exec_columns_read); GM_NOT_FOUND otherwise: nothing is run again. */
enum gm_status gm_executor_columns_read(struct gm_executor *executor, gm_value value,
                                        uint64_t first, void *out,
                                        struct gm_error *err) GM_MUST_USE;
/* Whether every committed value of the last run is there without another one. */
bool gm_executor_values_kept(const struct gm_executor *executor);
/* Program and task of the last run; NULL: there is none. */
const struct gm_program *gm_executor_last_program(const struct gm_executor *executor);
const struct gm_task *gm_executor_last_task(const struct gm_executor *executor);
/* Nobody will ask about the last run any more: its inputs and outputs may give way. */
void gm_executor_forget(struct gm_executor *executor);
/* Nobody will ask about the last run any more, and its program will hardly come again: gives up the
   memory that both take on the device. */
void gm_executor_last_drop(struct gm_executor *executor);
/* Bytes of a blob that the last task names, from the device or the source: tensors in tile order,
   data sets. */
enum gm_status gm_executor_known_read(struct gm_executor *executor, const struct gm_hash *root,
                                      uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                      struct gm_error *err) GM_MUST_USE;

/* What steps in between the parts of every run from now on (executor/state.h): drills. */
struct gm_run;
struct gm_run_hooks {
    /* Instead of a run; false: run. */
    bool (*instead)(struct gm_executor *executor, const struct gm_task *task,
                    struct gm_task_result *out);
    /* Inputs and program are there. */
    enum gm_status (*before)(struct gm_run *run, struct gm_error *err);
    /* `out` has outputs and records. Called after a second run, too, without the records. */
    enum gm_status (*after)(struct gm_run *run, struct gm_task_result *out, struct gm_error *err);
};
/* `hooks` outlive the executor; NULL: none. `number` is theirs, to tell themselves apart. */
void gm_executor_set_hooks(struct gm_executor *executor, const struct gm_run_hooks *hooks,
                           int number);

/* What one run of the program takes on this device: planned, not measured. */
enum gm_status gm_executor_memory(struct gm_executor *executor, const struct gm_hash *program,
                                  enum gm_profile profile, struct gm_exec_memory *out,
                                  struct gm_error *err) GM_MUST_USE;

#endif
