/* Tests how a worker manages its GPUs. One that cannot be opened keeps its place in the list, one
   that is released has no CUDA context, and one that is reopened gets the memory that is free by
   then. */
#include <stdlib.h>
#include <unistd.h>

#include "features/device_choice/device.h"
#include "features/device_choice/gpu_choice.h"
#include "gm_folder.h"
#include "gm_test.h"

#define MIB (UINT64_C(1) << 20)

static struct gm_folder cards;
static struct gm_args args;
static struct gm_devices devices;
static struct gm_error err;
static char last_note[1024];

static void left_out_note_save(void *ctx, const char *text)
{
    (void)ctx;
    if (strstr(text, "left out") != NULL)
        snprintf(last_note, sizeof last_note, "%s", text);
}

static void fake_gpus_make(void)
{
    cards = gm_folder_new();
    setenv("GM_FAKE_CUDA_CARDS", cards.path, 1);
    setenv("GM_FAKE_CUDA_DEVICES", "2", 1);
    setenv("GM_FAKE_CUDA_CAPABILITY", "61", 1); /* Pascal GPUs have the shortest start-up test. */
    unsetenv("CUDA_VISIBLE_DEVICES");
}

static enum gm_status worker_open(const char *const *list)
{
    static const struct gm_option options[] = {GM_DEVICES_OPTIONS, {NULL, NULL, NULL, NULL}};
    static const struct gm_verb_text verb = {.name = "worker", .options = options};
    cr_assert_eq(gm_args_from_list(&verb, list, &args, &err), GM_OK, "%s", err.text);
    return gm_devices_open_for_worker(&args, (struct gm_device_notes){left_out_note_save, NULL},
                                      &devices, &err);
}

/* Writes or removes the control file `what` of a fake GPU. The driver numbers the two GPUs in the
   opposite order to ours. */
static void gpu_control_file_set(const char *what, int index, const char *text)
{
    char name[32];
    snprintf(name, sizeof name, "%s.%d", what, 1 - index);
    if (text != NULL)
        gm_folder_write(&cards, name, text, strlen(text));
    else
        cr_assert_eq(unlink(gm_folder_path(&cards, name)), 0);
}

static bool has_context(int index)
{
    char name[48];
    snprintf(name, sizeof name, "context.%d.%ld", 1 - index, (long)getpid());
    return access(gm_folder_path(&cards, name), F_OK) == 0;
}

static uint64_t memory_of(uint32_t index)
{
    struct gm_device_info info;
    devices.devices[index]->ops->info(devices.devices[index], &info);
    return info.memory_bytes;
}

static void fake_gpus_close(void)
{
    gm_devices_close(&devices);
    cr_assert(!has_context(0) && !has_context(1));
    gm_folder_free(&cards);
}

Test(release, busy_cards_keep_their_places_and_open_later)
{
    const struct gm_device_notes notes = {left_out_note_save, NULL};
    bool lowered = false;
    fake_gpus_make();
    gpu_control_file_set("busy", 0, "");
    gpu_control_file_set("busy", 1, "");
    cr_assert_eq(worker_open((const char *[]){"device=cuda:1", NULL}), GM_UNAVAILABLE);
    cr_assert_eq(strncmp(err.text, "cuda:1: ", 8), 0, "%s", err.text);
    cr_assert_eq(worker_open((const char *[]){"device=gpus", NULL}), GM_OK, "%s", err.text);
    cr_assert_not_null(strstr(last_note, "cuda:1 is left out for now"), "%s", last_note);
    cr_assert_eq(gm_devices_drop_failed(&devices, notes, &err), GM_OK);
    cr_assert_eq(gm_gpu_pinned_memory_probe(&devices, 0, MIB, notes, &lowered, &err), GM_OK);
    cr_assert_eq(devices.count, 2);
    cr_assert(devices.devices[0] == NULL && devices.devices[1] == NULL);
    cr_assert_str_eq(devices.labels[1], "cuda:1");
    cr_assert_not_null(strstr(devices.failures[1], "CUDA_ERROR_DEVICE_UNAVAILABLE"));

    gpu_control_file_set("busy", 1, NULL);
    cr_assert_eq(gm_devices_reopen(&devices, 0, &err), GM_UNAVAILABLE);
    cr_assert_eq(gm_devices_reopen(&devices, 1, &err), GM_OK, "%s", err.text);
    cr_assert(devices.failures[0][0] != '\0' && devices.failures[1][0] == '\0');
    cr_assert(!has_context(0) && has_context(1));
    gm_devices_release(&devices, 1);
    cr_assert(devices.devices[1] == NULL && !has_context(1));
    fake_gpus_close();
}

Test(release, a_reopened_card_has_what_is_free_by_then)
{
    fake_gpus_make();
    cr_assert_eq(worker_open((const char *[]){"device=cuda:0", NULL}), GM_OK, "%s", err.text);
    cr_assert(has_context(0) && !has_context(1), "probing opens no card");
    cr_assert_gt(memory_of(0), 3900 * MIB);
    gpu_control_file_set("occupied", 0, "3221225472");
    cr_assert_eq(gm_devices_reopen(&devices, 0, &err), GM_OK, "%s", err.text);
    cr_assert(memory_of(0) > 900 * MIB && memory_of(0) < 1024 * MIB);
    fake_gpus_close();
}

Test(release, the_reserve_is_taken_from_what_is_free_by_then)
{
    fake_gpus_make();
    gpu_control_file_set("busy", 1, "");
    gpu_control_file_set("occupied", 0, "3221225472");
    cr_assert_eq(worker_open((const char *[]){"device=gpus", "reserve-memory=1GiB", NULL}), GM_OK);
    cr_assert_not_null(strstr(devices.failures[0], "--reserve-memory 1GiB leaves nothing"));
    cr_assert(devices.devices[0] == NULL && !has_context(0));
    gpu_control_file_set("occupied", 0, "1073741824");
    cr_assert_eq(gm_devices_reopen(&devices, 0, &err), GM_OK, "%s", err.text);
    cr_assert(memory_of(0) > 1900 * MIB && memory_of(0) < 2048 * MIB);
    fake_gpus_close();
}
