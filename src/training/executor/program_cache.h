/* Programs and their plans, found by their name and the profile they run under. They share one
   workspace, and keep their plans when that has to go. */
#ifndef GM_EXECUTOR_PROGRAM_CACHE_H
#define GM_EXECUTOR_PROGRAM_CACHE_H

#include "backends/common/exec.h"
#include "training/executor/executor.h"

enum { GM_PROGRAM_CACHE_COUNT = 32 };

struct gm_cached_program {
    struct gm_hash name;
    enum gm_profile profile;
    enum gm_trace trace;
    struct gm_program *program;
    struct gm_exec *execs[GM_TRACE_KEPT + 1]; /* by trace; NULL: not planned yet */
    /* Per input: where the slices of data go that its tasks name; NULL: there was none yet. */
    struct gm_buffer **data;
    uint32_t *over; /* per output: the input whose place it may take (tensors/plan.h) */
    bool lowered;   /* there is no room to keep its values */
    /* Of the device's memory, what its plan leaves to others: the most that was held beside its
       tasks, and so many margins because a run did not fit even so. */
    uint64_t others_bytes;
    uint32_t margins;
    uint64_t offloaded_bytes; /* as in its budget */
    uint32_t holds;
    uint64_t flops;      /* of one iteration */
    uint64_t longest_ms; /* that one has taken; 0: none has run */
    uint64_t used;
};

struct gm_program_cache {
    struct gm_device *device;
    bool traced; /* exact programs leave a trace */
    bool keeps;  /* their committed values stay on the device, where there is room */
    bool has_budget;
    struct gm_memory_budget budget; /* the last one */
    struct gm_workspace workspace;
    bool busy; /* a run is in the workspace, or may still be asked about */
    struct gm_cached_program *entries[GM_PROGRAM_CACHE_COUNT]; /* each stays where it is */
    size_t count;
    uint64_t clock;
};

void gm_program_cache_init(struct gm_program_cache *cache, struct gm_device *device, bool traced);
void gm_program_cache_fini(struct gm_program_cache *cache);

/* NULL: the program has none. */
const struct gm_program_budget *gm_program_cache_budget(const struct gm_program_cache *cache,
                                                        const struct gm_hash *name);
/* Fetches, checks the name and plans when it is not there; takes no device memory. The entry is
   held: release it. Of a traced exact program the committed values are kept (GM_TRACE_KEPT) if the
   cache keeps any and there is room for them. Without a budget, the plan leaves `others_bytes` of
   the device's memory free. */
enum gm_status gm_program_cache_get(struct gm_program_cache *cache,
                                    const struct gm_task_source *source, const struct gm_hash *name,
                                    enum gm_profile profile, uint64_t others_bytes,
                                    struct gm_cached_program **out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_program_cache_release(struct gm_cached_program *entry);
/* A run did not fit: from now on the program's values are not kept, or else its plan takes less
   memory. False: nothing is left to try. Not while it is held. */
bool gm_program_cache_lower(struct gm_program_cache *cache, const struct gm_hash *name,
                            enum gm_profile profile);
/* The driver has refused memory when tensors were to take `tensor_bytes`. If the plan that fills
   the workspace counted on that much, it is replaced by a smaller one. */
void gm_program_cache_refused(struct gm_program_cache *cache, uint64_t tensor_bytes);
/* Gives up what the entry takes on the device, with the workspace if it fills that. */
void gm_program_cache_idle(struct gm_program_cache *cache, struct gm_cached_program *entry);
/* Frees all device memory that no run needs; false: there was none. */
bool gm_program_cache_shed(struct gm_program_cache *cache);

/* Plans a program of the caller's own, as the entry's would be. */
enum gm_status gm_program_cache_exec(const struct gm_program_cache *cache,
                                     const struct gm_cached_program *entry,
                                     const struct gm_program *program, struct gm_exec **out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
