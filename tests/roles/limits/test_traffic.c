/* Tests a worker's caps on network traffic: their units, billing months, and when they stop the
   worker. */
#include <string.h>

#include "gm_test.h"
#include "roles/limits/traffic.h"

enum { DAY_S = 86400 };

static const uint64_t GB = 1000000000;
static const uint64_t NEW_YEAR_S = 1798761600; /* 2027-01-01, UTC */

Test(traffic, units_are_read_as_people_write_them)
{
    static const struct {
        const char *text;
        uint64_t bytes;
    } rates[] = {{"20Mbit", 2500000},
                 {"20 Mbit/s", 2500000},
                 {"20mbps", 2500000},
                 {"2MiB", 2097152},
                 {"2.5MB/s", 2500000},
                 {"256kbit", 32000},
                 {"0", 0}},
      sizes[] = {
          {"500GB", 500000000000}, {"1.2 TB", 1200000000000}, {"1GiB", 1073741824}, {"0", 0}};
    static const char *const wrong[] = {"",     "20",   "20M",    "20Mb", "1,5GB",
                                        "-1GB", "1e9B", "20MB x", "GB",   "9999999999TB"};
    uint64_t bytes;
    for (size_t i = 0; i < sizeof rates / sizeof *rates; i++) {
        cr_assert_eq(gm_traffic_rate_parse("", rates[i].text, &bytes, NULL), GM_OK, "%s",
                     rates[i].text);
        cr_assert_eq(bytes, rates[i].bytes, "%s", rates[i].text);
    }
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        cr_assert_eq(gm_traffic_size_parse("", sizes[i].text, &bytes, NULL), GM_OK);
        cr_assert_eq(bytes, sizes[i].bytes, "%s", sizes[i].text);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        cr_assert_eq(gm_traffic_rate_parse("", wrong[i], &bytes, NULL), GM_USAGE, "%s", wrong[i]);
        cr_assert_eq(gm_traffic_size_parse("", wrong[i], &bytes, NULL), GM_USAGE, "%s", wrong[i]);
    }
    cr_assert_eq(gm_traffic_rate_parse("", "100kbit", &bytes, NULL), GM_USAGE);
    cr_assert_eq(gm_traffic_size_parse("", "500Gbit", &bytes, NULL), GM_USAGE);
}

Test(traffic, a_month_ends_at_midnight_or_on_its_last_day)
{
    char day[GM_TRAFFIC_CHARS];
    cr_assert_eq(gm_traffic_reset_s(1, NEW_YEAR_S - 1), NEW_YEAR_S);
    cr_assert_str_eq(gm_traffic_day_text(day, gm_traffic_reset_s(1, NEW_YEAR_S)), "2027-02-01");
    const uint64_t short_s = gm_traffic_reset_s(31, NEW_YEAR_S + (uint64_t)30 * DAY_S);
    cr_assert_str_eq(gm_traffic_day_text(day, short_s), "2027-02-28");
    cr_assert_str_eq(gm_traffic_day_text(day, gm_traffic_reset_s(31, short_s)), "2027-03-31");
}

Test(traffic, a_spent_cap_holds_until_the_reset_whatever_the_clock_does)
{
    const struct gm_traffic_caps caps = {.month_bytes = 100 * GB, .reset_day = 15};
    const struct gm_traffic_demand demand = {.least_bytes = GB};
    struct gm_traffic_month month = {0};
    char why[GM_LIMITS_WHY_SIZE];
    gm_traffic_count(&month, 15, NEW_YEAR_S, 49 * GB, 49 * GB);
    cr_assert(!gm_traffic_forbids_lease(&caps, &month, &demand, why));
    /* The machine has booted without knowing the time. */
    gm_traffic_count(&month, 15, 1000, 0, GB);
    gm_traffic_count(&month, 15, NEW_YEAR_S + (uint64_t)14 * DAY_S - 1, 0, 0);
    cr_assert(gm_traffic_forbids_lease(&caps, &month, &demand, why));
    cr_assert_not_null(strstr(why, "100 GB; resumes on 2027-01-15"), "%s", why);
    gm_traffic_count(&month, 15, NEW_YEAR_S + (uint64_t)14 * DAY_S, 0, 0);
    cr_assert(!gm_traffic_forbids_lease(&caps, &month, &demand, why) && why[0] == '\0');
}

Test(traffic, a_worker_that_only_gets_large_tasks_asks_again_after_an_hour)
{
    const struct gm_traffic_caps caps = {.month_bytes = 10 * GB, .reset_day = 1};
    const struct gm_traffic_month month = {.counted_s = NEW_YEAR_S};
    struct gm_traffic_demand demand = {.declined_count = 2, .declined_bytes = 16 * GB};
    char why[GM_LIMITS_WHY_SIZE];
    cr_assert(!gm_traffic_forbids_lease(&caps, &month, &demand, why));
    demand.declined_count = 3;
    cr_assert(gm_traffic_forbids_lease(&caps, &month, &demand, why));
    cr_assert_not_null(strstr(why, "16.8 GB"), "%s", why);
    /* The cap must still apply if the count is refreshed before the next check. */
    demand.declined_count = gm_traffic_next_declined_count(&demand);
    cr_assert(gm_traffic_forbids_lease(&caps, &month, &demand, why));
    demand.declined_ms = 3600000;
    cr_assert(!gm_traffic_forbids_lease(&caps, &month, &demand, why));
    cr_assert_eq(gm_traffic_next_declined_count(&demand), 1);
}

Test(traffic, a_month_that_a_wrong_clock_began_ends_on_time_and_keeps_its_count)
{
    struct gm_traffic_month month = {0};
    gm_traffic_count(&month, 15, NEW_YEAR_S + (uint64_t)460 * DAY_S, GB, 0);
    gm_traffic_count(&month, 15, NEW_YEAR_S, 0, 0);
    cr_assert_eq(month.up_bytes, GB);
    gm_traffic_count(&month, 15, NEW_YEAR_S + (uint64_t)14 * DAY_S, 0, 0);
    cr_assert_eq(month.up_bytes, 0);
}
