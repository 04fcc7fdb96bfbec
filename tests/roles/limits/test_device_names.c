/* Tests the names by which an owner can pause one of a worker's devices. */
#include "features/lending/device_names.h"
#include "gm_test.h"

/* This worker uses the machine's second and third GPU, and its CPU. */
static const struct gm_device_list list = {
    .count = 3,
    .devices = {{.backend = "cuda", .id = "GPU-8f1f00aa", .pci = "0000:65:00.0"},
                {.backend = "cuda", .id = "GPU-8f1f77bb", .pci = "0000:b3:00.0"},
                {.backend = "cpu", .id = "cpu"}}};
static const char labels[][GM_DEVICE_LABEL_CHARS] = {"cuda:1", "cuda:2", "cpu"};

Test(device_names, every_name_of_the_option_means_the_same_device)
{
    static const struct {
        const char *name;
        uint64_t set;
    } cases[] = {{"cuda:1", 1},  {"cuda:2", 2},       {"cuda:02", 2},      {"cuda", 1},
                 {"cpu", 4},     {"cpu:0", 4},        {"gpus", 3},         {"all", 7},
                 {"65:00.0", 1}, {"0000:b3:00.0", 2}, {"gpu-8F1F77BB", 2}, {"00000000:B3:00.0", 2},
                 {"8f1f00", 1},  {"8f1f", 0},         {"cuda:0", 0},       {"opencl", 0},
                 {"", 0},        {"17:00.0", 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_eq(gm_device_name_find(&list, labels, cases[i].name), cases[i].set, "%s",
                     cases[i].name);
}

Test(device_names, a_stable_name_is_the_cards_own_and_no_path)
{
    char name[GM_DEVICE_STABLE_NAME_SIZE];
    gm_device_stable_name(name, &list.devices[0]);
    cr_assert_str_eq(name, "GPU-8f1f00aa");
    gm_device_stable_name(name, &(struct gm_device_info){.id = "opencl:GPU-8f1f00aa"});
    cr_assert_str_eq(name, "GPU-8f1f00aa");
    gm_device_stable_name(name, &(struct gm_device_info){.id = "opencl:a/../b"});
    cr_assert_str_eq(name, "opencl-a-..-b");
}
