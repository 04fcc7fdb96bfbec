/* Inside the executor. */
#ifndef GM_EXECUTOR_STATE_H
#define GM_EXECUTOR_STATE_H

#include "foundations/trust/merkle/tile.h"
#include "training/executor/executor.h"
#include "training/executor/program_cache.h"
#include "training/executor/tensor_cache.h"

/* The buffers of one run. Those of the last traced one stay, so that what it left on the device can
   be read (values.c). */
struct gm_run {
    struct gm_executor *executor;
    struct gm_task task;               /* a copy */
    struct gm_cached_program *program; /* held; NULL: no run */
    struct gm_exec *exec;              /* the program's, or a hook's own */
    struct gm_program *variant;        /* a hook's own program, with `exec`; else NULL */
    struct gm_buffer **inputs;         /* the caches'; a hook's own where it changed a tensor */
    struct gm_buffer **outputs;        /* owned until they are in the cache */
    bool *held;                        /* input i holds a tensor of the cache */
    bool *overwritten;                 /* input i's buffer is an output's as well, which owns it */
    struct gm_task_output *results;    /* held in the cache, once there are any */
    uint32_t result_count;
    bool spoiled; /* a second run failed, and the results went with it */
};

struct gm_executor {
    struct gm_device *device;
    struct gm_task_source source;
    struct gm_tensor_cache tensors;
    struct gm_program_cache programs;
    bool traced;                      /* exact tasks leave a trace */
    bool alone;                       /* outputs are named by their task */
    const struct gm_run_hooks *hooks; /* NULL: none */
    int hooks_number;
    struct gm_run last;    /* the last traced run, for reading its values */
    struct gm_task told;   /* the task that a hook passes `last` off as; no inputs: none */
    uint64_t frozen_bytes; /* that the last task on data read */
    /* The tensor that is being uploaded, from a device whose memory the host cannot see: it is
       asked for in pieces, and copied once. NULL: none is. */
    void *copy;
    struct gm_hash copy_root;
    struct gm_tensor_desc copy_desc;
};

/* Of the tensor that was being uploaded. */
void gm_executor_copy_drop(struct gm_executor *executor);
/* Hashes a tensor on the host, on up to `thread_count` threads. */
enum gm_status gm_buffer_root(struct gm_buffer *buffer, const struct gm_tensor_desc *desc,
                              uint32_t thread_count, struct gm_hash *out,
                              struct gm_error *err) GM_MUST_USE;
/* gm_executor_load of what a program reads, which may be frozen. What is not kept yet goes into
   a host buffer if `host`. */
enum gm_status gm_executor_load_input(struct gm_executor *executor, const struct gm_hash *root,
                                      const struct gm_input *input, bool host,
                                      struct gm_error *err) GM_MUST_USE;
/* Puts a program's input, which is held, into host memory or onto the device, unless it is there.
   Its old buffer is then gone. An embedding table that is in host memory stays there. */
enum gm_status gm_executor_move(struct gm_executor *executor, const struct gm_hash *root,
                                const struct gm_program *program, uint32_t input, bool host,
                                struct gm_error *err) GM_MUST_USE;

/* ---- eviction.c: each of these makes room when the device refuses memory ---- */

/* A buffer of the tensor cache, in host memory or on the device. */
enum gm_status gm_executor_buffer_on(struct gm_executor *executor, uint64_t size_bytes, bool host,
                                     struct gm_buffer **out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_executor_buffer(struct gm_executor *executor, uint64_t size_bytes,
                                  struct gm_buffer **out, struct gm_error *err) GM_MUST_USE;
/* Sets the buffer for a slice of a dataset, which is the same in all tasks of the program. */
enum gm_status gm_run_data_buffer(struct gm_run *run, uint32_t input,
                                  struct gm_error *err) GM_MUST_USE;
/* Gives the run the workspace, until gm_run_fini. */
enum gm_status gm_run_prepare(struct gm_run *run, struct gm_error *err) GM_MUST_USE;

/* ---- runs ---- */

enum gm_status gm_run_task_copy(const struct gm_task *task, struct gm_task *out,
                                struct gm_error *err) GM_MUST_USE;
/* Gives back what a run holds. */
void gm_run_fini(struct gm_run *run);
/* What a value of the program is written by; false: it is an input. */
bool gm_run_record_place(const struct gm_program *program, gm_value value, uint32_t *node,
                         uint32_t *output);

/* Where the last run's result diverged; not found is no failure. */
enum gm_status gm_executor_place_find(struct gm_executor *executor, struct gm_task_result *result,
                                      struct gm_error *err) GM_MUST_USE;
/* Times, cost, and the roots over inputs, outputs and records, which are there. */
enum gm_status gm_run_summarise(struct gm_run *run, const struct gm_task *task,
                                struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

#endif
