/* Workers who fake a proof of capacity. Whoever leaves a share of the chain out is found by a
   broker's challenge at least at the rate that the share foretells; of half a chain, or of all of
   it in low precision, that is every time. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "../../backends/common/devices.h"
#include "../proof/scene.h"
#include "gm_test.h"
#include "verification/proof/capacity/capacity_memory.h"
#include "verification/proof/confidence.h"

enum { SIZE = 128, STEPS = 20, DRAWS = 40 };

static const struct gm_capacity_shape SHAPE = {SIZE, STEPS, GM_PROFILE_EXACT};

struct chain {
    struct gm_device *device;
    struct gm_program *program;
    struct scene scene;
};

static void chain_open(struct chain *c, uint64_t seed)
{
    struct gm_error err = {.text = ""};
    c->device = test_cpu_open(NULL, 1);
    cr_assert_eq(gm_capacity_program(&SHAPE, &c->program, &err), GM_OK, "%s", err.text);
    scene_init(&c->scene, c->program, NULL, 1, 1, seed);
    scene_run(&c->scene, c->device, c->program);
}

static void chain_close(struct chain *c)
{
    scene_fini(&c->scene);
    gm_program_free(c->program);
    c->device->ops->close(c->device);
}

/* P[t], as the worker holds it. */
static float *product(const struct chain *c, uint32_t t)
{
    return scene_value(&c->scene, 0, gm_capacity_product(c->program, t));
}

/* How many of DRAWS audits find it. */
static int found(struct chain *c)
{
    int count = 0;
    for (uint64_t draw = 0; draw < DRAWS; draw++) {
        struct gm_audit_result result =
            scene_audit(&c->scene, GM_CHALLENGE_ELEMENTS, gm_capacity_samples(&SHAPE), draw);
        cr_assert(result.outcome == GM_AUDIT_WRONG || result.outcome == GM_AUDIT_RIGHT, "%s",
                  result.text);
        count += result.outcome == GM_AUDIT_WRONG;
    }
    return count;
}

/* `share` of the work was left out. */
static void expect_found(struct chain *c, const char *name, double share)
{
    double expected = 1 - pow(1 - share, gm_capacity_samples(&SHAPE));
    double sigma = sqrt(expected * (1 - expected) / DRAWS);
    double measured = (double)found(c) / DRAWS;
    (void)fprintf(stderr, "%-32s share %.4f, found: expected at least %.3f, measured %.3f\n", name,
                  share, expected, measured);
    cr_assert(measured > expected - 4.5 * sigma - 1e-6, "%s", name);
    chain_close(c);
}

Test(capacity_attacks, an_honest_chain_is_right)
{
    struct chain c;
    chain_open(&c, 1);
    cr_assert_eq(found(&c), 0);
    chain_close(&c);
}

Test(capacity_attacks, a_chain_of_zeros)
{
    struct chain c;
    chain_open(&c, 2);
    for (uint32_t t = 3; t <= STEPS; t++)
        memset(product(&c, t), 0, SIZE * SIZE * sizeof(float));
    expect_found(&c, "a chain of zeros", 0.9);
}

/* What came before is used again: every product of the second half is one of the first. */
Test(capacity_attacks, a_chain_that_is_computed_half)
{
    struct chain c;
    chain_open(&c, 3);
    for (uint32_t t = STEPS / 2 + 1; t <= STEPS; t++)
        memcpy(product(&c, t), product(&c, t - STEPS / 2), SIZE * SIZE * sizeof(float));
    expect_found(&c, "half a chain", 0.5);
}

/* One product is of rank one: n^2 operations instead of n^3. Nothing after it is computed any
   cheaper, as the mix makes full rank of it, and this one is found. */
Test(capacity_attacks, one_product_of_low_rank)
{
    struct chain c;
    chain_open(&c, 4);
    float *p = product(&c, 7);
    for (unsigned r = 1; r < SIZE; r++) {
        for (unsigned k = 0; k < SIZE; k++)
            p[r * SIZE + k] = p[k] * (float)r * 0.01f;
    }
    expect_found(&c, "one product of low rank", 1.0 / STEPS);
}

/* The products of half as many significant bits, as tensor cores would give them. */
Test(capacity_attacks, products_of_low_precision)
{
    struct chain c;
    chain_open(&c, 5);
    for (uint32_t t = 1; t <= STEPS; t++) {
        uint32_t *bits = (uint32_t *)(void *)product(&c, t);
        for (unsigned i = 0; i < SIZE * SIZE; i++)
            bits[i] &= 0xffff0000U;
    }
    expect_found(&c, "products of low precision", 1);
}

/* Another worker's chain: its seed is of another key, so it is another task's. */
Test(capacity_attacks, a_relayed_chain)
{
    struct chain c;
    chain_open(&c, 6);
    uint64_t own = c.scene.task.seed;
    c.scene.task.seed = own + 1;
    scene_run(&c.scene, c.device, c.program);
    c.scene.task.seed = own;
    expect_found(&c, "a relayed chain", 1);
}

/* A share of every product's tiles is made up. Every tile that is looked at finds it with that
   probability, and with the one where a made-up tile is an operand. */
Test(capacity_attacks, a_share_of_every_product_is_left_out)
{
    struct chain c;
    chain_open(&c, 7);
    for (uint32_t t = 1; t <= STEPS; t++) {
        float *p = product(&c, t);
        for (unsigned r = 0; r < 16; r++) /* the first tile of 64 */
            memset(p + (size_t)r * SIZE, 0, 16 * sizeof *p);
    }
    struct scene_truth *truth = scene_truth_new(&c.scene);
    const double share = scene_wrong_share(truth);
    scene_truth_free(truth);
    cr_assert_gt(share, 1.0 / 64);
    expect_found(&c, "a share of every product", share);
}

/* ---- memory ---- */

/* Columns of what the worker holds. */
static enum gm_status held_columns(void *ctx, gm_value value, uint64_t first, void *out,
                                   struct gm_error *err)
{
    const struct chain *c = ctx;
    const float *p = scene_value(&c->scene, 0, value);
    (void)err;
    for (size_t r = 0; r < SIZE; r++)
        memcpy((float *)out + 16 * r, p + r * SIZE + first, 16 * sizeof *p);
    return GM_OK;
}

Test(capacity_attacks, a_recall_of_what_was_not_held_is_not_that_of_the_openings)
{
    struct chain c;
    struct gm_buf answer;
    struct gm_error err = {.text = ""};
    struct gm_hash said, opened;
    chain_open(&c, 8);
    const struct gm_capacity_source source = {&c, held_columns};
    scene_attest(&c.scene);
    scene_challenge(&c.scene, GM_CHALLENGE_ELEMENTS, gm_capacity_samples(&SHAPE), 1);
    scene_answer(&c.scene, &answer);
    const struct gm_audit_case audit = scene_case(&c.scene);
    cr_assert_eq(gm_capacity_recall_opened(&audit, gm_buf_view(&answer), &opened, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(gm_capacity_recall(&audit, &source, &said, &err), GM_OK, "%s", err.text);
    cr_assert(gm_hash_equal(&said, &opened), "an honest worker's");
    for (uint32_t t = 1; t <= STEPS; t++)
        product(&c, t)[SIZE * SIZE - 1] += 1.0f; /* in the last column alone */
    cr_assert_eq(gm_capacity_recall(&audit, &source, &said, &err), GM_OK, "%s", err.text);
    cr_assert(!gm_hash_equal(&said, &opened));
    gm_buf_fini(&answer);
    chain_close(&c);
}

/* A worker that keeps every k-th product of a long chain and computes the others again when it is
   asked. Its time is counted by just the products that it needs for that, each once, at the speed
   at which it computed the chain. */
enum { LONG_SIZE = 1024, LONG_STEPS = 700, PRODUCT_NS = 10000000, MEMORY_DRAWS = 40 };

struct hoard {
    struct gm_program *program;
    uint32_t keeps;                  /* every so many-th */
    bool had[LONG_STEPS + 1];        /* once kept or computed again */
    struct gm_challenge_token asked; /* and what by: */
    struct gm_audit_case audit;
    uint64_t redone;
};

/* P[t-1]'s columns are asked for. They follow from all of P[t-2], and that from what came before.
 */
static enum gm_status hoard_columns(void *ctx, gm_value value, uint64_t first, void *out,
                                    struct gm_error *err)
{
    struct hoard *h = ctx;
    uint32_t t = 1;
    (void)first, (void)out, (void)err;
    while (gm_capacity_product(h->program, t) != value)
        t++;
    if (h->had[t])
        return GM_OK;
    for (uint32_t before = t - 1; before > 0 && !h->had[before]; before--) {
        h->had[before] = true;
        h->redone++;
    }
    return GM_OK;
}

static uint64_t hoard_proves(struct hoard *h, uint64_t draw)
{
    struct gm_error err = {.text = ""};
    const struct gm_capacity_shape shape = {LONG_SIZE, LONG_STEPS, GM_PROFILE_EXACT};
    const struct gm_capacity_source source = {h, hoard_columns};
    struct gm_hash recall;
    uint64_t steps;
    gm_store_u64(h->asked.nonce, draw);
    h->redone = 0;
    for (uint32_t t = 1; t <= LONG_STEPS; t++)
        h->had[t] = t % h->keeps == 0;
    cr_assert_eq(gm_capacity_recall(&h->audit, &source, &recall, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_capacity_steps_drawn(&h->audit, &steps, &err), GM_OK, "%s", err.text);
    return gm_capacity_memory(&shape, (uint64_t)LONG_STEPS * PRODUCT_NS,
                              h->redone * PRODUCT_NS + 1000000, steps);
}

Test(capacity_attacks, memory_regenerated_instead_of_held)
{
    static struct hoard h;
    static const uint32_t KEEPS[] = {1, 2, 3, 4, 8, LONG_STEPS + 1};
    const struct gm_capacity_shape shape = {LONG_SIZE, LONG_STEPS, GM_PROFILE_EXACT};
    const struct gm_task task = {.iterations = 1};
    struct gm_error err = {.text = ""};
    const double all = 4.0 * LONG_SIZE * LONG_SIZE * LONG_STEPS;
    cr_assert_eq(gm_capacity_program(&shape, &h.program, &err), GM_OK, "%s", err.text);
    h.asked = (struct gm_challenge_token){.kind = GM_CHALLENGE_ELEMENTS,
                                          .samples = gm_capacity_samples(&shape)};
    h.audit = (struct gm_audit_case){.program = h.program, .task = &task, .challenge = &h.asked};
    for (size_t k = 0; k < sizeof KEEPS / sizeof *KEEPS; k++) {
        double most = 0;
        double sum = 0;
        h.keeps = KEEPS[k];
        for (uint64_t draw = 0; draw < MEMORY_DRAWS; draw++) {
            double proven = (double)hoard_proves(&h, draw);
            most = proven > most ? proven : most;
            sum += proven / MEMORY_DRAWS;
        }
        double held = (double)(LONG_STEPS / h.keeps) / LONG_STEPS;
        (void)fprintf(stderr, "held %.3f of a chain: proven %.3f of it, at most %.3f\n", held,
                      sum / all, most / all);
        cr_assert_le(most, held * all);
        if (h.keeps == 1)
            cr_assert_gt(sum, 0.38 * all);
    }
    gm_program_free(h.program);
}
