/* Tests secure aggregation with three sites: what they release, what they refuse, and that a site
   helps to unmask only one sum per round. */
#include "federation.h"

#include <math.h>

#include "foundations/tlog/files.h"
#include "gm_test.h"
#include "roles/federated/dataset/dataset.h"
#include "roles/federated/state.h"

/* Unmasks the step's sum, and returns how many people it covers. `largest` receives its largest
   magnitude. */
static uint32_t step_sum_unmask(struct federation *f, uint32_t step, float *largest)
{
    float sum[WEIGHTS] = {0};
    const uint32_t people = federation_sum(f, step, sum);
    *largest = 0;
    for (int i = 0; i < WEIGHTS; i++)
        *largest = fmaxf(*largest, fabsf(sum[i]));
    return people;
}

static void task_refusal_expect(struct federation *f, int site, struct gm_task task,
                                const char *why)
{
    struct gm_task_result out = {.output_count = 0};
    cr_assert_eq(federation_task_run(f, f->sites[site], task, &out), GM_REFUSED, "%s", why);
    cr_assert_not_null(strstr(f->err.text, why), "%s", f->err.text);
}

/* Returns the same task, pointed at the dataset that `text` names. */
static struct gm_task task_with_dataset(struct gm_task task, const char *text)
{
    struct gm_card card;
    cr_assert_eq(gm_card_parse(&card, text, NULL), GM_OK);
    for (uint32_t i = 0; i < task.input_count; i++)
        task.inputs[i].slice.root = gm_card_root(&card);
    return task;
}

Test(site_sum_run, the_house_sees_the_sum_of_those_who_came)
{
    struct federation f;
    float largest;
    federation_open(&f, "");
    cr_assert_eq(f.house.job.recipe.sum_version, GM_SECAGG_V2);
    /* This bounds two local steps at learning rate 0.5, with at most 1 per person and noise of
       deviation 1. A sum that is still masked would be a thousand times as large. */
    const float most = 0.5f * 2 * SITES * (PEOPLE + 8);
    for (uint32_t step = 0; step < 4; step++) {
        const unsigned came = step == 0 ? EVERYBODY : EVERYBODY & ~(1U << (step - 1));
        federation_level_run(&f, step, 0, came);
        federation_level_run(&f, step, 1, came);
        cr_assert_eq(step_sum_unmask(&f, step, &largest), PEOPLE * (step == 0 ? SITES : SITES - 1));
        cr_assert(largest > 0 && largest < most, "%g", largest);
    }
    /* One site drops out after sending its masked result, which still counts in the sum. */
    federation_level_run(&f, 4, 0, EVERYBODY);
    federation_level_run(&f, 4, 1, 5);
    cr_assert_eq(step_sum_unmask(&f, 4, &largest), PEOPLE * SITES);
    cr_assert(largest > 0 && largest < most, "%g", largest);
    /* If two sites drop out, nothing is unmasked, and the job goes on. */
    federation_level_run(&f, 4, 1, 4);
    cr_assert_eq(step_sum_unmask(&f, 4, &largest), 0);
    cr_assert_eq(largest, 0);
    federation_close(&f);
}

Test(site_sum_run, a_key_helps_with_one_sum_of_a_round)
{
    static const char why[] = "helped to unmask another sum";
    char other[GM_CARD_TEXT_SIZE];
    struct federation f;
    federation_open(&f, "");
    federation_level_run(&f, 0, 0, EVERYBODY);
    federation_level_run(&f, 0, 1, 1);
    const struct gm_hash first = f.help[0].outputs_root;
    federation_level_run(&f, 0, 1, 1);
    cr_assert(gm_hash_equal(&f.help[0].outputs_root, &first));
    /* Helping to unmask cost no privacy budget. Only the two local steps were charged. */
    cr_assert_eq(f.sites[0]->budgets[0].ledger.budget.steps, 2);
    /* Pretend that the third site had dropped out. The site must refuse, since the difference of
       the two sums would reveal the third's result. */
    federation_level_run(&f, 0, 0, 3);
    task_refusal_expect(&f, 0, federation_task(&f, 0, 1, 0), why);
    /* The site still refuses after a restart, and for a dataset with another privacy budget. */
    federation_dataset_add(&f, 0, "b", 0, ", \"budget\": \"other\"", other);
    federation_restart(&f);
    task_refusal_expect(&f, 0, federation_task(&f, 0, 1, 0), why);
    task_refusal_expect(&f, 0, task_with_dataset(federation_task(&f, 0, 1, 0), other), why);
    /* The site still refuses after the round's dataset has been removed. */
    cr_assert_eq(gm_site_dataset_remove(federation_path(&f, 0, ""), "a", &f.err), GM_OK);
    federation_restart(&f);
    task_refusal_expect(&f, 0, task_with_dataset(federation_task(&f, 0, 1, 0), other), why);
    federation_level_run(&f, 0, 1, 2);
    federation_close(&f);
}

/* Makes the first site's budget "other" look rolled back: its witness has signed a log entry that
   it lacks. */
static void budget_rollback_fake(struct federation *f, const struct gm_vkey *witness,
                                 const struct gm_key *key)
{
    const struct gm_checkpoint seen = {.size = 1, .unix_s = 1};
    char text[GM_NOTE_TEXT_MAX] = "";
    struct gm_vkey log;
    struct gm_key log_key;
    struct gm_buf note;
    cr_assert_eq(gm_tlog_vkey_read(federation_path(f, 0, "budgets/other/public"), &log, NULL),
                 GM_OK);
    cr_assert_eq(gm_key_load(&log_key, federation_path(f, 0, "budgets/other/log.key"), NULL),
                 GM_OK);
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    gm_checkpoint_sign(&note, &seen, &log, &log_key);
    (void)snprintf(text, sizeof text, "%.*s", (int)note.size_bytes, (const char *)note.data);
    const struct gm_bytes body = {(const uint8_t *)text, (size_t)(strstr(text, "\n\n") - text) + 1};
    gm_note_sign(&note, body, witness, key, 1);
    gm_folder_write(&f->folder, "seen", note.data, note.size_bytes);
    gm_buf_fini(&note);
}

Test(site_sum_run, no_dataset_helps_while_another_budget_is_an_old_copy)
{
    const uint8_t seed[GM_KEY_SIZE] = {42};
    char card[GM_CARD_TEXT_SIZE], vkey[GM_VKEY_TEXT_SIZE], more[1024];
    struct federation f;
    struct gm_key key;
    struct gm_vkey witness;
    federation_open(&f, "");
    gm_key_from_seed(&key, seed);
    gm_vkey_make_named(&witness, GM_VKEY_WITNESS, &key.public_key);
    (void)snprintf(
        more, sizeof more,
        ", \"budget\": \"other\", \"witness\": {\"vkey\": \"%s\", \"checkpoint\": \"%s\"}",
        gm_vkey_text(vkey, &witness), gm_folder_path(&f.folder, "seen"));
    federation_dataset_add(&f, 0, "b", 0, more, card);
    federation_restart(&f);
    federation_level_run(&f, 0, 0, EVERYBODY);
    /* A witness that is merely late does not hold up other datasets. */
    federation_level_run(&f, 0, 1, 1);
    budget_rollback_fake(&f, &witness, &key);
    cr_assert_eq(federation_task_run(&f, f.sites[0], federation_task(&f, 0, 1, 0), &f.help[0]),
                 GM_UNTRUSTED);
    cr_assert_not_null(strstr(f.err.text, "an old copy"), "%s", f.err.text);
    federation_close(&f);
}

Test(site_sum_run, a_policy_that_cannot_be_met_is_refused)
{
    static const char *const cases[][2] = {
        {"\"min_sites\": 3", "needs \"peers\""},
        {"\"allow_secagg_v1\": true", "allow_secagg_v1"},
        {"\"min_sites\": 2", "3 to 64"},
        {"\"columns\": {\"celsius\": [\"-40\", 90]}", "celsius: expected the numbers"},
        {"\"columns\": {\"celsius\": [null, 90]}", "celsius: expected the numbers"},
        {"\"min_sites\": 4", "at most 3"},
    };
    const uint8_t seed[GM_KEY_SIZE] = {1};
    char hex[GM_KEY_HEX_SIZE], text[512];
    struct gm_folder folder = gm_folder_new();
    struct gm_site_policy policy;
    struct gm_error err = {0};
    struct gm_key key;
    gm_key_from_seed(&key, seed);
    (void)gm_key_public_hex(hex, &key.public_key);
    char peers[256];
    (void)snprintf(peers, sizeof peers, ", \"peers\": [\"%s\", \"%s\"]", hex, hex);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        (void)snprintf(text, sizeof text, "{\"epsilon\": 1, \"delta\": 1e-5, %s%s}", cases[i][0],
                       i == 0 ? "" : peers);
        gm_folder_write(&folder, "policy.json", text, strlen(text));
        cr_assert_neq(gm_site_policy_load(gm_folder_path(&folder, "policy.json"), &policy, &err),
                      GM_OK);
        cr_assert_not_null(strstr(err.text, cases[i][1]), "%s", err.text);
    }
    gm_folder_free(&folder);
}

Test(site_sum_run, a_job_runs_again_after_a_site_has_added_its_data_anew)
{
    struct federation f;
    struct gm_card card;
    float largest;
    federation_open(&f, "");
    federation_level_run(&f, 0, 0, EVERYBODY);
    federation_level_run(&f, 0, 1, EVERYBODY);
    federation_dataset_add(&f, 2, "a", 0, "", f.cards[2]);
    federation_restart(&f);
    cr_assert_eq(gm_card_parse(&card, f.cards[2], NULL), GM_OK);
    f.house.job.recipe.sites[2] = gm_card_root(&card);
    federation_level_run(&f, 0, 0, EVERYBODY);
    federation_level_run(&f, 0, 1, EVERYBODY);
    cr_assert_eq(step_sum_unmask(&f, 0, &largest), PEOPLE * SITES);
    federation_close(&f);
}

Test(site_sum_run, nothing_leaves_but_for_distinct_peers_of_the_policy)
{
    const uint8_t seed[GM_KEY_SIZE] = {99};
    struct federation f;
    struct gm_key stranger;
    federation_open(&f, "");
    gm_key_from_seed(&stranger, seed);
    federation_level_run(&f, 0, 0, 6);
    for (uint32_t level = 0; level < 2; level++) {
        struct gm_task task = federation_task(&f, 0, level, 0);
        task.sum.keys[1] = stranger.public_key;
        task_refusal_expect(&f, 0, task, "not among the peers");
        task = federation_task(&f, 0, level, 0);
        task.sum.keys[1] = task.sum.keys[2];
        task_refusal_expect(&f, 0, task, "twice");
        task = federation_task(&f, 0, level, 0);
        task.sum.own = 1;
        task_refusal_expect(&f, 0, task, "another key for this site");
    }
    struct gm_task plain = federation_task(&f, 0, 0, 0);
    plain.sum.part = GM_SECAGG_NONE;
    task_refusal_expect(&f, 0, plain, "its results are for secure aggregation");
    cr_assert_eq(f.sites[0]->budgets[0].ledger.count, 0);
    federation_close(&f);
}

Test(site_sum_run, the_broker_cannot_pick_a_few_of_many_peers)
{
    static const struct {
        int strangers;
        /* `why` is the expected refusal, or NULL if three sites are enough. */
        const char *more, *why;
    } cases[] = {
        {1, "", NULL},
        {7, "", "the job has 3 sites, and its policy asks for 7"},
        {7, ", \"min_sites\": 3", NULL},
        {1, ", \"min_sites\": 4", "asks for 4"},
    };
    char card[GM_CARD_TEXT_SIZE];
    struct federation f;
    federation_open(&f, "");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        federation_dataset_add(&f, 0, "a", cases[i].strangers, cases[i].more, card);
        federation_restart(&f);
        const struct gm_task task = task_with_dataset(federation_task(&f, 0, 0, 0), card);
        if (cases[i].why != NULL)
            task_refusal_expect(&f, 0, task, cases[i].why);
        else
            cr_assert_eq(federation_task_run(&f, f.sites[0], task, &f.hidden[0]), GM_OK);
    }
    federation_close(&f);
}

Test(site_sum_run, a_card_without_its_mark_names_the_same_dataset)
{
    char text[GM_CARD_TEXT_SIZE], again[GM_CARD_TEXT_SIZE];
    struct federation f;
    struct gm_card card;
    federation_open(&f, "");
    memcpy(text, f.cards[0], sizeof text);
    cr_assert(gm_card_has_version_mark(text));
    text[strlen(text) - 1] = '1';
    cr_assert_eq(gm_card_parse(&card, text, NULL), GM_INVALID);
    *strrchr(text, ':') = '\0';
    cr_assert(!gm_card_has_version_mark(text));
    cr_assert_eq(gm_card_parse(&card, text, NULL), GM_OK);
    const struct gm_hash root = gm_card_root(&card);
    cr_assert(gm_hash_equal(&root, &f.sites[0]->sets[0].root));
    cr_assert_str_eq(gm_card_text(again, &card), f.cards[0]);
    federation_close(&f);
}
