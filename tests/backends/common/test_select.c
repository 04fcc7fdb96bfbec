/* Which device a text means, among devices that this machine need not have. */
#include <string.h>

#include "backends/common/select.h"
#include "gm_test.h"

#define UUID_A "8f1f0c44-6ab8-1f0e-11aa-000000000001"
#define UUID_B "8f1f9d55-6ab8-1f0e-11aa-000000000002"

/* A processor, two GPUs through CUDA; through OpenCL the processor once more, the two GPUs in
   another order, and a third one. */
static struct gm_device_list machine(void)
{
    static const struct gm_device_info devices[] = {
        {.backend = "cpu", .id = "cpu"},
        {.backend = "cuda", .id = "GPU-" UUID_A, .pci = "0000:17:00.0"},
        {.backend = "cuda", .id = "GPU-" UUID_B, .pci = "0000:65:00.0"},
        {.backend = "opencl", .id = "opencl:0.0", .cpu_again = true},
        {.backend = "opencl", .id = "opencl:GPU-" UUID_B, .pci = "0000:65:00.0"},
        {.backend = "opencl", .id = "a-driver-without-uuid", .pci = "0000:17:00.0"},
        {.backend = "opencl", .id = "d00dfeed-0000", .pci = "0001:03:00.1"},
        {.backend = "opencl", .id = "d00dfeed-0000@1"}, /* a second driver */
    };
    struct gm_device_list list = {.count = sizeof devices / sizeof *devices};
    memcpy(list.devices, devices, sizeof devices);
    return list;
}

Test(select, a_device_has_many_names)
{
    static const struct {
        const char *text;
        uint32_t index;
    } cases[] = {
        {"cpu", 0},
        {"cuda", 1},
        {"cuda:0", 1},
        {"cuda:1", 2},
        {"opencl", 4}, /* not the processor once more */
        {"opencl:0", 3},
        {"opencl:1", 4},
        {"opencl:3", 6},
        {"opencl:GPU-" UUID_B, 4},
        {"opencl:0.0", 3},
        {"0.0", 3},
        {"GPU-" UUID_A, 1},
        {UUID_A, 1},
        {"gpu-8F1F0C44-6AB8-1F0E-11AA-000000000001", 1},
        {"GPU-8f1f0", 1},
        {"MIG-" UUID_A, 1},
        {"8f1f9", 2},
        {UUID_B, 2}, /* through CUDA, which stands first */
        {"0000:65:00.0", 2},
        {"65:00.0", 2},
        {"00000000:65:00.0", 2}, /* as nvidia-smi writes it */
        {"1:3:0.1", 6},
        {"a-driver-without-uuid", 5},
        {"d00dFEED", 6},
        {"d00dfeed-0000@1", 7},
        {"opencl:4", 7},
    };
    struct gm_device_list list = machine();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct gm_device_info *found = NULL;
        struct gm_error err = {0};
        cr_assert_eq(gm_device_select(&list, cases[i].text, &found, &err), GM_OK, "%s: %s",
                     cases[i].text, err.text);
        cr_assert_eq(found, &list.devices[cases[i].index], "%s", cases[i].text);
    }
}

Test(select, what_means_none_or_several_is_answered_with_what_there_is)
{
    static const struct {
        const char *text;
        enum gm_status status;
    } cases[] = {
        {"8f1f", GM_USAGE},       {"GPU-8f1f", GM_USAGE},    {"8f1", GM_NOT_FOUND},
        {"", GM_NOT_FOUND},       {"GPU-", GM_NOT_FOUND},    {"cuda:2", GM_NOT_FOUND},
        {"cuda:", GM_NOT_FOUND},  {"cuda:-1", GM_NOT_FOUND}, {"cuda:x", GM_NOT_FOUND},
        {"vulkan", GM_NOT_FOUND}, {"cu", GM_NOT_FOUND},      {"66:00.0", GM_NOT_FOUND},
        {"65:00", GM_NOT_FOUND},  {":", GM_NOT_FOUND},       {"0:0:65:00.0", GM_NOT_FOUND},
    };
    struct gm_device_list list = machine();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct gm_device_info *found = NULL;
        struct gm_error err = {0};
        cr_assert_eq(gm_device_select(&list, cases[i].text, &found, &err), cases[i].status, "%s",
                     cases[i].text);
        cr_assert_not_null(strstr(err.text, "cuda:1 (GPU-" UUID_B ", 0000:65:00.0)"), "%s",
                           err.text);
    }
    struct gm_device_list none = {0};
    const struct gm_device_info *found = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_device_select(&none, "cpu", &found, &err), GM_NOT_FOUND);
    cr_assert_str_eq(err.text, "there is no device \"cpu\", expected one of: none");
}

Test(select, all_takes_every_piece_of_hardware_once)
{
    struct gm_device_list list = machine();
    const struct gm_device_info *all[GM_DEVICES_MAX];
    static const uint32_t expected[] = {0, 1, 2, 6};
    cr_assert_eq(gm_device_select_all(&list, all), 4);
    for (int i = 0; i < 4; i++)
        cr_assert_eq(all[i], &list.devices[expected[i]]);
    cr_assert(gm_device_same(&list.devices[0], &list.devices[3]));
    cr_assert(!gm_device_same(&list.devices[1], &list.devices[2]));
}

/* Where a backend alone is looked at, the processor is as good a device as another. */
Test(select, all_of_a_backend_takes_the_processor_too)
{
    struct gm_device_list list = {.count = 2};
    struct gm_device_list whole = machine();
    const struct gm_device_info *all[GM_DEVICES_MAX];
    memcpy(list.devices, &whole.devices[3], 2 * sizeof *list.devices);
    cr_assert_eq(gm_device_select_all(&list, all), 2);
    cr_assert(all[0]->cpu_again);
}

Test(select, every_label_selects_its_device)
{
    struct gm_device_list list = machine();
    for (uint32_t i = 0; i < list.count; i++) {
        char label[GM_DEVICE_LABEL_CHARS];
        const struct gm_device_info *found = NULL;
        gm_device_label(label, &list, &list.devices[i]);
        cr_assert_eq(gm_device_select(&list, label, &found, NULL), GM_OK);
        cr_assert_eq(found, &list.devices[i], "%s", label);
    }
}

/* Others know a device by its mark, so one that is faster or slower must have another. */
Test(select, a_device_is_marked_by_what_makes_it_as_fast_as_it_is)
{
    struct gm_device_list list = machine();
    uint8_t marks[16][GM_DEVICE_MARK_BYTES];
    for (uint32_t i = 0; i < 2 * list.count; i++) {
        struct gm_device_info info = list.devices[i / 2];
        info.thread_count = 4 + i % 2;
        gm_device_mark(&info, marks[i]);
        for (uint32_t k = 0; k < i; k++)
            cr_assert(memcmp(marks[i], marks[k], sizeof marks[i]) != 0);
    }
    struct gm_device_info again = list.devices[0];
    again.thread_count = 4;
    again.memory_bytes = 1; /* as much as there was last time, or not */
    gm_device_mark(&again, marks[1]);
    cr_assert_arr_eq(marks[0], marks[1], sizeof marks[0]);
}
