#include "networking/transfer/ways.h"

#include <pthread.h>
#include <stdbool.h>

struct each {
    gm_transfer_part_fn *part;
    void *ctx;
    uint64_t count;
    pthread_mutex_t lock; /* guards what follows */
    uint64_t next;
    struct gm_error failure; /* the first */
};

struct way {
    struct each *each;
    uint32_t number;
    pthread_t thread;
};

/* False: there is nothing left to begin. */
static bool index_take(struct each *each, uint64_t *index)
{
    (void)pthread_mutex_lock(&each->lock);
    bool taken = each->failure.status == GM_OK && each->next < each->count;
    if (taken)
        *index = each->next++;
    (void)pthread_mutex_unlock(&each->lock);
    return taken;
}

static void failure_note(struct each *each, enum gm_status status, const struct gm_error *err)
{
    (void)pthread_mutex_lock(&each->lock);
    if (each->failure.status == GM_OK) {
        each->failure = *err;
        each->failure.status = status;
    }
    (void)pthread_mutex_unlock(&each->lock);
}

static void *way_main(void *arg)
{
    struct way *way = arg;
    struct each *each = way->each;
    uint64_t index;
    while (index_take(each, &index)) {
        struct gm_error err = {.text = ""};
        enum gm_status status = each->part(each->ctx, way->number, index, &err);
        if (status != GM_OK)
            failure_note(each, status, &err);
    }
    return NULL;
}

enum gm_status gm_transfer_each(uint64_t count, gm_transfer_part_fn *part, void *ctx,
                                struct gm_error *err)
{
    struct each each = {.part = part, .ctx = ctx, .count = count, .failure = {.status = GM_OK}};
    struct way ways[GM_TRANSFER_WAYS];
    uint32_t started = 1; /* the caller's own thread is the first way */
    if (pthread_mutex_init(&each.lock, NULL) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "a transfer: not enough memory");
    /* With fewer threads than wanted it only takes longer. */
    for (; started < GM_TRANSFER_WAYS && started < count; started++) {
        ways[started] = (struct way){.each = &each, .number = started};
        if (pthread_create(&ways[started].thread, NULL, way_main, &ways[started]) != 0)
            break;
    }
    ways[0] = (struct way){.each = &each, .number = 0};
    (void)way_main(&ways[0]);
    for (uint32_t i = 1; i < started; i++)
        (void)pthread_join(ways[i].thread, NULL);
    (void)pthread_mutex_destroy(&each.lock);
    if (each.failure.status != GM_OK && err != NULL)
        *err = each.failure;
    return each.failure.status;
}
