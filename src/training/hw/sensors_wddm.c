/* Reads a GPU's sensors under Windows. There NVML lists every program that has a window as
   computing, and reports no memory for any, so the GPU's users are read from the system's
   performance counters. NVML still gives the clock, the temperature and the power of NVIDIA's
   cards. */
#include <stdio.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/gpu_counters.h"
#include "training/hw/memory.h"
#include "training/hw/sensors.h"

/* Programs below this much GPU memory are listed only if they cause load, since a desktop has
   dozens that hold a little. */
#define NOTICED_BYTES (UINT64_C(256) << 20)
enum { NOTICED_PERCENT = 5 };

struct tally {
    struct gm_sensors_programs programs;
    uint64_t memory_bytes; /* The GPU's own count, or else the sum over all programs. */
};

struct wddm_sensors {
    struct gm_sensors base;
    struct gm_gpu_counters *counters;
    struct gm_sensors *nvml; /* NULL unless the GPU is NVIDIA's. */
    uint64_t memory_total_bytes;
    struct tally tally; /* The programs and their memory at the last reading. */
};

/* As in the Task Manager, a program's load is that of its busiest engine. */
static void counter_sample_add(void *ctx, const struct gm_gpu_count *count)
{
    struct tally *tally = ctx;
    tally->memory_bytes = count->memory_bytes + (count->is_whole ? 0 : tally->memory_bytes);
    if (count->is_whole ||
        (count->memory_bytes < NOTICED_BYTES && count->percent < NOTICED_PERCENT))
        return;
    struct gm_sensors_program *program = gm_sensors_program_of(&tally->programs, count->pid);
    if (program == NULL)
        return;
    program->own = count->is_ours;
    program->memory_bytes += count->memory_bytes;
    program->percent = (uint32_t)gm_u64_max(program->percent, count->percent);
}

static void wddm_read(struct gm_sensors *base, uint64_t now_ns, struct gm_sensors_reading *out)
{
    struct wddm_sensors *sensors = (struct wddm_sensors *)base;
    struct gm_sensors_programs *programs = &sensors->tally.programs;
    uint64_t percent = 0;
    if (sensors->nvml != NULL)
        sensors->nvml->ops->read(sensors->nvml, now_ns, out);
    sensors->tally = (struct tally){.memory_bytes = 0};
    programs->known = gm_gpu_counters_read(sensors->counters, counter_sample_add, &sensors->tally);
    out->has_others = programs->known;
    out->others = 0;
    for (uint32_t i = 0; i < programs->count; i++) {
        out->others +=
            !programs->list[i].own && programs->list[i].percent >= GM_SENSORS_COMPUTING_PERCENT;
        percent += programs->list[i].percent;
    }
    if (!programs->known || sensors->nvml != NULL)
        return;
    out->has_utilization = true;
    out->utilization_percent = (uint32_t)gm_u64_min(percent, 100);
    out->memory_total_bytes = sensors->memory_total_bytes;
    out->memory_used_bytes = gm_u64_min(sensors->tally.memory_bytes, sensors->memory_total_bytes);
}

static bool wddm_gpu_processes_read(struct gm_sensors *base, uint64_t now_ns,
                                    struct gm_sensors_programs *out)
{
    (void)now_ns;
    *out = ((struct wddm_sensors *)base)->tally.programs;
    out->proc = base->proc;
    out->complete = out->known;
    return false;
}

static void wddm_close(struct gm_sensors *base)
{
    struct wddm_sensors *sensors = (struct wddm_sensors *)base;
    gm_sensors_close(sensors->nvml);
    gm_gpu_counters_close(sensors->counters);
    gm_mem_free(sensors);
}

enum gm_status gm_sensors_wddm_open(const struct gm_device_info *device, struct gm_sensors **out,
                                    struct gm_error *err)
{
    static const struct gm_sensors_ops ops = {wddm_read, wddm_close, wddm_gpu_processes_read};
    struct gm_gpu_counters *counters = gm_gpu_counters_open(device->pci);
    *out = NULL;
    if (counters == NULL)
        return GM_OK;
    struct wddm_sensors *sensors = gm_mem_new(1, sizeof *sensors);
    if (sensors == NULL) {
        gm_gpu_counters_close(counters);
        return gm_error_set(err, GM_NO_MEMORY, "no memory to read sensors");
    }
    sensors->base.ops = &ops;
    sensors->counters = counters;
    sensors->memory_total_bytes = device->memory_bytes;
    const enum gm_status status = gm_sensors_nvml_open(device, &sensors->nvml, err);
    (void)snprintf(sensors->base.source, sizeof sensors->base.source, "WDDM%s",
                   sensors->nvml != NULL ? ", NVML" : "");
    if (status == GM_OK)
        *out = &sensors->base;
    else
        wddm_close(&sensors->base);
    return status;
}

bool gm_hw_wddm_memory_free(const struct gm_device_info *device, uint64_t *out_bytes)
{
    struct gm_gpu_counters *counters = gm_gpu_counters_open(device->pci);
    struct tally tally = {.memory_bytes = 0};
    const bool known =
        counters != NULL && gm_gpu_counters_read(counters, counter_sample_add, &tally);
    gm_gpu_counters_close(counters);
    *out_bytes = device->memory_bytes - gm_u64_min(tally.memory_bytes, device->memory_bytes);
    return known;
}
