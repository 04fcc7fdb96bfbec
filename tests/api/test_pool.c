/* The decisions of a pool: what its address reaches, when to restart, and who has come or gone. */
#include <string.h>

#include "api/pool/rules.h"
#include "base/text.h"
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
            cr_assert_eq(gm_reach_of(*address), reach, "%s", *address);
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
    cr_assert(gm_restart_helps(137) && gm_restart_helps(4));
    cr_assert(!gm_restart_helps(0) && !gm_restart_helps(3));
}

static void change_note(void *told, const struct gm_roster_change *change)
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
        gm_roster_compare(before, after, change_note, told);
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
    gm_roster_compare(lists[0], lists[1], change_note, told);
    cr_assert_str_eq(told, "");
    json_decref(lists[0]);
    json_decref(lists[1]);
}
