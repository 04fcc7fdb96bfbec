/* Tests DiLoCo's outer step on the CPU: what it computes, and how far one replica can move the
   result. */
#include "gm_test.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "run.h"
#include "training/model/programs/diloco_programs.h"

enum { PARAMS = 3, GROUPS = 3, KEPT = GM_OUTER_UPDATES_KEPT, STATE = GROUPS * PARAMS + KEPT };
enum { WEIGHTS = 0, ERRORS = PARAMS, MOMENTA = 2 * PARAMS, NEWEST = GROUPS * PARAMS };
enum { MEAN_LOSS = STATE, GRAD_SQUARES, OUTPUTS, REPLICAS_MAX = GM_OUTER_REPLICAS_MAX };
static const double LR = 0.7, MOMENTUM = 0.9;

struct rig {
    struct gm_param params[PARAMS];
    struct gm_model model;
    uint32_t replicas;
    /* All parameters together have `count` elements, and `words` words as a packed update. */
    size_t count, words;
    struct gm_device *device;
    struct gm_program *outer, *pack, *apply;
    void **state;
    float losses[REPLICAS_MAX];
    uint32_t *updates[REPLICAS_MAX];
    uint64_t random;
};

static uint32_t word_draw(struct rig *rig)
{
    rig->random = rig->random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(rig->random >> 32);
}

static float number_draw(struct rig *rig)
{
    return (float)word_draw(rig) * 0x1p-31f - 1;
}

static void rig_open(struct rig *rig, uint32_t replicas, uint64_t middle_count)
{
    const uint64_t counts[PARAMS] = {5, middle_count, 200};
    struct gm_error err = {0};
    struct gm_program *init;
    *rig = (struct rig){.replicas = replicas, .device = run_device_open(), .random = replicas};
    rig->model = (struct gm_model){.param_count = PARAMS, .params = rig->params};
    for (int i = 0; i < PARAMS; i++) {
        rig->params[i] = (struct gm_param){.name = {(char)('p' + i)},
                                           .desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, &counts[i]),
                                           .init = GM_INIT_UNIFORM,
                                           .scale = 0.1};
        rig->count += counts[i];
        rig->words += gm_int4_words(counts[i]);
    }
    const struct gm_outer_config config = {replicas, LR, MOMENTUM};
    run_check(gm_diloco_outer_program(&rig->model, &config, &rig->outer, &err), &err);
    run_check(gm_diloco_pack_program(&rig->model, &rig->pack, &err), &err);
    run_check(gm_diloco_apply_program(&rig->model, &rig->apply, &err), &err);
    run_check(gm_diloco_outer_init_program(&rig->model, false, &init, &err), &err);
    rig->state = run_outputs_new(rig->outer);
    run_program(rig->device, init, 1, 0, (const void *[]){NULL}, rig->state);
    gm_program_free(init);
    for (uint32_t k = 0; k < replicas; k++)
        rig->updates[k] = calloc(rig->words, sizeof(uint32_t));
}

static void rig_close(struct rig *rig)
{
    for (uint32_t k = 0; k < rig->replicas; k++)
        free(rig->updates[k]);
    run_tensors_free(rig->state, OUTPUTS);
    gm_program_free(rig->outer);
    gm_program_free(rig->pack);
    gm_program_free(rig->apply);
    run_device_close(rig->device);
}

static size_t param_element_count(const struct rig *rig, int param)
{
    return rig->params[param].desc.dims[0];
}

/* Returns element `i` of all parameter tensors, concatenated. */
static double flat_element(const struct rig *rig, void *const *tensors, size_t i)
{
    int param = 0;
    for (; i >= param_element_count(rig, param); param++)
        i -= param_element_count(rig, param);
    return ((const float *)tensors[param])[i];
}

/* Makes replica k's random update. Updates are partly correlated, like those of real replicas. */
static void update_make(struct rig *rig, uint32_t k, float size)
{
    const uint32_t steps = 2;
    const float loss_sum = 2 * (1 + (float)k);
    void **zeros = run_outputs_new(rig->apply), **way = run_outputs_new(rig->apply);
    for (int p = 0; p < PARAMS; p++) {
        for (size_t i = 0; i < param_element_count(rig, p); i++)
            ((float *)way[p])[i] = size * ((float)(i % 3) - 1 + number_draw(rig));
    }
    run_program(
        rig->device, rig->pack, 0, 0,
        (const void *[]){zeros[0], zeros[1], zeros[2], &steps, &loss_sum, way[0], way[1], way[2]},
        (void *[]){&rig->losses[k], rig->updates[k]});
    run_tensors_free(zeros, PARAMS);
    run_tensors_free(way, PARAMS);
}

static void **update_apply(struct rig *rig, void *const *weights, const void *update)
{
    void **moved = run_outputs_new(rig->apply);
    run_program(rig->device, rig->apply, 0, 0,
                (const void *[]){weights[0], weights[1], weights[2], update}, moved);
    return moved;
}

static void **update_unpack(struct rig *rig, uint32_t k)
{
    void **zeros = run_outputs_new(rig->apply), **way = update_apply(rig, zeros, rig->updates[k]);
    run_tensors_free(zeros, PARAMS);
    return way;
}

static double norm_of(const struct rig *rig, void *const *tensors)
{
    double squares = 0;
    for (size_t i = 0; i < rig->count; i++)
        squares += flat_element(rig, tensors, i) * flat_element(rig, tensors, i);
    return sqrt(squares);
}

static int doubles_compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* Writes the sorted norms of the updates of all replicas except `without`, which may be out of
   range. */
static void norms_sort(struct rig *rig, uint32_t without, double *out)
{
    uint32_t count = 0;
    for (uint32_t k = 0; k < rig->replicas; k++) {
        void **way = update_unpack(rig, k);
        if (k != without)
            out[count++] = norm_of(rig, way);
        run_tensors_free(way, PARAMS);
    }
    qsort(out, count, sizeof *out, doubles_compare);
}

/* Runs the outer step and returns the next state. Checks that it is finite, and has the weights
   that workers get by applying its newest update. */
static void **outer_step_run(struct rig *rig)
{
    const void *inputs[STATE + 2 * REPLICAS_MAX + 1];
    void **next = run_outputs_new(rig->outer);
    for (int i = 0; i < STATE; i++)
        inputs[i] = rig->state[i];
    for (uint32_t k = 0; k < rig->replicas; k++) {
        inputs[STATE + 2 * k] = &rig->losses[k];
        inputs[STATE + 2 * k + 1] = rig->updates[k];
    }
    run_program(rig->device, rig->outer, 0, 0, inputs, next);
    for (size_t group = 0; group < GROUPS; group++)
        cr_assert(isfinite(norm_of(rig, next + group * PARAMS)));
    cr_assert(isfinite(*(float *)next[MEAN_LOSS]) && isfinite(*(float *)next[GRAD_SQUARES]));
    void **applied = update_apply(rig, rig->state, next[NEWEST]);
    for (int p = 0; p < PARAMS; p++)
        cr_assert_arr_eq(applied[p], next[p], param_element_count(rig, p) * sizeof(float));
    run_tensors_free(applied, PARAMS);
    for (int age = 1; age < KEPT; age++)
        cr_assert_arr_eq(next[NEWEST + age], rig->state[NEWEST + age - 1], rig->words * 4);
    return next;
}

static void state_replace(struct rig *rig, void **next)
{
    run_tensors_free(rig->state, OUTPUTS);
    rig->state = next;
}

static void updates_make(struct rig *rig, float spread)
{
    for (uint32_t k = 0; k < rig->replicas; k++)
        update_make(rig, k, 0.01f * powf(spread, number_draw(rig)));
}

/* Returns weight `i` plus its error-feedback residual, which quantization has not applied yet. */
static double weight_with_residual(const struct rig *rig, void *const *state, size_t i)
{
    return flat_element(rig, state + WEIGHTS, i) + flat_element(rig, state + ERRORS, i);
}

static void round_check(struct rig *rig)
{
    double norms[REPLICAS_MAX], squares = 0, *gradient = calloc(rig->count, sizeof *gradient);
    updates_make(rig, 3);
    norms_sort(rig, UINT32_MAX, norms);
    for (uint32_t k = 0; k < rig->replicas; k++) {
        void **way = update_unpack(rig, k);
        const double clip = fmin(1, norms[(rig->replicas - 1) / 2] / norm_of(rig, way));
        for (size_t i = 0; i < rig->count; i++)
            gradient[i] += clip * flat_element(rig, way, i) / rig->replicas;
        run_tensors_free(way, PARAMS);
    }
    void **next = outer_step_run(rig);
    for (size_t i = 0; i < rig->count; i++) {
        const double momentum = MOMENTUM * flat_element(rig, rig->state + MOMENTA, i) + gradient[i];
        const double aim =
            weight_with_residual(rig, rig->state, i) - LR * (gradient[i] + MOMENTUM * momentum);
        cr_assert_float_eq(flat_element(rig, next + MOMENTA, i), momentum, 1e-6);
        cr_assert_float_eq(weight_with_residual(rig, next, i), aim, 1e-6);
        squares += gradient[i] * gradient[i];
    }
    cr_assert_float_eq(*(float *)next[GRAD_SQUARES], squares, 1e-4 * squares);
    cr_assert_float_eq(*(float *)next[MEAN_LOSS], (rig->replicas + 1) / 2.0, 1e-5);
    state_replace(rig, next);
    free(gradient);
}

Test(outer_step, follows_its_formula)
{
    static const uint32_t replicas[] = {2, 3, 6, 64};
    for (size_t i = 0; i < sizeof replicas / sizeof *replicas; i++) {
        struct rig rig;
        rig_open(&rig, replicas[i], 130);
        for (int round = 0; round <= KEPT; round++)
            round_check(&rig);
        rig_close(&rig);
    }
}

Test(outer_step, a_parameter_too_large_to_be_unpacked_with_others)
{
    struct rig rig;
    rig_open(&rig, 2, 1 << 22);
    round_check(&rig);
    rig_close(&rig);
}

Test(outer_step, updates_of_zeros_change_nothing)
{
    struct rig rig;
    rig_open(&rig, 4, 130);
    for (int moving = 0; moving < 2; moving++) {
        void **next = outer_step_run(&rig);
        for (int p = 0; p < PARAMS; p++)
            cr_assert_arr_eq(next[p], rig.state[p], param_element_count(&rig, p) * sizeof(float));
        cr_assert_float_eq(*(float *)next[GRAD_SQUARES], 0, 1e-28);
        state_replace(&rig, next);
        /* One huge update must change nothing either, since it is clipped to the median norm of
           0. */
        update_make(&rig, 1, 1e9f);
    }
    rig_close(&rig);
}

/* ---- one poisoned replica ---- */

enum poison { GIANT, NANS, FLIPPED, FLIPPED_GIANT, TINY, ZEROS, RANDOM, POISONS };

static uint32_t codes_negate(uint32_t word)
{
    uint32_t negated = 0;
    for (int at = 0; at < 32; at += 4)
        negated |= ((0u - (word >> at)) & 15u) << at;
    return negated;
}

static uint32_t word_poison(struct rig *rig, enum poison poison, uint32_t word, bool scales)
{
    switch (poison) {
    case GIANT:
        return scales ? 0x4f7f4f7fu : 0x88888888u;
    case NANS:
        return 0x7fc07fc0u;
    case FLIPPED:
        return scales ? word : codes_negate(word);
    case FLIPPED_GIANT:
        return scales ? word + 0x08000800u : codes_negate(word);
    case TINY:
        return scales ? 0x00800080u : word;
    case ZEROS:
        return 0;
    default:
        return word_draw(rig);
    }
}

/* Returns a bound on how far one poisoned replica can move the outer gradient. Let s be the sorted
   norms of the other replicas, counted from 1, and q = ceil(K / 2). Whatever one replica sends, the
   lower median lies between s[q - 1] and s[q]. That replica's share changes by at most the sum of
   the two medians, and that of each of the K - q longest by their difference. */
static double gradient_bound(struct rig *rig, uint32_t liar, double *high)
{
    double norms[REPLICAS_MAX + 1] = {0};
    const uint32_t q = (rig->replicas + 1) / 2;
    norms_sort(rig, liar, norms + 1);
    *high = norms[q];
    return (2 * norms[q] + (rig->replicas - q - 1) * (norms[q] - norms[q - 1])) / rig->replicas;
}

/* Returns how far the poisoned update has moved the outer gradient, as a fraction of the bound. */
static double poisoned_update_check(struct rig *rig, uint32_t liar, void **honest)
{
    double high, gradient = 0, aim = 0, weights = 0, owed = 0;
    const double bound = gradient_bound(rig, liar, &high), slack = 1.0001;
    void **next = outer_step_run(rig);
    for (size_t i = 0; i < rig->count; i++) {
        gradient = hypot(gradient, flat_element(rig, next + MOMENTA, i) -
                                       flat_element(rig, honest + MOMENTA, i));
        aim = hypot(aim, weight_with_residual(rig, next, i) - weight_with_residual(rig, honest, i));
        weights = hypot(weights, flat_element(rig, next, i) - flat_element(rig, honest, i));
        owed = hypot(owed, weight_with_residual(rig, honest, i) - flat_element(rig, rig->state, i));
    }
    cr_assert_le(sqrt((double)*(float *)next[GRAD_SQUARES]), high * slack);
    cr_assert_le(gradient, bound * slack);
    cr_assert_le(aim, LR * (1 + MOMENTUM) * bound * slack);
    cr_assert_le(weights, 1.58 * LR * (1 + MOMENTUM) * bound + 1.16 * owed);
    run_tensors_free(next, OUTPUTS);
    return gradient / bound;
}

static double poisoned_updates_check(struct rig *rig, uint32_t liar)
{
    static const float losses[POISONS] = {3e38f, NAN, -1, -INFINITY, 1e-45f, 0, INFINITY};
    void **honest = outer_step_run(rig);
    uint32_t *own = rig->updates[liar];
    double most = 0;
    rig->updates[liar] = calloc(rig->words, sizeof *own);
    for (enum poison poison = GIANT; poison < POISONS; poison++) {
        for (size_t i = 0; i < rig->words; i++)
            rig->updates[liar][i] = word_poison(rig, poison, own[i], i % GM_INT4_GROUP_WORDS == 0);
        rig->losses[liar] = losses[poison];
        most = fmax(most, poisoned_update_check(rig, liar, honest));
    }
    free(own);
    state_replace(rig, honest);
    return most;
}

Test(outer_step, one_poisoned_replica_stays_within_the_bound)
{
    static const uint32_t replicas[] = {2, 3, 8};
    for (size_t i = 0; i < sizeof replicas / sizeof *replicas; i++) {
        struct rig rig;
        double most = 0;
        rig_open(&rig, replicas[i], 130);
        for (uint32_t round = 0; round < 16; round++) {
            updates_make(&rig, round % 2 == 0 ? 1 : 10);
            most = fmax(most, poisoned_updates_check(&rig, word_draw(&rig) % rig.replicas));
        }
        cr_assert_gt(most, 0.95, "no poison came near the bound: %g", most);
        rig_close(&rig);
    }
}
