/* Tests how --yield and --yield-to detect other programs that need the GPU, from the fake NVML or
   fake fdinfo files to the decision. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>

#include "made_machine.h"
#include "roles/limits/server/rivals.h"

static struct machine m;
static struct gm_rival_watch watch;
static char name[GM_LIMITS_NAME_SIZE];

static const char *proc_path(int pid, const char *file)
{
    static char path[64];
    snprintf(path, sizeof path, "proc/%d/%s", pid, file);
    return path;
}

/* Adds a process to the fake /proc. As in the kernel, `comm` is cut to 15 bytes. */
static void process_add(int pid, const char *comm, const char *program, const char *argument)
{
    file_printf(&m, proc_path(pid, "comm"), "%.15s\n", comm);
    file_printf(&m, proc_path(pid, "cmdline"), "%s%c%s%c", program, 0, argument, 0);
}

static void machine_setup(const char *driver)
{
    m = machine_new(driver);
    watch = (struct gm_rival_watch){0};
    cr_assert_eq(setenv("GM_FAKE_NVML", gm_folder_path(&m.root, "nvml"), 1), 0);
    process_add(10, "gnome-shell", "/usr/bin/gnome-shell", "");
    process_add(11, "Discord", "/opt/discord/Discord --type=gpu-process --lang=en", "");
    process_add(12, "GameThread", "Z:\\games\\Black Myth\\b1-Win64-Shipping.exe", "-dx12");
    process_add(13, "gradmill", "/usr/bin/gradmill", "worker");
    process_add(14, "gradmill", "/usr/bin/gradmill", "train");
}

static enum gm_limits_answer rival_poll(void)
{
    sensors_tick(&m);
    return gm_rival_find_on_gpu(&watch, &m.reading, m.now_ms, name);
}

static enum gm_limits_answer rival_poll_for(int seconds)
{
    while (--seconds > 0)
        rival_poll();
    return rival_poll();
}

static void steady_answer_expect(enum gm_limits_answer answer)
{
    for (int i = 0; i < 40; i++)
        cr_assert_eq(rival_poll(), answer, "after %d s, with \"%s\"", i, name);
}

/* ---- NVIDIA ---- */

#define DESKTOP "graphics 10 1800 20\ngraphics 11 1700 30\n"

Test(rivals, on_nvidia_a_game_counts_but_neither_the_desktop_nor_a_worker)
{
    static const char *const cases[][2] = {
        {"graphics 12 800 50", "b1-Win64-Shipping.exe"},
        {"graphics 12 -1 50", "b1-Win64-Shipping.exe"},
        {"graphics 12 6000 0\nfail samples 3", "b1-Win64-Shipping.exe"},
        {"compute 14 500 50", "gradmill"},
        {"graphics 999 6000 0", ""},
    };
    machine_setup("nvidia");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        file_printf(&m, "nvml/0", DESKTOP "self 0 9000 100\ncompute 13 4000 60\n");
        cr_assert_eq(rival_poll_for(30), GM_LIMITS_NO);
        steady_answer_expect(GM_LIMITS_NO);
        file_printf(&m, "nvml/0", DESKTOP "self 0 9000 50\n%s\n", cases[i][0]);
        cr_assert_eq(rival_poll_for(3), GM_LIMITS_YES, "%s", cases[i][0]);
        cr_assert_str_eq(name, cases[i][1]);
    }
    machine_free(&m);
}

Test(rivals, a_closed_device_does_not_hide_the_only_other_program)
{
    machine_setup("nvidia");
    file_printf(&m, "nvml/0", "%s", "");
    cr_assert(sensors_tick(&m)->has_others && m.reading.others == 0);
    file_printf(&m, "nvml/0", "self 0 0 0\ncompute 14 5000 90\n");
    cr_assert_eq(sensors_tick(&m)->others, 1);
    steady_answer_expect(GM_LIMITS_YES);
    machine_free(&m);
}

Test(rivals, a_program_that_also_draws_counts_as_computing_only_under_load)
{
    machine_setup("nvidia");
    file_printf(&m, "nvml/0", "compute 12 40 2\ngraphics 12 40 2\n");
    cr_assert(sensors_tick(&m)->has_others && m.reading.others == 0);
    file_printf(&m, "nvml/0", "compute 12 40 2\ngraphics 12 40 2\ncompute 14 500 0\n");
    cr_assert_eq(sensors_tick(&m)->others, 1);
    file_printf(&m, "nvml/0", "compute 12 900 60\ngraphics 12 900 60\n");
    cr_assert_eq(sensors_tick(&m)->others, 1);
    cr_assert_eq(rival_poll_for(4), GM_LIMITS_YES);
    machine_free(&m);
}

Test(rivals, in_a_container_the_worker_learns_which_of_the_hosts_ids_is_its_own)
{
    machine_setup("nvidia");
    /* NVML reports the host's process ids. Its process 10 is not the container's process 10, and at
       first resembles the worker more than the real worker does. */
    file_printf(&m, "nvml/0", "self 70001 4000 50\ncompute 10 9000 50\n");
    cr_assert_eq(rival_poll_for(3), GM_LIMITS_YES);
    gm_sensors_closed_set(m.sensors, true);
    file_printf(&m, "nvml/0", "self 0 0 0\ncompute 10 9000 100\n");
    steady_answer_expect(GM_LIMITS_YES);
    cr_assert_str_eq(name, "");
    file_printf(&m, "nvml/0", "self 0 0 0\ncompute 10 2000 0\n");
    cr_assert_eq(rival_poll_for(30), GM_LIMITS_NO);
    gm_sensors_closed_set(m.sensors, false);
    file_printf(&m, "nvml/0", "self 70001 500 100\ncompute 10 2000 0\n");
    steady_answer_expect(GM_LIMITS_NO);
    file_printf(&m, "nvml/0", "self 70001 9000 100\ncompute 10 2000 0\n");
    steady_answer_expect(GM_LIMITS_NO);
    machine_free(&m);
}

Test(rivals, without_lists_of_processes_the_whole_card_counts_only_while_it_is_closed)
{
    machine_setup("nvidia");
    file_printf(&m, "nvml/0", "fail processes 3\nself 0 9000 100\n");
    steady_answer_expect(GM_LIMITS_NO);
    gm_sensors_closed_set(m.sensors, true);
    file_printf(&m, "nvml/0", "fail processes 3\nself 0 0 0\ngraphics 12 6000 0\n");
    cr_assert_eq(rival_poll_for(3), GM_LIMITS_YES);
    machine_free(&m);
}

Test(rivals, an_nvidia_card_is_unknown_only_while_its_driver_is_absent_or_has_lost_it)
{
    machine_setup("nvidia");
    steady_answer_expect(GM_LIMITS_UNKNOWN);
    file_printf(&m, "nvml/0", "temperature 71\n");
    cr_assert_eq(rival_poll_for(5), GM_LIMITS_NO);
    cr_assert(m.reading.has_temperature && m.reading.temperature_mc == 71000);
    file_printf(&m, "nvml/0", "fail all 15\n");
    steady_answer_expect(GM_LIMITS_UNKNOWN);
    cr_assert(!m.reading.has_temperature && !m.reading.has_power && !m.reading.has_others);
    file_printf(&m, "nvml/0", "fail temperature 999\n");
    cr_assert_eq(rival_poll(), GM_LIMITS_NO);
    cr_assert(!m.reading.has_temperature && m.reading.has_power);
    /* The fake NVML aborts if it reads this, since any call would wake the suspended GPU. */
    file_printf(&m, "nvml/0", "woken\n");
    file_printf(&m, CARD "power/runtime_status", "suspended\n");
    steady_answer_expect(GM_LIMITS_NO);
    cr_assert(m.reading.has_temperature && m.reading.has_power && m.reading.has_others);
    machine_free(&m);
}

/* ---- AMD and Intel ---- */

static void amd_card_write(int percent, long long used_mib)
{
    file_printf(&m, CARD "gpu_busy_percent", "%d\n", percent);
    file_printf(&m, CARD "mem_info_vram_used", "%lld\n", used_mib << 20);
    file_printf(&m, CARD "mem_info_vram_total", "%lld\n", 24ll << 30);
}

/* Writes the fdinfo of a process that keeps a GPU engine busy for `percent` of all the time up to
   the next poll. */
static void amd_fdinfo_write(int pid, int mib, const char *engine, int percent)
{
    symlink_put(&m, proc_path(pid, "fd/5"), "/dev/dri/renderD128");
    file_printf(
        &m, proc_path(pid, "fdinfo/5"),
        "pos:\t0\ndrm-driver:\tamdgpu\ndrm-client-id:\t%d\ndrm-pdev:\t0000:6a:00.0\n"
        "drm-memory-vram:\t%d KiB\ndrm-memory-gtt:\t9000000 KiB\ndrm-resident-vram:\t%d MiB\n"
        "drm-engine-%s:\t%llu ns\n",
        pid, mib << 10, mib, engine, (unsigned long long)(m.now_ms + 1000) * 10000 * percent);
}

Test(rivals, on_amd_a_client_counts_once_and_only_for_its_own_card_and_not_for_video)
{
    machine_setup("amdgpu");
    amd_card_write(100, 11000);
    process_add(15, "mpv", "mpv", "film.mkv");
    symlink_put(&m, proc_path(14, "fd/5"), "/dev/dri/renderD129");
    file_printf(&m, proc_path(14, "fdinfo/5"),
                "drm-client-id:\t1\ndrm-memory-vram:\t9000000 KiB\n");
    symlink_put(&m, proc_path(15, "fd/6"), "/dev/dri/renderD128");
    symlink_put(&m, proc_path(15, "fdinfo/6"), "5");
    for (int s = 0; s < 44; s++) {
        /* fdinfo shows no engine time for ROCm's compute queues. */
        amd_fdinfo_write(getpid(), 9000, "compute", 0);
        amd_fdinfo_write(15, 1000, "dec", 60);
        if (s >= 40)
            amd_fdinfo_write(12, 300, "gfx", 40);
        cr_assert_eq(rival_poll(), s < 43 ? GM_LIMITS_NO : GM_LIMITS_YES, "after %d s", s);
    }
    cr_assert_str_eq(name, "b1-Win64-Shipping.exe");
    path_prepare(&m, proc_path(12, "fd/5"));
    cr_assert_eq(rival_poll_for(30), GM_LIMITS_NO);
    machine_free(&m);
}

Test(rivals, an_old_process_that_opens_the_card_is_found_in_its_turn)
{
    const struct timespec long_ago[2] = {{.tv_sec = 1000}, {.tv_sec = 1000}};
    machine_setup("amdgpu");
    amd_card_write(0, 0);
    cr_assert_eq(rival_poll(), GM_LIMITS_NO);
    amd_fdinfo_write(14, 2000, "compute", 0);
    cr_assert_eq(utimensat(AT_FDCWD, gm_folder_path(&m.root, "proc/14"), long_ago, 0), 0);
    cr_assert_eq(rival_poll_for(10), GM_LIMITS_YES);
    machine_free(&m);
}

Test(rivals, a_service_that_sees_no_other_process_takes_its_own_use_from_the_whole_cards)
{
    /* Each pair is the GPU's load and MiB in use: one game adds load, and a paused one only
       memory. */
    static const int games[][2] = {{100, 10500}, {40, 15000}};
    for (int game = 0; game < 2; game++) {
        machine_setup("amdgpu");
        for (int s = 0; s < 43; s++) {
            amd_card_write(s < 40 ? 55 : games[game][0], s < 40 ? 10500 : games[game][1]);
            amd_fdinfo_write(getpid(), 9000, "compute", 40);
            cr_assert_eq(rival_poll(), s < 42 ? GM_LIMITS_NO : GM_LIMITS_YES, "after %d s", s);
        }
        machine_free(&m);
    }
}

Test(rivals, a_kernel_without_fdinfo_does_not_make_the_worker_yield_to_itself)
{
    machine_setup("amdgpu");
    amd_card_write(100, 20000);
    steady_answer_expect(GM_LIMITS_NO);
    gm_sensors_closed_set(m.sensors, true);
    amd_card_write(100, 500);
    cr_assert_eq(rival_poll_for(3), GM_LIMITS_YES);
    machine_free(&m);
}

Test(rivals, xe_counts_a_clients_load_in_cycles)
{
    machine_setup("xe");
    symlink_put(&m, proc_path(12, "fd/5"), "/dev/dri/renderD128");
    for (int s = 0, cycles = 0; s < 43; s++) {
        cycles += s < 40 ? 1920000 : 9600000;
        file_printf(&m, proc_path(12, "fdinfo/5"),
                    "drm-driver:\txe\ndrm-client-id:\t4\ndrm-total-vram0:\t300 MiB\n"
                    "drm-resident-vram0:\t300 MiB\ndrm-cycles-rcs:\t%d\ndrm-total-cycles-rcs:\t%d\n"
                    "drm-cycles-ccs:\t0\ndrm-total-cycles-ccs:\t%d\ndrm-engine-capacity-ccs:\t4\n",
                    cycles, s * 19200000, s * 19200000);
        cr_assert_eq(rival_poll(), s < 42 ? GM_LIMITS_NO : GM_LIMITS_YES, "after %d s", s);
    }
    machine_free(&m);
}

/* ---- --yield-to ---- */

Test(rivals, programs_are_found_by_the_names_that_owners_know)
{
    static const char *const running[] = {
        "discord",       "b1-win64-shipping",       "B1-Win64-Shipping.EXE", "Cyberpunk2077.exe",
        "cyberpunk2077", "render-all-the-shots.py", "a-name-that-is-hidden", "Rocket League"};
    static const char *const absent[] = {"gnome",   "Black Myth", "render-all-the-rest.py",
                                         "blender", "dead",       "myself"};
    char list[128];
    machine_setup(NULL);
    process_add(20, "Cyberpunk2077.exe", "S:\\bin\\x64\\Cyberpunk2077.exe", "");
    process_add(21, "render-all-the-shots.py", "/usr/bin/python3", "./render-all-the-shots.py");
    process_add(22, "a-name-that-is-hidden", "retitled", "");
    process_add(23, "Rocket League.exe", "C:\\Rocket League.exe", "");
    process_add(24, "man", "man", "blender");
    process_add(25, "dead", "", "");
    file_printf(&m, proc_path(25, "cmdline"), "%s", "");
    process_add(getpid(), "myself", "myself", "");
    for (size_t i = 0; i < sizeof running / sizeof *running; i++) {
        snprintf(list, sizeof list, "other, %s ,last", running[i]);
        cr_assert_eq(gm_rival_names_check(list, NULL), GM_OK);
        cr_assert_eq(gm_rival_find_by_name(m.root.path, list, name), GM_LIMITS_YES, "%s", list);
        cr_assert_str_eq(name, running[i]);
    }
    for (size_t i = 0; i < sizeof absent / sizeof *absent; i++)
        cr_assert_eq(gm_rival_find_by_name(m.root.path, absent[i], name), GM_LIMITS_NO, "%s",
                     absent[i]);
    cr_assert_eq(gm_rival_find_by_name(gm_folder_path(&m.root, "sys"), "a", name),
                 GM_LIMITS_UNKNOWN);
    machine_free(&m);
}

Test(rivals, a_real_program_counts_until_it_is_a_zombie)
{
    char program[64], byte;
    int started[2];
    siginfo_t info;
    snprintf(program, sizeof program, "%d-game-with-a-long-name", (int)getpid());
    machine_setup(NULL);
    symlink_put(&m, program, "/bin/sh");
    cr_assert_eq(gm_rival_find_by_name("", program, name), GM_LIMITS_NO);
    cr_assert_eq(pipe(started), 0);
    const char *path = gm_folder_path(&m.root, program);
    const pid_t child = fork();
    if (child == 0) {
        dup2(started[1], 1);
        execl(path, path, "-c", "echo; kill -STOP $$; exit", (char *)NULL);
        _exit(1);
    }
    close(started[1]);
    cr_assert_eq(read(started[0], &byte, 1), 1);
    const enum gm_limits_answer alive = gm_rival_find_by_name("", program, name);
    cr_assert_eq(kill(child, SIGKILL), 0);
    cr_assert_eq(alive, GM_LIMITS_YES);
    cr_assert_eq(waitid(P_PID, (id_t)child, &info, WEXITED | WNOWAIT), 0);
    cr_assert_eq(gm_rival_find_by_name("", program, name), GM_LIMITS_NO);
    cr_assert_eq(waitpid(child, NULL, 0), child);
    close(started[0]);
    machine_free(&m);
}

Test(rivals, a_list_with_an_empty_name_a_path_or_an_endless_name_is_refused)
{
    static const char *const lists[] = {
        "",
        "a,,b",
        "a,",
        " ",
        "/usr/bin/blender",
        "C:\\Game.exe",
        "0123456789012345678901234567890123456789012345678901234567890123"};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        cr_assert_eq(gm_rival_names_check(lists[i], NULL), GM_USAGE, "%s", lists[i]);
}

Test(rivals, a_programs_name_cannot_command_a_terminal)
{
    machine_setup("nvidia");
    process_add(30, "a\033[2Jb", "game", "");
    file_printf(&m, "nvml/0", "graphics 30 6000 90\n");
    cr_assert_eq(rival_poll(), GM_LIMITS_YES);
    cr_assert_str_eq(name, "a?[2Jb");
    machine_free(&m);
}
