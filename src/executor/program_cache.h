/* Programs made ready for the device, found by their name and the profile they run under. */
#ifndef GM_EXECUTOR_PROGRAM_CACHE_H
#define GM_EXECUTOR_PROGRAM_CACHE_H

#include "backend/exec.h"
#include "executor/executor.h"

enum { GM_PROGRAM_CACHE_COUNT = 16 };

struct gm_cached_program {
    struct gm_hash name;
    enum gm_profile profile;
    enum gm_trace trace;
    struct gm_program *program;
    struct gm_exec *exec; /* NULL: its memory was wanted; made again by the next get */
    /* Per input: where the slices of data go that its tasks name; NULL: there was none yet. */
    struct gm_buffer **data;
    uint32_t *over; /* per output: the input whose place it may take (core/plan.h) */
    bool lowered;   /* there is no room to keep its values */
    /* Of the device's memory, what its plan leaves to others: the most that was held beside its
       tasks, and so many margins because a run did not fit even so. */
    uint64_t others_bytes;
    uint32_t margins;
    uint32_t holds;
    uint64_t flops;      /* of one iteration */
    uint64_t longest_ms; /* that one has taken; 0: none has run */
    uint64_t used;
};

struct gm_program_cache {
    struct gm_device *device;
    bool traced; /* exact programs leave a trace */
    bool keeps;  /* their committed values stay on the device, where there is room */
    /* Asked when no program is left to drop and memory is still short; false: nothing can go.
       NULL: nobody to ask. */
    bool (*make_room)(void *ctx);
    void *make_room_ctx;
    struct gm_cached_program *entries[GM_PROGRAM_CACHE_COUNT]; /* each stays where it is */
    size_t count;
    uint64_t clock;
};

void gm_program_cache_init(struct gm_program_cache *cache, struct gm_device *device, bool traced);
void gm_program_cache_fini(struct gm_program_cache *cache);

/* Fetches, checks the name, plans and prepares when it is not there. The entry is held: release it.
   When the device has no room the oldest other programs go first, then what make_room can spare. Of
   a traced exact program the committed values are kept (GM_TRACE_KEPT) if the cache keeps any
   and there is room for them. The plan leaves `others_bytes` of the device's memory free. */
enum gm_status gm_program_cache_get(struct gm_program_cache *cache,
                                    const struct gm_task_source *source, const struct gm_hash *name,
                                    enum gm_profile profile, uint64_t others_bytes,
                                    struct gm_cached_program **out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_program_cache_release(struct gm_cached_program *entry);
/* The buffer for an input that is a slice of a data set: the program's own, the same for all its
   tasks. Makes room as above. */
enum gm_status gm_program_cache_data(struct gm_program_cache *cache,
                                     struct gm_cached_program *entry, uint32_t input,
                                     struct gm_buffer **out, struct gm_error *err) GM_MUST_USE;
/* A run did not fit: from now on the program's values are not kept, or else its plan takes less
   memory. False: nothing is left to try. Not while it is held. */
bool gm_program_cache_lower(struct gm_program_cache *cache, const struct gm_hash *name,
                            enum gm_profile profile);
/* Tensors that no run accounts for did not fit: a program that is not held gives up its arena, and
   its next plan takes less memory. False: there is none. */
bool gm_program_cache_yield(struct gm_program_cache *cache);
/* Gives up what the entry, which stays held, takes on the device, but for its data. */
void gm_program_cache_idle(struct gm_cached_program *entry);
/* Drops the oldest program that is not held, but never the newest; false: there is no other. */
bool gm_program_cache_drop_one(struct gm_program_cache *cache);
/* The same, also of the newest. */
bool gm_program_cache_drop_any(struct gm_program_cache *cache);

/* Prepares a program of the caller's own, making room as above. */
enum gm_status gm_program_cache_exec(struct gm_program_cache *cache,
                                     const struct gm_program *program, enum gm_profile profile,
                                     enum gm_trace trace, struct gm_exec **out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
