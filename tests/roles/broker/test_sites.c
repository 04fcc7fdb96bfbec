/* Tests the scheduling of federated jobs, where each task must go to the site that has its data. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "desk.h"
#include "foundations/trust/token/token_lease.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/state/table.h"
#include "training/job/card.h"
#include "training/job/cost.h"
#include "training/job/secagg.h"

enum { SITES = 40, NONE = -1, OPERATOR = 1, PLENTY_NANO = 1000000000 };

struct scene {
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t request;
};

static void job_credit(struct scene *s, uint64_t nano)
{
    struct gm_message budget = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {.nano = nano, .price_max = GM_AS_IT_IS, .redo_ppm = GM_AS_IT_IS}};
    budget.budget.request[0] = ++s->request;
    memcpy(budget.budget.job, s->desk.broker->jobs[0]->id.bytes, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&s->desk, GM_DESK_REQUESTER, &budget)->type, GM_MESSAGE_OK);
}

/* With a price, the job pays GM_DESK_WORKER, and its budget covers only its initialisation. */
static void priced_scene_open(struct scene *s, uint64_t price)
{
    static const struct gm_lab_options options = {.name = "sites",
                                                  .seed = 1,
                                                  .step_count = 2,
                                                  .shard_count = SITES,
                                                  .checkpoint_every = 1,
                                                  .secure = true,
                                                  .shard_samples = 1000,
                                                  .local_steps = 10,
                                                  .diverge_step = UINT32_MAX};
    uint8_t job[GM_ID_BYTES];
    s->request = 0;
    gm_lab_init(&s->lab, &options);
    gm_desk_init(&s->desk);
    s->desk.config.leases_per_slot = SITES;
    s->desk.config.price = price;
    gm_desk_restart(&s->desk);
    if (price != 0) {
        const struct gm_task_id init = {.kind = GM_TASK_INIT};
        struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                    .credit = {.request = {1}, .nano = PLENTY_NANO}};
        memcpy(credit.credit.key, s->desk.keys[GM_DESK_REQUESTER].public_key.bytes, GM_KEY_BYTES);
        cr_assert_eq(gm_desk_ask(&s->desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
        s->desk.budget_nano = gm_cost_max_nano(
            gm_cost_task_flops(&s->lab.recipe, &s->lab.programs, init, true), price);
        s->desk.payees =
            (struct gm_bytes){s->desk.keys[GM_DESK_WORKER].public_key.bytes, GM_KEY_BYTES};
    }
    gm_desk_submit(&s->desk, &s->lab, job);
    cr_assert_eq(gm_desk_work(&s->desk, GM_DESK_HOUSE, &s->lab, ++s->request), GM_VERDICT_ACCEPTED);
}

static void scene_open(struct scene *s)
{
    priced_scene_open(s, 0);
}

static void scene_close(struct scene *s)
{
    gm_desk_fini(&s->desk);
    gm_lab_fini(&s->lab);
}

/* Asks for work as a site that has the datasets `sets`, and returns the shard leased, or NONE. */
static int site_shard_lease(struct scene *s, int who, const struct gm_hash *sets, size_t count)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    ask.lease_ask.request[0] = ++s->request;
    ask.lease_ask.memory_bytes = 1 << 30;
    ask.lease_ask.profiles = GM_PROFILES_ALL;
    ask.lease_ask.sites = (struct gm_bytes){(const uint8_t *)sets, count * sizeof *sets};
    memset(ask.lease_ask.operations, 0xff, GM_OPERATIONS_BYTES);
    const struct gm_message *reply = gm_desk_ask(&s->desk, who, &ask);
    struct gm_lease_token token;
    if (reply->type == GM_MESSAGE_LEASE_NONE)
        return NONE;
    cr_assert_eq(gm_lease_token_open(&token, reply->lease.token, NULL), GM_OK);
    const struct gm_broker_id id = gm_broker_id_of(token.lease);
    return (int)gm_broker_lease_find(s->desk.broker, &id)->task.index;
}

/* Connects the first `count` sites. They offer no memory, so they get no task yet. */
static void sites_connect(struct scene *s, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
        ask.lease_ask.request[0] = ++s->request;
        ask.lease_ask.profiles = GM_PROFILES_ALL;
        ask.lease_ask.sites = (struct gm_bytes){s->lab.recipe.sites[i].bytes, GM_HASH_SIZE};
        cr_assert_eq(gm_desk_ask(&s->desk, 6, &ask)->type, GM_MESSAGE_LEASE_NONE);
    }
}

static bool status_has(struct scene *s, const char *part)
{
    char text[GM_WIRE_TEXT_MAX + 1];
    const struct gm_bytes said = gm_desk_job(&s->desk, s->desk.broker->jobs[0]->id.bytes).text;
    (void)snprintf(text, sizeof text, "%.*s", (int)said.size_bytes, (const char *)said.data);
    return strstr(text, part) != NULL;
}

Test(sites, no_round_begins_without_enough_sites_however_long_it_takes)
{
    struct scene s;
    scene_open(&s);
    const struct gm_hash *sets = s.lab.recipe.sites;
    const uint32_t quorum = gm_secagg_threshold(SITES);
    for (int minute = 0; minute < 3; minute++) {
        gm_desk_tick(&s.desk, 60000);
        sites_connect(&s, quorum - 1);
        cr_assert_eq(site_shard_lease(&s, GM_DESK_WORKER, sets, 1), NONE);
        cr_assert_eq(site_shard_lease(&s, GM_DESK_HOUSE, NULL, 0), NONE, "nobody stands in");
    }
    char absent[64];
    (void)snprintf(absent, sizeof absent, "data.sets: %u, %u,", quorum, quorum + 1);
    cr_assert(status_has(&s, absent));
    sites_connect(&s, quorum);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_WORKER, sets, 1), 0);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_HOUSE, NULL, 0), NONE, "the wait is not lateness");
    cr_assert_not(status_has(&s, "absent"));
    scene_close(&s);
}

Test(sites, each_gets_the_task_about_its_data_and_no_other)
{
    struct scene s;
    struct gm_hash strange[2] = {{{0}}};
    /* Two unknown datasets, which sort before and after all real ones. */
    memset(&strange[1], 0xff, sizeof strange[1]);
    scene_open(&s);
    sites_connect(&s, SITES);
    const struct gm_hash *sets = s.lab.recipe.sites;
    cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, NULL, 0), NONE);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, strange, 2), NONE);
    for (int i = SITES - 1; i >= 2; i--) {
        if (i == SITES / 2)
            gm_desk_restart(&s.desk);
        cr_assert_eq(site_shard_lease(&s, GM_DESK_WORKER, &sets[i], 1), i);
        cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, &sets[i], 1), NONE);
    }
    const struct gm_hash several[] = {strange[0], sets[0], sets[7], sets[1]};
    cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, several, 4), 0);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, several, 4), 1);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, several, 4), NONE);
    scene_close(&s);
}

Test(sites, the_status_names_the_dataset_of_a_site_that_is_not_admitted)
{
    static const char line[] =
        "xrays:u8[1,28,28]:10:5000:"
        "1517fbcb15471698fd77ddc25851b2d2ef562edca660eafa06d3048a7b9f348d epsilon 1\n";
    char text[GM_WIRE_TEXT_MAX];
    struct gm_card card;
    struct scene s;
    scene_open(&s);
    (void)snprintf(text, sizeof text, "%.*s", (int)strcspn(line, " "), line);
    cr_assert_eq(gm_card_parse(&card, text, NULL), GM_OK);
    struct gm_broker_job *job = s.desk.broker->jobs[0];
    const struct gm_hash root = job->recipe.sites[2] = gm_card_root(&card);
    cr_assert_eq(gm_broker_text_set(&job->workers, gm_message_text("others")), GM_OK);
    cr_assert_eq(gm_broker_sites_sort(job), GM_OK);

    const struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                                   .lease_ask = {.wait_ms = 1000,
                                                 .profiles = GM_PROFILES_ALL,
                                                 .sites = {root.bytes, GM_HASH_SIZE}}};
    (void)gm_desk_ask(&s.desk, GM_DESK_WORKER, &ask);
    cr_assert(gm_broker_sites_left_out(s.desk.broker, job, text));
    cr_assert_not_null(strstr(text, "dataset number 3 "), "%s", text);
    const struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.profiles = GM_PROFILES_ALL, .sites = {(const uint8_t *)line, sizeof line - 1}}};
    (void)gm_desk_ask(&s.desk, GM_DESK_WORKER, &hello);
    cr_assert(gm_broker_sites_left_out(s.desk.broker, job, text));
    cr_assert_not_null(strstr(text, "dataset \"xrays\" "), "%s", text);
    scene_close(&s);
}

Test(sites, the_house_stands_in_after_half_a_minute_and_nobody_else_does)
{
    struct scene s;
    scene_open(&s);
    sites_connect(&s, SITES);
    for (int second = 0; second < 29; second++) {
        gm_desk_tick(&s.desk, 1000);
        sites_connect(&s, SITES);
    }
    cr_assert_eq(site_shard_lease(&s, GM_DESK_WORKER, s.lab.recipe.sites, 1), 0);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_HOUSE, NULL, 0), NONE);
    gm_desk_tick(&s.desk, 1000);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_OTHER, NULL, 0), NONE);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_HOUSE, NULL, 0), 1);
    scene_close(&s);
}

Test(sites, a_round_that_the_budget_cannot_pay_waits_and_makes_no_site_late)
{
    const struct gm_task_id round = {.kind = GM_TASK_GRADIENT};
    struct scene s;
    priced_scene_open(&s, GM_COST_UNIT);
    job_credit(&s, gm_graph_flops(&s.lab.recipe, &s.lab.programs, round) / 2);
    for (int second = 0; second < 60; second++) {
        gm_desk_tick(&s.desk, 1000);
        sites_connect(&s, SITES);
    }
    cr_assert_eq(site_shard_lease(&s, GM_DESK_WORKER, s.lab.recipe.sites, 1), NONE);
    cr_assert(status_has(&s, "waits for credits"));
    job_credit(&s, PLENTY_NANO / 2);
    cr_assert_eq(site_shard_lease(&s, GM_DESK_HOUSE, NULL, 0), NONE, "the wait is not lateness");
    cr_assert_eq(site_shard_lease(&s, GM_DESK_WORKER, s.lab.recipe.sites, 1), 0);
    scene_close(&s);
}
