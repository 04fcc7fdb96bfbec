/* What a compute device must offer.

   Threads: probe and open from any thread; a device and everything made from it belong to one
   thread at a time. Memory: what a device makes must be freed before close, which asserts it.
   Numerics: what is prepared for profile exact-f32/1 follows docs/internals/numerics.md to the bit;
   for fast/1 it stays inside the bounds stated there. Faults: a device that is gone (unplugged,
   reset, its driver dead) reports GM_UNAVAILABLE from every call that may fail, and can still be
   freed piece by piece and closed. */
#ifndef GM_BACKENDS_COMMON_BACKEND_H
#define GM_BACKENDS_COMMON_BACKEND_H

#include <stdatomic.h>

#include "backends/common/tuning.h"
#include "foundations/tensors/plan.h"
#include "foundations/tensors/profile.h"

enum { GM_BACKEND_ABI = 8, GM_DEVICES_MAX = 64, GM_DEVICE_REASON_SIZE = 256, GM_GRAPH_PART = 32 };

/* What the owner allows. Zero means: the device's own default, within the affinity mask and the
   cgroup's limits. */
struct gm_device_options {
    uint32_t thread_count;
    uint64_t memory_bytes_max;
    uint64_t host_memory_bytes; /* for host buffers; 0: none */
    const char *level;          /* NULL: the best; "scalar", "avx2", ... to force one (tests) */
    /* NULL: what the backend's table says. Else how GPUs and CPUs behind OpenCL cut their work,
       whose kind stays the device's own, as do a `compute_units` and a `vector` of zero. */
    const struct gm_tuning *tuning;
};

struct gm_device_info {
    char backend[16];
    char id[64];     /* stable on this machine: "cpu", a UUID */
    char name[96];   /* for people */
    char driver[96]; /* and its version; "" where there is none */
    char pci[16];    /* "0000:65:00.0"; "" where there is none */
    uint64_t memory_bytes;
    uint64_t host_memory_bytes; /* for host buffers, as its options allow; 0 until it is open */
    /* It has memory of its own and leaves host buffers in the host's, so they add to its room. */
    bool discrete;
    uint32_t thread_count; /* of a CPU; of other devices the number of compute units */
    /* It is the machine's own processor, which backend cpu offers as well: not chosen unless asked
       for by name. False of backend cpu itself. */
    bool cpu_again;
    bool ruled_out; /* The driver says that the device cannot compute exact results. */
    /* Of two GPUs of one backend, the faster has the higher rank. OpenCL's integrated ones have 0.
     */
    uint64_t speed_rank;
};

struct gm_device_list {
    uint32_t count;
    struct gm_device_info devices[GM_DEVICES_MAX];
};

/* Told of every operation that a device has run, in order, by the thread that runs it. A device
   that is watched runs them one by one: GPUs are slower then, and no two operations overlap. */
struct gm_device_watch {
    void *ctx;
    void (*operation)(void *ctx, const struct gm_program *program, uint32_t node, uint64_t start_ns,
                      uint64_t end_ns); /* monotonic */
    /* Likewise of every launch on a GPU, by a static name; may be NULL. With it, `operation` may
     * be. */
    void (*kernel)(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns);
};

struct gm_device_task {
    void (*call)(void *ctx); /* NULL: none */
    void *ctx;
};

/* Instances start with their operations; each backend's own struct begins with one of these. */
/* What another thread needs in order to notice that a program hangs. The executor fills it in. */
struct gm_device_pulse {
    _Atomic uint64_t run;      /* a number that changes with each; 0: none is on the device */
    _Atomic uint64_t usual_ms; /* the longest that its program has taken; 0: it is new */
};

struct gm_device {
    const struct gm_device_ops *ops;
    const struct gm_device_watch *watch; /* NULL: none; set by who opened it, between runs */
    /* Once true, a run ends with GM_CANCELLED, and what it wrote means nothing: a processor leaves
       off in the middle of an operation, a GPU ends what was enqueued. NULL: never. Likewise set
       between runs. */
    const atomic_bool *stop;
    uint64_t stretch_flops;        /* See gm_device_stretch_launches. With 0, it has its default. */
    struct gm_device_pulse *pulse; /* NULL: nobody looks; likewise set between runs */
    /* Called once, and then cleared, when the next run of backends/common/exec.h has been enqueued.
       It may read buffers that the run does not write, and fill those that it does not use.
       Likewise set between runs. */
    struct gm_device_task meanwhile;
    /* What the device is offered for, and why not for more: set by gm_device_open, which tests it.
     */
    bool profiles[GM_PROFILE_COUNT];
    char reason[GM_DEVICE_REASON_SIZE]; /* "" when it is offered for all, as fast as it could */
    bool fast_apart; /* it runs fast/1 in another way than exact-f32/1, which is tested too */
    /* The tensor profile whose products its tensor cores add up, which is tested, too.
       GM_PROFILE_EXACT: none. What it does not name here it computes in whole numbers. */
    enum gm_profile native;
    enum gm_int8_way int8; /* the fastest that passed its test */
    /* What its hardware should have, whatever the tests say. */
    enum gm_profile cores;
    enum gm_int8_way int8_most;
    /* The start-up test steers a GPU through its kernels, and notes those that fail. A CPU has
       none. */
    struct gm_tuning *tuning;
    uint64_t buffer_bytes_max; /* The driver refuses a larger allocation. 0: it has no limit. */
    const char *compiler;      /* of its kernels, where that is not the driver; else NULL */
    /* A device that records runs as graphs takes this much memory for each launch in one. Graphs
       use what is left of the memory limit, up to a GM_GRAPH_PART of it. 0: it has no graphs. */
    uint32_t graph_node_bytes;
    /* Totals for the report. `bytes` is how far the driver's free memory fell when they were made.
     */
    struct gm_graph_counts {
        uint64_t nodes, bytes, replays;
    } graphs;
    /* The names of the kernels that it may launch, and then NULL. A CPU has no such function. */
    const char *(*kernel_at)(const struct gm_device *device, uint32_t index);
};

/* Returns a GPU's tuning, with the tensor cores and the way of int8 that it uses now. */
static inline struct gm_tuning gm_device_tuning(const struct gm_device *device)
{
    struct gm_tuning tuning = *device->tuning;
    tuning.tensor = gm_profile_tc(device->native);
    tuning.int8 = device->int8;
    return tuning;
}

static inline bool gm_device_is_stopped(const struct gm_device *device)
{
    return device->stop != NULL && atomic_load(device->stop);
}

/* A GPU cannot drop what is enqueued, and an 8B model's pass takes many seconds. So a long run that
   may be stopped is enqueued in stretches, each of which is waited for. This returns how many of
   the run's launches make a stretch, or 0 if the run is enqueued at once. */
static inline uint32_t gm_device_stretch_launches(const struct gm_device *device,
                                                  const struct gm_program *program,
                                                  uint32_t launch_count)
{
    /* This takes a slow card about a second, and the fastest ones a hundred times as long as the
       gap that waiting leaves. */
    const uint64_t flops = device->stretch_flops != 0 ? device->stretch_flops : 4000000000000;
    const uint64_t stretches = device->stop != NULL ? gm_program_operations(program) / flops : 0;
    return stretches < 2 ? 0 : (uint32_t)(launch_count / stretches + 1);
}

/* Returns by how much a buffer of this size would exceed the largest that the device allows. */
static inline uint64_t gm_device_buffer_excess_bytes(const struct gm_device *device,
                                                     uint64_t size_bytes)
{
    const uint64_t most = device->buffer_bytes_max;
    return most != 0 && size_bytes > most ? size_bytes - most : 0;
}

static inline void gm_device_meanwhile_call(struct gm_device *device)
{
    const struct gm_device_task task = device->meanwhile;
    device->meanwhile.call = NULL;
    if (task.call != NULL)
        task.call(task.ctx);
}

struct gm_buffer {
    struct gm_device *device;
    uint64_t size_bytes;
    bool host; /* made by host_buffer_new */
};

/* Some columns of a matrix: pieces of its rows. */
struct gm_columns {
    uint64_t offset_bytes; /* of the first piece */
    uint64_t width_bytes;  /* of a piece */
    uint64_t stride_bytes; /* from one piece to the next */
    uint64_t row_count;
};

/* A program made ready for one device: its arena and kernels. */
struct gm_prepared {
    struct gm_device *device;
};

struct gm_backend { /* static const, one per folder in src/backends */
    uint32_t abi;   /* GM_BACKEND_ABI */
    const char *name;
    /* Appends what is there. Nothing there: GM_UNAVAILABLE, with a text that says what is missing
       ("no libcuda.so.1 was found"), for people who ask why; nobody else takes it for a fault. */
    enum gm_status (*probe)(struct gm_device_list *list, struct gm_error *err);
    /* GM_REFUSED: this process will not get it any more; another may. */
    enum gm_status (*open)(const struct gm_device_info *info,
                           const struct gm_device_options *options, struct gm_device **out,
                           struct gm_error *err);
};

/* Copies without the CPU, for a backend whose devices can all reach each other's host buffers. */
struct gm_dma_ops {
    void *(*bytes)(struct gm_buffer *host_buffer);
    /* Copies whole buffers of one device, at least one, to or from such bytes, where each takes
       gm_plan_aligned_bytes. It blocks, but does not wait for a run that uses other buffers. */
    enum gm_status (*copy)(struct gm_buffer *const *buffers, uint32_t count, void *bytes,
                           bool to_host, struct gm_error *err);
};

struct gm_device_ops { /* every function is mandatory; the registry asserts them */
    void (*close)(struct gm_device *device);
    void (*info)(const struct gm_device *device, struct gm_device_info *out);

    /* Zeroed. GM_NO_MEMORY or GM_LIMIT name the size asked for and what is left. */
    enum gm_status (*buffer_new)(struct gm_device *device, uint64_t size_bytes,
                                 struct gm_buffer **out, struct gm_error *err);
    /* The same in pinned host memory that the device can reach, counted against
       host_memory_bytes alone. It serves wherever a buffer does, at the speed of the bus. */
    enum gm_status (*host_buffer_new)(struct gm_device *device, uint64_t size_bytes,
                                      struct gm_buffer **out, struct gm_error *err);
    /* A buffer that is a part of another, from a multiple of GM_PLAN_ALIGN_BYTES on. It takes no
       memory, and is freed first. Accesses through the one are not ordered against those through
       the other, so a `wait` must lie between them. */
    enum gm_status (*view_new)(struct gm_buffer *whole, uint64_t offset_bytes, uint64_t size_bytes,
                               struct gm_buffer **out, struct gm_error *err);
    void (*buffer_free)(struct gm_buffer *buffer); /* NULL is allowed */
    /* Host to device and back, in order with run; both return when the host bytes are free to use.
     */
    enum gm_status (*write)(struct gm_buffer *target, uint64_t offset_bytes, const void *source,
                            uint64_t size_bytes, struct gm_error *err);
    enum gm_status (*read)(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                           uint64_t size_bytes, struct gm_error *err);
    /* Copies the beginning of `source` to an offset in `target`. */
    enum gm_status (*copy)(struct gm_buffer *target, uint64_t offset_bytes,
                           struct gm_buffer *source, uint64_t size_bytes, struct gm_error *err);
    /* Whether every f32 in each of these buffers of one device, at least one, is finite. Blocks,
       once for all. */
    enum gm_status (*finite)(struct gm_buffer *const *buffers, uint32_t count, bool *finite,
                             struct gm_error *err);
    /* The bytes in host memory, valid until the buffer is freed; NULL where the host cannot see
       them. Lets a CPU hash and upload without a copy. */
    const void *(*host)(struct gm_buffer *buffer);
    const struct gm_dma_ops *dma; /* NULL: the backend has none */

    /* Whether the operation runs here. */
    bool (*supports)(const struct gm_device *device, const struct gm_node *node);
    /* The arena and scratch memory lie at the beginning of `workspace`, unless that is NULL or too
       small. Programs can share a workspace if a `wait` lies between their runs. Plan and workspace
       must outlive what is prepared. */
    enum gm_status (*prepare)(struct gm_device *device, const struct gm_plan *plan,
                              enum gm_profile profile, struct gm_buffer *workspace,
                              struct gm_prepared **out, struct gm_error *err);
    void (*prepared_free)(struct gm_prepared *prepared); /* NULL is allowed */
    /* Bytes prepare takes besides the plan's arena. */
    uint64_t (*overhead_bytes)(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile);
    /* The part of that overhead which never lies in a workspace. */
    uint64_t (*unshared_bytes)(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile);
    /* One iteration: inputs[i] for every program input, outputs[j] for every output whose value has
       GM_PLACE_OUTPUT with that index (others may be NULL). May return before the work is done. */
    enum gm_status (*run)(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                          struct gm_buffer *const *outputs, struct gm_error *err);
    /* Of what was prepared from a traced plan: the tensor roots (trust/merkle/root.h) of
       plan->records, in their order, as of the last run. Blocks. */
    enum gm_status (*roots)(struct gm_prepared *prepared, struct gm_hash *out,
                            struct gm_error *err);
    /* Bytes [offset_bytes, + size_bytes) of a committed value in the arena, row-major: one that is
       kept (GM_TRACE_KEPT), as of the last run, or one that the watch is being told of. Blocks. */
    enum gm_status (*value_read)(struct gm_prepared *prepared, gm_value value,
                                 uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                 struct gm_error *err);
    /* The same of columns, one piece after the other: as little as that crosses the bus. */
    enum gm_status (*columns_read)(struct gm_prepared *prepared, gm_value value,
                                   const struct gm_columns *columns, void *target,
                                   struct gm_error *err);
    /* Until all that was enqueued is done. GM_INVALID: an index was beyond its table; nothing was
       read by it, and what was computed from it means nothing. */
    enum gm_status (*wait)(struct gm_device *device, struct gm_error *err);
};

#endif
