/* Whether devices compute what they promise: one suite for every backend. It runs known answers,
   single operations, random programs, whole training steps and traces on devices, and compares what
   comes out with the CPU backend's "reference" level in the same process (exact profiles: to the
   bit) or with double precision (fast/1: within the bounds of docs/internals/numerics.md).

   Everything is drawn from a seed, so a fault that is reported can be had again. Blocks; the
   devices must belong to the calling thread. */
#ifndef GM_CONFORMANCE_CONFORMANCE_H
#define GM_CONFORMANCE_CONFORMANCE_H

#include "backends/common/backend.h"

enum gm_conformance_part {
    GM_CONFORMANCE_GOLDEN,     /* known answers of every operation, frozen with the profile */
    GM_CONFORMANCE_OPERATIONS, /* every operation by itself, over shapes and hostile values */
    GM_CONFORMANCE_PROGRAMS,   /* random programs: what shares memory, what is written in place */
    GM_CONFORMANCE_TRAINING,   /* steps of every model family by its real programs */
    GM_CONFORMANCE_ROOTS,      /* traces: roots and bytes of what is committed */
    GM_CONFORMANCE_FUSIONS,    /* tensor cores against the same device's emulation of them */
    GM_CONFORMANCE_DECODING,   /* attention over a KV cache against that of training */
    GM_CONFORMANCE_PART_COUNT
};

/* "golden", "operations", "programs", "training", "roots", "fusions", "decoding". */
const char *gm_conformance_part_name(enum gm_conformance_part part);

enum gm_conformance_scale { GM_CONFORMANCE_QUICK, GM_CONFORMANCE_FULL };

/* Whether `name` is an operation or a family that the suite has cases of. */
bool gm_conformance_knows(const char *name);
/* Whether the cases of this name (NULL: all) run under the profile when no profile is asked for. */
bool gm_conformance_is_default(const char *name, enum gm_profile profile,
                               const struct gm_device *device);

struct gm_conformance_options {
    enum gm_profile profile;
    enum gm_conformance_scale scale;
    uint64_t seed;      /* moves the drawn cases; known answers stay */
    const char *only;   /* this operation or family alone; NULL: all */
    uint32_t part_set;  /* bit per part; 0: all that the profile has */
    bool products_only; /* of the operations, those that a tensor profile changes */
    uint32_t skip;      /* of an operation's drawn cases, so many are left out after each */
};

/* One case on one device. Texts are valid during the call. */
struct gm_conformance_result {
    enum gm_conformance_part part;
    uint32_t index, count; /* this case among those of the part */
    const char *name;      /* "matmul", "gpt2" */
    const char *text;      /* shapes and seed, enough to have the case again */
    bool passed;
    /* Not GM_OK: the device could not run the case, and `error` says why. */
    enum gm_status status;
    const char *error;
    uint64_t values;           /* compared */
    uint64_t values_differing; /* with fast/1: beyond the bound */
    uint64_t bits_differing;   /* 0 with fast/1 */
    /* The first that differs. */
    char output[160];
    uint64_t element;
    uint32_t got, want; /* as bits */
    double bound;       /* of fast/1: what was allowed */
};

struct gm_conformance_totals {
    uint64_t cases;
    uint64_t cases_failed; /* ran, with other values */
    uint64_t cases_broken; /* could not be run */
    uint64_t values;
    uint64_t values_differing;
    uint64_t bits_differing;
};

/* A device under test. Begins with no more than `device`. */
struct gm_conformance_subject {
    struct gm_device *device;
    bool lost; /* it reported GM_UNAVAILABLE; nothing more was asked of it */
    struct gm_conformance_totals totals[GM_CONFORMANCE_PART_COUNT];
};

struct gm_conformance_calls {
    /* After every case on every subject. */
    void (*report)(void *ctx, uint32_t subject, const struct gm_conformance_result *result);
    bool (*stop)(void *ctx); /* asked before every case; NULL: never */
    void *ctx;
};

/* Runs the suite; the reference computes each case once for all subjects. What is wrong with a
   subject is counted and reported, never returned: GM_OK means that the suite came to its end.
   GM_CANCELLED: `stop` said so. Other errors are the host's: no memory for a case, a reference that
   does not run. */
enum gm_status gm_conformance_run(struct gm_device *reference,
                                  struct gm_conformance_subject *subjects, uint32_t subject_count,
                                  const struct gm_conformance_options *options,
                                  const struct gm_conformance_calls *calls,
                                  struct gm_error *err) GM_MUST_USE;

/* Nothing failed, broke or was lost, and something ran. */
bool gm_conformance_passed(const struct gm_conformance_subject *subject);

/* "operations: matmul, edge, seed 3: ...: output 0, element 17 is 3f800001, expected 3f800000; 12
   of 400 values differ" into the caller's buffer; returns `out`. */
enum { GM_CONFORMANCE_TEXT_CHARS = 1400 };
char *gm_conformance_result_text(char out[GM_CONFORMANCE_TEXT_CHARS],
                                 const struct gm_conformance_result *result);

#endif
