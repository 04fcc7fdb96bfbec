/* Implements gradmill_devices, which lists the compute devices and the numerics profiles that each
   supports. */
#include <stdio.h>
#include <string.h>

#include "backends/common/select.h"
#include "backends/common/share.h"
#include "backends/registry.h"
#include "features/call/context.h"
#include "features/device_choice/groups.h"
#include "features/diagnostics/calls.h"
#include "foundations/base/cpu.h"
#include "foundations/base/mem.h"
#include "training/hw/place.h"

enum { BACKENDS_MAX = 8 };

/* One device's entry in the list. Most of it is known only once the device has been opened. */
struct row {
    struct gm_device_info info;
    bool tested; /* The device was opened, and so has run its start-up test. */
    bool profiles[GM_PROFILE_COUNT];
    enum gm_profile native; /* The profile that its tensor cores run, as in struct gm_device. */
    const char *int8;       /* The hardware that does int8/1 matmuls, or NULL if none does. */
    /* Why some profile is unsupported, or "" if all are supported. */
    char reason[GM_ERROR_TEXT_SIZE];
};

struct inventory {
    struct gm_device_list list;
    struct row rows[GM_DEVICES_MAX]; /* One for each entry of list.devices. */
    struct gm_hw_machine *machine;
    uint32_t backend_count;
    struct {
        const char *name;
        uint32_t device_count;
        char note[GM_ERROR_TEXT_SIZE]; /* Why the backend has no device, if it has none. */
    } backends[BACKENDS_MAX];
};

/* ---- probing ---- */

static void backends_probe(struct inventory *all)
{
    const struct gm_backend *backend;
    for (uint32_t i = 0; i < BACKENDS_MAX && (backend = gm_backend_at(i)) != NULL; i++) {
        struct gm_error note = {0};
        uint32_t before = all->list.count;
        if (gm_backend_probe(backend->name, &all->list, &note) != GM_OK)
            (void)snprintf(all->backends[i].note, sizeof note.text, "%s", note.text);
        all->backends[i].name = backend->name;
        all->backends[i].device_count = all->list.count - before;
        all->backend_count = i + 1;
    }
}

static const char *int8_hardware_name(const struct gm_device *device,
                                      const struct gm_device_info *info)
{
    const bool cpu = strcmp(info->backend, "cpu") == 0;
    if (device->int8 == GM_INT8_MMA)
        return "tensor cores";
    return device->int8 == GM_INT8_DOTS || (cpu && gm_cpu_has_dot(gm_cpu_level_best()))
               ? "dot product"
               : "ordinary multiplication";
}

static void device_inspect(const struct gm_device_info *info, bool test, struct row *out)
{
    struct gm_error fault = {0};
    struct gm_device *device;
    *out = (struct row){.info = *info};
    if (!test)
        return;
    if (gm_device_open_info(info, NULL, &device, &fault) != GM_OK) {
        memcpy(out->reason, fault.text, sizeof out->reason);
        return;
    }
    out->tested = true;
    device->ops->info(device, &out->info);
    memcpy(out->profiles, device->profiles, sizeof out->profiles);
    memcpy(out->reason, device->reason, sizeof device->reason);
    out->native = device->native;
    out->int8 = device->profiles[GM_PROFILE_EXACT] ? int8_hardware_name(device, info) : NULL;
    device->ops->close(device);
}

/* ---- the result ---- */

/* Returns the profile that the device's tensor cores run, or "" if they run none. */
static const char *cores_text(const struct row *row)
{
    return row->native == GM_PROFILE_EXACT ? "" : gm_profile_name(row->native);
}

static json_t *text_or_null(const char *text)
{
    return text[0] != '\0' ? gm_json_text(text, strlen(text)) : json_null();
}

static json_t *index_or_null(int32_t place)
{
    return place >= 0 ? json_integer(place) : json_null();
}

static json_t *profiles_json(const struct row *row)
{
    json_t *profiles = row->tested ? json_array() : json_null();
    for (int p = 0; row->tested && p < GM_PROFILE_COUNT; p++) {
        if (row->profiles[p])
            json_array_append_new(profiles, json_string(gm_profile_name((enum gm_profile)p)));
    }
    return profiles;
}

static json_t *row_json(const struct inventory *all, uint32_t index)
{
    const struct row *row = &all->rows[index];
    const struct gm_device_info *info = &row->info;
    char label[GM_DEVICE_LABEL_CHARS];
    struct gm_hw_place place = gm_hw_place_of(all->machine, info->pci);
    gm_device_label(label, &all->list, &all->list.devices[index]);
    return json_pack("{s:s, s:s, s:s, s:o, s:I, s:I, s:o, s:o, s:o, s:o, s:b, s:b, s:b, s:b, s:o, "
                     "s:o, s:s?, s:o}",
                     "device", label, "backend", info->backend, "id", info->id, "name",
                     text_or_null(info->name), "memory_bytes", (json_int_t)info->memory_bytes,
                     gm_device_is_processor(info) ? "threads" : "compute_units",
                     (json_int_t)info->thread_count, "driver", text_or_null(info->driver), "pci",
                     text_or_null(info->pci), "package", index_or_null(place.package), "numa_node",
                     index_or_null(place.numa_node), "cpu_again", (int)info->cpu_again, "ruled_out",
                     (int)info->ruled_out, "integrated", (int)gm_device_is_integrated(info),
                     "tested", (int)row->tested, "profiles", profiles_json(row), "native",
                     text_or_null(cores_text(row)), "int8", row->int8, "reason",
                     text_or_null(row->reason));
}

static json_t *inventory_json(const struct inventory *all)
{
    json_t *devices = json_array();
    json_t *backends = json_array();
    for (uint32_t i = 0; i < all->list.count; i++)
        json_array_append_new(devices, row_json(all, i));
    for (uint32_t b = 0; b < all->backend_count; b++)
        json_array_append_new(backends,
                              json_pack("{s:s, s:I, s:o}", "backend", all->backends[b].name,
                                        "devices", (json_int_t)all->backends[b].device_count,
                                        "note", text_or_null(all->backends[b].note)));
    return json_pack("{s:o, s:o, s:{s:I, s:I}}", "devices", devices, "backends", backends,
                     "machine", "packages", (json_int_t)gm_hw_machine_packages(all->machine),
                     "numa_nodes", (json_int_t)gm_hw_machine_numa_nodes(all->machine));
}

static enum gm_status device_inventory_report(struct gm_call *call, struct inventory *all,
                                              struct gm_error *err)
{
    GM_TRY(gm_hw_machine_new(&all->machine, err));
    backends_probe(all);
    for (uint32_t i = 0; i < all->list.count; i++) {
        if (atomic_load(call->cancelled))
            return GM_CANCELLED;
        device_inspect(&all->list.devices[i], !gm_args_has(&call->args, "--no-test"),
                       &all->rows[i]);
    }
    return gm_call_result(call, inventory_json(all), err);
}

enum gm_status gm_devices_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    (void)ctx;
    struct inventory *all = gm_mem_new(1, sizeof *all);
    if (all == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = device_inventory_report(call, all, err);
    gm_hw_machine_free(all->machine);
    gm_mem_free(all);
    return status;
}
