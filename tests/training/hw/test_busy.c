#include "gm_test.h"

#include <stdio.h>

#include "gm_folder.h"
#include "training/hw/busy.h"

static void stat_write(struct gm_folder *folder, const char *text)
{
    FILE *file = fopen(gm_folder_path(folder, "stat"), "w");
    cr_assert_not_null(file);
    (void)fputs(text, file);
    cr_assert_eq(fclose(file), 0);
}

Test(busy, says_what_others_had_of_the_processors)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_hw_busy from, to;
    char proc[512];
    (void)snprintf(proc, sizeof proc, "%s", gm_folder_path(&folder, ""));
    stat_write(&folder, "cpu  1000 100 200 5000 50 0 10 0 0 0\ncpu0 1 1 1 1\n");
    cr_assert_eq(gm_hw_busy_read(proc, &from), GM_OK);
    /* Of the 1,000 new ticks, other processes used 300, including 100 of steal time, and 700 were
       idle. */
    stat_write(&folder, "cpu  1200 100 200 5600 150 0 10 100 0 0\n");
    cr_assert_eq(gm_hw_busy_read(proc, &to), GM_OK);
    to.own_s = from.own_s;
    cr_assert_float_eq(gm_hw_busy_share(&from, &to), 0.3, 1e-9);
    to.own_s = from.own_s + 100;
    cr_assert_eq(gm_hw_busy_share(&from, &to), 0.0);
    cr_assert_eq(gm_hw_busy_share(&from, &from), 0.0);
    stat_write(&folder, "nothing\n");
    cr_assert_eq(gm_hw_busy_read(proc, &to), GM_NOT_FOUND);
    gm_folder_free(&folder);
}
