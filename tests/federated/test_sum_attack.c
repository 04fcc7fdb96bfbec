/* Tests secure aggregation with a dishonest broker and three honest sites. The broker has no site's
   key and no accomplice: it only chooses the tasks, and reads the results. */
#include "federation.h"

#include "federated/privacy/secagg.h"
#include "gm_test.h"
#include "job/secagg.h"
#include "trust/shamir.h"

enum { SECRET = GM_SECAGG_SECRET_BYTES, SEALED = SITES * SECRET + GM_SECAGG_SEAL_BYTES };

/* One row of the secret shares that a site sends in its first output, one row for each peer. */
struct row {
    uint8_t sealed[SEALED];      /* The shares, encrypted for this row's peer. */
    uint8_t print[GM_HASH_SIZE]; /* The hash of the seed shared with that peer. */
};

static struct gm_hash share_rows_store(struct federation *f, struct row rows[static SITES])
{
    const struct gm_tensor tensor = {gm_secagg_shares_desc(SITES), rows};
    struct gm_hash root;
    cr_assert_eq(gm_executor_put(f->house.executor, &tensor, &root, &f->err), GM_OK);
    cr_assert_eq(gm_executor_hold(f->house.executor, &root, &tensor.desc), GM_OK);
    return root;
}

/* Asks `helper` for its unmasking shares with the same keys in another order: the victim is at
   index `place`, the next site has dropped out, and the last has a forged result. The helper
   mistakes the victim's seed number `place` for a self-mask and the next for a mask shared with a
   dropout, and reveals its share of both. */
static enum gm_status reordered_shares_request(struct federation *f, uint32_t victim,
                                               uint32_t helper, uint32_t place,
                                               uint8_t out[static SITES * SECRET])
{
    const uint32_t turn = (place + SITES - victim) % SITES, last = (place + 2) % SITES;
    struct row real[SITES], forged[SITES][SITES] = {0};
    uint8_t help[SITES + 2][SITES * SECRET];
    struct gm_task task = federation_task(f, 0, 1, helper);
    federation_outputs_read(f, f->hidden[victim].outputs, 1, real, sizeof real);
    task.sum.own = (helper + turn) % SITES;
    memcpy(forged[place][task.sum.own].sealed, real[helper].sealed, SEALED);
    memcpy(forged[place][place].print, real[victim].print, GM_HASH_SIZE);
    forged[last][last].print[0] = 1;
    for (uint32_t i = 0; i < SITES; i++) {
        task.sum.keys[(i + turn) % SITES] = f->house.job.recipe.keys[i];
        task.inputs[i].root = share_rows_store(f, forged[i]);
    }
    const size_t size_bytes = gm_secagg_unmask_row_count(SITES, task.sum.version) * sizeof help[0];
    GM_TRY(federation_task_run(f, f->sites[helper], task, &f->help[helper]));
    federation_outputs_read(f, f->help[helper].outputs, 1, help, size_bytes);
    memcpy(out, help[place], sizeof help[place]);
    return GM_OK;
}

static void mask_remove(uint32_t numbers[static WEIGHTS], const uint8_t *seed, bool was_added)
{
    struct gm_stream stream;
    uint64_t word = 0;
    gm_stream_init(&stream, seed);
    for (int i = 0; i < WEIGHTS; i++) {
        word = i % 2 == 0 ? gm_stream_u64(&stream) : word >> 32;
        numbers[i] -= was_added ? (uint32_t)word : -(uint32_t)word;
    }
}

/* Three helpers give two shares of each of the victim's three seeds, which is the threshold.
   Returns how many helpers answered; if all did, `out` is the victim's result. */
static uint32_t victim_unmask(struct federation *f, uint32_t victim, uint32_t out[static WEIGHTS])
{
    const struct gm_task_result *hidden = &f->hidden[victim];
    uint8_t said[SITES][SITES * SECRET];
    uint32_t answered = 0;
    for (uint32_t place = 0; place < SITES; place++)
        answered += reordered_shares_request(f, victim, place, place, said[place]) == GM_OK;
    federation_outputs_read(f, hidden->outputs + GM_OUTPUT_GRADIENTS,
                            hidden->output_count - GM_OUTPUT_GRADIENTS, out, WEIGHTS * sizeof *out);
    for (uint32_t i = 0; i < SITES && answered == SITES; i++) {
        const uint32_t before = (i + SITES - 1) % SITES;
        const uint8_t numbers[2] = {(uint8_t)(i + 1), (uint8_t)(before + 1)};
        uint8_t shares[2 * SECRET], seed[SECRET];
        memcpy(shares, said[i] + (size_t)i * SECRET, SECRET);
        memcpy(shares + SECRET, said[before] + (size_t)i * SECRET, SECRET);
        gm_shamir_combine(shares, numbers, 2, seed);
        mask_remove(out, seed, i >= victim);
    }
    return answered;
}

/* Makes the sites forget that they have helped to unmask a round. Only the check of the attack's
   outcome uses this, never the attack itself. */
static void history_erase(struct federation *f, uint32_t time)
{
    char name[32];
    (void)snprintf(name, sizeof name, "erased%u", time);
    for (int i = 0; i < SITES; i++)
        cr_assert_eq(rename(federation_path(f, i, "budgets"), federation_path(f, i, name)), 0);
    federation_restart(f);
}

/* The recovered numbers must be the sites' real results, since their sum equals the honest sum bit
   for bit. */
Test(site_sum_attack, in_version_1_the_broker_alone_unmasks_any_site)
{
    uint32_t results[SITES][WEIGHTS] = {0};
    float honest[WEIGHTS] = {0};
    struct federation f;
    federation_open(&f, ALLOW_V1);
    federation_level_run(&f, 0, 0, EVERYBODY);
    for (uint32_t victim = 0; victim < SITES; victim++) {
        cr_assert_eq(victim_unmask(&f, victim, results[victim]), SITES, "%s", f.err.text);
        history_erase(&f, victim);
    }
    federation_level_run(&f, 0, 1, EVERYBODY);
    cr_assert_eq(federation_sum(&f, 0, honest), SITES * PEOPLE);
    struct gm_task task = federation_task(&f, 0, 0, 0);
    const double unit = gm_secagg_fixed_point_unit(&task);
    for (int i = 0; i < WEIGHTS; i++) {
        const uint32_t sum = results[0][i] + results[1][i] + results[2][i];
        cr_assert_eq((float)((int32_t)sum * unit), honest[i]);
        cr_assert_lt(abs((int32_t)results[0][i]) * unit, PEOPLE + 8, "still masked");
    }
    gm_task_fini(&task);
    federation_close(&f);
}

Test(site_sum_attack, in_version_2_no_site_answers_that_attack)
{
    uint32_t result[WEIGHTS];
    float honest[WEIGHTS];
    struct federation f;
    federation_open(&f, "");
    federation_level_run(&f, 0, 0, EVERYBODY);
    for (uint32_t victim = 0; victim < SITES; victim++) {
        cr_assert_eq(victim_unmask(&f, victim, result), 0);
        /* The forged result is not the only reason for the refusal: the victim's real encrypted
           shares do not decrypt either. */
        const uint32_t other = (victim + 1) % SITES;
        uint8_t said[SITES * SECRET];
        cr_assert_eq(reordered_shares_request(&f, victim, other, other, said), GM_REFUSED);
        cr_assert_not_null(strstr(f.err.text, "only 0 of 3 results"), "%s", f.err.text);
    }
    federation_level_run(&f, 0, 1, EVERYBODY);
    cr_assert_eq(federation_sum(&f, 0, honest), SITES * PEOPLE);
    federation_close(&f);
}

Test(site_sum_attack, the_broker_cannot_talk_a_site_down_to_version_1)
{
    struct federation f;
    federation_open(&f, "");
    federation_level_run(&f, 0, 0, EVERYBODY);
    for (uint32_t level = 0; level < 2; level++) {
        struct gm_task task = federation_task(&f, 0, level, 0);
        task.sum.version = GM_SECAGG_V1;
        cr_assert_eq(federation_task_run(&f, f.sites[0], task, &f.help[0]), GM_REFUSED);
        cr_assert_not_null(strstr(f.err.text, "refuses version 1"), "%s", f.err.text);
    }
    federation_close(&f);
}

/* Encrypted shares and masks depend on all keys of the job, not only on the sites' positions, which
   the first two sites keep here. */
Test(site_sum_attack, a_result_is_bound_to_every_key_of_its_job)
{
    char card[GM_CARD_TEXT_SIZE];
    const uint8_t seed[GM_KEY_SIZE] = {SITES}; /* of the stranger of federation_dataset_add */
    struct gm_key fourth;
    struct gm_card parsed;
    struct federation f;
    federation_open(&f, "");
    federation_dataset_add(&f, 0, "a", 1, "", card);
    federation_restart(&f);
    cr_assert_eq(gm_card_parse(&parsed, card, NULL), GM_OK);
    f.house.job.recipe.sites[0] = gm_card_root(&parsed);
    federation_level_run(&f, 0, 0, 3);
    struct gm_task task = federation_task(&f, 0, 1, 0);
    gm_key_from_seed(&fourth, seed);
    task.sum.keys[2] = fourth.public_key;
    cr_assert_eq(federation_task_run(&f, f.sites[0], task, &f.help[0]), GM_REFUSED);
    cr_assert_not_null(strstr(f.err.text, "only 0 of 3 results"), "%s", f.err.text);
    federation_level_run(&f, 0, 1, 3);
    federation_close(&f);
}

enum lie { LIE_NONE, LIE_WEIGHTS, LIE_SEED, LIE_PEOPLE, LIE_RATE, LIE_CLIP, LIE_COUNT };

static struct gm_task task_falsify(struct federation *f, struct gm_task task, enum lie lie)
{
    float zeros[HOSPITAL_INPUTS * 8] = {0};
    const struct gm_tensor dead = {f->house.weights.outputs[0].desc, zeros};
    for (uint32_t i = 0; i < task.input_count && lie == LIE_WEIGHTS; i++) {
        if (!gm_hash_equal(&task.inputs[i].root, &f->house.weights.outputs[0].root))
            continue;
        cr_assert_eq(gm_executor_put(f->house.executor, &dead, &task.inputs[i].root, NULL), GM_OK);
        cr_assert_eq(gm_executor_hold(f->house.executor, &task.inputs[i].root, &dead.desc), GM_OK);
    }
    task.seed += lie == LIE_SEED;
    task.iterations = lie == LIE_PEOPLE ? 1 : task.iterations;
    task.local.lr = lie == LIE_RATE ? 1e-9f : task.local.lr;
    task.clip = lie == LIE_CLIP ? 1e-9f : task.clip;
    return task;
}

/* Gives all sites but the first a falsified task from which they learn nothing, so that the sum
   would be the first site's result plus noise. Returns how many people the sum that the broker
   obtains covers. */
static uint32_t falsified_round_run(struct federation *f, uint32_t step, enum lie lie)
{
    float sum[WEIGHTS];
    for (uint32_t level = 0; level < 2; level++) {
        for (uint32_t i = 0; i < SITES; i++) {
            struct gm_task_result *out = level == 0 ? &f->hidden[i] : &f->help[i];
            const struct gm_task task =
                task_falsify(f, federation_task(f, step, level, i), i == 0 ? LIE_NONE : lie);
            if (federation_task_run(f, f->sites[i], task, out) != GM_OK)
                cr_assert_eq(federation_task_run(f, NULL, federation_task(f, step, level, i), out),
                             GM_OK);
        }
    }
    return federation_sum(f, step, sum);
}

Test(site_sum_attack, sites_that_were_given_different_tasks_make_no_sum)
{
    struct federation old, now;
    federation_open(&old, ALLOW_V1);
    federation_open(&now, "");
    for (uint32_t lie = LIE_NONE; lie < LIE_COUNT; lie++) {
        cr_assert_eq(falsified_round_run(&old, lie, (enum lie)lie), SITES * PEOPLE, "lie %u", lie);
        cr_assert_eq(falsified_round_run(&now, lie, (enum lie)lie),
                     lie == LIE_NONE ? SITES * PEOPLE : 0, "lie %u", lie);
    }
    federation_close(&old);
    federation_close(&now);
}
