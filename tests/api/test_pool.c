/* Tests the decisions of a pool of machines: from where its address is reachable, when to restart a
   process, and which machines have joined or left. */
#include <string.h>

#include "features/pool/rules.h"
#include "foundations/base/text.h"
#include "gm_test.h"

enum { TOLD_CHARS = 256 };

Test(pool, an_address_shows_how_far_it_reaches)
{
    static const char *const addresses[][10] = {
        [GM_REACH_MACHINE] = {"tcp://127.0.1.1:1", "tcp://[::1]:1", "ws://localhost"},
        [GM_REACH_NETWORK] = {"tcp://laptop:1", "tcp://a.ec2.internal:1", "tcp://10.0.0.1:1",
                              "tcp://172.31.0.1:1", "tcp://192.168.1.1:1", "tcp://100.64.0.1:1",
                              "tcp://[fd00::1]:1"},
        [GM_REACH_ANYWHERE] = {"wss://pool.example.org", "tcp://172.32.0.1:1",
                               "tcp://[2001:db8::1]:1", "tcp://example.org:1,tcp://127.0.0.1:1"},
    };
    for (enum gm_reach reach = GM_REACH_MACHINE; reach <= GM_REACH_ANYWHERE; reach++) {
        for (const char *const *address = addresses[reach]; *address != NULL; address++)
            cr_assert_eq(gm_addresses_widest_reach(*address), reach, "%s", *address);
    }
}

Test(pool, restarts_slow_down_until_a_run_is_steady)
{
    struct gm_restart restart = {0};
    uint64_t now_ms = 0;
    for (int i = 0; i < 100; i++) {
        now_ms = restart.due_ms + 50;
        gm_restart_plan(&restart, now_ms);
    }
    cr_assert_eq(restart.due_ms - now_ms, 10000);
    now_ms += 3600000;
    gm_restart_plan(&restart, now_ms);
    cr_assert_eq(restart.due_ms - now_ms, 200);
    cr_assert(gm_restart_may_fix_exit_code(137) && gm_restart_may_fix_exit_code(4));
    cr_assert(!gm_restart_may_fix_exit_code(0) && !gm_restart_may_fix_exit_code(3));
}

static void roster_change_record(void *told, const struct gm_roster_change *change)
{
    gm_text_append(told, TOLD_CHARS, "%c%s%s;", change->arrived ? '+' : '-', change->label,
                   change->why);
}

Test(pool, machines_with_one_key_and_label_come_and_go_singly)
{
    static const struct {
        const char *key, *first, *second, *told;
    } lists[] = {
        {"a", "idle", "gone", "+pc;"},    {"a", "computing", "idle", "+pc;"},
        {"a", "paused", "off-hours", ""}, {"a", "gone", "idle", "-pc stopped;"},
        {"a", "idle", "gone", ""},        {"b", "idle", "idle", "-pc;+pc;+pc;"},
    };
    json_t *before = NULL;
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        char told[TOLD_CHARS] = "";
        json_t *after =
            json_pack("[{s:s, s:[{s:s, s:s, s:s}, {s:s, s:s}]}]", "worker", lists[i].key,
                      "machines", "label", "pc", "activity", lists[i].first, "activity_why",
                      " stopped", "label", "pc", "activity", lists[i].second);
        gm_roster_compare(before, after, roster_change_record, told);
        cr_assert(strcmp(told, lists[i].told) == 0, "list %zu: %s", i, told);
        json_decref(before);
        before = after;
    }
    json_decref(before);
}

Test(pool, a_machine_whose_label_becomes_known_has_neither_left_nor_arrived)
{
    char told[TOLD_CHARS] = "";
    json_t *lists[2];
    for (int i = 0; i < 2; i++)
        lists[i] = json_pack("[{s:s, s:[{s:s, s:s}]}]", "worker", "a", "machines", "label",
                             i == 0 ? "" : "pc", "activity", "idle");
    gm_roster_compare(lists[0], lists[1], roster_change_record, told);
    cr_assert_str_eq(told, "");
    json_decref(lists[0]);
    json_decref(lists[1]);
}

/* ---- outages ---- */

enum { POLL_MS = 100, MINUTE_MS = 60000, RETURN_MS = 60000 };

/* Simulates a host that is silent for `length_ms` from `*now_ms` on, and returns for how long the
   broker is told to tolerate its missing heartbeats. */
static uint64_t silence_simulate(struct gm_outage *outage, uint64_t *now_ms, uint64_t length_ms)
{
    const uint64_t heard_ms = *now_ms;
    uint64_t excused_ms = 0;
    for (; *now_ms < heard_ms + length_ms; *now_ms += POLL_MS) {
        const uint64_t from_ms = outage->until_ms > *now_ms ? outage->until_ms : *now_ms;
        if (gm_outage_should_report(outage, heard_ms, *now_ms))
            excused_ms += *now_ms + RETURN_MS - from_ms;
    }
    return excused_ms;
}

Test(pool, a_cut_is_excused_before_three_heartbeats_are_missed_and_until_after_its_end)
{
    struct gm_outage outage = {0};
    uint64_t now_ms = 1000;
    cr_assert_not(gm_outage_should_report(&outage, 0, MINUTE_MS), "no worker runs there");
    cr_assert_eq(silence_simulate(&outage, &now_ms, 2000), 0);
    cr_assert_gt(silence_simulate(&outage, &now_ms, 3000), 0);
    cr_assert_geq(silence_simulate(&outage, &now_ms, 5 * MINUTE_MS), 5 * MINUTE_MS - 5000);
    cr_assert_geq(outage.until_ms, now_ms + 50000);
}

Test(pool, a_host_that_stays_away_is_excused_only_for_its_allowance)
{
    struct gm_outage outage = {0};
    uint64_t now_ms = 1000;
    const uint64_t excused_ms = silence_simulate(&outage, &now_ms, 600 * MINUTE_MS);
    cr_assert(excused_ms > GM_OUTAGE_ALLOWANCE_MS - 10000 && excused_ms <= GM_OUTAGE_ALLOWANCE_MS);
}

Test(pool, a_host_that_keeps_cutting_its_tunnel_stalls_only_a_fifth_of_the_time)
{
    for (uint64_t cut_ms = 3000; cut_ms < 60 * MINUTE_MS; cut_ms *= 7) {
        struct gm_outage outage = {0};
        uint64_t now_ms = 1000, excused_ms = 0;
        for (; now_ms < 1200 * MINUTE_MS; now_ms += 1000)
            excused_ms += silence_simulate(&outage, &now_ms, cut_ms);
        cr_assert_leq(excused_ms, GM_OUTAGE_ALLOWANCE_MS + now_ms / 5);
        cr_assert_gt(excused_ms, 2 * GM_OUTAGE_ALLOWANCE_MS, "the allowance does not return");
    }
}

Test(pool, the_sleep_of_this_machine_uses_no_allowance)
{
    struct gm_outage outage = {0};
    cr_assert(gm_outage_should_report(&outage, 1000, 600 * MINUTE_MS));
    cr_assert_eq(outage.used_ms, RETURN_MS);
}
