/* What of a device's memory is free, from files of the test's own. */
#include "gm_folder.h"
#include "gm_test.h"
#include "training/hw/memory.h"

#define GIB (UINT64_C(1) << 30)

static void put(const struct gm_folder *folder, const char *name, const char *text)
{
    gm_folder_write(folder, name, text, strlen(text));
}

Test(memory, of_the_machine_is_what_can_be_had_without_swapping)
{
    struct gm_folder proc = gm_folder_new();
    const struct gm_device_info cpu = {.backend = "cpu", .id = "cpu", .memory_bytes = 16 * GIB};
    const struct gm_device_info again = {
        .backend = "opencl", .cpu_again = true, .memory_bytes = 16 * GIB};
    cr_assert_eq(gm_hw_memory_free(&cpu, proc.path, "/sys"), 16 * GIB, "nobody says");
    put(&proc, "meminfo", "MemTotal: 16777216 kB\nMemFree: 99 kB\nMemAvailable:  6291456 kB\n");
    cr_assert_eq(gm_hw_memory_free(&cpu, proc.path, "/sys"), 6 * GIB);
    cr_assert_eq(gm_hw_memory_free(&again, proc.path, "/sys"), 6 * GIB);
    gm_folder_free(&proc);
}

Test(memory, of_an_amd_gpu_is_what_its_driver_says)
{
    struct gm_folder sys = gm_folder_new();
    const struct gm_device_info gpu = {
        .backend = "opencl", .pci = "0000:0a:00.0", .memory_bytes = 16 * GIB};
    const char *folder = gm_folder_path(&sys, "bus/pci/devices/0000:0a:00.0");
    cr_assert_eq(gm_dir_make(folder, 0700, NULL), GM_OK);
    put(&sys, "bus/pci/devices/0000:0a:00.0/mem_info_vram_total", "17179869184\n");
    cr_assert_eq(gm_hw_memory_free(&gpu, "/proc", sys.path), 16 * GIB, "nobody says");
    put(&sys, "bus/pci/devices/0000:0a:00.0/mem_info_vram_used", "3221225472\n");
    cr_assert_eq(gm_hw_memory_free(&gpu, "/proc", sys.path), 13 * GIB);
    gm_folder_free(&sys);
}
