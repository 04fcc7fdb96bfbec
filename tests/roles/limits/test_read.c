/* Tests how a worker detects user activity and battery power, using a fake root file system. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "roles/limits/server/keeper.h"
#include "roles/limits/server/read.h"

/* The current time is a multiple of 8 s, the granularity of a terminal's timestamps. */
enum { NOW_S = 1800000000 };

static void file_put(const struct gm_folder *root, const char *name, const void *data,
                     size_t size_bytes)
{
    char *path = gm_path_join(root->path, name);
    char *folder = gm_path_folder(path);
    cr_assert_eq(gm_dir_make(folder, 0700, NULL), GM_OK);
    cr_assert_eq(gm_file_write(path, 0600, (struct gm_bytes){data, size_bytes}, NULL), GM_OK);
    gm_mem_free(folder);
    gm_mem_free(path);
}

static void text_file_put(const struct gm_folder *root, const char *name, const char *text)
{
    file_put(root, name, text, strlen(text));
}

/* Creates a fake terminal whose last input was `ago_s` seconds ago, and whose last output was just
   now. */
static void terminal_put(const struct gm_folder *root, const char *name, int ago_s)
{
    const struct timespec times[2] = {{.tv_sec = NOW_S - ago_s}, {.tv_sec = NOW_S}};
    char *path = gm_path_join(root->path, name);
    text_file_put(root, name, "");
    cr_assert_eq(utimensat(AT_FDCWD, path, times, 0), 0);
    gm_mem_free(path);
}

static void idle_detector_put(const struct gm_folder *root, int64_t updated_ago_s,
                              int64_t active_ago_s)
{
    const int64_t times[2] = {NOW_S - updated_ago_s, NOW_S - active_ago_s};
    file_put(root, "dev/shm/idle_detect_shmem", times, sizeof times);
}

static enum gm_limits_answer idle_time_read(const struct gm_folder *root, uint64_t *quiet_ms)
{
    *quiet_ms = 0;
    return gm_idle_read(root->path, NULL, NOW_S, quiet_ms);
}

Test(limits_read, a_machine_without_terminals_says_nothing)
{
    struct gm_folder root = gm_folder_new();
    uint64_t quiet_ms;
    text_file_put(&root, "dev/pts/ptmx", "");
    text_file_put(&root, "dev/ttyS0", "");
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_UNKNOWN);
    gm_folder_free(&root);
}

/* Linux rounds a terminal's input time down to 8 s, so the input is assumed to be 7 s newer. */
Test(limits_read, the_newest_input_of_any_terminal_counts_and_output_does_not)
{
    struct gm_folder root = gm_folder_new();
    uint64_t quiet_ms;
    terminal_put(&root, "dev/tty1", 8000);
    terminal_put(&root, "dev/pts/0", 800);
    terminal_put(&root, "dev/pts/17", 4000);
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_YES);
    cr_assert_eq(quiet_ms, (800 - 7) * 1000);
    terminal_put(&root, "dev/pts/17", 0);
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_YES);
    cr_assert_eq(quiet_ms, 0);
    gm_folder_free(&root);
}

Test(limits_read, a_desktop_is_not_judged_by_its_terminals)
{
    struct gm_folder root = gm_folder_new();
    uint64_t quiet_ms;
    terminal_put(&root, "dev/pts/0", 8000);
    text_file_put(&root, "proc/net/unix", "Num RefCount\n0: 2 0 10000 1 1 99 @/tmp/dbus-1\n");
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_YES);
    text_file_put(&root, "proc/net/unix",
                  "Num RefCount\n0: 2 0 10000 1 1 99 /run/user/1000/wayland-0\n");
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_NO);
    text_file_put(&root, "proc/net/unix", "Num RefCount\n0: 2 0 10000 1 1 99 @/tmp/.X11-unix/X0\n");
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_NO);
    idle_detector_put(&root, 1, 600);
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_YES);
    cr_assert_eq(quiet_ms, 600000);
    idle_detector_put(&root, 11, 600);
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_NO,
                 "what is not renewed says nothing");
    file_put(&root, "dev/shm/idle_detect_shmem", "short", 5);
    cr_assert_eq(idle_time_read(&root, &quiet_ms), GM_LIMITS_NO);
    gm_folder_free(&root);
}

Test(limits_read, a_battery_that_empties_is_told_from_a_charged_one_and_from_a_mouse)
{
    struct gm_folder root = gm_folder_new();
    cr_assert_eq(gm_battery_read(root.path), GM_LIMITS_UNKNOWN);
    text_file_put(&root, "sys/class/power_supply/hidpp_0/type", "Battery\n");
    text_file_put(&root, "sys/class/power_supply/hidpp_0/scope", "Device\n");
    text_file_put(&root, "sys/class/power_supply/hidpp_0/status", "Discharging\n");
    cr_assert_eq(gm_battery_read(root.path), GM_LIMITS_NO);
    text_file_put(&root, "sys/class/power_supply/BAT0/type", "Battery\n");
    text_file_put(&root, "sys/class/power_supply/BAT0/status", "Discharging\n");
    cr_assert_eq(gm_battery_read(root.path), GM_LIMITS_YES);
    text_file_put(&root, "sys/class/power_supply/AC/type", "Mains\n");
    text_file_put(&root, "sys/class/power_supply/AC/online", "0\n");
    cr_assert_eq(gm_battery_read(root.path), GM_LIMITS_YES);
    text_file_put(&root, "sys/class/power_supply/AC/online", "1\n");
    cr_assert_eq(gm_battery_read(root.path), GM_LIMITS_NO);
    text_file_put(&root, "sys/class/power_supply/AC/online", "0\n");
    text_file_put(&root, "sys/class/power_supply/BAT0/status", "Not charging\n");
    cr_assert_eq(gm_battery_read(root.path), GM_LIMITS_NO);
    gm_folder_free(&root);
}

static void readings_skip(void *ctx, struct gm_limits_readings *readings)
{
    (void)ctx, (void)readings;
}

static void order_ignore(void *ctx, const struct gm_limits_order *order)
{
    (void)ctx, (void)order;
}

/* Expects the worker to wait for a reason that contains `why`, or to work if `why` is NULL. */
static void wait_reason_expect(const struct gm_folder *root, struct gm_limits limits,
                               const char *why)
{
    const struct gm_keeper_config config = {
        .limits = limits, .root = root->path, .look = readings_skip, .order = order_ignore};
    struct gm_keeper *keeper;
    struct gm_limits_order order;
    cr_assert_eq(gm_keeper_start(&config, &keeper, NULL), GM_OK);
    gm_keeper_order_get(keeper, &order);
    gm_keeper_stop(keeper);
    cr_assert_eq(order.word == GM_LIMITS_WORK, why == NULL, "%s", order.why);
    cr_assert(why == NULL || strstr(order.why, why) != NULL, "%s", order.why);
}

Test(limits_read, under_wsl_a_quiet_linux_does_not_mean_that_the_owner_is_away)
{
    const struct gm_limits idle_limit = {.idle_ms = 1000}, alone = {.gpu_alone = true};
    struct gm_folder root = gm_folder_new();
    terminal_put(&root, "dev/pts/0", NOW_S - 8);
    text_file_put(&root, "proc/sys/kernel/osrelease", "6.1.0-18-amd64\n");
    wait_reason_expect(&root, idle_limit, NULL);
    wait_reason_expect(&root, alone, NULL);
    text_file_put(&root, "proc/sys/kernel/osrelease", "5.15.167.4-microsoft-standard-WSL2\n");
    wait_reason_expect(&root, idle_limit,
                       "--idle cannot see Windows: use --schedule or gradmill pause instead");
    wait_reason_expect(&root, alone, "--gpu-alone cannot see Windows");
    wait_reason_expect(&root, (struct gm_limits){0}, NULL);
    text_file_put(&root, "proc/sys/kernel/osrelease", "6.6.0-custom\n");
    text_file_put(&root, "dev/dxg", "");
    wait_reason_expect(&root, idle_limit, "cannot see Windows");
    gm_folder_free(&root);
}

static struct gm_keeper *two_device_keeper_open(const struct gm_folder *root,
                                                struct gm_limits limits)
{
    const struct gm_device_info cpu = {.backend = "cpu"}, other = {.backend = "none"};
    const struct gm_keeper_config config = {
        .limits = limits, .root = root->path, .look = readings_skip, .order = order_ignore};
    struct gm_keeper *keeper;
    cr_assert_eq(gm_keeper_start(&config, &keeper, NULL), GM_OK);
    cr_assert_eq(gm_keeper_watch(keeper, &other, "other", NULL), GM_OK);
    cr_assert_eq(gm_keeper_watch(keeper, &cpu, "cpu", NULL), GM_OK);
    gm_keeper_event_apply(keeper, (struct gm_limits_event){.kind = GM_LIMITS_LOOK});
    return keeper;
}

/* Expects the device to be paused for a reason that contains `why`, or to work if `why` is NULL. */
static void device_pause_expect(struct gm_keeper *keeper, uint32_t device, const char *why)
{
    struct gm_limits_order own;
    gm_keeper_device_order_get(keeper, device, &own);
    cr_assert_eq(own.still, why != NULL, "%s", own.why);
    cr_assert(why == NULL || strstr(own.why, why) != NULL, "%s", own.why);
}

Test(limits_read, a_device_without_a_sensor_stops_alone_and_a_hot_one_cools)
{
    struct gm_folder root = gm_folder_new();
    struct gm_limits_order whole;
    text_file_put(&root, "sys/class/hwmon/hwmon0/name", "coretemp\n");
    for (int hot = 0; hot < 2; hot++) {
        text_file_put(&root, "sys/class/hwmon/hwmon0/temp1_input", hot ? "99000\n" : "50000\n");
        struct gm_keeper *keeper =
            two_device_keeper_open(&root, (struct gm_limits){.temperature_mc = 80000});
        device_pause_expect(keeper, 0, "cannot read the temperature");
        device_pause_expect(keeper, 1, hot ? "cooling down from 99" : NULL);
        gm_keeper_order_get(keeper, &whole);
        cr_assert(whole.word == GM_LIMITS_WORK && whole.still == hot, "%s", whole.why);
        gm_keeper_stop(keeper);
    }
    gm_folder_free(&root);
}

Test(limits_read, a_pause_stops_only_the_device_concerned)
{
    struct gm_folder root = gm_folder_new();
    struct gm_keeper *keeper = two_device_keeper_open(&root, (struct gm_limits){0});
    struct gm_limits_order whole;
    for (uint32_t i = 0; i < 2; i++) {
        gm_keeper_device_event_apply(keeper, i, (struct gm_limits_event){.kind = GM_LIMITS_PAUSE});
        device_pause_expect(keeper, 0, "paused");
        device_pause_expect(keeper, 1, i == 1 ? "paused" : NULL);
        gm_keeper_order_get(keeper, &whole);
        cr_assert_eq(whole.still, i == 1);
    }
    gm_keeper_event_apply(keeper, (struct gm_limits_event){.kind = GM_LIMITS_RESUME});
    gm_keeper_order_get(keeper, &whole);
    cr_assert(!whole.still);
    gm_keeper_stop(keeper);
    gm_folder_free(&root);
}
