/* What the files that hold the driver's calls share. */
#ifndef GM_TESTS_CUDA_DRIVER_H
#define GM_TESTS_CUDA_DRIVER_H

#include <pthread.h>

#include "backends/cuda/api/api_driver.h"
#include "fake.h"

#define GM_CU(name, parameters) FAKE_EXPORT unsigned name parameters;
#include "backends/cuda/api/driver.def"
#undef GM_CU

enum { FAKE_INVALID_VALUE = 1 }; /* CUDA_ERROR_INVALID_VALUE */

extern pthread_mutex_t fake_mutex;

/* The device whose context is current. */
int fake_device_now(void);

/* Calls that need a context are BEGIN ... END; a sticky error answers them all. */
#define BEGIN                                                                                      \
    pthread_mutex_lock(&fake_mutex);                                                               \
    unsigned code = 0;                                                                             \
    const int device = fake_device_now();                                                          \
    if (fake.sticky[device] != 0) {                                                                \
        code = fake.sticky[device];                                                                \
        goto end;                                                                                  \
    }
#define END                                                                                        \
    if (code == 0)                                                                                 \
        code = fake.sticky[device];                                                                \
    end:                                                                                           \
    pthread_mutex_unlock(&fake_mutex);                                                             \
    return code;

/* Handles that are alive, so that a stale one is told from a good one. */
enum fake_object { FAKE_MODULE, FAKE_EVENT, FAKE_GRAPH, FAKE_EXECUTABLE, FAKE_OBJECT_KINDS };
void fake_object_add(enum fake_object kind, int device, void *object);
void fake_object_check(enum fake_object kind, const void *object);
void fake_object_remove(enum fake_object kind, const void *object);

struct CUfunc_st {
    int device;
    const struct fake_kernel *kernel;
    unsigned shared_bytes_max; /* that a launch may ask for */
};

/* Captures that the calling thread has begun and not ended: some calls must not be made meanwhile.
 */
void fake_capture_count(int change);
void fake_not_capturing(const char *call);

/* A stream of the device, alive. */
struct CUstream_st *fake_stream_check(struct CUstream_st *stream, int device);
/* Into the stream, or into what is captured of it. */
void fake_submit(struct CUstream_st *stream, const struct fake_op *op);

#endif
