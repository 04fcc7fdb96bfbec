/* An NVIDIA GPU's own readings. The library is opened here and not through the CUDA backend, so
   that a GPU that OpenCL serves is read as well. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/library.h"
#include "training/hw/memory.h"
#include "training/hw/sensors.h"

enum { SUCCESS = 0, NOT_SUPPORTED = 3, INSUFFICIENT_SIZE = 7 };
enum { PROCESSES_MAX = GM_SENSORS_PROGRAMS_MAX, SAMPLES_MAX = 1024 };
enum { CLOCK_SM = 1, TEMPERATURE_GPU = 0 };

/* nvmlClocksThrottleReason...: bits of what nvml.h lists. */
enum {
    REASON_APPLICATIONS_CLOCKS = 0x2,
    REASON_SW_POWER_CAP = 0x4,
    REASON_HW_SLOWDOWN = 0x8,
    REASON_SYNC_BOOST = 0x10,
    REASON_SW_THERMAL = 0x20,
    REASON_HW_THERMAL = 0x40,
    REASON_HW_POWER_BRAKE = 0x80,
};

/* nvmlProcessInfo_t */
struct process {
    unsigned pid;
    unsigned long long memory_bytes;
    unsigned gpu_instance, compute_instance;
};

/* nvmlProcessUtilizationSample_t */
struct sample {
    unsigned pid;
    unsigned long long time_us;
    unsigned sm_percent, memory_percent, encoder_percent, decoder_percent;
};

struct processes {
    unsigned status, count;
    struct process list[PROCESSES_MAX];
};

typedef unsigned (*processes_call)(void *, unsigned *, struct process *);

struct nvml {
#define GM_NVML(name, parameters) unsigned(*name) parameters;
#include "training/hw/nvml.def"
#undef GM_NVML
    /* Newer drivers have it under another name; NULL: this one has neither. */
    unsigned (*reasons)(void *, unsigned long long *);
    /* Likewise. */
    processes_call computing, drawing;
    unsigned (*samples)(void *, struct sample *, unsigned *, unsigned long long); /* may be NULL */
    unsigned (*utilization)(void *, unsigned *); /* of the cores and of the memory; may be NULL */
};

struct nvml_sensors {
    struct gm_sensors base;
    struct nvml nvml;
    void *device;
    void *part;                 /* This MIG slice, or else the device, lists the processes. */
    bool shared;                /* by the parts of a GPU, of which this is one */
    struct processes computing; /* This list is from the last reading. */
    struct processes strangers; /* These computed when the device was last seen closed. */
    bool pids_match;            /* The driver has listed this process under its own id. */
    uint32_t listed_pid;        /* The driver's id for this process is this, or 0 if unknown. */
    uint32_t current_pid;       /* The last reading took this id, or none if 0, for this process. */
    unsigned long long sampled_us, others_sampled_us;
    struct sample samples[SAMPLES_MAX];
};

static void *library_open(void)
{
    static const char *const paths[] = {
        GM_LIBRARY_NAME("libnvidia-ml.so.1", "nvml.dll"),
        "/usr/lib/wsl/lib/libnvidia-ml.so.1", /* where Windows puts the drivers of its guests */
        "/usr/local/nvidia/lib64/libnvidia-ml.so.1",
    };
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        /* It keeps threads that cannot be stopped: it stays loaded to the end. */
        void *library = gm_library_open(paths[i]);
        if (library != NULL)
            return library;
    }
    return NULL;
}

/* Versions 2 and 3 fill the same structure. Version 1, whose structure differs, is not used. */
static void processes_find(void *library, const char *kind, processes_call *out)
{
    char name[64];
    for (int version = 3; version >= 2 && *out == NULL; version--) {
        (void)snprintf(name, sizeof name, "nvmlDeviceGet%sRunningProcesses_v%d", kind, version);
        (void)gm_library_entry_find(library, name, out);
    }
}

static bool nvml_load(struct nvml *nvml)
{
    void *library = library_open();
    bool all = library != NULL;
    *nvml = (struct nvml){0};
#define GM_NVML(name, parameters) all = all && gm_library_entry_find(library, #name, &nvml->name);
#include "training/hw/nvml.def"
#undef GM_NVML
    if (all &&
        !gm_library_entry_find(library, "nvmlDeviceGetCurrentClocksEventReasons", &nvml->reasons))
        (void)gm_library_entry_find(library, "nvmlDeviceGetCurrentClocksThrottleReasons",
                                    &nvml->reasons);
    if (!all)
        return false;
    processes_find(library, "Compute", &nvml->computing);
    processes_find(library, "Graphics", &nvml->drawing);
    (void)gm_library_entry_find(library, "nvmlDeviceGetProcessUtilization", &nvml->samples);
    (void)gm_library_entry_find(library, "nvmlDeviceGetUtilizationRates", &nvml->utilization);
    return true;
}

/* By PCI address, which both backends know; by id where there is none. */
static bool device_find(const struct nvml *nvml, const struct gm_device_info *info, void **out)
{
    if (info->pci[0] != '\0' && nvml->nvmlDeviceGetHandleByPciBusId_v2(info->pci, out) == SUCCESS)
        return true;
    return nvml->nvmlDeviceGetHandleByUUID(info->id, out) == SUCCESS;
}

/* What is cut off a GPU for itself has its address, but memory and processes of its own. */
static bool is_part(const struct gm_device_info *info)
{
    return strncmp(info->id, "MIG-", 4) == 0;
}

static bool part_find(const struct nvml *nvml, const struct gm_device_info *info, void **out)
{
    return is_part(info) ? nvml->nvmlDeviceGetHandleByUUID(info->id, out) == SUCCESS
                         : device_find(nvml, info, out);
}

bool gm_hw_nvml_memory_free(const struct gm_device_info *device, uint64_t *out_bytes)
{
    struct nvml nvml;
    void *handle;
    unsigned long long memory[3] = {0};
    if (!nvml_load(&nvml) || nvml.nvmlInit_v2() != SUCCESS)
        return false;
    bool found = part_find(&nvml, device, &handle) &&
                 nvml.nvmlDeviceGetMemoryInfo(handle, memory) == SUCCESS;
    (void)nvml.nvmlShutdown();
    *out_bytes = memory[1];
    return found;
}

static uint64_t throttle_of(unsigned long long reasons)
{
    uint64_t out = 0;
    if ((reasons & REASON_SW_POWER_CAP) != 0)
        out |= GM_THROTTLE_POWER;
    if ((reasons & (REASON_SW_THERMAL | REASON_HW_THERMAL)) != 0)
        out |= GM_THROTTLE_THERMAL;
    if ((reasons & (REASON_HW_SLOWDOWN | REASON_HW_POWER_BRAKE)) != 0)
        out |= GM_THROTTLE_HARDWARE;
    if ((reasons & (REASON_APPLICATIONS_CLOCKS | REASON_SYNC_BOOST)) != 0)
        out |= GM_THROTTLE_SETTING;
    return out;
}

static void processes_read(const struct nvml_sensors *sensors, processes_call call,
                           struct processes *out)
{
    out->count = PROCESSES_MAX;
    out->status = call != NULL ? call(sensors->part, &out->count, out->list) : NOT_SUPPORTED;
    if (out->status != SUCCESS || out->count > PROCESSES_MAX)
        out->count = 0;
}

static bool is_listed(const struct processes *processes, uint32_t pid)
{
    for (unsigned i = 0; i < processes->count; i++) {
        if (processes->list[i].pid == pid)
            return true;
    }
    return false;
}

/* Returns the driver's id for this process, or 0 if it is not listed. In a container, drivers
   report the host's ids, but while the device is open one of those that compute must be this
   process. The best guess is one that was absent while the device was closed, then the last guess,
   then the largest. A wrong guess makes a worker yield to itself, and so close the device, which
   corrects it. */
static uint32_t own_find(struct nvml_sensors *sensors)
{
    const struct processes *computing = &sensors->computing;
    const uint32_t pid = sensors->base.own_pid;
    sensors->pids_match = sensors->pids_match || (pid != 0 && is_listed(computing, pid));
    if (sensors->pids_match)
        return sensors->listed_pid = pid;
    if (sensors->base.closed) {
        sensors->strangers = *computing;
        return 0;
    }
    const struct process *best = NULL;
    int best_rank = -1;
    for (const struct process *p = computing->list; p < computing->list + computing->count; p++) {
        const int rank =
            2 * !is_listed(&sensors->strangers, p->pid) + (p->pid == sensors->listed_pid);
        if (best == NULL || rank > best_rank ||
            (rank == best_rank && p->memory_bytes > best->memory_bytes)) {
            best = p;
            best_rank = rank;
        }
    }
    return best != NULL ? (sensors->listed_pid = best->pid) : 0;
}

/* A process that both draws and computes is in both lists, each time with all of its memory. */
static void programs_add(const struct nvml_sensors *sensors, const struct processes *processes,
                         struct gm_sensors_programs *out)
{
    out->known = out->known || processes->status == SUCCESS;
    for (const struct process *p = processes->list; p < processes->list + processes->count; p++) {
        struct gm_sensors_program *program = gm_sensors_program_of(out, p->pid);
        if (program == NULL)
            return;
        program->own = p->pid == sensors->current_pid;
        if (p->memory_bytes != ~0ull) /* NVML_VALUE_NOT_AVAILABLE */
            program->memory_bytes = gm_u64_max(program->memory_bytes, p->memory_bytes);
    }
}

/* Gives each listed program the mean of its samples after *since_us, which it advances. Without
   any, the call returns NOT_FOUND, and on older GPUs NOT_SUPPORTED; the loads then stay 0. */
static void loads_add(struct nvml_sensors *sensors, unsigned long long *since_us,
                      struct gm_sensors_programs *out)
{
    const struct sample *samples = sensors->samples;
    unsigned count = SAMPLES_MAX;
    if (sensors->nvml.samples == NULL ||
        sensors->nvml.samples(sensors->part, sensors->samples, &count, *since_us) != SUCCESS ||
        count > SAMPLES_MAX)
        return;
    for (uint32_t i = 0; i < out->count; i++) {
        uint32_t sum = 0, taken = 0;
        for (const struct sample *sample = samples; sample < samples + count; sample++) {
            if (sample->pid != out->list[i].pid || sample->sm_percent > 100)
                continue;
            sum += sample->sm_percent;
            taken++;
            *since_us = gm_u64_max(*since_us, sample->time_us);
        }
        out->list[i].percent = taken > 0 ? sum / taken : 0;
    }
}

/* Counts the other programs that compute. File managers, editors and browsers are in the driver's
   list of those too, so one that also draws counts only by its load. More processes than the list
   holds are others in any case. */
static void others_read(struct nvml_sensors *sensors, struct gm_sensors_reading *out)
{
    const struct processes *computing = &sensors->computing;
    struct gm_sensors_programs both = {.count = 0};
    struct processes drawing;
    processes_read(sensors, sensors->nvml.computing, &sensors->computing);
    sensors->current_pid = own_find(sensors);
    out->has_others = computing->status == SUCCESS || computing->status == INSUFFICIENT_SIZE;
    out->others = computing->status == INSUFFICIENT_SIZE;
    if (computing->count == is_listed(computing, sensors->current_pid))
        return;
    processes_read(sensors, sensors->nvml.drawing, &drawing);
    for (const struct process *p = computing->list; p < computing->list + computing->count; p++) {
        if (p->pid != sensors->current_pid)
            out->others += !is_listed(&drawing, p->pid) || !gm_sensors_program_of(&both, p->pid);
    }
    if (both.count > 0)
        loads_add(sensors, &sensors->others_sampled_us, &both);
    for (uint32_t i = 0; i < both.count; i++)
        out->others += both.list[i].percent >= GM_SENSORS_COMPUTING_PERCENT;
}

/* The samples cover other moments than the whole GPU's load does, so this process's load cannot be
   subtracted from that. */
static bool nvml_programs(struct gm_sensors *base, uint64_t now_ns, struct gm_sensors_programs *out)
{
    struct nvml_sensors *sensors = (struct nvml_sensors *)base;
    struct processes drawing;
    (void)now_ns;
    processes_read(sensors, sensors->nvml.drawing, &drawing);
    programs_add(sensors, &sensors->computing, out);
    programs_add(sensors, &drawing, out);
    if (!sensors->pids_match && sensors->listed_pid != 0)
        out->proc = NULL;
    /* This is the slowest call, and a GPU that only this process uses does not need it. */
    if (out->count > 1 || (out->count == 1 && !out->list[0].own))
        loads_add(sensors, &sensors->sampled_us, out);
    return base->closed && !is_listed(&sensors->computing, sensors->current_pid);
}

/* The figures of the whole GPU would be wrong for a part of it. */
static void load_read(const struct nvml_sensors *sensors, struct gm_sensors_reading *out)
{
    const struct nvml *nvml = &sensors->nvml;
    unsigned percent[2] = {0};
    unsigned long long memory[3] = {0};
    if (sensors->shared)
        return;
    out->has_utilization =
        nvml->utilization != NULL && nvml->utilization(sensors->device, percent) == SUCCESS;
    out->utilization_percent = out->has_utilization ? percent[0] : 0;
    if (nvml->nvmlDeviceGetMemoryInfo(sensors->device, memory) != SUCCESS)
        return;
    out->memory_total_bytes = memory[0];
    out->memory_used_bytes = memory[2];
}

static void nvml_read(struct gm_sensors *base, uint64_t now_ns, struct gm_sensors_reading *out)
{
    struct nvml_sensors *sensors = (struct nvml_sensors *)base;
    const struct nvml *nvml = &sensors->nvml;
    unsigned value = 0;
    unsigned long long reasons = 0;
    (void)now_ns;
    if (out->suspended) {
        out->has_temperature = out->has_utilization = out->has_others = true;
        out->has_power = !sensors->shared;
        return;
    }
    out->has_clock = nvml->nvmlDeviceGetClockInfo(sensors->device, CLOCK_SM, &value) == SUCCESS;
    out->clock_khz = out->has_clock ? (uint64_t)value * 1000 : 0;
    out->has_temperature =
        nvml->nvmlDeviceGetTemperature(sensors->device, TEMPERATURE_GPU, &value) == SUCCESS;
    out->temperature_mc = out->has_temperature ? (int64_t)value * 1000 : 0;
    out->has_power =
        !sensors->shared && nvml->nvmlDeviceGetPowerUsage(sensors->device, &value) == SUCCESS;
    out->power_mw = out->has_power ? value : 0;
    out->has_throttle =
        nvml->reasons != NULL && nvml->reasons(sensors->device, &reasons) == SUCCESS;
    out->throttle = out->has_throttle ? throttle_of(reasons) : 0;
    others_read(sensors, out);
    load_read(sensors, out);
}

static void nvml_close(struct gm_sensors *base)
{
    struct nvml_sensors *sensors = (struct nvml_sensors *)base;
    (void)sensors->nvml.nvmlShutdown();
    gm_mem_free(sensors);
}

enum gm_status gm_sensors_nvml_open(const struct gm_device_info *device, struct gm_sensors **out,
                                    struct gm_error *err)
{
    static const struct gm_sensors_ops ops = {nvml_read, nvml_close, nvml_programs};
    struct nvml nvml;
    *out = NULL;
    if (!nvml_load(&nvml) || nvml.nvmlInit_v2() != SUCCESS)
        return GM_OK;
    struct nvml_sensors *sensors = gm_mem_new(1, sizeof *sensors);
    if (sensors == NULL || !device_find(&nvml, device, &sensors->device) ||
        !part_find(&nvml, device, &sensors->part)) {
        enum gm_status status =
            sensors == NULL ? gm_error_set(err, GM_NO_MEMORY, "no memory to read sensors") : GM_OK;
        gm_mem_free(sensors);
        (void)nvml.nvmlShutdown();
        return status;
    }
    sensors->base.ops = &ops;
    sensors->nvml = nvml;
    sensors->shared = is_part(device);
    (void)snprintf(sensors->base.source, sizeof sensors->base.source, "NVML");
    *out = &sensors->base;
    return GM_OK;
}
