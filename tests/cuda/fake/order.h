/* What orders the threads of a block, told to who looks for races: the block's beginning and end,
   and barriers, nothing else. Each thread is a fiber of ThreadSanitizer's (order_told.c), or nobody
   looks (order_untold.c). */
#ifndef GM_TESTS_CUDA_ORDER_H
#define GM_TESTS_CUDA_ORDER_H

#include <stdbool.h>

/* Barriers take turns: a thread may be at the next one while others leave the last. */
enum fake_point { FAKE_BARRIER_EVEN, FAKE_BARRIER_ODD, FAKE_BEGINNING, FAKE_ENDING, FAKE_POINTS };

/* Who runs the block's threads, before the first. */
void fake_order_block(void);
/* Control goes to this thread; from a thread back. */
void fake_order_enter(unsigned thread);
void fake_order_leave(void);
/* What came before a thread's `give` comes before what follows another's `take`. */
void fake_order_give(enum fake_point point);
void fake_order_take(enum fake_point point);
/* Whether anybody looks at what this thread does, until it says otherwise. */
void fake_order_watch(bool watched);
/* Before a kernel's first block and after its last: order_touched.c counts its bytes. */
void fake_order_launch(bool running);

#endif
