/* A trial is a self-test program made of many small cases. It runs twice on a device: first with
   kernels that need no special hardware, then with the kernels under test. Both runs must give the
   same bits in their outputs and trace. */
#ifndef GM_BACKENDS_COMMON_SELFTEST_SELFTEST_TRIAL_H
#define GM_BACKENDS_COMMON_SELFTEST_SELFTEST_TRIAL_H

#include "backends/common/selftest/selftest.h"

enum {
    GM_TRIAL_INPUTS_MAX = 112,
    /* The `top` (the limit of the biased exponent) of random inputs for matmuls. */
    GM_TRIAL_ORDINARY = 131,
    /* The `top` for other operations. It is smaller, so that no single term dominates a softmax. */
    GM_TRIAL_MODERATE = 129,
};

struct gm_trial {
    struct gm_device *device;
    enum gm_profile profile;
    /* The seed differs at every start-up, so that over time more inputs are tested than one run
       could. */
    uint64_t seed;
    const struct gm_trial_cases *cases; /* NULL: those of the start-up test of the profile */
    uint32_t first, end;                /* the program holds the cases [first, end) */
    struct gm_program *program;
    struct gm_builder *builder; /* used only while the program is being built */
    uint32_t count;             /* the number of inputs added so far */
    struct {
        uint32_t odd, top;
        bool infinite; /* whether the input's last element is infinity */
    } values[GM_TRIAL_INPUTS_MAX];
    struct gm_buffer **inputs;
    struct gm_buffer **outputs;
    uint64_t output_bytes; /* the size of `want`, and of `got` */
    /* The expected and the actual results: all outputs concatenated, then a hash of the trace. */
    char *want, *got;
};

struct gm_trial_cases {
    uint32_t count;
    /* this many nodes at the end of the last case are hashed into the trace */
    uint32_t traced_count;
    void (*add)(struct gm_trial *t, uint32_t index, uint64_t compute_units);
    /* Fills an input with chosen values. If it is NULL or returns false, the input is random. */
    bool (*fill)(const struct gm_trial *t, uint32_t input, uint32_t *words);
};
extern const struct gm_trial_cases gm_trial_tensor_cases, gm_trial_int8_cases;

/* Adds a frozen input with random values. About one element in `odd` (none, if it is 0) is an edge
   case: arbitrary bits, zero, subnormal or tiny, or the largest bf16 significand. The others are
   below 2^(top - 127), and at least 2^-16 of that. Weights of other types than f32 are below 2. */
gm_value gm_trial_typed_input(struct gm_trial *t, struct gm_tensor_desc desc, uint32_t odd,
                              uint32_t top);
gm_value gm_trial_input_add(struct gm_trial *t, uint32_t rank, const uint64_t *dims, uint32_t odd,
                            uint32_t top);
/* Adds a binary operation on a and b. If it is a matmul, neither operand is transposed. */
gm_value gm_trial_binary_op(struct gm_trial *t, enum gm_op op, gm_value a, gm_value b);
void gm_trial_outputs_add(struct gm_trial *t, gm_value first, uint32_t count);

/* Adds two mixture-of-experts matmuls over three NF4 experts, one with the weights transposed. */
void gm_trial_experts_add(struct gm_trial *t);

/* Adds a batch norm with its relu and their gradients, and every other way to broadcast that a
   device may fuse. */
void gm_trial_batch_norm_add(struct gm_trial *t);

/* Builds the program and its inputs. Call gm_trial_fini afterwards, even after a failure. */
enum gm_status gm_trial_make(struct gm_trial *t, struct gm_error *err) GM_MUST_USE;
/* Runs the program with the device's current settings, for the expected results. */
enum gm_status gm_trial_expect(struct gm_trial *t, struct gm_error *err) GM_MUST_USE;
/* Does both, and expects the results of the portable kernels. */
enum gm_status gm_trial_begin(struct gm_trial *t, struct gm_error *err) GM_MUST_USE;
/* Runs the program again with the device's current settings. Returns GM_UNTRUSTED if the bits
   differ from the expected ones. */
enum gm_status gm_trial_check(struct gm_trial *t, struct gm_error *err) GM_MUST_USE;
void gm_trial_fini(struct gm_trial *t);

/* Begins and checks the trials, of which `attention` may be NULL. Kernels that fail are noted in
   the device's tuning and its reason. If no matmul is left, or the cause is not found, nothing is
   noted, and the status is that of gm_trial_check. `err` is needed. */
enum gm_status gm_trials_admit(struct gm_trial *matmuls, struct gm_trial *attention,
                               struct gm_error *err) GM_MUST_USE;

#endif
