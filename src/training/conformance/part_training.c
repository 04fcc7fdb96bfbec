/* Training steps. Profile exact-f32/1: every program of every step, from what the reference has at
   that step, gives the reference's bits. fast/1: a training of its own, whose first gradients and
   losses stay near. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "training/conformance/suite.h"
#include "training/conformance/training.h"

enum { STEPS_QUICK = 2, STEPS_FULL = 6, STEPS_FAST = 10 };

/* How far a loss of fast/1 may be from that of exact-f32/1, as a share of it. */
#define LOSS_BOUND 0x1p-6
/* The same of the length of a tensor's gradient. One that is nearly zero is all rounding, and
   counts as the second share of the length of all. */
#define GRADIENT_BOUND 0x1p-3
#define GRADIENT_LEAST 0x1p-8

static uint32_t steps_of(const struct gm_suite *suite)
{
    if (suite->options->profile == GM_PROFILE_FAST)
        return STEPS_FAST;
    return suite->options->scale == GM_CONFORMANCE_QUICK ? STEPS_QUICK : STEPS_FULL;
}

struct place {
    const struct gm_training *t;
    uint32_t step;
    char text[96];
};

static void place_text(struct place *place, const char *what)
{
    (void)snprintf(place->text, sizeof place->text, "seed %" PRIu64 ", step %" PRIu32 ", %s",
                   place->t->seed, place->step, what);
}

/* ---- exact ---- */

static void compare_program(struct gm_suite *suite, uint32_t subject, const struct place *place,
                            enum gm_training_program program, const struct gm_training_state *state,
                            const struct gm_tensor *want)
{
    const struct gm_training *t = place->t;
    struct gm_conformance_result result = {.name = t->setup->name, .text = place->text};
    struct gm_tensor *got = NULL;
    struct gm_error fault = {0};
    if (gm_training_run(t, suite->subjects[subject].device, GM_PROFILE_EXACT, program, place->step,
                        state, &got, &fault) != GM_OK) {
        gm_suite_report_broken(suite, subject, result.name, place->text, &fault);
        return;
    }
    gm_suite_compare_all(&result, t->programs[program], want, got);
    gm_suite_report(suite, subject, &result);
    gm_training_outputs_free(t, program, got);
}

/* One program on the reference and then on every subject. */
static enum gm_status check_program(struct gm_suite *suite, struct place *place,
                                    enum gm_training_program program,
                                    struct gm_training_state *state, struct gm_error *err)
{
    struct gm_tensor *want = NULL;
    GM_TRY(gm_suite_go_on(suite, err));
    GM_TRY(gm_training_run(place->t, suite->reference, GM_PROFILE_EXACT, program, place->step,
                           state, &want, err));
    place_text(place, gm_training_program_name(program));
    for (uint32_t i = 0; i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            compare_program(suite, i, place, program, state, want);
    }
    gm_training_state_put(place->t, state, program, want);
    suite->index++;
    return GM_OK;
}

static enum gm_status train_exact(struct gm_suite *suite, const struct gm_training *t,
                                  struct gm_error *err)
{
    struct gm_training_state state = {0};
    struct place place = {.t = t};
    enum gm_status status = check_program(suite, &place, GM_TRAINING_INIT, &state, err);
    for (; status == GM_OK && place.step < steps_of(suite); place.step++) {
        for (int p = GM_TRAINING_GRAD_A; status == GM_OK && p < GM_TRAINING_PROGRAM_COUNT; p++)
            status = check_program(suite, &place, (enum gm_training_program)p, &state, err);
    }
    gm_training_state_fini(t, &state);
    return status;
}

/* ---- fast ---- */

struct course {
    float losses[STEPS_FAST];
    struct gm_tensor *gradients; /* what GRAD_A gave in the first step; the caller frees it */
};

static enum gm_status course_run(const struct gm_suite *suite, const struct gm_training *t,
                                 struct gm_device *device, enum gm_profile profile,
                                 struct course *out, struct gm_error *err)
{
    struct gm_training_state state = {0};
    struct gm_tensor *outputs = NULL;
    enum gm_status status =
        gm_training_run(t, device, profile, GM_TRAINING_INIT, 0, &state, &outputs, err);
    if (status == GM_OK)
        gm_training_state_put(t, &state, GM_TRAINING_INIT, outputs);
    if (status == GM_OK)
        status = gm_training_run(t, device, profile, GM_TRAINING_GRAD_A, 0, &state, &out->gradients,
                                 err);
    for (uint32_t step = 0; status == GM_OK && step < steps_of(suite); step++) {
        for (int p = GM_TRAINING_GRAD_A; status == GM_OK && p < GM_TRAINING_PROGRAM_COUNT; p++) {
            enum gm_training_program program = (enum gm_training_program)p;
            status = gm_training_run(t, device, profile, program, step, &state, &outputs, err);
            if (status == GM_OK)
                gm_training_state_put(t, &state, program, outputs);
        }
        if (status == GM_OK)
            out->losses[step] = gm_training_loss(t, &state);
    }
    gm_training_state_fini(t, &state);
    return status;
}

/* Counts a value that is further than `bound` from what it should be, and describes the first. */
static void miss_note(struct gm_conformance_result *result, const char *output, uint64_t element,
                      float got, float want, double bound)
{
    if (result->values_differing++ > 0)
        return;
    (void)snprintf(result->output, sizeof result->output, "%s", output);
    result->element = element;
    result->bound = bound;
    memcpy(&result->got, &got, sizeof result->got);
    memcpy(&result->want, &want, sizeof result->want);
}

/* The Euclidean distance from `from`, or from zero. */
static double distance_of(const struct gm_tensor *x, const struct gm_tensor *from)
{
    double sum = 0;
    for (uint64_t i = 0; i < gm_tensor_count(&x->desc); i++) {
        const double off = (double)((const float *)x->data)[i] -
                           (from != NULL ? (double)((const float *)from->data)[i] : 0);
        sum += off * off;
    }
    return sqrt(sum);
}

/* Losses barely notice one wrong kernel in a few steps, and gradients do. */
static void gradients_compare(struct gm_conformance_result *result,
                              const struct gm_program *program, const struct gm_tensor *got,
                              const struct gm_tensor *want)
{
    enum { FIRST = 2 }; /* after the loss and the count of targets */
    double squares = 0;
    for (uint32_t j = FIRST; j < program->output_count; j++) {
        const double length = distance_of(&want[j], NULL);
        squares += length * length;
    }
    for (uint32_t j = FIRST; j < program->output_count; j++) {
        const double length = fmax(distance_of(&want[j], NULL), GRADIENT_LEAST * sqrt(squares));
        const double off = distance_of(&got[j], &want[j]);
        result->values++;
        if (!(off <= GRADIENT_BOUND * length))
            miss_note(result, "relative error of the gradient by tensor", j - FIRST,
                      (float)(off / length), 0, GRADIENT_BOUND);
    }
}

static void course_compare(struct gm_suite *suite, uint32_t subject, const struct gm_training *t,
                           const struct course *want)
{
    static const char text[] = "a short training";
    struct gm_conformance_result result = {
        .name = t->setup->name, .text = text, .values = STEPS_FAST};
    struct course got = {.gradients = NULL};
    struct gm_error fault = {0};
    if (course_run(suite, t, suite->subjects[subject].device, GM_PROFILE_FAST, &got, &fault) !=
        GM_OK) {
        gm_training_outputs_free(t, GM_TRAINING_GRAD_A, got.gradients);
        gm_suite_report_broken(suite, subject, result.name, text, &fault);
        return;
    }
    for (uint32_t step = 0; step < STEPS_FAST; step++) {
        const double room = LOSS_BOUND * fabs((double)want->losses[step]);
        if (!(fabs((double)got.losses[step] - (double)want->losses[step]) <= room))
            miss_note(&result, "mean_loss by step", step, got.losses[step], want->losses[step],
                      room);
    }
    gradients_compare(&result, t->programs[GM_TRAINING_GRAD_A], got.gradients, want->gradients);
    gm_training_outputs_free(t, GM_TRAINING_GRAD_A, got.gradients);
    gm_suite_report(suite, subject, &result);
}

static enum gm_status train_fast(struct gm_suite *suite, const struct gm_training *t,
                                 struct gm_error *err)
{
    struct course want = {.gradients = NULL};
    GM_TRY(gm_suite_go_on(suite, err));
    const enum gm_status status =
        course_run(suite, t, suite->reference, GM_PROFILE_EXACT, &want, err);
    for (uint32_t i = 0; status == GM_OK && i < suite->subject_count; i++) {
        if (!suite->subjects[i].lost)
            course_compare(suite, i, t, &want);
    }
    gm_training_outputs_free(t, GM_TRAINING_GRAD_A, want.gradients);
    suite->index++;
    return status;
}

static const struct gm_training_setup *setup_at(uint32_t index)
{
    return index < gm_training_setup_count
               ? &gm_training_setups[index]
               : &gm_training_setups_fast[index - gm_training_setup_count];
}

enum gm_status gm_suite_training(struct gm_suite *suite, struct gm_error *err)
{
    bool fast = suite->options->profile == GM_PROFILE_FAST;
    uint32_t cases = fast ? 1 : 1 + steps_of(suite) * (GM_TRAINING_PROGRAM_COUNT - 1);
    uint32_t setup_count = gm_training_setup_count + (fast ? GM_TRAINING_SETUPS_FAST : 0);
    suite->count = 0;
    for (uint32_t i = 0; i < setup_count; i++)
        suite->count += gm_suite_wants(suite, setup_at(i)->name) ? cases : 0;
    for (uint32_t i = 0; i < setup_count; i++) {
        const struct gm_training_setup *setup = setup_at(i);
        if (!gm_suite_wants(suite, setup->name))
            continue;
        struct gm_training t;
        enum gm_status status = gm_training_init(&t, setup, suite->options->seed + 1, err);
        if (status == GM_OK)
            gm_program_profile_set(t.programs[GM_TRAINING_GRAD_A], suite->options->profile);
        if (status == GM_OK)
            status = fast ? train_fast(suite, &t, err) : train_exact(suite, &t, err);
        gm_training_fini(&t);
        if (status != GM_OK)
            return gm_error_at(err, status, "training of %s", setup->name);
    }
    return GM_OK;
}
