#include "provider/condition.h"

#include <stdio.h>
#include <string.h>

/* A struct gm_limits_order tells these causes apart only by how its message begins.
   tests/limits/test_condition.c checks that this table matches the messages. */
static const char *const beginnings[][2] = {
    {"cannot read ", "unreadable"},
    {"cannot tell whether another program ", "unreadable"},
    {"cooling down ", "hot"},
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
