/* An OpenCL device: its queues, the programs built so far, and an account of the memory it was
   allowed. */
#ifndef GM_OPENCL_DEVICE_H
#define GM_OPENCL_DEVICE_H

#include "backends/common/backend.h"
#include "backends/common/host_memory.h"
#include "backends/common/kernel.h"
#include "backends/common/tuning.h"
#include "backends/opencl/api.h"
#include "backends/opencl/blast.h"
#include "backends/opencl/probe.h"
#include "backends/opencl/text.h"

enum { GM_OPENCL_PIECES = 2, GM_OPENCL_OPTIONS_SIZE = 512 };

/* Host memory that the device can read by itself, in pieces: while one travels, the other is
   filled. */
struct gm_opencl_staging {
    struct gm_cl_mem *mem;
    uint8_t *data; /* mapped for as long as the device is open */
    size_t piece_bytes;
    struct {
        size_t used_bytes;
        struct gm_cl_event *last; /* the last transfer out of it; NULL: none is under way */
    } pieces[GM_OPENCL_PIECES];
    uint32_t current;
};

/* How far the queues have come (order.c). Work is numbered from 1. */
struct gm_opencl_order {
    uint64_t work_last;             /* the last that was enqueued whole */
    uint64_t work_awaited;          /* up to here transfers come after it */
    struct gm_cl_event *work_event; /* done with work_last; NULL: none */
    bool copied;                    /* transfers were enqueued that work does not wait for yet */
};

struct gm_opencl_prepared;

struct gm_opencl_device {
    struct gm_device base; /* first */
    struct gm_opencl_api api;
    struct gm_opencl_blast blast;
    struct gm_opencl_found found;
    struct gm_cl_device *part; /* made of found.device for fewer threads; NULL: all of it runs */
    struct gm_cl_context *context;
    struct gm_cl_queue *queue;  /* of kernels, in order */
    struct gm_cl_queue *copies; /* of transfers, in order; of a processor the same queue */
    struct gm_opencl_order order;
    struct gm_device_info info;
    struct gm_tuning tuning;
    bool kind_is_forced;                  /* by options.level */
    char options[GM_OPENCL_OPTIONS_SIZE]; /* that programs are built with */
    char *cache_folder;                   /* NULL: built programs are not kept */
    struct gm_cl_program *programs[GM_OPENCL_TEXTS_MAX];
    struct gm_opencl_staging staging;
    struct gm_cl_kernel *finite_kernel; /* made with finite_word when first needed */
    struct gm_cl_mem *finite_word;
    struct gm_opencl_prepared *pending; /* ran since the last wait */
    uint64_t memory_bytes_max;
    uint64_t memory_bytes_used;
    struct gm_host_memory host_memory;
    uint32_t object_count; /* buffers and prepared programs that are alive */
};

/* What programs are built for. */
static inline struct gm_cl_device *gm_opencl_device_used(const struct gm_opencl_device *device)
{
    return device->part != NULL ? device->part : device->found.device;
}

static inline struct gm_opencl_device *gm_opencl_device_of(const struct gm_device *device)
{
    return (struct gm_opencl_device *)device;
}

/* ---- memory (memory.c) ---- */

/* Zeroed, counted against what the owner allowed. */
struct gm_opencl_memory {
    struct gm_cl_mem *mem; /* NULL: none was taken */
    uint64_t counted_bytes;
};

/* `what` names it in the error: "buffer", "tensor arena". No bytes give memory all the same. */
enum gm_status gm_opencl_memory_new(struct gm_opencl_device *device, uint64_t size_bytes,
                                    const char *what, struct gm_opencl_memory *out,
                                    struct gm_error *err) GM_MUST_USE;
/* Zeroed memory (never taken) is allowed. */
void gm_opencl_memory_free(struct gm_opencl_device *device, struct gm_opencl_memory *memory);

/* Makes a sub-buffer, which the caller releases. `whole` must not be one itself. */
enum gm_status gm_opencl_part_new(struct gm_opencl_device *device, struct gm_cl_mem *whole,
                                  uint64_t offset_bytes, uint64_t size_bytes,
                                  struct gm_cl_mem **out, struct gm_error *err) GM_MUST_USE;

struct gm_opencl_buffer {
    struct gm_buffer base; /* first */
    struct gm_opencl_memory memory;
    uint64_t work; /* the last that it was part of; 0: none */
};

static inline struct gm_cl_mem *gm_opencl_mem_of(struct gm_buffer *buffer)
{
    return ((struct gm_opencl_buffer *)buffer)->memory.mem;
}

/* ---- order (order.c) ---- */

/* Around everything that is enqueued on `queue`; the end also makes it start. The number that the
   work between them has, for the buffers that are part of it. */
enum gm_status gm_opencl_work_begin(struct gm_opencl_device *device,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_opencl_work_end(struct gm_opencl_device *device,
                                  struct gm_error *err) GM_MUST_USE;
uint64_t gm_opencl_work_next(const struct gm_opencl_device *device);
/* Before everything that is enqueued on `copies`; `work` is the buffer's. */
enum gm_status gm_opencl_transfer_begin(struct gm_opencl_device *device, uint64_t work,
                                        struct gm_error *err) GM_MUST_USE;
/* Until both queues are empty. */
enum gm_status gm_opencl_finish(struct gm_opencl_device *device, struct gm_error *err) GM_MUST_USE;
/* Ends the queues, half made ones too. */
void gm_opencl_order_fini(struct gm_opencl_device *device);

/* ---- transfers (transfer.c) ---- */

enum gm_status gm_opencl_staging_init(struct gm_opencl_device *device,
                                      struct gm_error *err) GM_MUST_USE;
void gm_opencl_staging_fini(struct gm_opencl_device *device);
/* As gm_opencl_read, of memory that is no buffer; `work` is the last that it was part of. */
enum gm_status gm_opencl_mem_read(struct gm_opencl_device *device, struct gm_cl_mem *source,
                                  uint64_t work, uint64_t offset_bytes, void *target,
                                  uint64_t size_bytes, struct gm_error *err) GM_MUST_USE;

/* ---- programs and kernels (program.c) ---- */

/* Builds the program that holds the kernel, or takes it from the cache, if it was not needed
   before: may take seconds. The caller releases the kernel, which holds arguments of its own. */
enum gm_status gm_opencl_kernel_new(struct gm_opencl_device *device, enum gm_kernel kernel,
                                    struct gm_cl_kernel **out, struct gm_error *err) GM_MUST_USE;
/* The options that depend on the tuning, each with a blank before it; what kernels' text and
   lowering must agree upon stands here and in struct gm_tuning, and nowhere else. */
void gm_opencl_options(const struct gm_tuning *tuning, char *out, size_t size_bytes);

/* How a kernel's items are cut into groups. */
struct gm_opencl_range {
    size_t global[2];
    size_t local[2];
};
/* `kernel` is `id` as it was built for this device. GM_UNSUPPORTED: its groups are larger, or take
   more local memory, than the device has. */
enum gm_status gm_opencl_range(const struct gm_opencl_device *device, struct gm_cl_kernel *kernel,
                               enum gm_kernel id, uint64_t count, uint64_t rows,
                               struct gm_opencl_range *out, struct gm_error *err) GM_MUST_USE;

/* ---- the device's operations (backends/common/backend.h) ---- */

enum gm_status gm_opencl_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                    struct gm_buffer **out, struct gm_error *err);
enum gm_status gm_opencl_host_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                         struct gm_buffer **out, struct gm_error *err);
enum gm_status gm_opencl_view_new(struct gm_buffer *whole, uint64_t offset_bytes,
                                  uint64_t size_bytes, struct gm_buffer **out,
                                  struct gm_error *err);
void gm_opencl_buffer_free(struct gm_buffer *buffer);
enum gm_status gm_opencl_write(struct gm_buffer *target, uint64_t offset_bytes, const void *source,
                               uint64_t size_bytes, struct gm_error *err);
enum gm_status gm_opencl_read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                              uint64_t size_bytes, struct gm_error *err);
enum gm_status gm_opencl_copy(struct gm_buffer *target, uint64_t offset_bytes,
                              struct gm_buffer *source, uint64_t size_bytes, struct gm_error *err);
/* Waits for the device and tells its watch of the launch, if that wants to know. */
enum gm_status gm_opencl_launch_tell(struct gm_opencl_device *d, const char *name,
                                     uint64_t start_ns, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_opencl_finite(struct gm_buffer *const *buffers, uint32_t count, bool *finite,
                                struct gm_error *err);

enum gm_status gm_opencl_prepare(struct gm_device *device, const struct gm_plan *plan,
                                 enum gm_profile profile, struct gm_buffer *workspace,
                                 struct gm_prepared **out, struct gm_error *err);
void gm_opencl_prepared_free(struct gm_prepared *prepared);
uint64_t gm_opencl_overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                  enum gm_profile profile);
uint64_t gm_opencl_unshared_bytes(const struct gm_device *device, const struct gm_plan *plan,
                                  enum gm_profile profile);
enum gm_status gm_opencl_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                             struct gm_buffer *const *outputs, struct gm_error *err);
enum gm_status gm_opencl_roots(struct gm_prepared *prepared, struct gm_hash *out,
                               struct gm_error *err);
enum gm_status gm_opencl_value_read(struct gm_prepared *prepared, gm_value value,
                                    uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                    struct gm_error *err);
enum gm_status gm_opencl_columns_read(struct gm_prepared *prepared, gm_value value,
                                      const struct gm_columns *columns, void *target,
                                      struct gm_error *err);
enum gm_status gm_opencl_wait(struct gm_device *device, struct gm_error *err);

#endif
