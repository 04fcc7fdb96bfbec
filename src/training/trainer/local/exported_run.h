/* Runs programs of a job's exported model outside its training, with weights from files and samples
   from the job's data. */
#ifndef GM_TRAINER_LOCAL_EXPORTED_RUN_H
#define GM_TRAINER_LOCAL_EXPORTED_RUN_H

#include "backends/common/exec.h"
#include "training/trainer/compose/compose.h"

struct gm_exported_run {
    const struct gm_composed *composed; /* not owned; may be an outline (GM_COMPOSE_OUTLINE) */
    struct gm_device *device;           /* not owned */
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer **inputs, **outputs;
};

/* Takes ownership of `program`, whose inputs are those of gm_exported_build, and loads the job's
   initial weights. Call gm_exported_run_fini even after a failure. */
enum gm_status gm_exported_run_init(struct gm_exported_run *run, const struct gm_composed *composed,
                                    struct gm_device *device, struct gm_program *program,
                                    struct gm_error *err) GM_MUST_USE;
void gm_exported_run_fini(struct gm_exported_run *run);

/* Replaces the trained weights with those of a file. */
enum gm_status gm_exported_run_load(struct gm_exported_run *run, const char *path,
                                    struct gm_error *err) GM_MUST_USE;
/* Discards the prepared executable, so that the caller may change how the program's nodes round. */
void gm_exported_run_unprepare(struct gm_exported_run *run);
/* Runs the program on one batch, which starts at `position` in the dataset slices of x and y. */
enum gm_status gm_exported_run_batch(struct gm_exported_run *run, const struct gm_slice *slices,
                                     uint64_t position, struct gm_error *err) GM_MUST_USE;
/* Copies one whole output tensor of the last run into `out`. */
enum gm_status gm_exported_run_read(const struct gm_exported_run *run, uint32_t output, void *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
