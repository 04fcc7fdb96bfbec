/* Where the time of a run goes: every operation that a device ran (backends/common/backend.h),
   added up by what it is and on which shapes, as a table; and one after the other, as a file that
   browsers show (chrome://tracing, ui.perfetto.dev).

   Threads: one at a time. */
#ifndef GM_TRAIN_PROFILE_H
#define GM_TRAIN_PROFILE_H

#include "backends/common/backend.h"
#include "foundations/base/file.h"

struct gm_profile_kind;
struct gm_profile_event;

struct gm_profiler {
    struct gm_device_watch watch; /* give its address to the device */
    struct gm_profile_kind *kinds;
    size_t kind_count, kind_capacity;
    struct gm_profile_event *events; /* the first of the run, in order */
    size_t event_count;
    uint64_t start_ns;
    struct gm_file_writer file;
    bool writes;  /* the file is open */
    bool partial; /* there was no memory for some of it */
};

/* `path`: keep single operations for gm_profiler_write, and see that they can be written there; may
   be NULL. In place: the struct must not move. On failure nothing is held. */
enum gm_status gm_profiler_init(struct gm_profiler *profiler, const char *path,
                                struct gm_error *err) GM_MUST_USE;
/* For a further device of the same run, whose operations go into the file of `first`. */
enum gm_status gm_profiler_init_beside(struct gm_profiler *profiler,
                                       const struct gm_profiler *first,
                                       struct gm_error *err) GM_MUST_USE;
void gm_profiler_fini(struct gm_profiler *profiler); /* a zeroed one is allowed */

/* Appends the table: a step is what is left of the run's time divided by `steps`. */
void gm_profiler_print(const struct gm_profiler *profiler, uint64_t elapsed_ns, uint32_t steps,
                       struct gm_buf *out);
/* The first GM_PROFILER_EVENTS operations of each profiler in the Trace Event Format, a track for
   each; nothing if the first has no path. */
enum { GM_PROFILER_EVENTS = 1 << 18 };
enum gm_status gm_profiler_write(struct gm_profiler *profilers, uint32_t count,
                                 struct gm_error *err) GM_MUST_USE;

#endif
