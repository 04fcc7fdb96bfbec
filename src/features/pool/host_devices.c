/* Finds out which devices a host has, and which of them its worker is to use. */
#include <stdio.h>
#include <string.h>

#include "backends/common/select.h"
#include "backends/common/share.h"
#include "features/pool/host.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"

enum { WORDS_CHARS = 256, DEVICES_BYTES_MAX = 1 << 20 };

void gm_hosts_device_add(struct gm_hosts_config *config, const char *names)
{
    gm_text_append(config->devices, sizeof config->devices, "%s%s",
                   config->devices[0] != '\0' ? "," : "", names);
}

struct inventory {
    json_t *said; /* This is the host's device list, as gradmill_devices returns it. */
    bool left_out[GM_DEVICES_MAX]; /* This marks the devices that --device excludes. */
    bool wants_cpu, wants_gpu;     /* --device has named a CPU, or a GPU. */
    bool has_cuda;
    char fault[GM_ERROR_TEXT_SIZE / 2]; /* This says why a listed GPU does not work. */
};

static void inventory_reply_parse(void *ctx, const char *name, const char *value)
{
    struct inventory *inventory = ctx;
    struct gm_error ignored;
    int line;
    if (strcmp(name, "devices") == 0 && inventory->said == NULL)
        (void)!gm_json_decode((struct gm_bytes){(const uint8_t *)value, strlen(value)}, 0,
                              DEVICES_BYTES_MAX, &inventory->said, &line, &ignored);
}

static void smallest_gpu_record(struct gm_host_devices *devices, const gradmill_record *row)
{
    const char *native = gradmill_record_text(row, "native");
    const json_int_t bytes = json_integer_value(json_object_get(row->object, "memory_bytes"));
    const uint64_t memory_bytes = bytes > 0 ? (uint64_t)bytes : 0;
    if (devices->gpu_count > 1 && memory_bytes >= devices->memory_bytes)
        return;
    gm_host_text_sanitize(devices->name, sizeof devices->name, gradmill_record_text(row, "name"));
    devices->memory_bytes = memory_bytes;
    devices->native = GM_PROFILE_EXACT;
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_TENSOR_END; p++) {
        if (strcmp(native, gm_profile_name((enum gm_profile)p)) == 0)
            devices->native = (enum gm_profile)p;
    }
}

/* Returns whether a device offers the exact profile. A GPU that failed its start-up test is listed
   without it. */
static bool has_exact_profile(const gradmill_record *row)
{
    return strcmp(gradmill_record_text(row, "profiles.0"), gm_profile_name(GM_PROFILE_EXACT)) == 0;
}

static void device_list_from_json(const json_t *rows, struct gm_device_list *out)
{
    for (out->count = 0; out->count < gm_u64_min(json_array_size(rows), GM_DEVICES_MAX);) {
        const gradmill_record row = {.object = json_array_get(rows, out->count)};
        struct gm_device_info *info = &out->devices[out->count++];
        *info =
            (struct gm_device_info){.cpu_again = gradmill_record_number(&row, "cpu_again") == 1};
        gm_host_text_sanitize(info->backend, sizeof info->backend,
                              gradmill_record_text(&row, "backend"));
        gm_host_text_sanitize(info->id, sizeof info->id, gradmill_record_text(&row, "id"));
        gm_host_text_sanitize(info->pci, sizeof info->pci, gradmill_record_text(&row, "pci"));
    }
}

/* Applies --device to the host's list, so that a mistake shows before the worker starts and applies
   the same rule. "all" alone means the default, as it does for `train`. */
static enum gm_status devices_choose(const char *wanted, struct inventory *inventory,
                                     struct gm_error *err)
{
    char names[GM_HOST_DEVICES_CHARS];
    struct gm_device_list list;
    if (wanted[0] == '\0' || strcmp(wanted, "all") == 0)
        return GM_OK;
    device_list_from_json(json_object_get(inventory->said, "devices"), &list);
    memset(inventory->left_out, true, sizeof inventory->left_out);
    (void)snprintf(names, sizeof names, "%s", wanted);
    for (char *rest = names; rest != NULL;) {
        const char *name = gm_text_cut(&rest, ',');
        const struct gm_device_info *info;
        if (strcmp(name, "gpus") == 0 || strcmp(name, "all") == 0) {
            memset(inventory->left_out, false, sizeof inventory->left_out);
            inventory->wants_gpu = true;
            continue;
        }
        if (gm_device_select(&list, name, &info, err) != GM_OK)
            return gm_error_at(err, GM_USAGE, "--device");
        inventory->left_out[info - list.devices] = false;
        *(gm_device_is_processor(info) ? &inventory->wants_cpu : &inventory->wants_gpu) = true;
    }
    return GM_OK;
}

static void devices_count(struct inventory *inventory, struct gm_host_devices *out)
{
    const json_t *rows = json_object_get(inventory->said, "devices");
    out->gpu_count = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        const char *backend = gradmill_record_text(&row, "backend");
        if (strcmp(backend, "cpu") == 0) {
            struct gm_host_devices cpu = {.gpu_count = 0};
            smallest_gpu_record(out->gpu_count == 0 ? out : &cpu, &row);
            out->host_memory_bytes = out->gpu_count == 0 ? out->memory_bytes : cpu.memory_bytes;
        } else if (json_object_get(row.object, "compute_units") == NULL ||
                   (i < GM_DEVICES_MAX && inventory->left_out[i])) {
            continue; /* A device without compute units is the CPU, listed again through OpenCL. */
        } else if (!has_exact_profile(&row)) {
            gm_host_text_sanitize(inventory->fault, sizeof inventory->fault,
                                  gradmill_record_text(&row, "reason"));
        } else {
            inventory->has_cuda |= strcmp(backend, "cuda") == 0;
            out->gpu_count++;
            smallest_gpu_record(out, &row);
        }
    }
}

/* Appends why the host's GPUs do not work, or not through CUDA, and what may help. */
static void fault_explain(const struct gm_host *host, const struct inventory *inventory,
                          char out[static GM_ERROR_TEXT_SIZE])
{
    const json_t *backends = json_object_get(inventory->said, "backends");
    const char *why = inventory->fault;
    for (size_t i = 0; i < json_array_size(backends) && why[0] == '\0'; i++) {
        const gradmill_record row = {.object = json_array_get(backends, i)};
        if (!host->facts.has_amd || strcmp(gradmill_record_text(&row, "backend"), "cuda") != 0)
            why = gradmill_record_text(&row, "note");
    }
    gm_text_append(out, GM_ERROR_TEXT_SIZE, "%.280s", why[0] != '\0' ? why : "no driver offers it");
    gm_plain_text(out);
    if (strcmp(host->program, "own") == 0 || host->facts.driver == 0)
        return;
    gm_text_append(out, GM_ERROR_TEXT_SIZE, "; for kernels that suit its card and driver, ");
    gm_host_build_advice_append(host, out, GM_ERROR_TEXT_SIZE);
}

/* Writes the worker's --device and --threads arguments. A worker that does not use the CPU refuses
   a thread count, so it gets 0, which overrides both a count meant for other hosts and the host's
   GRADMILL_THREADS. */
static void worker_arguments_write(struct gm_host *host, const struct inventory *inventory)
{
    const struct gm_hosts_config *config = &host->hosts->config;
    const bool uses_cpu = inventory->wants_cpu || host->devices.gpu_count == 0;
    char *words = host->worker_words;
    words[0] = '\0';
    if (inventory->wants_cpu || inventory->wants_gpu)
        gm_text_append(words, sizeof host->worker_words, "--device\n%s\n", config->devices);
    if (config->threads != NULL || !uses_cpu)
        gm_text_append(words, sizeof host->worker_words, "--threads\n%s\n",
                       uses_cpu ? config->threads : "0");
    if (config->threads != NULL && !uses_cpu)
        gm_host_log(host, GM_LOG_INFO, "--threads is for the CPU, which is not among its devices");
}

static enum gm_status devices_select_and_report(struct gm_host *host, struct inventory *inventory,
                                                struct gm_error *err)
{
    const struct gm_host_devices *devices = &host->devices;
    char why[GM_ERROR_TEXT_SIZE] = "", size[GM_TEXT_SIZE_CHARS];
    GM_TRY(devices_choose(host->hosts->config.devices, inventory, err));
    devices_count(inventory, &host->devices);
    if (devices->host_memory_bytes == 0)
        return gm_error_set(err, GM_UNAVAILABLE, "its list of devices cannot be read");
    fault_explain(host, inventory, why);
    (void)gm_text_from_size(size, devices->memory_bytes);
    worker_arguments_write(host, inventory);
    if (inventory->wants_cpu && !inventory->wants_gpu) {
        gm_host_log(host, GM_LOG_INFO, "its CPU is used: %s, %s", devices->name, size);
        return GM_OK;
    }
    if (devices->gpu_count == 0 && (host->facts.has_gpu || inventory->fault[0] != '\0'))
        return gm_error_set(err, GM_UNAVAILABLE,
                            "its GPU does not work: %s; --device cpu would use its CPU", why);
    if (devices->gpu_count == 0 && inventory->wants_gpu)
        return gm_error_set(err, GM_UNAVAILABLE, "--device asks for GPUs, and it has none");
    if (devices->gpu_count == 0) {
        gm_host_log(host, GM_LOG_WARN, "it has no GPU, so its CPU is used: %s, %s", devices->name,
                    size);
        return GM_OK;
    }
    gm_host_log(host, GM_LOG_INFO, "%u GPU%s: %s, %s", devices->gpu_count,
                gm_text_s(devices->gpu_count), devices->name, size);
    if (inventory->fault[0] != '\0' || (host->facts.driver != 0 && !inventory->has_cuda))
        gm_host_log(host, GM_LOG_WARN, "a GPU is left out, or works only through OpenCL: %s", why);
    return GM_OK;
}

enum gm_status gm_host_devices_inspect(struct gm_host *host, struct gm_error *err)
{
    char words[WORDS_CHARS];
    struct inventory inventory = {.said = NULL};
    struct gm_remote_reader reader = {.take = inventory_reply_parse, .ctx = &inventory};
    (void)snprintf(words, sizeof words, "devices %s", host->program);
    enum gm_status status = gm_remote_run(&host->remote, words, (struct gm_bytes){0}, &reader, err);
    if (status == GM_UNAVAILABLE)
        (void)gm_error_at(err, status, "its devices cannot be tested");
    if (status == GM_OK)
        status = devices_select_and_report(host, &inventory, err);
    json_decref(inventory.said);
    return status;
}
