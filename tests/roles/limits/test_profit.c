/* Tests the break-even price, at which a device's pay covers its electricity, and the metering of
   its energy. */
#include <math.h>
#include <string.h>

#include "features/lending/energy.h"
#include "features/lending/profit.h"
#include "foundations/base/os/clock.h"
#include "gm_test.h"
#include "training/job/cost.h"

static const uint64_t NOW = 1800000000, TFLOPS = 1000000000000, CENT = 10000000;

/* Returns a machine with `count` GPUs of 20 TFLOPS and electricity at 30 cents per kWh. Its
   broker's price is one cent, with a fee of a tenth. */
static struct gm_profit profit_make(uint32_t count)
{
    struct gm_profit profit = {
        .kwh_nano = 30 * CENT, .has_price = true, .price = CENT, .fee_ppm = 100000, .count = count};
    for (uint32_t i = 0; i < count; i++)
        profit.devices[i].flops_per_s = 20 * TFLOPS;
    return profit;
}

static void compute_time_add(struct gm_profit *profit, uint32_t device, int seconds, double watts,
                             bool lent)
{
    for (int i = 0; i < seconds; i++) {
        gm_profit_time_add(profit, device, 1, lent);
        gm_profit_mean_add(&profit->devices[device].draw, watts, 1, GM_PROFIT_DRAW_LASTS_S, NOW);
    }
}

static void paid_rate_add(struct gm_profit *profit, double seconds, double tflops, uint64_t unix_s)
{
    gm_profit_mean_add(&profit->rate, tflops * 1e12 * seconds, seconds, GM_PROFIT_RATE_LASTS_S,
                       unix_s);
}

/* Checks that an hour at the estimated minimum price earns exactly its electricity cost, by the
   broker's own pay formula. */
static void break_even_check(const struct gm_profit *profit, uint32_t device, uint64_t unix_s,
                             double watts, double tflops)
{
    uint64_t rest = 0;
    const uint64_t price = gm_profit_estimate(profit, device, unix_s).price_min;
    const double earned = 0.9 * (double)gm_cost_nano((uint64_t)(tflops * 3600e12), price, &rest);
    const double cost = watts / 1000 * 30 * (double)CENT;
    cr_assert(earned >= cost - 1 && earned < cost * 1.0001, "%f for %f", earned, cost);
}

Test(profit, a_device_that_has_never_computed_declines_only_unpaid_work)
{
    struct gm_profit profit = profit_make(1);
    cr_assert_eq(gm_profit_estimate(&profit, 0, NOW).price_min, 1);
    compute_time_add(&profit, 0, GM_PROFIT_DRAW_NEEDS_S - 1, 300, false);
    cr_assert_eq(gm_profit_estimate(&profit, 0, NOW).price_min, 1);
}

Test(profit, the_benchmark_counts_until_the_paid_rate_is_known)
{
    struct gm_profit profit = profit_make(1);
    compute_time_add(&profit, 0, 600, 300, false);
    break_even_check(&profit, 0, NOW, 300, 20);
    paid_rate_add(&profit, 10, 0.1, NOW);
    break_even_check(&profit, 0, NOW, 300, 20);
    paid_rate_add(&profit, 590, 6, NOW);
    break_even_check(&profit, 0, NOW, 300, (1 + 590 * 6) / 600.0);
}

Test(profit, a_declining_device_holds_its_price_until_its_measurements_expire)
{
    struct gm_profit profit = profit_make(1);
    compute_time_add(&profit, 0, 600, 300, false);
    paid_rate_add(&profit, 600, 5, NOW);
    cr_assert_gt(gm_profit_estimate(&profit, 0, NOW).price_min, profit.price);
    break_even_check(&profit, 0, NOW + GM_PROFIT_RATE_LASTS_S, 300, 5);
    const uint64_t later = NOW + GM_PROFIT_RATE_LASTS_S + 1;
    break_even_check(&profit, 0, later, 300, 20);
    paid_rate_add(&profit, 60, 12, later);
    break_even_check(&profit, 0, later, 300, 12);
    cr_assert_eq(gm_profit_estimate(&profit, 0, NOW + GM_PROFIT_DRAW_LASTS_S + 1).price_min, 1);
    cr_assert_eq(gm_profit_estimate(&profit, 0, NOW - GM_PROFIT_DRAW_LASTS_S - 1).price_min, 1);
}

Test(profit, a_lower_power_limit_is_learned)
{
    struct gm_profit profit = profit_make(1);
    compute_time_add(&profit, 0, 100000, 300, false);
    compute_time_add(&profit, 0, 5 * 3600, 200, false);
    cr_assert_lt(fabs(gm_profit_estimate(&profit, 0, NOW).watts - 200), 1);
}

Test(profit, tensor_cores_count_only_for_the_device_that_has_them)
{
    struct gm_profit profit = profit_make(2);
    profit.devices[0].native_flops_per_s = 80 * TFLOPS;
    profit.devices[1].flops_per_s = TFLOPS;
    compute_time_add(&profit, 0, 600, 300, false);
    compute_time_add(&profit, 1, 600, 100, false);
    break_even_check(&profit, 0, NOW, 300, 80);
    paid_rate_add(&profit, 600, 41, NOW);
    paid_rate_add(&profit, 600, 1, NOW);
    break_even_check(&profit, 0, NOW, 300, 40);
    break_even_check(&profit, 1, NOW, 100, 1);
}

Test(profit, unequal_devices_and_a_group_share_the_paid_rate)
{
    struct gm_profit unequal = profit_make(2), group = profit_make(2);
    unequal.devices[1].flops_per_s = 2 * TFLOPS;
    compute_time_add(&unequal, 0, 900, 300, false);
    compute_time_add(&unequal, 1, 300, 100, false);
    paid_rate_add(&unequal, 900, 10, NOW);
    paid_rate_add(&unequal, 300, 1, NOW);
    break_even_check(&unequal, 0, NOW, 300, 10);
    break_even_check(&unequal, 1, NOW, 100, 1);
    compute_time_add(&group, 0, 600, 300, false);
    compute_time_add(&group, 1, 600, 300, true);
    paid_rate_add(&group, 600, 16, NOW);
    break_even_check(&group, 0, NOW, 300, 8);
    break_even_check(&group, 1, NOW, 300, 8);
}

Test(profit, watts_stand_in_only_for_a_missing_sensor)
{
    struct gm_profit profit = profit_make(2);
    profit.watts = 150;
    profit.devices[1].blind = true;
    compute_time_add(&profit, 0, 600, 300, false);
    break_even_check(&profit, 0, NOW, 300, 20);
    break_even_check(&profit, 1, NOW, 150, 20);
}

Test(profit, a_broker_without_a_price_and_free_power_decline_nothing)
{
    struct gm_profit profit = profit_make(1);
    compute_time_add(&profit, 0, 600, 300, false);
    profit.price = 0;
    cr_assert_eq(gm_profit_estimate(&profit, 0, NOW).price_min, 0);
    profit.has_price = false;
    break_even_check(&profit, 0, NOW, 300, 20);
    profit.kwh_nano = 0;
    cr_assert_eq(gm_profit_estimate(&profit, 0, NOW).price_min, 0);
}

Test(profit, work_that_is_never_paid_is_declined_at_any_price)
{
    struct gm_profit unpaid = profit_make(1);
    compute_time_add(&unpaid, 0, 600, 300, false);
    struct gm_profit taken = unpaid;
    paid_rate_add(&unpaid, 600, 0, NOW);
    taken.fee_ppm = 1000000;
    cr_assert_gt(gm_profit_estimate(&unpaid, 0, NOW).price_min, 1000000000 * CENT);
    cr_assert_gt(gm_profit_estimate(&taken, 0, NOW).price_min, 1000000000 * CENT);
}

/* ---- metering energy from sensor readings ---- */

static struct gm_energy *energy_open(const json_t *stored)
{
    static const struct gm_option table[] = {GM_ENERGY_OPTIONS, {NULL, NULL, NULL, NULL}};
    static const struct gm_verb_text verb = {.name = "worker", .options = table};
    const struct gm_log log = {.level = GM_LOG_WARN};
    struct gm_args args;
    struct gm_energy *energy;
    struct gm_error err;
    cr_assert_eq(gm_args_from_list(&verb, (const char *[]){"power-price=0.3", NULL}, &args, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_energy_open(&args, ".", &log, &energy, &err), GM_OK);
    gm_energy_restore(energy, stored);
    gm_energy_device_add(energy, "card", &(struct gm_runner_slot){.flops_per_s = 20 * TFLOPS});
    return energy;
}

static double joules_of(struct gm_energy *energy, json_t *stored)
{
    gm_energy_store(energy, stored);
    return json_real_value(json_object_get(stored, "joules"));
}

static uint64_t energy_tick(struct gm_energy *energy, const struct gm_runner_look *look,
                            uint64_t watts)
{
    gm_clock_wait_ms(2);
    return gm_energy_tick(
        energy, 0, &(struct gm_sensors_reading){.has_power = true, .power_mw = watts * 1000}, look);
}

Test(energy, neither_idling_nor_a_game_nor_a_restart_changes_the_price)
{
    static struct gm_runner_look look = {.phases = {GM_WORKER_RUNNING},
                                         .activities = {GM_ACTIVITY_COMPUTING}};
    json_t *stored =
        json_pack("{s:i, s:{s:{s:{s:f, s:f, s:I}}}}", "since", 1, "devices", "card", "draw",
                  "amount", 1500.0, "seconds", 5.0, "time", (json_int_t)gm_clock_unix_s());
    struct gm_energy *energy = energy_open(stored);
    while (joules_of(energy, stored) <= 0)
        (void)energy_tick(energy, &look, 300);
    const double joules = joules_of(energy, stored);
    cr_assert_lt(
        fabs(json_real_value(json_object_get(stored, "cost_nano")) / joules - 0.3e9 / 3.6e6), 1e-6);
    look.activities[0] = GM_ACTIVITY_PAUSED;
    const uint64_t price = energy_tick(energy, &look, 450);
    cr_assert(price >= 4500000 && price <= 4500001, "9 cents an hour for 20 TFLOPS");
    look.activities[0] = GM_ACTIVITY_IDLE;
    look.phases[0] = GM_WORKER_ASKING;
    for (int i = 0; i < 5; i++)
        cr_assert_eq(energy_tick(energy, &look, 15), price);
    cr_assert(joules_of(energy, stored) <= joules);
    gm_energy_close(energy);
    energy = energy_open(stored);
    cr_assert_eq(energy_tick(energy, &look, 15), price);
    cr_assert(joules_of(energy, stored) >= joules);
    gm_energy_close(energy);
    json_decref(stored);
}
