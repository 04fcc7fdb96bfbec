/* Members, invitations and restricted jobs, through restarts, restores and partitions. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { DAY_MS = 24 * 3600 * 1000, STRANGER = 7 };

static enum gm_status status_of(const struct gm_message *reply)
{
    return reply->type == GM_MESSAGE_ERROR ? (enum gm_status)reply->error.status : GM_OK;
}

static bool text_contains(struct gm_bytes bytes, const char *words)
{
    for (size_t at = 0; at + strlen(words) <= bytes.size_bytes; at++) {
        if (memcmp(bytes.data + at, words, strlen(words)) == 0)
            return true;
    }
    return false;
}

static enum gm_status member_change_send(struct gm_desk *desk, enum gm_member_action action,
                                         int who, const char *name, const char *groups)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_message message = {
        .type = GM_MESSAGE_MEMBER_SET,
        .member_set = {.action = action,
                       .who = gm_message_text(gm_key_public_hex(hex, &desk->keys[who].public_key)),
                       .name = gm_message_text(name),
                       .groups = gm_message_text(groups),
                       .roles = GM_AS_IT_IS,
                       .vouched = GM_AS_IT_IS}};
    return status_of(gm_desk_ask(desk, OPERATOR, &message));
}

static void invite(struct gm_desk *desk, uint8_t code, uint64_t uses, const char *groups)
{
    const struct gm_message message = {.type = GM_MESSAGE_INVITE,
                                       .invite = {.code = {'s', 'e', 'c', 'r', 'e', 't', code},
                                                  .groups = gm_message_text(groups),
                                                  .roles = GM_ROLE_WORKER,
                                                  .uses = uses,
                                                  .valid_ms = DAY_MS}};
    cr_assert_eq(status_of(gm_desk_ask(desk, OPERATOR, &message)), GM_OK);
    for (size_t i = 0; i < desk->out.entry_count; i++) {
        const struct gm_entry *entry = &desk->out.entries[i];
        cr_assert_not(
            text_contains(entry->value, "secret") ||
            text_contains((struct gm_bytes){entry->key.bytes, entry->key.size_bytes}, "secret"));
    }
}

static void vouching_invite(struct gm_desk *desk, uint8_t code)
{
    const struct gm_message message = {.type = GM_MESSAGE_INVITE,
                                       .invite = {.code = {'s', 'e', 'c', 'r', 'e', 't', code},
                                                  .roles = GM_ROLE_WORKER,
                                                  .uses = 100,
                                                  .valid_ms = DAY_MS,
                                                  .vouches = 1}};
    cr_assert(
        text_contains(gm_desk_ask(desk, OPERATOR, &message)->listing.rows, "\"vouches\":true"));
}

static enum gm_status vouched_send(struct gm_desk *desk, int sender, int who, uint64_t vouched)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_message message = {
        .type = GM_MESSAGE_MEMBER_SET,
        .member_set = {.action = GM_MEMBER_SET,
                       .who = gm_message_text(gm_key_public_hex(hex, &desk->keys[who].public_key)),
                       .roles = GM_AS_IT_IS,
                       .vouched = vouched}};
    return status_of(gm_desk_ask(desk, sender, &message));
}

static bool is_vouched(const struct gm_desk *desk, int who)
{
    return gm_broker_member_record(desk->broker, &desk->keys[who].public_key)->vouched;
}

static enum gm_status redeem(struct gm_desk *desk, int who, uint8_t code, const char *name)
{
    const struct gm_message message = {
        .type = GM_MESSAGE_REDEEM,
        .redeem = {.code = {'s', 'e', 'c', 'r', 'e', 't', code}, .name = gm_message_text(name)}};
    return status_of(gm_desk_ask(desk, who, &message));
}

static bool is_key_admitted(const struct gm_desk *desk, int who)
{
    return gm_broker_serves(desk->broker, &desk->keys[who].public_key);
}

static void access_set(struct gm_desk *desk, enum gm_broker_access access)
{
    desk->config.access = access;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    desk->config.access = GM_ACCESS_KEEP;
}

static void closed_broker_init(struct gm_desk *desk)
{
    gm_desk_init(desk);
    access_set(desk, GM_ACCESS_CLOSED);
}

Test(members, a_broker_stays_closed_until_it_is_opened_and_keeps_nothing_of_strangers)
{
    struct gm_desk desk;
    closed_broker_init(&desk);
    gm_desk_restart(&desk);
    cr_assert_not(is_key_admitted(&desk, STRANGER));
    for (int type = 0; type < 128; type++) {
        (void)gm_desk_ask(&desk, STRANGER,
                          &(struct gm_message){.type = (enum gm_message_type)type});
        cr_assert_eq(desk.out.entry_count, 0);
    }
    cr_assert_eq(desk.broker->peer_count + desk.broker->buyers.count + desk.broker->worker_count,
                 0);
    access_set(&desk, GM_ACCESS_OPEN);
    gm_desk_restart(&desk);
    cr_assert(is_key_admitted(&desk, STRANGER));
    gm_desk_fini(&desk);
}

Test(members, an_invitation_is_used_up_expires_and_can_be_revoked)
{
    struct gm_desk desk;
    closed_broker_init(&desk);
    invite(&desk, 1, 2, "lab");
    cr_assert_eq(redeem(&desk, FIRST, 9, ""), GM_REFUSED);
    cr_assert_eq(redeem(&desk, FIRST, 1, "LAB"), GM_EXISTS);
    cr_assert_eq(redeem(&desk, FIRST, 1, "a\033[2J"), GM_USAGE);
    cr_assert_eq(redeem(&desk, FIRST, 1, "deadbeef"), GM_USAGE);
    cr_assert_eq(redeem(&desk, FIRST, 1, "desk"), GM_OK);
    cr_assert_eq(redeem(&desk, FIRST, 1, "desk"), GM_OK);
    cr_assert_eq(redeem(&desk, SECOND, 1, "Desk"), GM_EXISTS);
    cr_assert_eq(redeem(&desk, SECOND, 1, ""), GM_OK);
    gm_desk_restart(&desk);
    cr_assert_eq(redeem(&desk, THIRD, 1, ""), GM_REFUSED);
    cr_assert_eq(redeem(&desk, FIRST, 1, "desk"), GM_OK);
    cr_assert(is_key_admitted(&desk, FIRST) && is_key_admitted(&desk, SECOND) &&
              !is_key_admitted(&desk, THIRD));

    invite(&desk, 2, 1, "");
    invite(&desk, 3, 1, "");
    const struct gm_message revoke = {.type = GM_MESSAGE_REVOKE,
                                      .revoke.which =
                                          gm_message_text("73656372657402000000000000000000")};
    cr_assert(text_contains(gm_desk_ask(&desk, OPERATOR, &revoke)->listing.rows, "\"revoked\""));
    cr_assert_eq(redeem(&desk, THIRD, 2, ""), GM_REFUSED);
    gm_desk_tick(&desk, DAY_MS);
    cr_assert_eq(redeem(&desk, THIRD, 3, ""), GM_REFUSED);
    cr_assert(text_contains(desk.out.replies[0].message.error.text, "expired"));
    gm_desk_fini(&desk);
}

Test(members, an_old_invitation_does_not_undo_what_the_operator_decided)
{
    struct gm_desk desk;
    closed_broker_init(&desk);
    invite(&desk, 1, 100, "lab");
    cr_assert_eq(redeem(&desk, FIRST, 1, ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_SET, FIRST, "", "none"), GM_OK);
    cr_assert_eq(redeem(&desk, FIRST, 1, ""), GM_OK);
    cr_assert_str_empty(desk.broker->roster.members[0]->groups);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_REMOVE, FIRST, "", ""), GM_OK);
    gm_desk_restart(&desk);
    cr_assert_eq(redeem(&desk, FIRST, 1, ""), GM_REFUSED);
    invite(&desk, 2, 100, "");
    cr_assert_eq(redeem(&desk, FIRST, 2, ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_BAN, FIRST, "", ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_REMOVE, FIRST, "", ""), GM_OK);
    invite(&desk, 3, 100, "");
    cr_assert_eq(redeem(&desk, FIRST, 3, ""), GM_REFUSED);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_BAN, HOUSE, "", ""), GM_USAGE);
    gm_desk_fini(&desk);
}

Test(members, only_the_operator_or_a_later_invitation_changes_who_is_vouched_for)
{
    struct gm_desk desk;
    closed_broker_init(&desk);
    invite(&desk, 1, 100, "lab");
    vouching_invite(&desk, 2);
    gm_desk_restart(&desk);
    cr_assert_eq(redeem(&desk, FIRST, 2, ""), GM_OK);
    cr_assert_eq(desk.out.replies[0].message.redeemed.vouched, 1);
    cr_assert_eq(redeem(&desk, FIRST, 1, ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_SET, FIRST, "desk", ""), GM_OK);
    cr_assert_eq(redeem(&desk, SECOND, 1, ""), GM_OK);
    cr_assert_eq(vouched_send(&desk, FIRST, SECOND, 1), GM_REFUSED);
    cr_assert_eq(vouched_send(&desk, OPERATOR, SECOND, 2), GM_USAGE);
    gm_desk_restart(&desk);
    cr_assert(is_vouched(&desk, FIRST) && !is_vouched(&desk, SECOND));

    /* The operator's refusal also holds for a key that has not used the invitation yet. */
    for (int who = FIRST; who <= SECOND; who++) {
        cr_assert_eq(vouched_send(&desk, OPERATOR, who, 0), GM_OK);
        cr_assert_eq(vouched_send(&desk, OPERATOR, who, 0), GM_OK);
        cr_assert_eq(desk.out.entry_count, 0);
        cr_assert_eq(redeem(&desk, who, 2, ""), GM_OK);
        cr_assert_not(is_vouched(&desk, who));
    }
    vouching_invite(&desk, 3);
    cr_assert_eq(redeem(&desk, SECOND, 3, ""), GM_OK);
    cr_assert(is_vouched(&desk, SECOND));
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_REMOVE, SECOND, "", ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_ADD, SECOND, "", ""), GM_OK);
    cr_assert_eq(redeem(&desk, SECOND, 3, ""), GM_OK);
    cr_assert_not(is_vouched(&desk, SECOND));
    gm_desk_fini(&desk);
}

Test(members, a_long_list_comes_in_parts)
{
    enum { COUNT = 2000 };
    struct gm_message ask = {.type = GM_MESSAGE_MEMBERS_ASK};
    struct gm_desk desk;
    size_t rows = 0, parts = 0;
    closed_broker_init(&desk);
    for (uint32_t i = 0; i < COUNT; i++) {
        gm_store_u32(desk.keys[STRANGER].public_key.bytes, i);
        cr_assert_eq(member_change_send(&desk, GM_MEMBER_ADD, STRANGER, "", ""), GM_OK);
    }
    do {
        const struct gm_msg_listing *listing = &gm_desk_ask(&desk, OPERATOR, &ask)->listing;
        for (size_t i = 0; i < listing->rows.size_bytes; i++)
            rows += listing->rows.data[i] == '{';
        memcpy(ask.members_ask.first, listing->next, GM_KEY_BYTES);
        parts++;
    } while (gm_load_u64(ask.members_ask.first) != 0);
    cr_assert(rows == COUNT && parts > 1);
    gm_desk_fini(&desk);
}

/* ---- what a banned or excluded key loses ---- */

Test(members, a_ban_ends_leases_and_waiting_requests_but_forfeits_nothing)
{
    struct story story;
    struct gm_desk *desk = &story.desk;
    story_init(&story, 0);
    cr_assert_eq(story_deliver(&story, FIRST, 1), GM_VERDICT_ACCEPTED);
    const uint64_t held = story_standing(&story, FIRST).held_flops;
    cr_assert_eq(gm_desk_lease(desk, FIRST, 2)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_desk_lease(desk, FIRST, 3)->type, GM_MESSAGE_LEASE);
    const struct gm_message wait = {.type = GM_MESSAGE_LEASE_ASK,
                                    .lease_ask = {.request = {4}, .wait_ms = 9000, .profiles = 1}};
    cr_assert_null(gm_desk_ask(desk, FIRST, &wait));
    cr_assert_eq(gm_desk_lease(desk, SECOND, 1)->type, GM_MESSAGE_LEASE_NONE);

    cr_assert_eq(member_change_send(desk, GM_MEMBER_BAN, FIRST, "", ""), GM_OK);
    story_expect_error(&desk->out.replies[0].message, GM_REFUSED);
    cr_assert_eq(desk->broker->parked_count, 0);
    cr_assert_eq(gm_desk_lease(desk, SECOND, 2)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_desk_lease(desk, SECOND, 3)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_desk_lease(desk, SECOND, 4)->type, GM_MESSAGE_LEASE_NONE, "its result stays");
    cr_assert(held > 0 && story_standing(&story, FIRST).held_flops == held);
    cr_assert_not(story_standing(&story, FIRST).banned);
    gm_desk_restart(desk);
    story_expect_error(gm_desk_lease(desk, FIRST, 5), GM_REFUSED);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_UNBAN, FIRST, "", ""), GM_OK);
    cr_assert(is_key_admitted(desk, FIRST));
    story_fini(&story);
}

Test(members, a_banned_buyer_gets_its_budget_back_and_a_banned_worker_loses_its_segment)
{
    static struct market market;
    struct gm_desk *desk = &market.story.desk;
    const struct gm_lab_options options = market_options(40);
    const struct gm_message account = {.type = GM_MESSAGE_ACCOUNT_ASK};
    const uint64_t budget = 1000 * GM_CREDIT_NANO;
    struct run run;
    market_open(&market, &options, budget);
    const uint64_t before = gm_desk_ask(desk, BUYER, &account)->account.free_nano;
    cr_assert(run_begin(&market, FIRST, &run));
    (void)run_commit(&market, &run, 2);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_BAN, FIRST, "", ""), GM_OK);
    cr_assert(run_begin(&market, SECOND, &run));
    cr_assert_eq(member_change_send(desk, GM_MEMBER_BAN, SECOND, "", ""), GM_OK);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_BAN, BUYER, "", ""), GM_OK);
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(market_job(&market)->state, GM_JOB_CANCELLED);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &account)->account.free_nano,
                 before + budget - market_job(&market)->budget.spent_nano);
    story_fini(&market.story);
}

Test(members, closing_a_broker_ends_the_leases_of_strangers_and_leaves_their_jobs_and_accounts)
{
    const struct gm_message account = {.type = GM_MESSAGE_ACCOUNT_ASK};
    struct story story;
    struct gm_desk *desk = &story.desk;
    story_init(&story, 0);
    cr_assert_eq(gm_desk_lease(desk, FIRST, 1)->type, GM_MESSAGE_LEASE);
    access_set(desk, GM_ACCESS_CLOSED);
    cr_assert_eq(gm_desk_ask(desk, FIRST, &account)->type, GM_MESSAGE_ACCOUNT);
    story_expect_error(gm_desk_ask(desk, STRANGER, &account), GM_REFUSED);
    const struct gm_msg_job_info job = gm_desk_job(desk, story.job);
    cr_assert(job.state == GM_JOB_RUNNING && job.reissued == 1);
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &cancel)->type, GM_MESSAGE_OK, "it pays for the job");
    story_fini(&story);
}

Test(members, a_broker_that_was_given_no_choice_is_closed)
{
    struct gm_desk desk;
    gm_desk_init(&desk);
    access_set(&desk, GM_ACCESS_KEEP);
    cr_assert_not(is_key_admitted(&desk, STRANGER));
    gm_desk_restart(&desk);
    cr_assert_eq(gm_broker_access_check(desk.broker, NULL), GM_OK);
    gm_desk_fini(&desk);
}

/* Earlier releases wrote this record for an open broker with members and several partitions. */
Test(members, an_open_record_that_no_operator_chose_needs_a_choice)
{
    static const uint8_t open[] = {0xa4, 0, 1, 1, 0x60, 2, 0x60, 3, 0x89,
                                   0,    2, 0, 0, 0,    0, 0,    0, 0};
    const struct gm_entry entry = {.key.kind = GM_ENTRY_ACCESS, .value = {open, sizeof open}};
    struct gm_desk desk;
    gm_desk_init(&desk);
    cr_assert_eq(gm_store_apply(desk.store, &entry, 1, NULL), GM_OK);
    desk.config.access = GM_ACCESS_KEEP;
    gm_desk_restart(&desk);
    cr_assert_eq(gm_broker_access_check(desk.broker, NULL), GM_USAGE);
    access_set(&desk, GM_ACCESS_OPEN);
    gm_desk_restart(&desk);
    cr_assert_eq(gm_broker_access_check(desk.broker, NULL), GM_OK);
    cr_assert(is_key_admitted(&desk, STRANGER));
    gm_desk_fini(&desk);
}

Test(members, opening_a_broker_gives_its_earlier_jobs_to_no_stranger)
{
    struct story story = {0};
    struct gm_desk *desk = &story.desk;
    gm_lab_init(&story.lab, &story_usual);
    closed_broker_init(desk);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, BUYER, "", ""), GM_OK);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, FIRST, "", ""), GM_OK);
    story_submit(&story);
    access_set(desk, GM_ACCESS_OPEN);
    gm_desk_restart(desk);
    const struct gm_hash *program = &desk->broker->jobs[0]->recipe.gradient_program;
    cr_assert_eq(gm_desk_lease(desk, SECOND, 1)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_not(gm_broker_may_read(desk->broker, &desk->keys[SECOND].public_key, program));
    cr_assert_eq(gm_desk_lease(desk, FIRST, 1)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_REMOVE, FIRST, "", ""), GM_OK);
    cr_assert_not(gm_broker_may_read(desk->broker, &desk->keys[FIRST].public_key, program));
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, SECOND, "", ""), GM_OK);
    cr_assert_eq(gm_desk_lease(desk, SECOND, 2)->type, GM_MESSAGE_LEASE);
    story_fini(&story);
}

/* ---- restricted jobs ---- */

Test(members, a_restricted_job_reaches_its_workers_and_follows_their_group)
{
    struct story story = {0};
    struct gm_desk *desk = &story.desk;
    gm_lab_init(&story.lab, &story_usual);
    gm_desk_init(desk);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, FIRST, "desk", ""), GM_OK);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, SECOND, "node", "lab"), GM_OK);
    const struct gm_message typo = {.type = GM_MESSAGE_ADMITTED_ASK,
                                    .admitted_ask.workers = gm_message_text("desk,lba")};
    story_expect_error(gm_desk_ask(desk, BUYER, &typo), GM_USAGE);
    desk->workers = gm_message_text("desk,lab");
    story_submit(&story);
    struct gm_message explain = {.type = GM_MESSAGE_EXPLAIN_ASK,
                                 .explain_ask.what = {story.job, GM_ID_BYTES}};
    cr_assert(
        text_contains(gm_desk_ask(desk, BUYER, &explain)->explain.text, "no admitted worker"));

    /* The member name passes to another key, which must not gain access to the job. */
    cr_assert_eq(member_change_send(desk, GM_MEMBER_SET, FIRST, "none", ""), GM_OK);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, THIRD, "desk", ""), GM_OK);
    gm_desk_restart(desk);
    cr_assert(text_contains(gm_desk_lease(desk, THIRD, 1)->lease_none.reason, "restricted"));
    cr_assert_eq(gm_desk_lease(desk, FIRST, 1)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_desk_lease(desk, SECOND, 1)->type, GM_MESSAGE_LEASE);
    const struct gm_hash *program = &desk->broker->jobs[0]->recipe.gradient_program;
    cr_assert(gm_broker_may_read(desk->broker, &desk->keys[SECOND].public_key, program));
    cr_assert_not(gm_broker_may_read(desk->broker, &desk->keys[THIRD].public_key, program));

    cr_assert_eq(member_change_send(desk, GM_MEMBER_SET, SECOND, "", "none"), GM_OK);
    cr_assert_not(gm_broker_may_read(desk->broker, &desk->keys[SECOND].public_key, program));
    cr_assert_eq(gm_desk_lease(desk, SECOND, 2)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_SET, THIRD, "", "lab"), GM_OK);
    cr_assert_eq(gm_desk_lease(desk, THIRD, 2)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_desk_lease(desk, THIRD, 3)->type, GM_MESSAGE_LEASE);
    cr_assert_eq(member_change_send(desk, GM_MEMBER_REMOVE, FIRST, "", ""), GM_OK);
    cr_assert_not(gm_broker_may_read(desk->broker, &desk->keys[FIRST].public_key, program));
    cr_assert(text_contains(gm_desk_lease(desk, FIRST, 2)->lease_none.reason, "restricted"));
    story_fini(&story);
}

Test(members, segments_of_a_restricted_job_go_to_no_other_key)
{
    static struct market market;
    const struct gm_lab_options options = market_options(40);
    struct run run;
    market_open(&market, &options, 1000 * GM_CREDIT_NANO);
    struct gm_desk *desk = &market.story.desk;
    cr_assert_eq(member_change_send(desk, GM_MEMBER_ADD, FIRST, "", "lab"), GM_OK);
    cr_assert_eq(gm_broker_text_set(&desk->broker->jobs[0]->workers, gm_message_text("lab")),
                 GM_OK);
    cr_assert_not(run_begin(&market, SECOND, &run));
    cr_assert(run_begin(&market, FIRST, &run));
    run_deliver(&market, &run);
    cr_assert_not(run_begin(&market, SECOND, &run));
    story_fini(&market.story);
}

/* ---- backups and other partitions ---- */

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

static struct gm_store *copy_of(struct gm_store *store)
{
    const struct gm_entry_key from = {.size_bytes = 0}, to = {.kind = GM_ENTRY_REVISION + 1};
    struct gm_store *copy;
    cr_assert_eq(gm_store_mem_open(&copy), GM_OK);
    cr_assert_eq(gm_store_range(store, &from, &to, entry_copy, copy, NULL), GM_OK);
    return copy;
}

Test(members, two_stores_that_have_diverged_both_keep_every_removal)
{
    struct gm_desk desk;
    bool changed;
    closed_broker_init(&desk);
    invite(&desk, 1, 1, "");
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_ADD, FIRST, "", ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_ADD, SECOND, "", ""), GM_OK);
    struct gm_store *lagging = copy_of(desk.store), *replica = desk.store;
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_REMOVE, FIRST, "", ""), GM_OK);
    cr_assert_eq(redeem(&desk, THIRD, 1, ""), GM_OK);
    cr_assert_eq(vouched_send(&desk, OPERATOR, THIRD, 1), GM_OK);
    desk.store = lagging;
    gm_desk_restart(&desk);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_REMOVE, SECOND, "", ""), GM_OK);
    cr_assert_eq(gm_broker_members_merge(desk.store, replica, &changed, NULL), GM_OK);
    cr_assert(changed);
    cr_assert_eq(gm_broker_ledger_copy(replica, desk.store, true, &changed, NULL), GM_OK);
    gm_desk_restart(&desk);
    cr_assert(!is_key_admitted(&desk, FIRST) && !is_key_admitted(&desk, SECOND) &&
              is_key_admitted(&desk, THIRD) && is_vouched(&desk, THIRD));
    cr_assert_eq(redeem(&desk, STRANGER, 1, ""), GM_REFUSED);
    gm_store_close(replica);
    gm_desk_fini(&desk);
}

static enum gm_status partition_message_deliver(void *ctx, const struct gm_entry *entry,
                                                struct gm_error *err)
{
    struct gm_broker_event event = {.kind = GM_BROKER_MAIL,
                                    .partition = 1,
                                    .number = gm_broker_mail_number(&entry->key),
                                    .mail = entry->value};
    (void)err;
    gm_desk_event(ctx, &event);
    return GM_OK;
}

static void partition_messages_exchange(struct gm_desk *first, struct gm_desk *second)
{
    const struct gm_entry_key from = gm_broker_mail_key(2, 0), to = gm_broker_mail_key(3, 0);
    struct gm_broker_notice notices[GM_BROKER_PARTITIONS_MAX] = {{0}};
    cr_assert_eq(gm_store_range(first->store, &from, &to, partition_message_deliver, second, NULL),
                 GM_OK);
    gm_broker_notice_make(second->broker, second->now_ms, &notices[1]);
    gm_desk_event(first, &(struct gm_broker_event){.kind = GM_BROKER_NOTICES, .notices = notices});
}

Test(members, a_new_partition_learns_the_members_and_changes_are_confirmed_when_it_has_them)
{
    struct gm_desk first, second;
    closed_broker_init(&first);
    cr_assert_eq(member_change_send(&first, GM_MEMBER_ADD, FIRST, "desk", "lab"), GM_OK);
    gm_desk_init(&second);
    first.config.partition_count = second.config.partition_count = second.config.partition = 2;
    first.config.partition = 1;
    access_set(&first, GM_ACCESS_KEEP);
    access_set(&second, GM_ACCESS_KEEP);
    partition_messages_exchange(&first, &second);
    gm_desk_restart(&second);
    cr_assert(is_key_admitted(&second, FIRST) && !is_key_admitted(&second, STRANGER));
    cr_assert_eq(vouched_send(&first, OPERATOR, FIRST, 1), GM_BUSY);
    partition_messages_exchange(&first, &second);
    cr_assert_eq(vouched_send(&first, OPERATOR, FIRST, 1), GM_OK);
    cr_assert(is_vouched(&second, FIRST));
    cr_assert_eq(member_change_send(&second, GM_MEMBER_REMOVE, FIRST, "", ""), GM_STALE);
    cr_assert_eq(member_change_send(&first, GM_MEMBER_REMOVE, FIRST, "", ""), GM_BUSY);
    partition_messages_exchange(&first, &second);
    cr_assert_eq(member_change_send(&first, GM_MEMBER_REMOVE, FIRST, "", ""), GM_OK);
    cr_assert_not(is_key_admitted(&second, FIRST));
    gm_desk_fini(&first);
    gm_desk_fini(&second);
}

static bool share_owner(const struct gm_desk *desk, int a, int b)
{
    return gm_broker_keys_share_owner(desk->broker, &desk->keys[a].public_key,
                                      &desk->keys[b].public_key);
}

Test(members, a_key_keeps_its_first_owner_through_invitations_removals_and_restarts)
{
    static struct gm_desk desk;
    closed_broker_init(&desk);
    invite(&desk, 1, 10, "");
    cr_assert(redeem(&desk, FIRST, 1, "") == GM_OK && redeem(&desk, SECOND, 1, "") == GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_REMOVE, SECOND, "", ""), GM_OK);
    invite(&desk, 2, 10, "other");
    for (int who = FIRST; who <= THIRD; who++)
        cr_assert_eq(redeem(&desk, who, 2, ""), GM_OK);
    cr_assert_eq(member_change_send(&desk, GM_MEMBER_ADD, FOURTH, "", ""), GM_OK);
    cr_assert_eq(redeem(&desk, FOURTH, 2, ""), GM_OK);
    gm_desk_restart(&desk);
    cr_assert(share_owner(&desk, FIRST, SECOND) && share_owner(&desk, BUYER, THIRD));
    cr_assert_not(share_owner(&desk, FIRST, THIRD) || share_owner(&desk, THIRD, FOURTH));
    gm_desk_fini(&desk);
}
