/* A CUDA driver without a device, for tests: what is enqueued really runs, kernels by their own
   text compiled as C++, and in an order that the streams and events allow and a hurried reader of
   the code might not expect. It is strict: what a real driver forgives or leaves undefined ends the
   test with a line that says what was wrong.

   Environment, read by cuInit:
   - GM_FAKE_CUDA_ORDER: eager (at once), lazy (as late as possible), copies (copies at once and
     kernels as late as possible), or a seed for any order. Only events order two streams, so lazy
     shows a kernel that does not wait for a copy, and copies shows the reverse
   - GM_FAKE_CUDA_DEVICES: number of devices, 1
   - GM_FAKE_CUDA_ALIKE: all devices have one name, as cards of one model do
   - GM_FAKE_CUDA_VERSION: of the driver, 13000
   - GM_FAKE_CUDA_MEMORY: bytes of a device, 4 GiB
   - GM_FAKE_CUDA_CAPABILITY: what it can, 90 for 9.0
   - GM_FAKE_CUDA_TENSOR_BITS_OFF: its tensor cores keep so many bits fewer than they should
   - GM_FAKE_CUDA_WGMMA_BITS_OFF: the same of wgmma alone
   - GM_FAKE_CUDA_WRONG: the kernel of this name, "gm_k_rope", writes other bits than it should;
     "gm_k_rope*" stands for all names that begin so
   - GM_FAKE_CUDA_IDLE: kernels do nothing, which takes no time
   - GM_FAKE_CUDA_OCCUPIED: bytes of a device that others use
   - GM_FAKE_CUDA_SPILLS: as under WSL2, it gives more memory than it has, which ends the test
   - GM_FAKE_CUDA_PINNABLE: the most bytes of host memory that can be page-locked
   - GM_FAKE_CUDA_WATCHDOG: it drives a display, and is lost in a launch of more blocks than this
   - GM_FAKE_CUDA_PART: it is this part of a GPU, "1g.5gb"
   - GM_FAKE_CUDA_FAIL_LAUNCH: the kernel with this number (from 1) ends in GM_FAKE_CUDA_FAIL_CODE
   - GM_FAKE_CUDA_FAIL_FILE: so does the first kernel after this file appears, and all devices fail
     with it, as cuda.h says of "any further CUDA work" in the process
   - GM_FAKE_CUDA_INIT_CODE: cuInit fails with this code
   - GM_FAKE_CUDA_FAIL_CODE: 700; after codes like it the device is lost to this process for good
   - GM_FAKE_CUDA_DEAF: how many barriers, the first of a kernel's first block, order nothing for
     who looks for races (order.h)
   - GM_FAKE_CUDA_INTEGRATED: its memory is the machine's RAM, as on a DGX Spark
   - GM_FAKE_CUDA_CARDS: a folder through which a test changes and watches cards while a program
   runs

   In that folder, N is the driver's number of a card, "Fake N". The driver counts against the order
   of PCI addresses, so of two cards Fake 0 is cuda:1, and Fake 1 is cuda:0. The test writes:
   - busy.N: while it exists, the card gives no new context, with CUDA_ERROR_DEVICE_UNAVAILABLE, as
     one in exclusive mode does while another process holds it
   - stale.N: while it exists, a context fails with CUDA_ERROR_UNKNOWN, as after a suspend
   - mute.N: while it exists, the card cannot even be asked for its properties
   - fail.N: the first kernel that finds it ends in GM_FAKE_CUDA_FAIL_CODE, on this card alone
   - occupied.N: the bytes that others use, in place of GM_FAKE_CUDA_OCCUPIED; replace it with mv
   The driver writes:
   - context.N.PID: exists while that process has a context on the card, or died with one

   Device addresses are not addresses of this process, so that nobody reads them by mistake.
   Page-locked memory has one address for host and device. */
#ifndef GM_TESTS_CUDA_FAKE_H
#define GM_TESTS_CUDA_FAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FAKE_EXPORT __attribute__((visibility("default")))

enum {
    FAKE_DEVICES_MAX = 4,
    FAKE_POINTERS_MAX = 320,
    FAKE_PARAMS_MAX = 32,
    FAKE_DATA_WORDS = 512,
    FAKE_LANES_MAX = 4,
    FAKE_SHARED_BYTES_MAX = 227 << 10 /* of a block on Hopper */
};

/* Ends the process. */
void fake_fail(const char *format, ...) __attribute__((format(printf, 1, 2), noreturn));

/* ---- kernels (kernels.cpp, block.c) ---- */

struct fake_dim {
    unsigned x, y, z;
};
extern struct fake_dim threadIdx, blockIdx, blockDim, gridDim;

/* The shared memory that a launch asked for. */
extern struct fake_given {
    void *at;
    unsigned size_bytes;
} fake_given;

struct fake_kernel {
    const char *name;
    unsigned group_items; /* 0: without barriers, in blocks of any size */
    unsigned param_count;
    const size_t *param_bytes;
    const bool *param_pointer;
    void (*run)(void *const *params); /* the calling thread's share */
    uint64_t *runs;
};

const struct fake_kernel *fake_kernel_find(const char *name);
void fake_kernel_run(const struct fake_kernel *kernel, void *const *params, struct fake_dim grid,
                     struct fake_dim block, unsigned shared_bytes);
void fake_barrier(void);
/* Puts down what the lane holds and waits for the others of its warp; returns what all 32 put down,
   good until the lane's next exchange. */
const void *fake_warp_exchange(const void *mine, size_t size_bytes);
/* The same, but `instruction` first changes what all put down, once for the whole warp. */
const void *fake_warp_compute(const void *mine, size_t size_bytes,
                              void (*instruction)(void *lanes));

/* ---- memory (memory.c) ---- */

void *fake_memory_new(int device, size_t size_bytes, unsigned long long *address);
/* False: no allocation begins there. */
bool fake_memory_free(int device, unsigned long long address);
/* Where these bytes are in this process; NULL: not (wholly) in an allocation of the device. */
void *fake_memory_at(int device, unsigned long long address, size_t size_bytes);
/* The bytes from there to the end of its allocation. */
size_t fake_memory_rest(unsigned long long address);
/* Whether `address` lies in the allocation that begins at `first`. */
bool fake_memory_within(unsigned long long first, unsigned long long address);
/* Whether this address of the process is one of a device's memory. */
bool fake_memory_holds(const void *at);
uint64_t fake_memory_used(int device);
unsigned fake_memory_count(int device);
void *fake_host_new(int device, size_t size_bytes);
bool fake_host_free(void *block);
bool fake_host_pinned(const void *at, size_t size_bytes);
uint64_t fake_host_used(void);
unsigned fake_host_count(int device);

/* ---- work (queue.c) ---- */

enum fake_kind { FAKE_KERNEL, FAKE_COPY, FAKE_CALL, FAKE_RECORD, FAKE_WAIT };

struct fake_marker {
    double ms; /* when it was reached */
    bool done;
    unsigned references;
    struct CUstream_st *stream;
    /* Recorded in a capture: it stands for a moment of each launch of the graph. */
    uint64_t capture; /* the capture's number; 0: not recorded in one */
    unsigned lane;    /* the stream that was captured, and how much it had been given */
    uint64_t lane_ops;
    struct fake_marker *fresh; /* of the launch that is being enqueued */
};

struct fake_op {
    struct fake_op *next;
    enum fake_kind kind;
    /* Addresses of the device that it uses: none of them may be freed before it ran. */
    unsigned pointer_count;
    unsigned long long pointers[FAKE_POINTERS_MAX];
    uint16_t pointer_words[FAKE_POINTERS_MAX]; /* where they are in a kernel's `data` */
    const struct fake_kernel *kernel;
    struct fake_dim grid, block;
    unsigned shared_bytes;
    void *target; /* of a copy, as this process sees it */
    const void *source;
    size_t size_bytes;
    void (*call)(int device, void *data);
    struct fake_marker *marker;
    unsigned lane;                  /* of a graph: which of the captured streams */
    uint64_t data[FAKE_DATA_WORDS]; /* a kernel's parameters, each in whole words */
};

/* Lane 0 is the stream that the capture began on; another stream takes part as soon as it waits for
   an event of the capture, and must be waited for before the capture ends. */
struct CUgraph_st {
    int device;
    struct fake_op *first, *last;
    uint64_t capture; /* number */
    unsigned lane_count;
    struct {
        struct CUstream_st *stream;
        uint64_t ops;
        bool open; /* something in it is not waited for */
    } lanes[FAKE_LANES_MAX];
};

struct CUstream_st {
    int device;
    bool live;
    struct fake_op *first, *last;
    struct CUgraph_st *capture;
    unsigned lane;
    bool hidden; /* the driver's own */
};

/* Copies the operation; runs what the order says. */
void fake_enqueue(struct CUstream_st *stream, const struct fake_op *op);
void fake_graph_append(struct CUgraph_st *graph, const struct fake_op *op);
/* Enqueues all of it, lane 0 in the stream. */
void fake_graph_launch(const struct CUgraph_st *graph, struct CUstream_st *stream);
/* The capture with this number that is under way; NULL: there is none. */
struct CUgraph_st *fake_capture_find(uint64_t number);
void fake_graph_clear(struct CUgraph_st *graph);
void fake_run_stream(struct CUstream_st *stream);
void fake_run_marker(struct fake_marker *marker);
void fake_marker_release(struct fake_marker *marker);
/* Something that waits in a queue uses this allocation. */
bool fake_in_use(unsigned long long first);
struct CUstream_st *fake_stream_new(int device);
void fake_stream_free(struct CUstream_st *stream);
unsigned fake_stream_count(int device);

/* ---- state (driver.c) ---- */

enum fake_order { FAKE_EAGER, FAKE_LAZY, FAKE_COPIES_FIRST, FAKE_RANDOM };

struct fake_state {
    bool started;
    enum fake_order order;
    uint64_t random;
    int device_count;
    int version;
    uint64_t memory_bytes;
    int capability;
    unsigned tensor_bits_off, wgmma_bits_off;
    uint64_t fail_launch;
    unsigned fail_code;
    unsigned deaf;
    const char *wrong, *fail_file, *cards;
    uint64_t occupied_bytes, pinnable_bytes, watchdog_blocks;
    bool spills, idle, integrated;
    unsigned sticky[FAKE_DEVICES_MAX]; /* what every call to the device's context returns */
    /* for tests */
    uint64_t kernels;     /* that ran */
    uint64_t launches;    /* cuLaunchKernel, captured ones left out */
    uint64_t graphs;      /* cuGraphLaunch */
    uint64_t captures;    /* graphs made */
    uint64_t allocations; /* of device memory, ever */
    uint64_t products;    /* of cuBLASLt that ran */
    uint64_t bytes;       /* that kernels read and wrote, where order_touched.c counts them */
    uint64_t capture_last;
};
extern struct fake_state fake;

/* Whether the folder of GM_FAKE_CUDA_CARDS has the file `name`.`device`. If it holds a number and
   `number` is not NULL, that is stored. */
bool fake_card_file(const char *name, int device, uint64_t *number);

/* For the fake cuBLASLt: `call` runs in the stream's order with a copy of `data`. */
FAKE_EXPORT void gm_fake_cuda_call(struct CUstream_st *stream, void (*call)(int device, void *data),
                                   const void *data, size_t size_bytes,
                                   const unsigned long long *pointers, unsigned pointer_count);
FAKE_EXPORT void *gm_fake_cuda_at(int device, unsigned long long address, size_t size_bytes);
FAKE_EXPORT void gm_fake_cuda_product(void); /* one more was multiplied */
/* For tests: "kernels", "launches", "graphs", "captures", "allocations", "products", "bytes", or a
   kernel's name: how often it ran. */
FAKE_EXPORT uint64_t gm_fake_cuda_counter(const char *name);
#endif
