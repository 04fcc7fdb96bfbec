/* Measures memory read bandwidth. `read MEGABYTES THREADS` prints GB/s: the median of several
   passes, for the fastest of a few access patterns. */
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

enum { THREADS_MAX = 256, PASSES = 9, LINE_WORDS = 8, AHEAD_WORDS = 512 };

struct part {
    pthread_t thread;
    const uint64_t *words;
    size_t count, streams;
    uint64_t sum;
};

/* Reads one thread's part of the buffer. One word per cache line is enough to load the line. */
static void *part_read(void *arg)
{
    struct part *part = arg;
    const size_t each = part->count / part->streams;
    uint64_t sum = 0;
    for (size_t i = 0; i + AHEAD_WORDS < each; i += LINE_WORDS) {
        for (size_t stream = 0; stream < part->streams; stream++) {
            __builtin_prefetch(part->words + (stream * each) + i + AHEAD_WORDS);
            sum += part->words[(stream * each) + i];
        }
    }
    part->sum = sum;
    return NULL;
}

static double now_s(void)
{
    struct timespec time;
    (void)clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + ((double)time.tv_nsec * 1e-9);
}

static double memory_read_time_s(const uint64_t *words, size_t count, size_t threads,
                                 size_t streams)
{
    struct part parts[THREADS_MAX];
    const double start_s = now_s();
    for (size_t i = 0; i < threads; i++) {
        parts[i] = (struct part){
            .words = words + (count / threads * i), .count = count / threads, .streams = streams};
        if (pthread_create(&parts[i].thread, NULL, part_read, &parts[i]) != 0)
            abort();
    }
    for (size_t i = 0; i < threads; i++)
        (void)pthread_join(parts[i].thread, NULL);
    return now_s() - start_s;
}

static int compare_doubles(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

int main(int argc, char **argv)
{
    const size_t size_bytes = argc == 3 ? strtoul(argv[1], NULL, 10) * 1000000 : 0;
    const size_t threads = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    uint64_t *words =
        mmap(NULL, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (words == MAP_FAILED || threads == 0 || threads > THREADS_MAX) {
        (void)fprintf(stderr, "usage: read MEGABYTES THREADS\n");
        return 2;
    }
    (void)madvise(words, size_bytes, MADV_HUGEPAGE);
    memset(words, 1, size_bytes);
    double best = 0;
    for (size_t streams = 1; streams <= 4; streams *= 2) {
        double times_s[PASSES];
        for (size_t i = 0; i < PASSES; i++)
            times_s[i] = memory_read_time_s(words, size_bytes / sizeof *words, threads, streams);
        qsort(times_s, PASSES, sizeof *times_s, compare_doubles);
        const double rate = (double)size_bytes / times_s[PASSES / 2] * 1e-9;
        best = rate > best ? rate : best;
    }
    return printf("%.2f\n", best) < 0;
}
