/* Blocks of threads. Those that meet at barriers are coroutines, which take turns from barrier to
   barrier, forwards and backwards, so that a barrier that is missing shows. Those of a warp also
   meet where they exchange what they hold. */
#include <stdio.h>
#include <stdlib.h>

#include "fake.h"
#include "order.h"

static const uint64_t PRIME = 0x1fffffffffffffff; /* more than there are blocks */
enum { THREADS_MAX = 1024, STACK_BYTES = 64 << 10, LANES = 32, EXCHANGE_BYTES = 40 };

struct fake_dim threadIdx, blockIdx, blockDim, gridDim;
struct fake_given fake_given;

enum coroutine_state { FRESH, AT_BARRIER, AT_EXCHANGE, ENDED };

/* As __builtin_setjmp has it: sanitizers watch the library's. */
typedef void *jump[5];

/* Made once, with a stack of its own, by ucontext.h; from then on control goes back and forth by
   jumps, since each swapcontext is two calls of the system. */
struct coroutine {
    bool made;
    jump away;
    enum coroutine_state state;
    unsigned exchanges;
    unsigned barriers;
};

static struct {
    struct coroutine *threads; /* THREADS_MAX */
    unsigned char *stacks;
    jump home;
    unsigned current;
    unsigned arrived; /* lanes of the running warp that are at its next mma */
    const struct fake_kernel *kernel;
    void *const *params;
    /* Two per warp, by turns: a lane may be at the next exchange while others still read. */
    _Alignas(16) unsigned char exchange[THREADS_MAX / LANES][2][LANES * EXCHANGE_BYTES];
} group;

static void group_make(void)
{
    if (group.threads != NULL)
        return;
    group.threads = calloc(THREADS_MAX, sizeof *group.threads);
    group.stacks = malloc((size_t)THREADS_MAX * STACK_BYTES);
    if (group.threads == NULL || group.stacks == NULL)
        fake_fail("no memory for a block's threads");
}

static void coroutine_main(void);

#if defined(_WIN32)
/* Windows has fibers in place of ucontext.h, and clang's __builtin_longjmp restores a wrong frame
   there. The first word of a jump holds the fiber. */
#include <windows.h>

static void leave(enum coroutine_state state)
{
    group.threads[group.current].state = state;
    SwitchToFiber(group.home[0]);
}

static void fiber_main(void *unused)
{
    (void)unused;
    coroutine_main();
}

static void coroutine_go(unsigned index)
{
    void **fiber = group.threads[index].away;
    group.current = threadIdx.x = index;
    group.home[0] = IsThreadAFiber() ? GetCurrentFiber() : ConvertThreadToFiber(NULL);
    if (*fiber == NULL && (*fiber = CreateFiberEx(0, STACK_BYTES, 0, fiber_main, NULL)) == NULL)
        fake_fail("no memory for a block's threads");
    SwitchToFiber(*fiber);
}
#else
#include <ucontext.h>

static void leave(enum coroutine_state state)
{
    struct coroutine *self = &group.threads[group.current];
    self->state = state;
    if (__builtin_setjmp(self->away) != 0)
        return;
    fake_order_leave();
    __builtin_longjmp(group.home, 1);
}

static void coroutine_make(unsigned index)
{
    ucontext_t context;
    getcontext(&context);
    context.uc_stack.ss_sp = group.stacks + (size_t)index * STACK_BYTES;
    context.uc_stack.ss_size = STACK_BYTES;
    context.uc_link = NULL;
    makecontext(&context, coroutine_main, 0);
    group.threads[index].made = true;
    setcontext(&context);
}

static void coroutine_go(unsigned index)
{
    group.current = index;
    threadIdx.x = index;
    if (__builtin_setjmp(group.home) != 0)
        return;
    fake_order_enter(index);
    if (group.threads[index].made)
        __builtin_longjmp(group.threads[index].away, 1);
    coroutine_make(index);
}
#endif

static bool block_is_deaf(void)
{
    return fake.deaf > 0 && *group.kernel->runs <= 1 && blockIdx.x + blockIdx.y == 0;
}

/* Whether nobody is told of the barrier: see GM_FAKE_CUDA_DEAF. */
static bool is_deaf(unsigned number)
{
    if (number > fake.deaf || !block_is_deaf())
        return false;
    if (group.current == 0)
        fprintf(stderr, "fake cuda: barrier %u of %s orders nothing\n", number, group.kernel->name);
    return true;
}

void fake_barrier(void)
{
    const unsigned number = ++group.threads[group.current].barriers;
    const enum fake_point point = number % 2 == 0 ? FAKE_BARRIER_EVEN : FAKE_BARRIER_ODD;
    const bool told = !is_deaf(number);
    if (told)
        fake_order_give(point);
    leave(AT_BARRIER);
    if (told)
        fake_order_take(point);
}

/* By hand: sanitizers watch memcpy, and the lanes of a warp are in step here. */
static void bytes_put(volatile unsigned char *target, const unsigned char *source, size_t count)
{
    typedef uint32_t word __attribute__((may_alias, aligned(1)));
    size_t i = 0;
    for (; i + sizeof(word) <= count; i += sizeof(word))
        *(volatile word *)(target + i) = *(const word *)(source + i);
    for (; i < count; i++)
        target[i] = source[i];
}

const void *fake_warp_compute(const void *mine, size_t size_bytes, void (*instruction)(void *lanes))
{
    struct coroutine *self = &group.threads[group.current];
    unsigned lane = group.current % LANES;
    unsigned char *all = group.exchange[group.current / LANES][self->exchanges++ % 2];
    if (size_bytes > EXCHANGE_BYTES)
        fake_fail("%s exchanges %zu bytes", group.kernel->name, size_bytes);
    bytes_put(all + lane * size_bytes, mine, size_bytes);
    if (instruction != NULL && ++group.arrived == LANES)
        instruction(all);
    leave(AT_EXCHANGE);
    return all;
}

const void *fake_warp_exchange(const void *mine, size_t size_bytes)
{
    return fake_warp_compute(mine, size_bytes, NULL);
}

static void coroutine_main(void)
{
    while (true) {
        fake_order_take(FAKE_BEGINNING);
        group.kernel->run(group.params);
        fake_order_watch(true);
        fake_order_give(FAKE_ENDING);
        leave(ENDED);
    }
}

/* A warp's threads to the next barrier or to the end, which is returned. */
static enum coroutine_state warp_go(unsigned first, unsigned count, bool backwards)
{
    enum coroutine_state state;
    do {
        unsigned agreeing = 0;
        group.arrived = 0;
        for (unsigned i = 0; i < count; i++)
            coroutine_go(first + (backwards ? count - 1 - i : i));
        state = group.threads[first].state;
        for (unsigned i = 0; i < count; i++)
            agreeing += group.threads[first + i].state == state;
        if (agreeing != count)
            fake_fail("%s: %u threads of a warp of %u are elsewhere than its first",
                      group.kernel->name, count - agreeing, count);
        if (group.arrived % LANES != 0)
            fake_fail("%s: only %u lanes are at an mma", group.kernel->name, group.arrived);
    } while (state == AT_EXCHANGE);
    return state;
}

/* All threads to the next barrier, or all to the end. */
static bool group_round(unsigned count, bool backwards)
{
    unsigned warps = (count + LANES - 1) / LANES;
    unsigned ended = 0;
    for (unsigned i = 0; i < warps; i++) {
        unsigned first = (backwards ? warps - 1 - i : i) * LANES;
        unsigned lanes = count - first < LANES ? count - first : LANES;
        ended += warp_go(first, lanes, backwards) == ENDED;
    }
    if (ended != 0 && ended != warps)
        fake_fail("%s: %u of %u warps wait at a barrier, the others ended", group.kernel->name,
                  warps - ended, warps);
    return ended == 0;
}

static void group_run(unsigned count)
{
    bool backwards = (blockIdx.x & 1) != 0;
    for (unsigned i = 0; i < count; i++)
        group.threads[i].state = FRESH, group.threads[i].exchanges = group.threads[i].barriers = 0;
    while (group_round(count, backwards))
        backwards = !backwards;
}

static void block_run(const struct fake_kernel *kernel, void *const *params)
{
    if (kernel->group_items == 0) {
        for (threadIdx.x = 0; threadIdx.x < blockDim.x; threadIdx.x++)
            kernel->run(params);
        return;
    }
    group_make();
    group.kernel = kernel;
    group.params = params;
    if (block_is_deaf())
        fake_order_forget();
    fake_order_block();
    fake_order_give(FAKE_BEGINNING);
    group_run(blockDim.x);
    fake_order_take(FAKE_ENDING);
}

void fake_kernel_run(const struct fake_kernel *kernel, void *const *params, struct fake_dim grid,
                     struct fake_dim block, unsigned shared_bytes)
{
    static _Alignas(16) unsigned char shared[FAKE_SHARED_BYTES_MAX];
    fake_given = (struct fake_given){shared, shared_bytes};
    gridDim = grid;
    blockDim = block;
    ++*kernel->runs;
    fake_order_launch(true);
    /* In no order that anybody may rely on: by steps of a prime, which meet each block once. */
    const uint64_t count = (uint64_t)grid.x * grid.y, step = PRIME % count;
    for (uint64_t i = 0, at = *kernel->runs % count; i < count; i++, at = (at + step) % count) {
        blockIdx.x = (unsigned)(at % grid.x);
        blockIdx.y = (unsigned)(at / grid.x);
        block_run(kernel, params);
    }
    fake_order_launch(false);
}
