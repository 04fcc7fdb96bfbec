/* Chains that prove capacity: they keep their rank and range however long they are, belong to one
   nonce, worker and broker, and cost almost nothing to check. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/exec.h"
#include "foundations/trust/audit_seed.h"
#include "gm_test.h"
#include "kernels/num/mix.h"
#include "kernels/num/philox.h"
#include "kit.h"
#include "verification/proof/audit/audit.h"
#include "verification/proof/capacity/capacity_memory.h"
#include "verification/proof/confidence.h"

enum { SIZE = 64, STEPS = 1000 };

/* Full rank by elimination with row pivots; the matrix is destroyed. */
static unsigned rank_of(double m[SIZE][SIZE])
{
    unsigned rank = 0;
    for (unsigned c = 0; c < SIZE && rank < SIZE; c++) {
        unsigned best = rank;
        for (unsigned r = rank; r < SIZE; r++)
            best = fabs(m[r][c]) > fabs(m[best][c]) ? r : best;
        if (fabs(m[best][c]) < 1e-6)
            continue;
        for (unsigned k = 0; k < SIZE; k++) {
            double kept = m[rank][k];
            m[rank][k] = m[best][k];
            m[best][k] = kept;
        }
        for (unsigned r = rank + 1; r < SIZE; r++) {
            double factor = m[r][c] / m[rank][c];
            for (unsigned k = c; k < SIZE; k++)
                m[r][k] -= factor * m[rank][k];
        }
        rank++;
    }
    return rank;
}

/* As fast as a matrix that is constant along its diagonals could be multiplied, this one cannot:
   what is left when it is moved by one row and column has full rank as well. */
static unsigned displacement_rank_of(const float *x)
{
    static double m[SIZE][SIZE];
    for (unsigned r = 0; r < SIZE; r++) {
        for (unsigned c = 0; c < SIZE; c++)
            m[r][c] =
                (double)x[r * SIZE + c] - (r > 0 && c > 0 ? (double)x[(r - 1) * SIZE + c - 1] : 0);
    }
    return rank_of(m);
}

static void expect_full(const float *p, uint64_t seed, uint32_t t)
{
    static double m[SIZE][SIZE];
    static float x[SIZE * SIZE];
    double sum = 0;
    double squares = 0;
    float least = 0;
    float most = 0;
    for (unsigned i = 0; i < SIZE * SIZE; i++) {
        x[i] = gm_mix(p[i], gm_philox(seed, STEPS + t, i / 4).word[i % 4]);
        cr_assert(x[i] > -1.0f && x[i] < 1.0f && x[i] != 0.0f);
        m[i / SIZE][i % SIZE] = x[i];
        sum += x[i];
        squares += (double)x[i] * x[i];
        least = x[i] < least ? x[i] : least;
        most = x[i] > most ? x[i] : most;
    }
    double count = SIZE * SIZE;
    cr_assert(least < -0.99f && most > 0.99f, "step %u: from %g to %g", t, least, most);
    cr_assert(fabs(sum / count) < 0.04, "step %u: mean %g", t, sum / count);
    cr_assert(fabs(squares / count - 1.0 / 3) < 0.03, "step %u: %g", t, squares / count);
    cr_assert_eq(rank_of(m), SIZE, "step %u", t);
    cr_assert_eq(displacement_rank_of(x), SIZE, "step %u", t);
    for (unsigned i = 0; i < SIZE * SIZE; i++)
        m[i / SIZE][i % SIZE] = p[i];
    cr_assert_eq(rank_of(m), SIZE, "product of step %u", t);
}

struct kept_chain {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *strip;
};

static void chain_run(struct kept_chain *c, const struct gm_capacity_shape *shape, uint64_t seed)
{
    struct gm_error err = {0};
    const struct gm_exec_args args = {seed, 0, 1};
    struct gm_buffer *inputs[1] = {NULL};
    const uint64_t strip_bytes = shape->size * 16 * sizeof(float);
    c->device = test_cpu_open(NULL, 2);
    cr_assert_eq(gm_capacity_program(shape, &c->program, &err), GM_OK, "%s", err.text);
    cr_assert_eq(
        gm_exec_new(c->device, c->program, GM_PROFILE_EXACT, GM_TRACE_KEPT, &c->exec, &err), GM_OK,
        "%s", err.text);
    cr_assert_eq(c->device->ops->buffer_new(c->device, strip_bytes, &c->strip, &err), GM_OK);
    cr_assert_eq(gm_exec_run(c->exec, &args, inputs, &c->strip, NULL, &err), GM_OK, "%s", err.text);
}

static void chain_free(struct kept_chain *c)
{
    gm_exec_free(c->exec);
    c->device->ops->buffer_free(c->strip);
    c->device->ops->close(c->device);
    gm_program_free(c->program);
}

Test(capacity, a_chain_of_a_thousand_steps_keeps_its_rank_and_its_range)
{
    static const uint32_t LOOK[] = {1, 2, 3, 10, 100, 500, 999, STEPS};
    static float p[SIZE * SIZE];
    const uint64_t seed = UINT64_C(0x123456789abcdef0);
    struct kept_chain chain;
    struct gm_error err = {0};
    chain_run(&chain, &(struct gm_capacity_shape){SIZE, STEPS, GM_PROFILE_EXACT}, seed);
    for (size_t i = 0; i < sizeof LOOK / sizeof *LOOK; i++) {
        gm_value value = gm_capacity_product(chain.program, LOOK[i]);
        cr_assert_eq(gm_exec_value_read(chain.exec, value, 0, p, sizeof p, &err), GM_OK, "%s",
                     err.text);
        expect_full(p, seed, LOOK[i]);
    }
    chain_free(&chain);
}

/* Operations of computing one element of a product again. */
static double element_flops(uint32_t size)
{
    struct gm_program *program = NULL;
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    cr_assert_eq(
        gm_capacity_program(&(struct gm_capacity_shape){size, 3, GM_PROFILE_EXACT}, &program, &err),
        GM_OK);
    cr_assert_eq(gm_cone_strip_new(program, gm_capacity_product(program, 2), 0,
                                   GM_CONE_ELEMENTS + 77, &cone, &err),
                 GM_OK, "%s", err.text);
    double flops = (double)gm_cone_flops(cone);
    gm_cone_free(cone);
    gm_program_free(program);
    return flops;
}

static double check_share(const struct gm_capacity_shape *shape, double flops)
{
    double work = 2.0 * shape->size * shape->size * shape->size * shape->steps;
    return gm_capacity_samples(shape) * flops / work;
}

/* Whatever is claimed: from a thousandth of a processor to ten thousand GPUs, for two seconds up to
   a minute. */
Test(capacity, checking_costs_less_than_a_ten_thousandth_of_every_chain_that_is_asked_for)
{
    double flops[GM_CAPACITY_SIZE_MAX / GM_CAPACITY_SIZE_MIN + 1] = {0};
    uint32_t found = 0;
    for (double rate = 1e8; rate < 1e18; rate *= 1.1) {
        for (uint64_t gib = 1; gib <= 512; gib *= 8) {
            for (int i = 0; i < 6; i++) {
                static const double SECONDS[] = {2, 10, 60};
                enum gm_capacity_kind kind = i % 2 == 0 ? GM_CAPACITY_RATE : GM_CAPACITY_MEMORY;
                struct gm_capacity_shape shape;
                if (!gm_capacity_shape_for(kind, (uint64_t)rate, gib << 30, SECONDS[i / 2], &shape))
                    continue;
                double *each = &flops[shape.size / GM_CAPACITY_SIZE_MIN];
                *each = *each == 0 ? element_flops(shape.size) : *each;
                cr_assert_lt(check_share(&shape, *each), 1e-4, "%u x %u", shape.steps, shape.size);
                found++;
            }
        }
    }
    cr_assert_gt(found, 3000);
}

/* A processor of 30 GFLOP/s, in the two seconds of a quick challenge: what is proven is more than
   half of what it can do. */
Test(capacity, a_slow_processor_is_proven_within_seconds)
{
    const uint64_t rate = UINT64_C(30000000000);
    struct gm_capacity_shape shape;
    cr_assert(gm_capacity_shape_for(GM_CAPACITY_RATE, rate, UINT64_C(1) << 30, 2, &shape));
    uint64_t flops = 2 * (uint64_t)shape.size * shape.size * shape.size * shape.steps;
    cr_assert_gt(gm_capacity_rate(flops, 2000000000, gm_capacity_samples(&shape)), rate / 2);
}

/* The same by a broker's own challenge, element by element. */
Test(capacity, a_challenge_costs_what_is_foretold_and_its_answer_fits)
{
    static const struct gm_capacity_shape SHAPES[] = {
        {64, 4096, GM_PROFILE_EXACT},   {512, 30, GM_PROFILE_EXACT},
        {1024, 100, GM_PROFILE_EXACT},  {2048, 49, GM_PROFILE_EXACT},
        {4096, 4096, GM_PROFILE_EXACT}, {GM_CAPACITY_SIZE_MAX, 16, GM_PROFILE_EXACT}};
    for (size_t i = 0; i < sizeof SHAPES / sizeof *SHAPES; i++) {
        const struct gm_capacity_shape *shape = &SHAPES[i];
        struct gm_program *program = NULL;
        struct gm_error err = {0};
        struct gm_task task = {.iterations = 1};
        struct gm_attestation attestation = {.work = {.status = GM_WORK_DONE}};
        struct gm_challenge_token challenge = {.kind = GM_CHALLENGE_ELEMENTS,
                                               .samples = gm_capacity_samples(shape)};
        struct gm_hash seed = gm_audit_seed(challenge.nonce, &challenge.attestation);
        struct gm_audit_tiles tiles;
        uint64_t size_bytes;
        double flops = 0;
        cr_assert_eq(gm_capacity_program(shape, &program, &err), GM_OK, "%s", err.text);
        const struct gm_audit_case audit = {.program = program,
                                            .task = &task,
                                            .attestation = &attestation,
                                            .challenge = &challenge};
        cr_assert_eq(gm_audit_answer_size(&audit, &size_bytes, &err), GM_OK, "%s", err.text);
        cr_assert_le(size_bytes, GM_CAPACITY_ANSWER_MAX, "%u x %u", shape->steps, shape->size);
        cr_assert_eq(gm_audit_draw(program, 1, &seed, challenge.kind, challenge.samples,
                                   GM_CHALLENGE_BY_COST, &tiles, &err),
                     GM_OK, "%s", err.text);
        for (uint32_t k = 0; k < tiles.count; k++) {
            const struct gm_audit_tile *tile = &tiles.tiles[k];
            struct gm_cone *cone = NULL;
            gm_value value = program->nodes[tile->node].output_first;
            cr_assert_eq(gm_cone_strip_new(program, value, tile->chunk, tile->strip, &cone, &err),
                         GM_OK, "%s", err.text);
            flops += (double)gm_cone_flops(cone);
            gm_cone_free(cone);
        }
        cr_assert_le(flops, challenge.samples * element_flops(shape->size));
        gm_audit_tiles_fini(&tiles);
        gm_program_free(program);
    }
}

Test(capacity, a_seed_belongs_to_one_nonce_one_worker_and_one_broker)
{
    const uint8_t nonces[2][GM_TOKEN_NONCE_BYTES] = {{1}, {2}};
    const struct gm_key_public keys[2] = {{{1}}, {{2}}};
    uint64_t seeds[8];
    for (unsigned i = 0; i < 8; i++) {
        seeds[i] = gm_capacity_seed(nonces[i & 1], &keys[i >> 1 & 1], &keys[i >> 2 & 1]);
        for (unsigned k = 0; k < i; k++)
            cr_assert_neq(seeds[i], seeds[k]);
    }
}

Test(capacity, shapes_beyond_the_limits_are_refused_with_the_reason)
{
    static const struct gm_capacity_shape WRONG[] = {
        {0, 1, GM_PROFILE_EXACT},  {48, 1, GM_PROFILE_EXACT},
        {72, 1, GM_PROFILE_EXACT}, {1 << 16, 1, GM_PROFILE_EXACT},
        {64, 0, GM_PROFILE_EXACT}, {64, GM_CAPACITY_STEPS_MAX + 1, GM_PROFILE_EXACT}};
    for (size_t i = 0; i < sizeof WRONG / sizeof *WRONG; i++) {
        struct gm_program *program = NULL;
        struct gm_error err = {0};
        cr_assert_eq(gm_capacity_program(&WRONG[i], &program, &err), GM_INVALID);
        cr_assert(strstr(err.text, "expected") != NULL, "%s", err.text);
    }
}

Test(capacity, a_chain_is_chosen_by_rate_and_memory)
{
    struct gm_capacity_shape shape;
    cr_assert(gm_capacity_shape_for(GM_CAPACITY_RATE, UINT64_C(60000000000000), UINT64_C(40) << 30,
                                    10, &shape));
    double square = (double)shape.size * shape.size;
    double work = 2.0 * square * shape.size * shape.steps;
    cr_assert(shape.size == 16384 && work > 3e14 && work <= 6e14); /* memory bounds it */
    cr_assert(4.0 * square * shape.steps <= (double)(UINT64_C(40) << 30));
    cr_assert(gm_capacity_shape_for(GM_CAPACITY_RATE, UINT64_C(100000000000), UINT64_C(1) << 30, 10,
                                    &shape));
    work = 2.0 * shape.size * shape.size * shape.size * shape.steps;
    cr_assert(shape.size == 2048 && work > 0.8e12 && work <= 1e12); /* time bounds it */
    cr_assert(!gm_capacity_shape_for(GM_CAPACITY_RATE, 1000, UINT64_C(1) << 30, 1, &shape));
    cr_assert(!gm_capacity_shape_for(GM_CAPACITY_RATE, UINT64_C(1) << 40, 1 << 16, 10, &shape));
}

Test(capacity, more_tiles_prove_more_of_the_work)
{
    cr_assert_eq(gm_capacity_rate(1000000, 1000000000, 0), 0);
    cr_assert_eq(gm_capacity_rate(1000000, 1000000000, 3), 0);
    cr_assert_eq(gm_capacity_rate(1000000, 0, 300), 0);
    uint64_t rate = gm_capacity_rate(1000000, 1000000000, 300);
    cr_assert(rate > 975000 && rate < 985000);
    cr_assert(gm_capacity_rate(1000000, 2000000000, 300) <= rate / 2 + 1);
}

/* Clopper and Pearson's bounds, from another program with fractions for floats. */
Test(capacity, what_is_missing_is_bounded_by_what_was_drawn)
{
    static const struct {
        uint64_t wrong, drawn;
        double share;
    } KNOWN[] = {{0, 459, 0.0065},   {1, 128, 0.03652}, {5, 128, 0.08037}, {64, 128, 0.57601},
                 {127, 128, 0.9996}, {1, 2, 0.97468},   {0, 0, 1},         {3, 3, 1}};
    for (size_t i = 0; i < sizeof KNOWN / sizeof *KNOWN; i++)
        cr_assert_float_eq(gm_confidence_share(KNOWN[i].wrong, KNOWN[i].drawn), KNOWN[i].share,
                           5e-5, "%zu", i);
}

/* ---- memory ---- */

/* Of how many bits an element would be if its parts were packed as tightly as their frequencies
   allow: sign and exponent first, then three parts of the mantissa, each beside the exponent. */
static double information_of(const uint32_t *words, size_t count)
{
    static const struct {
        uint32_t shift, bits;
    } PARTS[] = {{23, 0}, {17, 6}, {8, 9}, {0, 8}};
    static uint32_t counts[1 << 18];
    double head = 0;
    double sum = 0;
    for (size_t part = 0; part < sizeof PARTS / sizeof *PARTS; part++) {
        double entropy = 0;
        memset(counts, 0, sizeof counts);
        for (size_t i = 0; i < count; i++)
            counts[words[i] >> 23 << PARTS[part].bits |
                   (words[i] >> PARTS[part].shift & ((1U << PARTS[part].bits) - 1))]++;
        for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
            double share = (double)counts[i] / (double)count;
            entropy -= counts[i] == 0 ? 0 : share * log2(share);
        }
        head = part == 0 ? entropy : head;
        sum += part == 0 ? entropy : entropy - head;
    }
    return sum;
}

Test(capacity, an_element_of_a_product_holds_26_bits_of_information)
{
    enum { N = 512 };
    static uint32_t words[N * N];
    const struct gm_capacity_shape shape = {N, 3, GM_PROFILE_EXACT};
    struct kept_chain chain;
    chain_run(&chain, &shape, 5);
    struct gm_error err = {0};
    cr_assert_eq(gm_exec_value_read(chain.exec, gm_capacity_product(chain.program, 2), 0, words,
                                    sizeof words, &err),
                 GM_OK, "%s", err.text);
    double bits = information_of(words, N * N);
    cr_assert(bits > 26 && bits < 27, "%g", bits);
    chain_free(&chain);
}

Test(capacity, memory_is_proven_by_a_recall_that_leaves_no_time_to_compute_again)
{
    const struct gm_capacity_shape shape = {1024, 1000, GM_PROFILE_EXACT};
    const double all = 4.0 * 1024 * 1024 * 1000;
    const uint64_t e = UINT64_C(10000000000); /* ten milliseconds a product */
    double most = (double)gm_capacity_memory(&shape, e, 1000000, 120);
    cr_assert(most > 0.38 * all && most < 0.41 * all, "%g", most / all);
    cr_assert_lt((double)gm_capacity_memory(&shape, e, 100000000, 120), 0.34 * all);
    cr_assert_lt((double)gm_capacity_memory(&shape, e, 300000000, 120), 0.20 * all);
    cr_assert_eq(gm_capacity_memory(&shape, e, 600000000, 120), 0);
    cr_assert_eq(gm_capacity_memory(&shape, e, 1000000, 1), 0);
    cr_assert_eq(gm_capacity_memory(&shape, 0, 0, 120), 0);
    cr_assert_eq(gm_capacity_stream(&shape, e), (uint64_t)(all / 10));
    cr_assert(gm_capacity_memory_counts(50, 100) && !gm_capacity_memory_counts(49, 100));
    cr_assert(!gm_capacity_memory_counts(50, 0), "a device that has proven no rate may be faster");
}

Test(capacity, a_chain_for_memory_fills_more_of_it_with_smaller_matrices)
{
    struct gm_capacity_shape rate, memory;
    const uint64_t gpu = UINT64_C(40000000000000);
    const uint64_t gib = UINT64_C(1) << 30;
    cr_assert(gm_capacity_shape_for(GM_CAPACITY_MEMORY, gpu, 56 * gib, 10, &memory));
    double bytes = 4.0 * memory.size * memory.size * memory.steps;
    cr_assert(bytes > 0.9 * 56 * (double)gib && bytes <= 56 * (double)gib);
    /* A processor has no time to fill what it has, and fills more than by its chain for a rate. */
    cr_assert(gm_capacity_shape_for(GM_CAPACITY_RATE, UINT64_C(100000000000), 16 * gib, 10, &rate));
    cr_assert(
        gm_capacity_shape_for(GM_CAPACITY_MEMORY, UINT64_C(100000000000), 16 * gib, 10, &memory));
    cr_assert_lt(memory.size, rate.size);
    cr_assert_gt(memory.steps * memory.size * memory.size, rate.steps * rate.size * rate.size);
}
