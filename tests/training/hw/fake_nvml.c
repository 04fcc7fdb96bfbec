/* A stand-in for NVIDIA's libnvidia-ml.so.1, whose cards are described by text files.

   A story puts this library's folder (the target hw_fake_nvml) in LD_LIBRARY_PATH before that of
   the stand-in CUDA driver, and names a folder in GM_FAKE_NVML. The file "0" there describes
   that driver's card "Fake 0", which is cuda:1 of two, and so on; their PCI addresses follow
   GM_FAKE_CUDA_DEVICES as in that driver. Every call reads the file anew, so write another file and
   rename it. Without the folder the driver is not loaded, and without its file a card is unknown or
   has been lost.

   An empty file is a cool card that only the caller uses. These lines change it, and of two lines
   that set the same thing, the later one holds:

     temperature 83            degrees Celsius (50)
     power 250                 watts (100)
     memory 12288              MiB that the card has (24576)
     reasons 36                the bits of nvmlClocksEventReason (0)
     graphics PID MIB PERCENT  another program, with its memory and its load; -1 MiB is "N/A"
     compute PID MIB PERCENT   the same for a program that computes
     self PID MIB PERCENT      the caller, which computes (0 1024 100). PID 0 is its own id, and any
                               other is what a container's host calls it. 0 MiB leaves it out.
     fail CALL CODE            CALL returns this nvmlReturn_t, such as 3 (not supported), 15 (the
                               GPU is lost) or 999. CALL is temperature, power, clock, reasons,
                               memory, utilization, processes, samples (the load by process) or all.

   For example, a game on a hot card whose power cannot be read is
     printf 'temperature 91\nfail power 999\ngraphics 4242 6000 90\n' >new && mv new
   "$GM_FAKE_NVML/1"

   Without GM_FAKE_NVML there is one fixed card, FIXED_CARD, a part of which is a device as well.
   Only the caller uses that part. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

/* These are nvmlProcessInfo_t and nvmlProcessUtilizationSample_t. */
struct process {
    unsigned pid;
    unsigned long long memory_bytes;
    unsigned gpu_instance, compute_instance;
};

struct sample {
    unsigned pid;
    unsigned long long time_us;
    unsigned sm, memory, encoder, decoder;
};

#define GM_NVML(name, parameters) __attribute__((visibility("default"))) unsigned name parameters;
#include "training/hw/nvml.def"
GM_NVML(nvmlSystemGetDriverVersion, (char *, unsigned))
GM_NVML(nvmlDeviceGetCurrentClocksThrottleReasons, (void *, unsigned long long *))
GM_NVML(nvmlDeviceGetUtilizationRates, (void *, unsigned *))
GM_NVML(nvmlDeviceGetComputeRunningProcesses_v3, (void *, unsigned *, struct process *))
GM_NVML(nvmlDeviceGetGraphicsRunningProcesses_v2, (void *, unsigned *, struct process *))
GM_NVML(nvmlDeviceGetProcessUtilization, (void *, struct sample *, unsigned *, unsigned long long))
#undef GM_NVML

enum { SUCCESS = 0, NOT_FOUND = 6, INSUFFICIENT_SIZE = 7, DRIVER_NOT_LOADED = 9, GPU_IS_LOST = 15 };
enum { CARDS_MAX = 8, PROGRAMS_MAX = 512, TEXT_SIZE = 16384 };

static const char FIXED_CARD[] = "temperature 83\npower 700.123\nreasons 37\n"
                                 "self 0 4096 90\ncompute 1 3072 7\n";

struct program {
    bool graphics;
    long pid, mib, percent;
};

struct card {
    double temperature, power, memory, reasons;
    unsigned count;
    struct program programs[PROGRAMS_MAX]; /* The first is the caller. */
};

static char handles[CARDS_MAX], the_part;

static const char *folder(void)
{
    return getenv("GM_FAKE_NVML");
}

static bool text_read(const char *handle, char text[TEXT_SIZE])
{
    char path[4096];
    snprintf(text, TEXT_SIZE, "%s", handle == &the_part ? "" : FIXED_CARD);
    if (folder() == NULL)
        return true;
    snprintf(path, sizeof path, "%s/%d", folder(), (int)(handle - handles));
    FILE *file = fopen(path, "r");
    if (file == NULL)
        return false;
    text[fread(text, 1, TEXT_SIZE - 1, file)] = '\0';
    fclose(file);
    return true;
}

/* Reads the card's file, and returns what `call` is to return. */
static unsigned card_read(void *handle, const char *call, struct card *card)
{
    char text[TEXT_SIZE], word[32], *rest;
    unsigned status = SUCCESS, code;
    *card = (struct card){50, 100, 24576, 0, 1, {{false, 0, 1024, 100}}};
    if (!text_read(handle, text))
        return GPU_IS_LOST;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        struct program p = {.graphics = line[0] == 'g'};
        if (sscanf(line, "fail %31s %u", word, &code) == 2) {
            status = strcmp(word, call) == 0 || strcmp(word, "all") == 0 ? code : status;
        } else if (sscanf(line, "%31s %ld %ld %ld", word, &p.pid, &p.mib, &p.percent) == 4 &&
                   card->count < PROGRAMS_MAX) {
            card->programs[strcmp(word, "self") == 0 ? 0 : card->count++] = p;
        } else if (sscanf(line, "temperature %lf", &card->temperature) != 1 &&
                   sscanf(line, "power %lf", &card->power) != 1 &&
                   sscanf(line, "memory %lf", &card->memory) != 1 &&
                   sscanf(line, "reasons %lf", &card->reasons) != 1) {
            fprintf(stderr, "the stand-in NVML does not understand \"%s\"\n", line);
            abort();
        }
    }
    if (card->programs[0].pid == 0)
        card->programs[0].pid = getpid();
    if (card->programs[0].mib == 0)
        card->programs[0] = card->programs[--card->count];
    return status;
}

unsigned nvmlInit_v2(void)
{
    return folder() == NULL || access(folder(), F_OK) == 0 ? SUCCESS : DRIVER_NOT_LOADED;
}

unsigned nvmlShutdown(void)
{
    return SUCCESS;
}

unsigned nvmlSystemGetDriverVersion(char *version, unsigned size)
{
    snprintf(version, size, "580.00.fake");
    return SUCCESS;
}

unsigned nvmlDeviceGetHandleByPciBusId_v2(const char *pci, void **out)
{
    const char *devices = getenv("GM_FAKE_CUDA_DEVICES");
    const int count = devices != NULL ? (int)strtol(devices, NULL, 10) : 1;
    char address[32], text[TEXT_SIZE];
    *out = handles;
    if (folder() == NULL)
        return strcmp(pci, "0000:65:00.0") == 0 ? SUCCESS : NOT_FOUND;
    for (int i = 0; i < count && i < CARDS_MAX; i++) {
        snprintf(address, sizeof address, "0000:%02x:00.0", 0x6a + count - 1 - i);
        *out = &handles[i];
        if (strcasecmp(pci, address) == 0 && text_read(*out, text))
            return SUCCESS;
    }
    return NOT_FOUND;
}

unsigned nvmlDeviceGetHandleByUUID(const char *uuid, void **out)
{
    *out = strcmp(uuid, "MIG-0001") == 0 ? &the_part : handles;
    return folder() == NULL && (*out == &the_part || strcmp(uuid, "GPU-0001") == 0) ? SUCCESS
                                                                                    : NOT_FOUND;
}

unsigned nvmlDeviceGetClockInfo(void *device, unsigned type, unsigned *mhz)
{
    struct card card;
    *mhz = 1755;
    return type == 1 ? card_read(device, "clock", &card) : NOT_FOUND;
}

unsigned nvmlDeviceGetTemperature(void *device, unsigned sensor, unsigned *celsius)
{
    struct card card;
    const unsigned status = card_read(device, "temperature", &card);
    *celsius = (unsigned)card.temperature;
    return sensor == 0 ? status : NOT_FOUND;
}

unsigned nvmlDeviceGetPowerUsage(void *device, unsigned *milliwatts)
{
    struct card card;
    const unsigned status = card_read(device, "power", &card);
    *milliwatts = (unsigned)(card.power * 1000 + 0.5);
    return status;
}

unsigned nvmlDeviceGetCurrentClocksThrottleReasons(void *device, unsigned long long *reasons)
{
    struct card card;
    const unsigned status = card_read(device, "reasons", &card);
    *reasons = (unsigned long long)card.reasons;
    return status;
}

unsigned nvmlDeviceGetUtilizationRates(void *device, unsigned *percent)
{
    struct card card;
    const unsigned status = card_read(device, "utilization", &card);
    long sum = 0;
    for (unsigned i = 0; i < card.count; i++)
        sum += card.programs[i].percent;
    percent[0] = sum < 100 ? (unsigned)sum : 100;
    percent[1] = percent[0] / 2;
    return status;
}

unsigned nvmlDeviceGetMemoryInfo(void *device, unsigned long long *memory)
{
    struct card card;
    const unsigned status = card_read(device, "memory", &card);
    memory[0] = (unsigned long long)card.memory << 20;
    memory[2] = 0;
    for (unsigned i = 0; i < card.count; i++)
        memory[2] += (unsigned long long)labs(card.programs[i].mib) << 20;
    memory[2] = memory[2] < memory[0] ? memory[2] : memory[0];
    memory[1] = device == &the_part ? 3ull << 30 : memory[0] - memory[2];
    return status;
}

static unsigned processes_list(void *device, bool graphics, unsigned *count, struct process *list)
{
    struct card card;
    const unsigned status = card_read(device, "processes", &card), room = *count;
    if (status != SUCCESS)
        return status;
    *count = 0;
    for (const struct program *p = card.programs; p < card.programs + card.count; p++) {
        if (p->graphics == graphics && (*count)++ < room)
            list[*count - 1] = (struct process){
                (unsigned)p->pid, p->mib < 0 ? ~0ull : (unsigned long long)p->mib << 20, ~0u, ~0u};
    }
    return *count > room ? INSUFFICIENT_SIZE : SUCCESS;
}

/* The two lists have different versions here, so that callers are seen to accept either. */
unsigned nvmlDeviceGetComputeRunningProcesses_v3(void *device, unsigned *count,
                                                 struct process *list)
{
    return processes_list(device, false, count, list);
}

unsigned nvmlDeviceGetGraphicsRunningProcesses_v2(void *device, unsigned *count,
                                                  struct process *list)
{
    return processes_list(device, true, count, list);
}

/* As in nvml.h, only processes with a load have a sample, and NOT_FOUND means that none has. */
unsigned nvmlDeviceGetProcessUtilization(void *device, struct sample *list, unsigned *count,
                                         unsigned long long since_us)
{
    struct card card;
    struct timespec now;
    const unsigned status = card_read(device, "samples", &card), room = list != NULL ? *count : 0;
    if (status != SUCCESS)
        return status;
    clock_gettime(CLOCK_REALTIME, &now);
    const unsigned long long now_us =
        (unsigned long long)now.tv_sec * 1000000 + (unsigned long long)now.tv_nsec / 1000;
    *count = 0;
    for (const struct program *p = card.programs; p < card.programs + card.count; p++) {
        if (p->percent > 0 && now_us > since_us && (*count)++ < room)
            list[*count - 1] =
                (struct sample){(unsigned)p->pid, now_us, (unsigned)p->percent, 0, 0, 0};
    }
    return *count == 0 ? NOT_FOUND : *count > room ? INSUFFICIENT_SIZE : SUCCESS;
}
