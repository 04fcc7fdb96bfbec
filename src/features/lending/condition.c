#include "features/lending/condition.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text_view.h"

/* A struct gm_limits_order tells these causes apart only by how its message begins.
   tests/roles/limits/test_condition.c checks that this table matches the messages. */
static const char *const beginnings[][2] = {
    {"cannot read ", "unreadable"},
    {"cannot tell whether another program ", "unreadable"},
    {"cooling down ", "hot"},
};

static const char *const reasons[][2] = {
    {"paused by ", "paused"},           {"its owner ", "paused"},
    {"outside its hours", "off-hours"}, {"its hours ", "off-hours"},
    {"somebody is ", "in-use"},         {"on battery", "battery"},
    {"yields to ", "yielding"},         {"another program ", "yielding"},
    {"cooling down ", "cooling"},       {"paused after ", "cooling"},
    {"too little is left ", "traffic"}, {"the broker's tasks need ", "traffic"},
    {"cannot ", "unreadable"},          {"under WSL", "unreadable"},
};

struct gm_condition gm_device_condition_find(const struct gm_limits_order *order,
                                             const struct gm_runner_look *look, uint32_t device)
{
    struct gm_condition out = {.word = order->word == GM_LIMITS_YIELD ? "yields" : ""};
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++) {
        if (strncmp(order->why, beginnings[i][0], strlen(beginnings[i][0])) == 0)
            out.word = beginnings[i][1];
    }
    if (out.word[0] != '\0') {
        (void)snprintf(
            out.why, sizeof out.why, "%s%s", order->why,
            look->yields_after_audit[device] ? ", but first answers an open audit"
            : look->yields_after_broker[device]
                ? ", but first waits up to a minute for the broker to confirm its last work"
                : "");
    } else if (look->unopened[device][0] != '\0') {
        out.word = "unopened";
        (void)snprintf(out.why, sizeof out.why, "cannot be opened: %s", look->unopened[device]);
    }
    return out;
}

static struct gm_owner_state state_make(const char *word, bool may_work, const char *why)
{
    struct gm_owner_state out = {.word = word, .reason = word, .may_work = may_work};
    (void)snprintf(out.why, sizeof out.why, "%s", why);
    for (size_t i = 0; !may_work && i < sizeof reasons / sizeof *reasons; i++) {
        if (gm_text_starts_with(why, reasons[i][0]))
            out.reason = reasons[i][1];
    }
    return out;
}

/* The worker is in the most useful state of its devices. A policy's refusal is recognized by the
   price that it quotes. */
static struct gm_owner_state devices_state_find(const struct gm_state_facts *facts)
{
    const struct gm_runner_look *look = &facts->look;
    const char *idle = NULL, *declines = NULL;
    bool fails = true;
    for (uint32_t i = 0; i < facts->device_count; i++) {
        fails = fails && look->rested[i];
        if (look->rested[i] || look->activities[i] == GM_ACTIVITY_RESTING)
            continue;
        if (look->activities[i] == GM_ACTIVITY_COMPUTING)
            return state_make("computing", true, facts->order.why);
        if (facts->underpaid[i][0] != '\0')
            declines = facts->underpaid[i];
        else if (strstr(look->hindrances[i], " per TFLOPS-hour") != NULL)
            declines = look->hindrances[i];
        else if (look->activities[i] == GM_ACTIVITY_IDLE)
            idle = look->hindrances[i];
    }
    if (fails)
        return state_make("resting", false, "its work keeps failing");
    if (idle == NULL && declines != NULL)
        return state_make("declining", true, declines);
    for (uint32_t i = 0; idle == NULL && i < facts->device_count; i++) {
        if (look->activities[i] == GM_ACTIVITY_RESTING)
            return state_make("resting", true, look->halts);
    }
    return state_make("idle", true, idle != NULL ? idle : "");
}

struct gm_owner_state gm_owner_state_find(const struct gm_state_facts *facts)
{
    const struct gm_limits_order *order = &facts->order;
    const char *why = order->why;
    if (facts->ended || order->end)
        return state_make(facts->ended ? "ended" : "finishing", false, why);
    if (order->word == GM_LIMITS_LAST || order->word == GM_LIMITS_GONE)
        return state_make("waiting", false, why);
    if (order->word != GM_LIMITS_WORK)
        return state_make("suspended", false, why);
    if (order->still || order->failed)
        return state_make("resting", false, why);
    /* A broker's refusal of another protocol names the side that must upgrade. */
    if (strstr(facts->unreachable, "upgrade your gradmill") != NULL)
        return state_make("outdated", true, facts->unreachable);
    if (facts->redeems || facts->unreachable[0] != '\0')
        return state_make(facts->unreachable[0] != '\0' ? "unreachable" : "starting", true,
                          facts->redeems ? "waits for the broker, to redeem its invitation"
                                         : facts->unreachable);
    return facts->device_count > 0 ? devices_state_find(facts)
                                   : state_make("starting", true, "it is testing its devices");
}
