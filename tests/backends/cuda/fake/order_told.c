#include "order.h"

#include <sanitizer/tsan_interface.h>
#include <stddef.h>

/* ThreadSanitizer's runtime has these functions too, but no header declares them. */
void AnnotateIgnoreWritesBegin(const char *file, int line);
void AnnotateIgnoreWritesEnd(const char *file, int line);

enum { THREADS_MAX = 1024, SWITCH_ORDERS_NOTHING = 1 };

static struct {
    void *fiber;
    bool unwatched;
} threads[THREADS_MAX];
static void *home;
static unsigned current;
static char points[FAKE_POINTS];

void fake_order_block(void)
{
    home = __tsan_get_current_fiber();
}

void fake_order_forget(void)
{
    __tsan_flush_memory();
}

void fake_order_enter(unsigned thread)
{
    if (threads[thread].fiber == NULL)
        threads[thread].fiber = __tsan_create_fiber(0);
    current = thread;
    __tsan_switch_to_fiber(threads[thread].fiber, SWITCH_ORDERS_NOTHING);
}

void fake_order_leave(void)
{
    __tsan_switch_to_fiber(home, SWITCH_ORDERS_NOTHING);
}

void fake_order_give(enum fake_point point)
{
    __tsan_release(&points[point]);
}

void fake_order_take(enum fake_point point)
{
    __tsan_acquire(&points[point]);
}

void fake_order_watch(bool watched)
{
    if (threads[current].unwatched == !watched)
        return;
    threads[current].unwatched = !watched;
    if (watched)
        AnnotateIgnoreWritesEnd(__FILE__, __LINE__);
    else
        AnnotateIgnoreWritesBegin(__FILE__, __LINE__);
}
