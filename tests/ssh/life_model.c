#include "life_model.h"

#include <stdio.h>

#include "features/pool/rules.h"
#include "foundations/base/draw.h"

enum { TICK_MS = 2000 };

static uint64_t random_below(struct world *world, uint64_t count)
{
    return gm_draw_next(&world->random) % count;
}

static bool one_in(struct world *world, uint64_t count)
{
    return random_below(world, count) == 0;
}

/* Returns a random end time for a failure. Most are short, some exceed the allowed outage, and a
   few exceed the host's limit of 12 hours. */
static uint64_t failure_end_draw(struct world *world)
{
    const uint64_t longest_ms = one_in(world, 100) ? 2 * LIMIT_MS
                                : one_in(world, 4) ? 40 * MINUTE_MS
                                                   : 2 * MINUTE_MS;
    return world->now_ms + random_below(world, longest_ms);
}

void world_expect(struct world *world, bool holds, enum oracle oracle, const char *why)
{
    if (holds || world->broken != HOLDS)
        return;
    world->broken = oracle;
    (void)snprintf(world->why, sizeof world->why, "%s", why);
}

bool world_has_worker(const struct world *world)
{
    bool has = false;
    for (uint32_t i = 0; i < world->node_count; i++)
        has |= world->nodes[i].has_worker;
    return has;
}

/* ---- the host ---- */

static void worker_begin(struct world *world, struct node *node)
{
    node->has_worker = true;
    node->is_earlier = node->was_killed = false;
    node->tunnel_ms = node->heard_ms = world->now_ms;
    node->home->recorded = node->home->origin = node;
    node->home->recorded_boot = node->boot;
}

/* Ends the node's worker. The script that runs it notices, and removes the task's record. */
static void worker_end(struct node *node)
{
    if (node->has_worker && node->home->recorded == node)
        node->home->recorded = NULL;
    node->has_worker = false;
}

static void folder_remove(struct world *world, struct home *home)
{
    for (struct node *node = world->nodes; node < world->nodes + world->node_count; node++) {
        if (node->home == home)
            node->has_worker = node->has_janitor = false;
    }
    home->has_folder = false;
    home->recorded = home->origin = NULL;
}

static void logout(struct world *world)
{
    struct node *node = world->login;
    if (node != NULL && world->logind_kills) {
        node->was_killed |= node->has_worker;
        node->has_worker = node->has_janitor = false;
    }
    world->login = NULL;
    world->has_tunnel = false;
}

static void reboot(struct world *world, struct node *node)
{
    node->boot++;
    node->has_worker = node->has_janitor = node->was_killed = false;
    node->home->expired_count += one_in(world, 2);
    if (world->node_count == 1 && one_in(world, 2)) {
        folder_remove(world, node->home);
        node->home->has_program = false;
    }
    if (world->login == node)
        logout(world);
    if (one_in(world, 2)) /* The rebooted host does not have the user's SSH key yet. */
        world->refused_until_ms = failure_end_draw(world);
    world->has_new_key |= one_in(world, 12);
}

static void random_failure_inject(struct world *world)
{
    struct node *node = &world->nodes[random_below(world, world->node_count)];
    const uint64_t kind = random_below(world, 40);
    if (kind < 10)
        world->cut_until_ms = failure_end_draw(world);
    else if (kind < 16)
        world->refused_until_ms = failure_end_draw(world);
    else if (kind < 22)
        world->full_until_ms = failure_end_draw(world);
    else if (kind < 26)
        reboot(world, node);
    else if (kind < 28)
        world->crashing_until_ms = failure_end_draw(world);
    else if (kind < 30)
        node->has_janitor = false;
    else if (kind == 30)
        world->is_banned |= world->has_arrived && one_in(world, 3);
    else
        logout(world);
}

static void node_tick(struct world *world, struct node *node)
{
    const bool is_guarded =
        node->has_janitor || (node->has_worker && world->plant != PLANT_ONLY_JANITOR_LIMITS);
    if (is_guarded && world->now_ms > node->home->seen_ms + LIMIT_MS)
        folder_remove(world, node->home);
    if (world->now_ms < world->crashing_until_ms && node->has_worker) {
        world->met[MET_CRASH]++;
        worker_end(node);
    }
    if (node->has_worker && world->login == node && world->has_tunnel) {
        node->tunnel_ms = world->now_ms;
        world->has_arrived |= world->is_serving;
    }
}

void world_time_advance(struct world *world, uint64_t span_ms)
{
    for (const uint64_t until_ms = world->now_ms + span_ms; world->now_ms < until_ms;) {
        const bool was_linked = world->login != NULL;
        world->now_ms += world->trouble_ticks > 0 ? TICK_MS : 10 * MINUTE_MS;
        if (world->trouble_ticks > 0 && one_in(world, world->trouble_ticks))
            random_failure_inject(world);
        if (world->now_ms < world->cut_until_ms)
            logout(world);
        if (world->now_ms < world->cut_until_ms || world->now_ms < world->refused_until_ms ||
            world->has_new_key || (world->login == NULL && was_linked))
            world->calm_ms = world->now_ms;
        for (uint32_t i = 0; i < world->node_count; i++)
            node_tick(world, &world->nodes[i]);
    }
}

void world_init_random(struct world *world, uint64_t seed, enum plant plant, unsigned *met)
{
    *world = (struct world){.random = seed, .now_ms = 1, .plant = plant};
    world->met = met;
    const bool shares = !one_in(world, 4);
    world->node_count = one_in(world, 3) ? 2 + (uint32_t)random_below(world, NODES_MAX - 1) : 1;
    for (uint32_t i = 0; i < world->node_count; i++) {
        (void)snprintf(world->nodes[i].name, sizeof world->nodes[i].name, "node%c", 'a' + (int)i);
        world->nodes[i].home = &world->homes[shares ? 0 : i];
    }
    world->trouble_ticks = 10U << random_below(world, 6);
    world->logind_kills = one_in(world, 8);
    world->removal_fails = one_in(world, 8);
    world->end_ms = random_below(world, one_in(world, 10) ? MINUTE_MS : 180 * MINUTE_MS);
    world->end = (enum gm_hosts_end)random_below(world, 3);
    world->login = world->nodes;
    world->homes[0].expired_count = one_in(world, 5);
    if (one_in(world, 5)) {
        struct node *node = &world->nodes[shares ? random_below(world, world->node_count) : 0];
        worker_begin(world, node);
        node->is_earlier = node->has_janitor = node->home->has_folder = true;
    }
}

/* ---- carrying out the state machine's orders ---- */

static bool is_full(const struct world *world)
{
    return world->now_ms < world->full_until_ms;
}

static enum gm_status space_check(struct world *world, struct gm_error *err)
{
    world->met[MET_FULL_DISK] += is_full(world);
    return is_full(world) ? gm_error_set(err, GM_NO_SPACE, "<full>") : GM_OK;
}

static enum gm_status ban_or_stop_check(const struct world *world, struct gm_error *err)
{
    if (world->is_banned)
        return gm_error_set(err, GM_UNTRUSTED, "<banned>");
    return !world->is_leaving && world->now_ms >= world->end_ms
               ? gm_error_set(err, GM_CANCELLED, "<stopped>")
               : GM_OK;
}

static enum gm_status link_check(struct world *world, struct gm_error *err)
{
    world->met[MET_CUT] += world->login == NULL;
    return world->login == NULL ? gm_error_set(err, GM_PEER, "<cut>") : GM_OK;
}

static enum gm_status login(struct world *world, struct gm_error *err)
{
    if (world->now_ms < world->cut_until_ms)
        return gm_error_set(err, GM_PEER, "<cut>");
    world->met[MET_NEW_HOST_KEY] += world->has_new_key;
    if (world->has_new_key)
        return gm_error_set(err, GM_UNTRUSTED, "<new key>");
    world->met[MET_REFUSAL] += world->now_ms < world->refused_until_ms;
    if (world->now_ms < world->refused_until_ms)
        return gm_error_set(err, GM_REFUSED, "<refused>");
    /* A cluster's host name usually resolves to the same login node for a long time. */
    const uint64_t era = world->now_ms / (25 * MINUTE_MS);
    world->login = &world->nodes[(era + (world->trouble_ticks > 40 ? random_below(world, 3) : 0)) %
                                 world->node_count];
    /* A node that accepts a login is not hung, so by now it has ended a worker whose record is
       gone. */
    world->login->has_worker &= world->login->home->recorded == world->login;
    return GM_OK;
}

static struct node *other_node_with_worker(const struct node *node)
{
    struct node *other = node->home->recorded;
    return other != NULL && other != node && other->has_worker ? other : NULL;
}

static enum gm_life_task task_state(const struct world *world, const struct node *node)
{
    const struct home *home = node->home;
    if (node->has_worker)
        return GM_LIFE_TASK_RUNS;
    if (other_node_with_worker(node) != NULL && world->plant != PLANT_BLIND_TO_NODES)
        return GM_LIFE_TASK_ELSEWHERE;
    if (home->recorded != NULL && (home->recorded != node || home->recorded_boot != node->boot))
        return GM_LIFE_TASK_SILENT;
    return home->recorded != NULL && !node->has_janitor ? GM_LIFE_TASK_KILLED : GM_LIFE_TASK_NONE;
}

static enum gm_status greet_order_do(struct world *world, struct gm_life_greeting *out,
                                     struct gm_error *err)
{
    struct node *node = world->login;
    struct home *home = node->home;
    const bool has_one_name = world->plant == PLANT_ONE_NAME_FOR_ALL;
    if (!home->has_folder || world->plant == PLANT_GREETING_NEEDS_SPACE)
        GM_TRY(space_check(world, err));
    (void)snprintf(out->node, sizeof out->node, "%s", has_one_name ? "nodea" : node->name);
    (void)snprintf(out->boot, sizeof out->boot, "%s-%u", node->name, node->boot);
    if (home->origin != NULL)
        (void)snprintf(out->origin, sizeof out->origin, "%s",
                       has_one_name ? "nodea" : home->origin->name);
    out->task = task_state(world, node);
    out->logind_kills = world->logind_kills;
    world->removed_count = home->expired_count;
    out->removed_count = world->plant == PLANT_SILENT_REMOVAL ? 0 : home->expired_count;
    home->expired_count = 0;
    home->has_folder = node->has_janitor = true;
    home->seen_ms = world->now_ms;
    world->met[MET_FULL_DISK_OUTLIVED] += node->has_worker && is_full(world);
    world->met[MET_OTHER_NODE] += out->task == GM_LIFE_TASK_ELSEWHERE;
    world->met[MET_LOGIND] += out->task == GM_LIFE_TASK_KILLED;
    world->met[MET_REBOOT] += out->task == GM_LIFE_TASK_SILENT && home->recorded == node;
    world->met[MET_EXPIRED] += world->removed_count;
    return GM_OK;
}

/* Kills a worker, and checks that losing its steps is acceptable: nobody wants them, or the broker
   has stopped waiting for them. */
static void worker_kill(struct world *world, struct node *node, const char *why)
{
    const bool is_unwanted =
        world->is_banned || (world->now_ms >= world->end_ms && world->end == GM_HOSTS_DONE);
    const bool is_overdue = world->now_ms >= node->heard_ms + GM_OUTAGE_ALLOWANCE_MS;
    const bool is_crashed = node->is_earlier && node != world->login;
    world_expect(world, !node->has_worker || is_unwanted || is_overdue || is_crashed, STEPS_LOST,
                 why);
    worker_end(node);
}

static void evict_order_do(struct world *world, struct gm_life_event *event)
{
    struct node *other = other_node_with_worker(world->login);
    /* The other node hangs, and does not notice the eviction in time. */
    if (other != NULL && one_in(world, 4)) {
        other->home->recorded = NULL;
        return;
    }
    event->has_evicted = other != NULL;
    world->met[MET_EVICTION] += other != NULL;
    if (other != NULL)
        worker_kill(world, other, "a worker on another node is ended within the allowance");
}

static enum gm_status start_order_do(struct world *world, bool is_worker,
                                     struct gm_life_event *event)
{
    struct node *node = world->login;
    if (!node->home->has_program || !node->home->has_folder || node->has_worker)
        return gm_error_set(&event->result, GM_UNAVAILABLE, "<cannot start>");
    evict_order_do(world, event);
    node->home->recorded = NULL;
    GM_TRY(space_check(world, &event->result));
    world_expect(world, node->home->expired_count == 0 || world->node_count > 1, NO_LIMIT,
                 "a login has left expired data");
    node->home->origin = node;
    if (is_worker)
        worker_begin(world, node);
    return GM_OK;
}

static enum gm_status watch_order_do(struct world *world, bool stops, struct gm_life_event *event)
{
    const uint64_t drained_ms = world->now_ms + random_below(world, 3 * MINUTE_MS);
    for (struct node *node = world->login; node->has_worker;) {
        event->saw_worker = true;
        node->is_earlier = false;
        node->home->seen_ms = node->heard_ms = world->now_ms;
        if (stops && world->now_ms >= drained_ms) {
            world_expect(world, world->has_tunnel, STEPS_LOST, "a drain has no tunnel");
            world->met[MET_DRAIN]++;
            worker_end(node);
            break;
        }
        world_time_advance(world, TICK_MS);
        GM_TRY(ban_or_stop_check(world, &event->result));
        GM_TRY(link_check(world, &event->result));
    }
    return GM_OK;
}

static enum gm_status clean_order_do(struct world *world, struct gm_life_event *event)
{
    struct node *node = world->login;
    if (!node->home->has_folder)
        return gm_error_set(&event->result, GM_UNAVAILABLE, "<no script>");
    worker_kill(world, node, "a worker is killed without a drain");
    evict_order_do(world, event);
    event->is_idle = true;
    node->has_janitor = false;
    world->met[MET_FAILED_REMOVAL] += world->removal_fails;
    if (world->removal_fails)
        return gm_error_set(&event->result, GM_UNAVAILABLE, "<busy>");
    folder_remove(world, node->home);
    return GM_OK;
}

static enum gm_status remote_command_simulate(struct world *world, enum gm_life_order order,
                                              struct gm_life_event *event)
{
    switch (order) {
    case GM_LIFE_TUNNEL:
        world->has_tunnel = true;
        return GM_OK;
    case GM_LIFE_GREET:
        return greet_order_do(world, &event->greeting, &event->result);
    case GM_LIFE_CHECK:
    case GM_LIFE_EQUIP:
        if (order == GM_LIFE_CHECK || !world->login->home->has_program)
            GM_TRY(space_check(world, &event->result));
        world->login->home->has_program = true;
        return GM_OK;
    case GM_LIFE_PULL:
    case GM_LIFE_START:
        return start_order_do(world, order == GM_LIFE_START, event);
    case GM_LIFE_DRAIN:
        return world->plant == PLANT_NO_DRAIN ? GM_OK : watch_order_do(world, true, event);
    case GM_LIFE_WATCH:
        return watch_order_do(world, false, event);
    default:
        return clean_order_do(world, event);
    }
}

static enum gm_status order_simulate(struct world *world, const struct gm_life_orders *orders,
                                     struct gm_life_event *event)
{
    struct gm_error *err = &event->result;
    if (orders->order == GM_LIFE_NONE)
        return GM_OK;
    if (orders->order == GM_LIFE_LOGIN)
        logout(world);
    for (; world->now_ms < orders->due_ms; world_time_advance(world, TICK_MS))
        GM_TRY(ban_or_stop_check(world, err));
    world_time_advance(world, TICK_MS);
    if (!world->is_leaving)
        GM_TRY(ban_or_stop_check(world, err));
    if (orders->order == GM_LIFE_LOGIN)
        return login(world, err);
    world->is_serving |= orders->order == GM_LIFE_AWAIT;
    if (orders->order == GM_LIFE_AWAIT)
        return GM_OK;
    GM_TRY(link_check(world, err));
    GM_TRY(remote_command_simulate(world, orders->order, event));
    if (orders->order == GM_LIFE_WATCH || orders->order == GM_LIFE_DRAIN || !one_in(world, 50))
        return GM_OK;
    logout(world); /* The command has taken effect, but its reply is lost. */
    world->removed_count = 0;
    *event = (struct gm_life_event){.is_idle = false};
    return link_check(world, err);
}

void world_orders_execute(struct world *world, const struct gm_life_orders *orders,
                          struct gm_life_event *out)
{
    *out = (struct gm_life_event){.is_idle = false};
    world->removed_count = 0;
    const enum gm_status status = order_simulate(world, orders, out);
    out->result.status = status;
    out->is_linked =
        world->login != NULL && !(world->plant == PLANT_FAILURE_IS_A_CUT && status != GM_OK);
    out->is_serving = world->is_serving;
    out->has_arrived = world->has_arrived;
    out->is_banned = world->is_banned;
    out->is_ending = world->now_ms >= world->end_ms;
    out->end = world->end;
}
