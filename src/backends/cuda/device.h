/* The CUDA device: the primary context, one stream that computes and one that copies, the kernels,
   and an account of the memory it was allowed.

   Order between the streams: every piece of work that others may have to wait for is marked with an
   event and a number that only grows. A buffer remembers the number of the last run that touched it
   and of the last copy into it, so a copy waits for the runs that use its buffer and for no other
   (a copy out of it only for those that write it), and a run for the copies into its buffers. A
   third stream (aside.c) takes roots beside the first, which waits for it at the end of every run.
   So it does for a fourth (offload.c), which moves values between host memory and the arena. */
#ifndef GM_CUDA_DEVICE_H
#define GM_CUDA_DEVICE_H

#include "backends/common/backend.h"
#include "backends/common/host_memory.h"
#include "backends/common/kernel.h"
#include "backends/common/tuning.h"
#include "backends/cuda/api/api_driver.h"

enum {
    GM_CUDA_EVENTS = 64, /* more than there are pieces: each is then waited for by itself */
    GM_CUDA_MODULES_MAX = 64,
    GM_CUDA_LARGE_PIECES = 2,
    GM_CUDA_LARGE_PIECE_BYTES = 4 << 20,
    GM_CUDA_SMALL_PIECES = 32,
    GM_CUDA_SMALL_PIECE_BYTES = 4 << 10,
    GM_CUDA_BLOCK_ITEMS_MAX = 256, /* of a plain kernel */
    GM_CUDA_BLOCK_ITEMS_MIN = 32,
    GM_CUDA_CAPABILITY_INT8 = 75,     /* the first with mma for it */
    GM_CUDA_CAPABILITY_BF16 = 80,     /* the first that has it */
    GM_CUDA_CAPABILITY_TENSOR25 = 90, /* whose tensor cores add 16 terms at once, not 8 */
};

/* The marks of one stream. Mark n is event n modulo GM_CUDA_EVENTS; a mark whose event was recorded
   again is waited for by that later one, which is no less. */
struct gm_cuda_timeline {
    struct CUstream_st *stream;
    struct CUevent_st *events[GM_CUDA_EVENTS];
    uint64_t last;   /* mark; 0: none yet */
    uint64_t awaits; /* mark of the other timeline that this stream waits for already */
    uint64_t done;   /* mark that the host has waited for */
};

/* Page-locked host memory, by which copies go while the host does something else. */
struct gm_cuda_piece {
    void *host;
    uint64_t size_bytes;
    uint64_t mark; /* of the copy that uses it */
};

struct gm_cuda_staging {
    struct gm_cuda_piece large[GM_CUDA_LARGE_PIECES];
    struct gm_cuda_piece small[GM_CUDA_SMALL_PIECES];
    uint32_t large_next;
    uint32_t small_next;
};

struct gm_cuda_aside {
    struct CUstream_st *stream;
    struct CUevent_st *fork, *join;
};

/* The instantiated graphs of all programs (graph.c). */
struct gm_cuda_graphs {
    struct gm_cuda_graph *first;
    uint64_t bytes;
    uint64_t lowered_bytes, lowered_until; /* the limit after a refusal, and its end by `clock` */
    uint64_t clock;                        /* counts the device's runs */
};

struct gm_cuda_device {
    struct gm_device base; /* first */
    struct gm_cuda_driver driver;
    struct gm_device_info info;
    struct gm_tuning tuning;
    int ordinal;
    struct CUctx_st *context;
    struct CUmod_st *modules[GM_CUDA_MODULES_MAX]; /* one for each file of kernels */
    uint32_t module_count;
    struct CUfunc_st *kernels[GM_KERNEL_ALL_COUNT];
    int capability; /* 90 for 9.0 */
    struct gm_cuda_timeline compute;
    struct gm_cuda_timeline copies;
    struct gm_cuda_timeline offload; /* its stream and events only, without marks */
    struct gm_cuda_aside aside;
    struct CUevent_st *timing[2]; /* around a launch; NULL until one is watched */
    struct gm_cuda_staging staging;
    uint64_t memory_bytes_max;
    uint64_t memory_bytes_used;
    struct gm_cuda_graphs graphs;
    struct gm_host_memory host_memory;
    uint32_t object_count;        /* buffers and prepared programs that are alive */
    unsigned long long word;      /* one u32 on the device, for questions */
    struct gm_cuda_prepared *ran; /* since the last wait */
    struct gm_cuda_fast *fast;    /* NULL until a program is prepared for fast/1 */
    unsigned lost_code;           /* 0: the device works */
    const char *lost_call;
};

struct gm_cuda_buffer {
    struct gm_buffer base; /* first */
    unsigned long long address;
    unsigned char *pinned; /* of a host buffer: that address, for the host */
    uint64_t used;         /* mark of the last work on the compute stream that touches it */
    uint64_t changed;      /* of the last one that writes it */
    uint64_t written;      /* mark of the last copy into it */
    bool is_view;
};

static inline struct gm_cuda_device *gm_cuda_device_of(const struct gm_device *device)
{
    return (struct gm_cuda_device *)device;
}

static inline struct gm_cuda_buffer *gm_cuda_buffer_of(struct gm_buffer *buffer)
{
    return (struct gm_cuda_buffer *)buffer;
}

/* ---- errors (fault.c) ---- */

/* Every operation begins with this: GM_UNAVAILABLE once the device is lost; else its context
   becomes the calling thread's. */
enum gm_status gm_cuda_enter(struct gm_cuda_device *device, struct gm_error *err) GM_MUST_USE;
/* The status of a driver's code; the text names device, call and error. What leaves a context
   unusable loses the device for good. `call` is a literal. */
enum gm_status gm_cuda_check(struct gm_cuda_device *device, unsigned code, const char *call,
                             struct gm_error *err) GM_MUST_USE;
/* The status alone. */
enum gm_status gm_cuda_status(unsigned code);

/* The same as GM_TRY for a call of the driver. */
#define GM_CU_TRY(err, device, call, ...)                                                          \
    GM_TRY(gm_cuda_check((device), (device)->driver.call(__VA_ARGS__), #call, (err)))

/* ---- kernels (modules.c) ---- */

/* Loads the kernels that the device may launch. */
enum gm_status gm_cuda_modules_load(struct gm_cuda_device *device,
                                    struct gm_error *err) GM_MUST_USE;
void gm_cuda_modules_unload(struct gm_cuda_device *device);
const char *gm_cuda_kernel_at(const struct gm_device *device, uint32_t index);

/* ---- timelines (timeline.c) ---- */

enum gm_status gm_cuda_timeline_init(struct gm_cuda_device *device,
                                     struct gm_cuda_timeline *timeline,
                                     struct gm_error *err) GM_MUST_USE;
void gm_cuda_timeline_fini(struct gm_cuda_device *device, struct gm_cuda_timeline *timeline);
/* Marks what was enqueued so far; the mark is timeline->last. */
enum gm_status gm_cuda_mark(struct gm_cuda_device *device, struct gm_cuda_timeline *timeline,
                            struct gm_error *err) GM_MUST_USE;
/* What is enqueued from now on waits for `mark` of the other timeline. 0 is no mark. */
enum gm_status gm_cuda_await(struct gm_cuda_device *device, struct gm_cuda_timeline *timeline,
                             struct gm_cuda_timeline *other, uint64_t mark,
                             struct gm_error *err) GM_MUST_USE;
/* The host waits. */
enum gm_status gm_cuda_reach(struct gm_cuda_device *device, struct gm_cuda_timeline *timeline,
                             uint64_t mark, struct gm_error *err) GM_MUST_USE;

/* ---- beside the stream that computes (aside.c) ---- */

enum gm_status gm_cuda_aside_init(struct gm_cuda_device *device, struct gm_error *err) GM_MUST_USE;
/* Nothing is enqueued. */
void gm_cuda_aside_fini(struct gm_cuda_device *device);
/* What is enqueued on `stream` from now on waits for what the stream that computes was given until
   now. */
enum gm_status gm_cuda_fork(struct gm_cuda_device *device, struct CUstream_st *stream,
                            struct gm_error *err) GM_MUST_USE;
/* The other way round. */
enum gm_status gm_cuda_join(struct gm_cuda_device *device, struct CUstream_st *stream,
                            struct gm_error *err) GM_MUST_USE;

/* ---- memory (memory.c) ---- */

/* Not cleared; 0 for 0 bytes. `what` names it in the error: "buffer". */
enum gm_status gm_cuda_memory_new(struct gm_cuda_device *device, uint64_t size_bytes,
                                  const char *what, unsigned long long *out,
                                  struct gm_error *err) GM_MUST_USE;
/* Nothing enqueued may use it. 0 is allowed. */
void gm_cuda_memory_free(struct gm_cuda_device *device, unsigned long long address,
                         uint64_t size_bytes);

/* ---- the memory of graphs (graph.c) ---- */

void gm_cuda_graph_size_init(struct gm_cuda_device *device);
/* Destroys graphs until the rest take at most so much memory. */
void gm_cuda_graphs_trim(struct gm_cuda_device *device, uint64_t size_bytes);
/* Returns whether a call of the driver that gave `code` is worth repeating, because it lacked
   memory and graphs have given some up. */
bool gm_cuda_graphs_yield(struct gm_cuda_device *device, unsigned code);

/* ---- copies (transfer.c) ---- */

enum gm_status gm_cuda_staging_init(struct gm_cuda_device *device,
                                    struct gm_error *err) GM_MUST_USE;
void gm_cuda_staging_fini(struct gm_cuda_device *device);
/* On the copy stream, in its order; both return when the host bytes are free to use. */
enum gm_status gm_cuda_upload(struct gm_cuda_device *device, unsigned long long target,
                              const void *source, uint64_t size_bytes,
                              struct gm_error *err) GM_MUST_USE;
enum gm_status gm_cuda_download(struct gm_cuda_device *device, unsigned long long source,
                                void *target, uint64_t size_bytes,
                                struct gm_error *err) GM_MUST_USE;
enum gm_status gm_cuda_download_columns(struct gm_cuda_device *device, unsigned long long source,
                                        const struct gm_columns *columns, void *target,
                                        struct gm_error *err) GM_MUST_USE;

/* ---- the device's operations (backends/common/backend.h) ---- */

enum gm_status gm_cuda_open(const struct gm_device_info *info,
                            const struct gm_device_options *options, struct gm_device **out,
                            struct gm_error *err);
void gm_cuda_close(struct gm_device *device);

enum gm_status gm_cuda_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                  struct gm_buffer **out, struct gm_error *err);
enum gm_status gm_cuda_host_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                       struct gm_buffer **out, struct gm_error *err);
enum gm_status gm_cuda_view_new(struct gm_buffer *whole, uint64_t offset_bytes, uint64_t size_bytes,
                                struct gm_buffer **out, struct gm_error *err);
void gm_cuda_buffer_free(struct gm_buffer *buffer);
enum gm_status gm_cuda_buffer_write(struct gm_buffer *target, uint64_t offset_bytes,
                                    const void *source, uint64_t size_bytes, struct gm_error *err);
enum gm_status gm_cuda_buffer_read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                                   uint64_t size_bytes, struct gm_error *err);
enum gm_status gm_cuda_buffer_copy(struct gm_buffer *target, uint64_t offset_bytes,
                                   struct gm_buffer *source, uint64_t size_bytes,
                                   struct gm_error *err);
enum gm_status gm_cuda_buffers_finite(struct gm_buffer *const *buffers, uint32_t count,
                                      bool *finite, struct gm_error *err);
const void *gm_cuda_buffer_host(struct gm_buffer *buffer);
extern const struct gm_dma_ops gm_cuda_dma;

enum gm_status gm_cuda_prepare(struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile, struct gm_buffer *workspace,
                               struct gm_prepared **out, struct gm_error *err);
void gm_cuda_prepared_free(struct gm_prepared *prepared);
uint64_t gm_cuda_overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                enum gm_profile profile);
uint64_t gm_cuda_unshared_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                enum gm_profile profile);
enum gm_status gm_cuda_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                           struct gm_buffer *const *outputs, struct gm_error *err);
enum gm_status gm_cuda_roots(struct gm_prepared *prepared, struct gm_hash *out,
                             struct gm_error *err);
enum gm_status gm_cuda_value_read(struct gm_prepared *prepared, gm_value value,
                                  uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                  struct gm_error *err);
enum gm_status gm_cuda_columns_read(struct gm_prepared *prepared, gm_value value,
                                    const struct gm_columns *columns, void *target,
                                    struct gm_error *err);
enum gm_status gm_cuda_wait(struct gm_device *device, struct gm_error *err);

#endif
