#include "training/hw/busy.h"

#include <stdio.h>

#include "foundations/base/os/file.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/process.h"

/* The fields of the first line of /proc/stat: user, nice, system, idle, iowait, irq, softirq,
   steal. The time of virtual machine guests is already included in user. */
enum { IDLE = 3, IOWAIT = 4, FIELDS = 8 };

enum gm_status gm_hw_busy_read(const char *proc, struct gm_hw_busy *out)
{
    char path[256];
    unsigned long long ticks[FIELDS] = {0};
    struct gm_file *file;
    (void)snprintf(path, sizeof path, "%s/stat", proc);
    if (gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) != GM_OK) {
        *out = (struct gm_hw_busy){.own_s = gm_process_cpu_s()};
        return gm_machine_cpu_times(&out->all_s, &out->idle_s) ? GM_OK : GM_NOT_FOUND;
    }
    const int found =
        fscanf(gm_file_stdio(file), "cpu %llu %llu %llu %llu %llu %llu %llu %llu", &ticks[0],
               &ticks[1], &ticks[2], &ticks[IDLE], &ticks[IOWAIT], &ticks[5], &ticks[6], &ticks[7]);
    gm_file_close(&file);
    const double per_s = gm_machine_tick_rate(), own_s = gm_process_cpu_s();
    if (found <= IDLE || per_s <= 0 || own_s < 0)
        return GM_NOT_FOUND;
    *out = (struct gm_hw_busy){
        .idle_s = (double)(ticks[IDLE] + ticks[IOWAIT]) / per_s,
        .own_s = own_s,
    };
    for (int i = 0; i < FIELDS; i++)
        out->all_s += (double)ticks[i] / per_s;
    return GM_OK;
}

double gm_hw_busy_share(const struct gm_hw_busy *from, const struct gm_hw_busy *to)
{
    const double all_s = to->all_s - from->all_s;
    const double others_s = all_s - (to->idle_s - from->idle_s) - (to->own_s - from->own_s);
    return all_s <= 0 || others_s <= 0 ? 0 : others_s / all_s;
}
