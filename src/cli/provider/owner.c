#include "cli/provider/owner.h"

#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "base/clock.h"
#include "base/text.h"

/* What a slot does in each phase, if nothing holds it. */
static const char *phase_text(enum gm_worker_phase phase)
{
    switch (phase) {
    case GM_WORKER_RUNNING:
        return "computes";
    case GM_WORKER_ANSWERING:
        return "computes an answer to an audit";
    case GM_WORKER_ATTESTING:
    case GM_WORKER_PLEDGING:
    case GM_WORKER_UPLOADING:
    case GM_WORKER_REPORTING:
        return "sends its result";
    case GM_WORKER_RELEASING:
        return "gives its task back";
    case GM_WORKER_SUSPENDED:
        return "rests";
    case GM_WORKER_REOPENING:
        return "is lost, and opened again";
    case GM_WORKER_ENDED:
        return "has ended";
    case GM_WORKER_GREETING:
    case GM_WORKER_ASKING:
    case GM_WORKER_SETTLING:
    case GM_WORKER_WAITING:
    case GM_WORKER_RESTING:
        break;
    }
    return "waits for a task";
}

/* Numbers and words of the state are for scripts, `why` is for people. */
static const char *state_name(const struct gm_lend_order *order)
{
    return order->end                    ? "finishing"
           : order->word == GM_LEND_WORK ? (order->still ? "resting" : "working")
           : order->word == GM_LEND_LAST || order->word == GM_LEND_GONE ? "waiting"
                                                                        : "suspended";
}

static json_t *slots_view(const struct gm_owner *owner, bool still)
{
    struct gm_runner *runner = atomic_load(&owner->lending->runner);
    struct gm_runner_look look;
    json_t *slots = json_array();
    if (runner != NULL)
        gm_runner_look(runner, &look);
    for (uint32_t i = 0; runner != NULL && i < owner->slot_count; i++) {
        const bool runs =
            look.phases[i] == GM_WORKER_RUNNING || look.phases[i] == GM_WORKER_ANSWERING;
        (void)json_array_append_new(
            slots, json_pack("{s:I, s:s, s:s, s:I, s:I}", "slot", (json_int_t)owner->slot_first + i,
                             "device", owner->slots[i].name, "does",
                             runs && still ? "stands still" : phase_text(look.phases[i]),
                             "flops_per_s", (json_int_t)owner->slots[i].flops_per_s,
                             "segment_steps", (json_int_t)look.steps[i]));
    }
    return slots;
}

static json_t *view_make(struct gm_owner *owner)
{
    struct gm_lend_order order;
    char hex[GM_KEY_HEX_SIZE], credits[GM_TEXT_CREDITS_CHARS];
    const struct gm_earnings_sum sum = gm_earnings_sum(&owner->earnings);
    gm_keeper_order(owner->lending->keeper, &order);
    return json_pack(
        "{s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:s, s:o}", "worker",
        gm_key_public_hex(hex, owner->key), "state", state_name(&order), "why", order.why,
        "seconds", (json_int_t)((gm_clock_monotonic_ns() - owner->start_ns) / 1000000000),
        "accepted", (json_int_t)sum.accepted, "accepted_earlier", (json_int_t)sum.earlier,
        "operations", (json_int_t)sum.operations, "credits",
        gm_text_from_credits(credits, sum.nano), "slots", slots_view(owner, order.still));
}

/* False: the words are none of these. */
static bool obey(struct gm_owner *owner, const char *ask)
{
    static const char pause[] = "pause ";
    uint64_t for_ms;
    if (strcmp(ask, "top") == 0)
        return true;
    if (strcmp(ask, "resume") == 0)
        gm_lending_tell(owner->lending, GM_LEND_RESUME, 0);
    else if (strcmp(ask, "finish") == 0)
        gm_lending_tell(owner->lending, GM_LEND_FINISH, 0);
    else if (strncmp(ask, pause, sizeof pause - 1) == 0 &&
             gm_text_u64("pause", ask + sizeof pause - 1, 0, UINT64_MAX / 2, &for_ms, NULL) ==
                 GM_OK)
        gm_lending_tell(owner->lending, GM_LEND_PAUSE, for_ms);
    else
        return false;
    return true;
}

static void answer(void *ctx, const char *ask, struct gm_buf *out)
{
    struct gm_owner *owner = ctx;
    json_t *view = obey(owner, ask)
                       ? view_make(owner)
                       : json_pack("{s:s}", "error", "this worker does not know that command");
    char *text = view != NULL ? json_dumps(view, JSON_COMPACT | JSON_ENSURE_ASCII) : NULL;
    if (text != NULL)
        gm_buf_append(out, text, strlen(text));
    free(text); /* jansson took it */
    json_decref(view);
}

void gm_owner_view(struct gm_owner *owner, struct gm_buf *out)
{
    answer(owner, "top", out);
}

enum gm_status gm_owner_open(struct gm_owner *owner, const char *folder, struct gm_lending *lending,
                             const struct gm_key_public *key, struct gm_error *err)
{
    const char *runtime = getenv("RUNTIME_DIRECTORY");
    const bool service = runtime != NULL && strcmp(runtime, GM_OWNER_SERVICE_FOLDER) == 0;
    gm_earnings_init(&owner->earnings);
    owner->lending = lending;
    owner->key = key;
    owner->start_ns = gm_clock_monotonic_ns();
    return gm_control_open(service ? runtime : folder, service, answer, owner, &owner->control,
                           err);
}

void gm_owner_slots(struct gm_owner *owner, const struct gm_runner_slot *slots, uint32_t count,
                    uint32_t first)
{
    memcpy(owner->slots, slots, count * sizeof *slots);
    owner->slot_count = count;
    owner->slot_first = first;
}

void gm_owner_close(struct gm_owner *owner)
{
    gm_control_close(owner->control);
    owner->control = NULL;
}
