/* Tells a race detector what synchronizes the threads of a CUDA block: only the block's start and
   end, and barriers. order_told.c makes each thread a ThreadSanitizer fiber, and order_untold.c
   does nothing. */
#ifndef GM_TESTS_CUDA_ORDER_H
#define GM_TESTS_CUDA_ORDER_H

/* Barriers alternate between two sync points, since a thread may reach the next barrier while
   others are still leaving the last. */
enum fake_point { FAKE_BARRIER_EVEN, FAKE_BARRIER_ODD, FAKE_BEGINNING, FAKE_ENDING, FAKE_POINTS };

/* The host thread that schedules a block's threads calls this before it runs the first one. */
void fake_order_block(void);
/* Drops all that the detector remembers. It stops watching an address once it has reported it, and
   several kernels use the same addresses for their shared memory. */
void fake_order_forget(void);
/* These announce a switch to a CUDA thread, and the switch back to the scheduler. */
void fake_order_enter(unsigned thread);
void fake_order_leave(void);
/* Release and acquire: all that one thread did before `give` happens before all that another does
   after `take` on the same point. */
void fake_order_give(enum fake_point point);
void fake_order_take(enum fake_point point);
/* Turns race detection for the current thread on or off. */
void fake_order_watch(bool watched);
/* Called before a kernel's first block and after its last, so that order_touched.c can count the
   bytes that it accesses. */
void fake_order_launch(bool running);

#endif
