/* Tests secure aggregation with a dishonest broker and three honest sites. The broker has no site's
   key and no accomplice: it only chooses the tasks, and reads the results. */
#include "federation.h"

#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "roles/federated/privacy/secagg.h"
#include "training/job/secagg.h"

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
   index `place`, the next site has dropped out, and the last has a forged result. A helper that
   answered would mistake the victim's seed number `place` for a self-mask and the next for a mask
   shared with a dropout, and reveal its share of both. */
static enum gm_status reordered_shares_request(struct federation *f, uint32_t victim,
                                               uint32_t helper, uint32_t place)
{
    const uint32_t turn = (place + SITES - victim) % SITES, last = (place + 2) % SITES;
    struct row real[SITES], forged[SITES][SITES] = {0};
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
    return federation_task_run(f, f->sites[helper], task, &f->help[helper]);
}

/* If the three sites answered, the broker would have two shares of each of the victim's three
   seeds, which is the threshold. */
Test(site_sum_attack, no_site_helps_with_keys_in_another_order)
{
    float honest[WEIGHTS];
    struct federation f;
    federation_open(&f, "");
    federation_level_run(&f, 0, 0, EVERYBODY);
    for (uint32_t victim = 0; victim < SITES; victim++) {
        for (uint32_t place = 0; place < SITES; place++)
            cr_assert_eq(reordered_shares_request(&f, victim, place, place), GM_REFUSED);
        /* The forged result is not the only reason for the refusal: the victim's real encrypted
           shares do not decrypt either. */
        const uint32_t other = (victim + 1) % SITES;
        cr_assert_eq(reordered_shares_request(&f, victim, other, other), GM_REFUSED);
        cr_assert_not_null(strstr(f.err.text, "only 0 of 3 results"), "%s", f.err.text);
    }
    federation_level_run(&f, 0, 1, EVERYBODY);
    cr_assert_eq(federation_sum(&f, 0, honest), SITES * PEOPLE);
    federation_close(&f);
}

/* Version 1 of a task is the same without the number that ends it. */
Test(site_sum_attack, the_broker_cannot_talk_a_site_down_to_version_1)
{
    enum { CBOR_ARRAY = 0x80, SUM_BYTES = 3 + 2 + GM_HASH_SIZE + 2 + SITES * GM_KEY_SIZE + 1 };
    struct federation f;
    federation_open(&f, "");
    federation_level_run(&f, 0, 0, EVERYBODY);
    for (uint32_t level = 0; level < 2; level++) {
        struct gm_task task = federation_task(&f, 0, level, 0), read;
        struct gm_hash unversioned;
        struct gm_buf bytes;
        gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
        cr_assert_eq(gm_task_encode(&task, &bytes), GM_OK);
        cr_assert_eq(gm_task_decode(gm_buf_view(&bytes), &read, &f.err), GM_OK);
        gm_task_fini(&read);
        bytes.data[bytes.size_bytes - 1] = 1;
        cr_assert_eq(gm_task_decode(gm_buf_view(&bytes), &read, &f.err), GM_UNSUPPORTED);
        bytes.data[bytes.size_bytes - SUM_BYTES] = CBOR_ARRAY + 4;
        bytes.size_bytes--;
        const struct gm_hash hash = gm_blake3(bytes.data, bytes.size_bytes);
        cr_assert_eq(gm_task_round_hash(&task, &unversioned), GM_OK);
        cr_assert(gm_hash_equal(&hash, &unversioned));
        cr_assert_neq(gm_task_decode(gm_buf_view(&bytes), &read, &f.err), GM_OK);
        cr_assert_not_null(strstr(f.err.text, "secure aggregation version"), "%s", f.err.text);
        gm_buf_fini(&bytes);
        gm_task_fini(&task);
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
    struct federation f;
    federation_open(&f, "");
    for (uint32_t lie = LIE_NONE; lie < LIE_COUNT; lie++)
        cr_assert_eq(falsified_round_run(&f, lie, (enum lie)lie),
                     lie == LIE_NONE ? SITES * PEOPLE : 0, "lie %u", lie);
    federation_close(&f);
}
