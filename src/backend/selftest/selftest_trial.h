/* One program of many small cases, run twice on a device: in the way that needs no special
   hardware, and then in the way that is to be tested. Outputs and trace must have the same bits. */
#ifndef GM_BACKEND_SELFTEST_TRIAL_H
#define GM_BACKEND_SELFTEST_TRIAL_H

#include "backend/selftest/selftest.h"

enum {
    GM_TRIAL_INPUTS_MAX = 96,
    GM_TRIAL_ORDINARY = 131, /* `top` of matmuls */
    GM_TRIAL_MODERATE = 129, /* of the others, where the softmax is to have more than one term */
};

struct gm_trial {
    struct gm_device *device;
    enum gm_profile profile;
    uint64_t seed; /* another at every start: all starts together try more than any one could */
    uint32_t first, end; /* of the cases that it is made of */
    struct gm_program *program;
    struct gm_builder *builder; /* until there is the program */
    uint32_t count;             /* of its inputs, so far */
    struct {
        uint32_t odd, top;
        bool infinite; /* the last one */
    } values[GM_TRIAL_INPUTS_MAX];
    struct gm_buffer **inputs;
    struct gm_buffer **outputs;
    uint64_t output_bytes; /* of all */
    char *want, *got;      /* all outputs, one after the other, and a hash of the trace */
};

struct gm_trial_cases {
    uint32_t count;
    uint32_t traced_count; /* the last nodes of the last case */
    void (*add)(struct gm_trial *t, uint32_t index, uint64_t compute_units);
    /* False, or NULL: the input is drawn. */
    bool (*fill)(const struct gm_trial *t, uint32_t input, uint32_t *words);
};
extern const struct gm_trial_cases gm_trial_tensor_cases, gm_trial_int8_cases;

/* A frozen input. About one element in `odd` is out of the ordinary: any bits, zero, subnormal or
   tiny, or a significand that leaves no room. 0: none. The others are below 2^(top - 127), the
   least 2^-16 of that. Weights of other types than f32 are below 2. */
gm_value gm_trial_typed(struct gm_trial *t, struct gm_tensor_desc desc, uint32_t odd, uint32_t top);
gm_value gm_trial_input(struct gm_trial *t, uint32_t rank, const uint64_t *dims, uint32_t odd,
                        uint32_t top);
/* A matmul has no transposes. */
gm_value gm_trial_pair(struct gm_trial *t, enum gm_op op, gm_value a, gm_value b);
void gm_trial_outputs(struct gm_trial *t, gm_value first, uint32_t count);

/* A matmul with three experts in NF4, and one with their transposes. */
void gm_trial_experts_add(struct gm_trial *t);

/* The program and the first run. End with gm_trial_fini, after failure too. */
enum gm_status gm_trial_begin(struct gm_trial *t, struct gm_error *err) GM_MUST_USE;
/* Another run, as the device is set now. GM_UNTRUSTED: it gave other bits. */
enum gm_status gm_trial_check(struct gm_trial *t, struct gm_error *err) GM_MUST_USE;
void gm_trial_fini(struct gm_trial *t);

#endif
