/* Drives the state machine that supervises an SSH host (its "life") through random failures, and
   checks four properties, the oracles:
   1. Within the allowed outage of a link, a failure of the supervision loses no step.
   2. No worker runs without a time limit, and a login removes expired data and says so.
   3. Each message claims only what is true of the simulated host.
   4. Once a host has worked, only a ban or a new host key makes it be given up at once.
   GM_LIFE_SEED=N replays one seed and prints its steps. */
#include <inttypes.h>
#include <stdio.h>

#include "features/pool/rules.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "life_model.h"

enum { STEPS_MAX = 100000, RECONNECT_MS = 2 * MINUTE_MS, CLOCK_TIMES = 200 };

struct run {
    struct world world;
    struct gm_life life;
    struct gm_life_event event;
    struct gm_life_orders orders;
    enum gm_life_order last_order;
    bool is_lasting, has_worked, was_refused, was_elsewhere, warns_of_timer;
    /* The time since which every attempt was refused or failed, or 0 if the last one succeeded. */
    uint64_t failing_ms;
};

static bool contains(const char *text, const char *part)
{
    return strstr(text, part) != NULL;
}

static const struct node *node_named_after(const struct world *world, const char *text,
                                           const char *words)
{
    return &world->nodes[strstr(text, words)[strlen(words) + strlen("node")] - 'a'];
}

/* ---- oracle 3: messages are true ---- */

static bool is_exit_message_accurate(struct run *run, const char *text)
{
    struct world *world = &run->world;
    const struct node *node = world->login;
    run->warns_of_timer = contains(text, "a later login removes them");
    if (contains(text, "could not be reached") != (node == NULL))
        return false;
    if (contains(text, "Its worker may still run"))
        return true;
    if (contains(text, "are deleted") && node->home->has_folder)
        return false;
    if (contains(text, "are kept") && !node->home->has_folder)
        return false;
    world->met[MET_STRAY] += contains(text, "may still run") && world_has_worker(world);
    return contains(text, "may still run") ? !node->has_worker : !world_has_worker(world);
}

/* Returns whether a message is true of the simulated host. An unknown message counts as false. */
static bool message_is_true(struct run *run, const char *text)
{
    const struct world *world = &run->world;
    const struct node *node = world->login;
    if (run->orders.order == GM_LIFE_QUIT && contains(text, "files"))
        return contains(text, "removed the files") || contains(text, "were killed") ||
               is_exit_message_accurate(run, text);
    if (contains(text, "while its worker runs on"))
        return node_named_after(world, text, "has reached ") == node &&
               node_named_after(world, text, "runs on ")->has_worker;
    if (contains(text, "no sign of life"))
        return node_named_after(world, text, "has reached ") == node &&
               node_named_after(world, text, "started on ") != node;
    if (contains(text, "its worker has ended"))
        return !node->has_worker;
    if (contains(text, "removed the files"))
        return world->removed_count > 0;
    if (contains(text, "were killed"))
        return node->was_killed;
    if (contains(text, "logind"))
        return world->logind_kills;
    if (contains(text, "it has restarted"))
        return node->boot > 0;
    if (contains(text, "the tunnel is back"))
        return world->has_tunnel;
    return (contains(text, "; trying again") || contains(text, "it is given up: ")) &&
           run->event.result.status != GM_OK && contains(text, run->event.result.text);
}

static void notes_check(struct run *run)
{
    bool tells_removal = false;
    for (size_t i = 0; i < run->orders.note_count; i++) {
        const char *text = run->orders.notes[i].text;
        world_expect(&run->world, message_is_true(run, text), FALSE_CLAIM, text);
        tells_removal |= contains(text, "removed the files");
    }
    world_expect(&run->world, tells_removal || run->world.removed_count == 0, NO_LIMIT,
                 "expired data are removed without a word");
}

/* ---- oracles 1 and 4: no lost steps, and no host given up early ---- */

static void run_progress_record(struct run *run)
{
    struct world *world = &run->world;
    const enum gm_status status = run->event.result.status;
    const bool has_watched = run->last_order == GM_LIFE_WATCH && run->event.saw_worker;
    const bool has_failed =
        status != GM_OK || run->orders.due_ms > world->now_ms || run->last_order == GM_LIFE_WATCH;
    run->has_worked |= world->has_arrived && run->life.is_checked;
    if (status == GM_PEER)
        run->failing_ms = 0;
    else if (has_failed && run->failing_ms == 0)
        run->failing_ms = world->now_ms;
    world->met[MET_REFUSAL_OUTLASTED] += has_watched && run->was_refused;
    world->met[MET_NODE_FOUND_AGAIN] +=
        run->was_elsewhere && run->event.greeting.task == GM_LIFE_TASK_RUNS;
    run->was_refused = status == GM_REFUSED || (run->was_refused && !has_watched);
    if (run->last_order == GM_LIFE_GREET)
        run->was_elsewhere = run->event.greeting.task == GM_LIFE_TASK_ELSEWHERE;
}

static void loss_check(struct run *run)
{
    struct world *world = &run->world;
    const bool is_overdue =
        run->failing_ms != 0 && world->now_ms >= run->failing_ms + GM_OUTAGE_ALLOWANCE_MS;
    world->met[world->is_banned ? MET_BAN : MET_GIVEN_UP]++;
    world_expect(world, world->is_banned || !run->is_lasting, GIVEN_UP_EARLY,
                 "a lasting pool gives a host up");
    world_expect(world, world->is_banned || world->has_new_key || !run->has_worked || is_overdue,
                 GIVEN_UP_EARLY, "a host that has worked is given up within the allowance");
}

/* Checks that a worker gets its tunnel back and is watched once no failure prevents it, since its
   time limit would otherwise run out. */
static void supervision_check(struct run *run)
{
    struct world *world = &run->world;
    const struct node *node = world->nodes;
    if (world->node_count > 1 || !node->has_worker || !run->has_worked || run->life.is_leaving ||
        world->now_ms < world->calm_ms + RECONNECT_MS)
        return;
    world_expect(world, world->now_ms < node->tunnel_ms + RECONNECT_MS, STEPS_LOST,
                 "a worker is left without its tunnel");
    world_expect(world, world->now_ms < node->home->seen_ms + RECONNECT_MS, STEPS_LOST,
                 "a worker is left unwatched");
}

/* ---- oracle 2: every worker has a time limit ---- */

static void cleanup_check(struct run *run)
{
    struct world *world = &run->world;
    const struct node *last = world->login;
    world->trouble_ticks = 0;
    world->crashing_until_ms = 0;
    world_time_advance(world, LIMIT_MS + 20 * MINUTE_MS);
    world_expect(world, !world_has_worker(world), NO_LIMIT, "a worker outlives its 12 hours");
    if (last != NULL && last->home->has_folder && world->is_serving)
        world_expect(world, run->warns_of_timer, NO_LIMIT, "data stay, and no message says so");
}

/* ---- simulating one seed ---- */

static void step_print(const struct run *run)
{
    printf("%7" PRIu64 " s: order %d: %s; next is %d\n", run->world.now_ms / 1000, run->last_order,
           run->event.result.status == GM_OK ? "done" : run->event.result.text, run->orders.order);
    for (size_t i = 0; i < run->orders.note_count; i++)
        printf("           %s\n", run->orders.notes[i].text);
}

static void life_simulate(struct run *run, uint64_t seed, enum plant plant, unsigned *met,
                          bool prints)
{
    const uint64_t times = plant == PLANT_FAST_CLOCK ? CLOCK_TIMES : 1;
    struct world *world = &run->world;
    *run = (struct run){.is_lasting = seed % 4 == 0};
    world_init_random(world, seed, plant, met);
    run->life = (struct gm_life){.has_broker = true, .has_base = seed % 3 == 0};
    for (unsigned steps = 0; run->orders.order != GM_LIFE_QUIT && world->broken == HOLDS; steps++) {
        const bool was_lost = run->life.is_lost;
        cr_assert_lt(steps, STEPS_MAX, "GM_LIFE_SEED=%" PRIu64 ": the life does not end", seed);
        run->last_order = run->orders.order;
        world_orders_execute(world, &run->orders, &run->event);
        run->event.is_lasting = run->is_lasting && plant != PLANT_NOT_LASTING;
        gm_life_step(&run->life, &run->event, world->now_ms * times, &run->orders);
        run->orders.due_ms /= times;
        world->is_leaving = run->life.is_leaving;
        if (prints)
            step_print(run);
        run_progress_record(run);
        notes_check(run);
        supervision_check(run);
        if (run->life.is_lost && !was_lost)
            loss_check(run);
        met[MET_LOST_BUT_DRAINED] +=
            was_lost && run->last_order == GM_LIFE_DRAIN && run->event.result.status == GM_OK;
    }
    cleanup_check(run);
}

Test(life, the_oracles_hold_through_every_trouble)
{
    static struct run run;
    const char *replay = getenv("GM_LIFE_SEED");
    const uint64_t first = replay != NULL ? strtoull(replay, NULL, 10) : 1;
    const unsigned count = replay != NULL ? 1 : gm_trials(300000, 10000, 5000);
    unsigned met[MET_COUNT] = {0};
    for (uint64_t seed = first; seed < first + count; seed++) {
        life_simulate(&run, seed, PLANT_NONE, met, replay != NULL);
        cr_assert_eq(run.world.broken, HOLDS, "GM_LIFE_SEED=%" PRIu64 " breaks oracle %d: %s", seed,
                     run.world.broken, run.world.why);
    }
    for (int i = 0; i < MET_COUNT && replay == NULL; i++)
        cr_assert_gt(met[i], count / 2000, "trouble %d was met only %u times", i, met[i]);
}

Test(life, each_oracle_notices_a_planted_fault)
{
    static const struct {
        enum plant plant;
        enum oracle oracle;
    } faults[] = {
        {PLANT_NO_DRAIN, STEPS_LOST},
        {PLANT_BLIND_TO_NODES, STEPS_LOST},
        {PLANT_GREETING_NEEDS_SPACE, STEPS_LOST},
        {PLANT_ONLY_JANITOR_LIMITS, NO_LIMIT},
        {PLANT_SILENT_REMOVAL, NO_LIMIT},
        {PLANT_FAILURE_IS_A_CUT, FALSE_CLAIM},
        {PLANT_ONE_NAME_FOR_ALL, FALSE_CLAIM},
        {PLANT_FAST_CLOCK, GIVEN_UP_EARLY},
        {PLANT_NOT_LASTING, GIVEN_UP_EARLY},
    };
    static struct run run;
    unsigned met[MET_COUNT] = {0};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        uint64_t seed = 0;
        do {
            cr_assert_lt(seed++, 5000, "the fault %d goes unnoticed", faults[i].plant);
            life_simulate(&run, seed, faults[i].plant, met, false);
        } while (run.world.broken != faults[i].oracle);
    }
}
