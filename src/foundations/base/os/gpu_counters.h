/* Each program's GPU usage, as Windows' display driver model (WDDM) counts it for every vendor. The
   Task Manager shows the same numbers. Other systems have no such counters. */
#ifndef GM_BASE_OS_GPU_COUNTERS_H
#define GM_BASE_OS_GPU_COUNTERS_H

#include <stdint.h>

/* Whether a GPU that runs out of memory pages to RAM. It then becomes many times slower, and no
   allocation fails. */
bool gm_gpu_memory_is_paged(void);

/* One counter of a process's GPU usage. A process may have several: one for its memory, and one for
   each engine of the GPU. */
struct gm_gpu_count {
    uint32_t pid;
    bool is_ours;
    /* This is the memory of the whole GPU, which follows that of the processes if it is known. It
       is less than their sum, in which a window counts for its program and for the compositor. */
    bool is_whole;
    uint64_t memory_bytes; /* The dedicated GPU memory that the process uses. */
    /* The share of the time since the last read for which the process kept one engine busy. */
    uint32_t percent;
};

struct gm_gpu_counters;

/* `pci` is the GPU's address, such as "0000:65:00.0". Returns NULL if that GPU has no counters. */
struct gm_gpu_counters *gm_gpu_counters_open(const char *pci);
void gm_gpu_counters_close(struct gm_gpu_counters *counters); /* `counters` may be NULL. */
/* Passes every counter to `take`, except those of the video engines, which run no compute work.
   Returns false if the counters could not be read. */
bool gm_gpu_counters_read(struct gm_gpu_counters *counters,
                          void (*take)(void *ctx, const struct gm_gpu_count *count), void *ctx);

#endif
