/* How a device likes its work cut: tries every way that its kernels have, and writes the best one's
   row into the table of the backend that drives it.

     bench_tune DEVICE [--write FILE] [--level NAME] [--threads N] [--rounds N] [--quick]
   [--cpu-time]
     bench_tune DEVICE --kernels all|NAME [--rounds N] [--quick]

   DEVICE is what `gradmill devices` calls it. FILE is src/backends/opencl/tuning.def or
   src/backends/cuda/tuning.def: the row goes there if it makes the device faster than what the
   table says already, and is printed in any case. --level gpu makes a processor behind OpenCL run
   the kernels for GPUs, to try them where there is none. --cpu-time counts the processor's time
   instead of the wall's, for one thread where other programs want the same processors.

   --kernels times the rows of kernels/tensor.def instead, or those with NAME in theirs. It skips
   the start-up test, so that it also shows a kernel that would fail there. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "backends/common/select.h"
#include "backends/registry.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "kernels.h"
#include "row.h"
#include "step_8b.h"
#include "tune.h"

/* What noise alone may show. */
static const double GAIN_MIN = 1.02;
enum { TABLE_BYTES_MAX = 1 << 20 };

struct options {
    const char *device, *level, *write, *kernels;
    uint64_t threads, rounds;
    bool quick, cpu_time;
};

static bool options_read(int argc, char **argv, struct options *o)
{
    struct gm_error err = {0};
    *o = (struct options){.rounds = 9};
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";
        bool good = true, single = true;
        if (strcmp(argv[i], "--quick") == 0)
            o->quick = true;
        else if (strcmp(argv[i], "--cpu-time") == 0)
            o->cpu_time = true;
        else if (argv[i][0] != '-' && o->device == NULL)
            o->device = argv[i];
        else
            single = false;
        if (single)
            continue;
        if (strcmp(argv[i], "--level") == 0)
            o->level = value;
        else if (strcmp(argv[i], "--kernels") == 0)
            o->kernels = value;
        else if (strcmp(argv[i], "--write") == 0)
            o->write = value;
        else if (strcmp(argv[i], "--threads") == 0)
            good = gm_text_u64(argv[i], value, 1, 1024, &o->threads, &err) == GM_OK;
        else if (strcmp(argv[i], "--rounds") == 0)
            good = gm_text_u64(argv[i], value, 1, ROUNDS_MAX, &o->rounds, &err) == GM_OK;
        else
            good = false;
        if (!good) {
            fprintf(stderr, "%s %s: not understood. %s\n", argv[i], value, err.text);
            return false;
        }
        i++;
    }
    if (o->device == NULL)
        fprintf(stderr, "usage: bench_tune DEVICE [--write FILE] [options]\n");
    return o->device != NULL;
}

static enum gm_status tuner_init(const struct options *o, struct tuner *out, struct gm_error *err)
{
    struct gm_device_list list = {0};
    const struct gm_device_info *info = NULL;
    GM_TRY(gm_backend_probe_all(&list, NULL, err));
    GM_TRY(gm_device_select(&list, o->device, &info, err));
    if (strcmp(info->backend, "cpu") == 0)
        return gm_error_set(err, GM_USAGE, "the cpu backend chooses by itself, there is no table");
    out->info = *info;
    out->options =
        (struct gm_device_options){.level = o->level, .thread_count = (uint32_t)o->threads};
    out->vector = o->level != NULL ? strcmp(o->level, "vector") == 0 : info->cpu_again;
    out->contest = (struct contest){
        .rounds = (uint32_t)o->rounds, .slice_s = o->quick ? 0.005 : 0.05, .cpu_time = o->cpu_time};
    return gm_device_open("cpu", NULL, &out->contest.reference, err);
}

static struct row row_of(const struct tuner *t, const struct gm_tuning *tuning, const char *date)
{
    struct row row = {.device = t->info.name, .date = date, .driver = t->info.driver};
    if (t->vector) {
        row.macro = "GM_OPENCL_CPU";
        row.numbers[1] = tuning->vector.width; /* the first: for any width of its own vectors */
        row.numbers[2] = tuning->vector.rows;
        row.numbers[3] = tuning->vector.count;
        row.number_count = 4;
        return row;
    }
    row.macro = strcmp(t->info.backend, "cuda") == 0 ? "GM_CUDA_GPU" : "GM_OPENCL_GPU";
    for (size_t i = 0; i < GM_TUNING_TILES; i++)
        row.numbers[row.number_count++] = tuning->gpu.tile_rate[i];
    for (size_t i = 0; i < GM_TUNING_ATTENTION_COUNT; i++)
        row.numbers[row.number_count++] = tuning->gpu.attention_dims[i];
    return row;
}

static enum gm_status row_write(const struct row *row, const char *path, struct gm_error *err)
{
    struct gm_buf before, after;
    gm_buf_init(&before, TABLE_BYTES_MAX);
    gm_buf_init(&after, TABLE_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &before, err);
    if (status == GM_OK)
        status = row_place(row, gm_buf_view(&before), &after, err);
    if (status == GM_OK)
        status = gm_file_write(path, 0644, gm_buf_view(&after), err);
    gm_buf_fini(&before);
    gm_buf_fini(&after);
    return status;
}

static enum gm_status kernels_run(const struct options *o, const struct tuner *t,
                                  struct gm_error *err)
{
    struct gm_device *device;
    step_8b_divisor = o->quick ? 32 : 1;
    printf("%s, %s, %u compute units; the least of %u rounds\n", t->info.name, t->info.driver,
           t->info.thread_count, t->contest.rounds);
    GM_TRY(gm_device_open_untested(&t->info, &t->options, &device, err));
    const enum gm_status status = kernels_time(
        device, strcmp(o->kernels, "all") == 0 ? NULL : o->kernels, t->contest.rounds, err);
    device->ops->close(device);
    return status;
}

static enum gm_status run(const struct options *o, struct tuner *t, struct gm_error *err)
{
    struct gm_tuning found;
    double gain;
    char text[ROW_CHARS], date[16];
    time_t now = (time_t)gm_clock_unix_s();
    struct tm day;
    GM_TRY(tuner_init(o, t, err));
    if (o->kernels != NULL)
        return kernels_run(o, t, err);
    printf("%s, %s, %u compute units; %u rounds in turn, %s time, medians\n", t->info.name,
           t->info.driver, t->info.thread_count, t->contest.rounds,
           o->cpu_time ? "processor" : "wall");
    GM_TRY(tune(t, &found, err));
    GM_TRY(tune_gain(t, &found, &gain, err));
    strftime(date, sizeof date, "%Y-%m-%d", gmtime_r(&now, &day));
    struct row row = row_of(t, &found, date);
    printf("\n%s\n%.3f of the speed with today's table", row_text(text, &row), gain);
    if (gain < GAIN_MIN) {
        printf(", which serves as well\n");
        return GM_OK;
    }
    if (o->write != NULL)
        GM_TRY(row_write(&row, o->write, err));
    printf("%s\n", o->write != NULL ? ": written" : "");
    return GM_OK;
}

int main(int argc, char **argv)
{
    struct options options;
    struct tuner tuner = {0};
    struct gm_error err = {0};
    if (!options_read(argc, argv, &options))
        return gm_status_exit_code(GM_USAGE);
    enum gm_status status = run(&options, &tuner, &err);
    if (tuner.contest.reference != NULL)
        tuner.contest.reference->ops->close(tuner.contest.reference);
    if (status != GM_OK)
        fprintf(stderr, "bench_tune: %s\n", err.text);
    return gm_status_exit_code(status);
}
