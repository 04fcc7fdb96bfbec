#include "foundations/base/os/parallel.h"

#include <stdatomic.h>

#include "foundations/base/guest.h"
#include "foundations/base/os/thread.h"

enum { THREADS_MAX = 16 }; /* More would wait for memory. */

struct loop {
    gm_parallel_item *item;
    void *ctx;
    const struct gm_guest *guest;
    uint64_t item_count;
    _Atomic uint64_t next;
};

struct share {
    struct loop *loop;
    pthread_t thread;
    uint64_t index; /* The thread took this item last. */
    enum gm_status status;
    struct gm_error error;
};

static void items_take(struct share *share)
{
    struct loop *loop = share->loop;
    while (share->status == GM_OK && (share->index = loop->next++) < loop->item_count)
        share->status = loop->item(loop->ctx, share->index, &share->error);
    loop->next = loop->item_count;
}

static void *helper_main(void *ctx)
{
    struct share *share = ctx;
    gm_guest_enter(share->loop->guest);
    items_take(share);
    return NULL;
}

enum gm_status gm_parallel_run(uint32_t thread_count, uint64_t item_count, gm_parallel_item *item,
                               void *ctx, struct gm_error *err)
{
    struct loop loop = {item, ctx, gm_guest_current(), item_count, 0};
    struct share shares[THREADS_MAX], *failed = shares;
    pthread_attr_t attributes;
    uint32_t count = 1;
    (void)pthread_attr_init(&attributes);
    gm_thread_cpus_give(&attributes);
    shares[0] = (struct share){.loop = &loop};
    for (; count < thread_count && count < THREADS_MAX && count < item_count; count++) {
        shares[count] = (struct share){.loop = &loop};
        if (pthread_create(&shares[count].thread, &attributes, helper_main, &shares[count]) != 0)
            break;
    }
    (void)pthread_attr_destroy(&attributes);
    items_take(shares);
    for (struct share *share = shares + 1; share < shares + count; share++) {
        (void)pthread_join(share->thread, NULL);
        if (share->status != GM_OK && (failed->status == GM_OK || share->index < failed->index))
            failed = share;
    }
    if (failed->status != GM_OK && err != NULL)
        *err = failed->error;
    return failed->status;
}
