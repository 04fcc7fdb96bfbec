/* Tests --yield, --yield-to, --gpu-alone and a GPU's free memory under Windows' driver model, WDDM.
   The GPU is a device that the test registers, its counters come from fake_pdh.c, and its programs
   are real processes. */
#include <stdio.h>
#include <string.h>

#include <windows.h>

#include <devguid.h>
#include <objbase.h>
#include <setupapi.h>

#include "foundations/base/text.h"
#include "gm_test.h"
#include "roles/limits/server/rivals.h"
#include "training/hw/memory.h"

#define MIB (UINT64_C(1) << 20)

static const struct gm_device_info card = {
    .backend = "opencl", .id = "GPU-a", .pci = "0000:2b:03.1", .memory_bytes = 12288 * MIB};
static const char OURS[] = "luid_0x00000001_0x0000C3A1", OTHER[] = "luid_0x00000000_0x0000C3A1";

static struct gm_sensors *sensors;
static struct gm_sensors_reading reading;
static struct gm_rival_watch watch;
static char name[GM_LIMITS_NAME_SIZE], counts[16384], desktop[8192];
static uint64_t now_ms = 1000;

/* The headers of MinGW lack this. */
WINSETUPAPI BOOL WINAPI SetupDiSetDevicePropertyW(HDEVINFO, SP_DEVINFO_DATA *, const DEVPROPKEY *,
                                                  DEVPROPTYPE, const BYTE *, DWORD, DWORD);

static void property_set(HDEVINFO set, SP_DEVINFO_DATA *device, const wchar_t *guid, DWORD number,
                         uint64_t value, DWORD size_bytes)
{
    DEVPROPKEY key = {.pid = number};
    cr_assert_eq(IIDFromString(guid, &key.fmtid), S_OK);
    cr_assert(SetupDiSetDevicePropertyW(set, device, &key,
                                        size_bytes == 8 ? DEVPROP_TYPE_UINT64 : DEVPROP_TYPE_UINT32,
                                        (const BYTE *)&value, size_bytes, 0));
}

static void card_register(void)
{
    static const wchar_t id[] = L"PCI\\VEN_1002&DEV_73DF\\1",
                         standard[] = L"{a45c254e-df1c-4efd-8020-67d146a850e0}";
    SP_DEVINFO_DATA device = {.cbSize = sizeof device};
    const HDEVINFO set = SetupDiCreateDeviceInfoList(&GUID_DEVCLASS_DISPLAY, NULL);
    if (SetupDiCreateDeviceInfoW(set, id, &GUID_DEVCLASS_DISPLAY, L"card", NULL, 0, &device))
        cr_assert(SetupDiRegisterDeviceInfo(set, &device, 0, NULL, NULL, NULL));
    else
        cr_assert(SetupDiOpenDeviceInfoW(set, id, NULL, 0, &device));
    property_set(set, &device, standard, 23, 0x2b, 4);
    property_set(set, &device, standard, 30, 0x30001, 4);
    property_set(set, &device, L"{60b193cb-5276-4d0f-96fc-f173abad3ec6}", 2, 0x10000C3A1, 8);
    SetupDiDestroyDeviceInfoList(set);
}

/* Starts a copy of cmd.exe under this file name, suspended until it is killed at the test's end,
   and returns its process id. */
static unsigned program_start(const char *file)
{
    static HANDLE job;
    char source[MAX_PATH], path[MAX_PATH];
    STARTUPINFOA startup = {.cb = sizeof startup};
    PROCESS_INFORMATION process;
    JOBOBJECT_EXTENDED_LIMIT_INFORMATION limits = {.BasicLimitInformation.LimitFlags =
                                                       JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE};
    job = job != NULL ? job : CreateJobObjectW(NULL, NULL);
    cr_assert(
        SetInformationJobObject(job, JobObjectExtendedLimitInformation, &limits, sizeof limits));
    cr_assert(GetEnvironmentVariableA("ComSpec", source, MAX_PATH) && GetTempPathA(MAX_PATH, path));
    gm_text_append(path, sizeof path, "%s", file);
    CopyFileA(source, path, TRUE);
    cr_assert(CreateProcessA(path, NULL, NULL, NULL, FALSE, CREATE_SUSPENDED | DETACHED_PROCESS,
                             NULL, NULL, &startup, &process));
    cr_assert(AssignProcessToJobObject(job, process.hProcess));
    return process.dwProcessId;
}

static void process_gpu_usage_add(unsigned pid, const char *luid, unsigned mib, const char *engine,
                                  int percent)
{
    gm_text_append(counts, sizeof counts,
                   " m:pid_%u_%s_phys_0=%llu l:pid_%u_%s_phys_0_eng_0_engtype_%s=%d", pid, luid,
                   (unsigned long long)(mib * MIB), pid, luid, engine, percent);
    cr_assert(SetEnvironmentVariableA("GM_FAKE_PDH", counts));
}

static void gpu_usage_reset(void)
{
    memcpy(counts, desktop, sizeof desktop);
    cr_assert(SetEnvironmentVariableA("GM_FAKE_PDH", counts));
}

/* Sets up a desktop with thirty small programs and a compositor, and a worker that fills the
   GPU. */
static void desktop_setup(void)
{
    card_register();
    for (unsigned i = 0; i < 30; i++)
        process_gpu_usage_add(100000 + 4 * i, OURS, 120, "3D", i % 3);
    process_gpu_usage_add(program_start("dwm.exe"), OURS, 3200, "3D", 20);
    process_gpu_usage_add(GetCurrentProcessId(), OURS, 4000, "Cuda", 99);
    memcpy(desktop, counts, sizeof desktop);
    cr_assert_eq(gm_sensors_open(&card, "/sys", &sensors, NULL), GM_OK);
    cr_assert_str_eq(gm_sensors_source(sensors), "WDDM");
}

static enum gm_limits_answer rival_poll_for(int seconds)
{
    enum gm_limits_answer answer = GM_LIMITS_UNKNOWN;
    for (; seconds > 0; seconds--, now_ms += 1000) {
        gm_sensors_read(sensors, now_ms * 1000000, &reading);
        answer = gm_rival_find_on_gpu(&watch, &reading, now_ms, name);
    }
    return answer;
}

Test(wddm, a_desktop_a_video_and_another_cards_game_leave_the_card_to_the_worker)
{
    desktop_setup();
    process_gpu_usage_add(program_start("Player.exe"), OURS, 300, "VideoDecode", 80);
    process_gpu_usage_add(program_start("Game.exe"), OTHER, 6000, "3D", 95);
    for (int i = 0; i < 30; i++) {
        cr_assert_eq(rival_poll_for(1), GM_LIMITS_NO, "after %d s, for \"%s\"", i, name);
        cr_assert(reading.has_others && reading.others == 0);
    }
    cr_assert_eq(reading.memory_used_bytes, (3600 + 3200 + 4000 + 300) * MIB);
    cr_assert_eq(gm_hw_memory_free(&card, "/proc", "/sys"),
                 12288 * MIB - reading.memory_used_bytes);
}

Test(wddm, memory_that_two_programs_share_counts_once)
{
    desktop_setup();
    gm_text_append(counts, sizeof counts, " w:%s_phys_0=%llu w:%s_phys_0=1", OURS,
                   (unsigned long long)(8000 * MIB), OTHER);
    cr_assert(SetEnvironmentVariableA("GM_FAKE_PDH", counts));
    cr_assert_eq(rival_poll_for(8), GM_LIMITS_NO);
    cr_assert_eq(reading.memory_used_bytes, 8000 * MIB);
    cr_assert_eq(gm_hw_memory_free(&card, "/proc", "/sys"), 4288 * MIB);
}

Test(wddm, a_game_gets_the_card_by_its_load_or_while_paused_by_its_memory)
{
    desktop_setup();
    const unsigned game = program_start("Spi\u00e9l.exe");
    cr_assert_eq(rival_poll_for(5), GM_LIMITS_NO);
    process_gpu_usage_add(game, OURS, 100, "3D", 40);
    cr_assert_eq(rival_poll_for(4), GM_LIMITS_YES);
    cr_assert_str_eq(name, "Spi\u00e9l.exe");
    cr_assert_eq(reading.others, 1);
    gpu_usage_reset();
    process_gpu_usage_add(game, OURS, 2000, "3D", 0);
    cr_assert_eq(rival_poll_for(40), GM_LIMITS_YES);
    gpu_usage_reset();
    cr_assert_eq(rival_poll_for(31), GM_LIMITS_NO);
    cr_assert_eq(gm_rival_find_by_name("", "blender,spi\u00e9l", name), GM_LIMITS_YES);
    cr_assert_eq(gm_rival_find_by_name("", "blender,spi", name), GM_LIMITS_NO);
}

Test(wddm, nothing_is_guessed_without_counters)
{
    struct gm_device_info elsewhere = card;
    desktop_setup();
    cr_assert(SetEnvironmentVariableA("GM_FAKE_PDH", NULL));
    cr_assert_eq(rival_poll_for(8), GM_LIMITS_UNKNOWN);
    cr_assert(!reading.has_others);
    gpu_usage_reset();
    cr_assert_eq(rival_poll_for(1), GM_LIMITS_NO);
    gm_sensors_close(sensors);
    elsewhere.pci[11] = '0';
    cr_assert_eq(gm_sensors_open(&elsewhere, "/sys", &sensors, NULL), GM_OK);
    cr_assert_eq(rival_poll_for(1), GM_LIMITS_UNKNOWN);
}
