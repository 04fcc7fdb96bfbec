#include <stdatomic.h>

#include "foundations/base/os/parallel.h"
#include "gm_test.h"

enum { ITEMS = 1000 };

struct visits {
    atomic_int counts[ITEMS];
    uint64_t failing; /* This item and all later ones fail. */
};

static enum gm_status visit(void *ctx, uint64_t index, struct gm_error *err)
{
    struct visits *visits = ctx;
    visits->counts[index]++;
    return index < visits->failing ? GM_OK : gm_error_set(err, GM_INVALID, "item %d", (int)index);
}

Test(parallel, each_item_runs_once_and_the_first_failure_is_reported)
{
    for (uint32_t threads = 0; threads < 40; threads += 3) {
        struct visits all = {.failing = ITEMS}, some = {.failing = 500};
        struct gm_error err = {};
        cr_assert_eq(gm_parallel_run(threads, ITEMS, visit, &all, &err), GM_OK);
        cr_assert_eq(gm_parallel_run(threads, ITEMS, visit, &some, &err), GM_INVALID);
        cr_assert_str_eq(err.text, "item 500");
        for (int i = 0; i < ITEMS; i++)
            cr_assert(all.counts[i] == 1 && (i > 500 || some.counts[i] == 1));
    }
}
