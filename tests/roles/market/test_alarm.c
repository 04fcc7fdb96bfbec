/* Tests the broker's anomaly alarms over a simulated night, both a quiet one and one with a fault
   halfway through. bench/detect prints statistics over more nights. */
#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim.h"

enum { NIGHT_MS = 2 * 3600000, HALF_MS = NIGHT_MS / 2, DAY_MS = 86400000 };

struct night {
    const char *what;
    /* The alarm that the fault should raise, or GM_ALARM_KINDS if there is no fault. */
    enum gm_alarm_kind kind;
    uint64_t slow_from_ms;
    uint32_t loss_ppm, clock_ppm;
};

struct found {
    /* `told` counts the nights with an alarm after the fault, and `wolf` the false alarms before
       it. */
    unsigned nights, told, wolf;
    uint64_t passed_ms;
};

static uint64_t nights_to_simulate(void)
{
    const char *said = getenv("GM_NIGHTS");
    return said == NULL ? 2 : strtoull(said, NULL, 10);
}

static uint64_t alarm_count(const struct gm_broker_alarms *all)
{
    uint64_t sum = 0;
    for (int kind = 0; kind < GM_ALARM_KINDS; kind++)
        sum += all->count[kind];
    return sum;
}

static void night_simulate(const struct night *night, const struct gm_lab *lab, uint64_t seed,
                           struct found *found)
{
    struct gm_sim_options options = gm_sim_calm((struct gm_lab *)lab, 1, seed);
    options.rebuild_every = 0;
    options.work_ms = 5000;
    options.slow_from_ms = night->slow_from_ms;
    options.loss_from_ms = HALF_MS;
    options.loss_ppm = night->loss_ppm;
    options.clock_ppm = night->clock_ppm;
    struct gm_sim *sim = gm_sim_new(&options);
    const struct gm_broker_alarms *all = &gm_sim_broker(sim)->alarms;
    (void)gm_sim_run(sim, HALF_MS);
    const uint64_t before = alarm_count(all);
    found->wolf +=
        (unsigned)(before - (night->kind < GM_ALARM_KINDS ? all->count[night->kind] : 0));
    found->passed_ms += gm_sim_now_ms(sim);
    if (night->kind < GM_ALARM_KINDS)
        (void)gm_sim_run(sim, NIGHT_MS);
    found->told += alarm_count(all) > before;
    found->nights++;
    gm_sim_free(sim);
}

static struct found nights_simulate(const struct night *night)
{
    const struct gm_lab_options job = {.name = "night",
                                       .seed = 3,
                                       .step_count = 2000,
                                       .shard_count = 4,
                                       .checkpoint_every = 100,
                                       .diverge_step = UINT32_MAX};
    struct found found = {.nights = 0};
    struct gm_lab lab;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= nights_to_simulate(); seed++)
        night_simulate(night, &lab, seed, &found);
    gm_lab_fini(&lab);
    (void)fprintf(stderr, "%-40s found in %u of %u nights; %.2f false alarms a day\n", night->what,
                  found.told, night->kind < GM_ALARM_KINDS ? found.nights : 0,
                  (double)found.wolf * DAY_MS / (double)found.passed_ms);
    return found;
}

Test(market_alarm, a_quiet_night_raises_none)
{
    const struct night night = {.what = "nothing", .kind = GM_ALARM_KINDS};
    cr_assert_eq(nights_simulate(&night).wolf, 0);
}

Test(market_alarm, what_goes_wrong_is_told)
{
    const struct night nights[] = {
        {"devices 8 times as slow", GM_ALARM_RATE, .slow_from_ms = HALF_MS},
        {"half of all messages lost", GM_ALARM_LINE, .loss_ppm = 500000},
        {"the broker's clock jumps", GM_ALARM_CLOCK, .clock_ppm = 2000},
    };
    for (size_t i = 0; i < sizeof nights / sizeof *nights; i++) {
        const struct found found = nights_simulate(&nights[i]);
        cr_assert_eq(found.told, found.nights, "%s: told in %u of %u nights", nights[i].what,
                     found.told, found.nights);
    }
}
