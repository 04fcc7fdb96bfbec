/* Warnings must keep their order, appear once, stay on one line, and never be dropped silently. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/warnings.h"

struct heard {
    unsigned count;
    char last[1024];
};

static void warning_collect(void *ctx, const char *line)
{
    struct heard *heard = ctx;
    heard->count++;
    (void)snprintf(heard->last, sizeof heard->last, "%s", line);
}

Test(warnings, a_line_comes_once_and_cannot_forge_another)
{
    struct gm_warnings warnings = {0};
    struct heard heard = {0};
    gm_warn(NULL, "nobody listens");
    gm_warn(&warnings, "field %s", "ab");
    gm_warn(&warnings, "field %s", "a");
    gm_warn(&warnings, "field %s", "ab");
    gm_warn(&warnings, "field %s", "c\n\033[2J");
    gm_warnings_for_each(&warnings, warning_collect, &heard);
    cr_assert_eq(heard.count, 3u);
    cr_assert_str_eq(heard.last, "warning: field c??[2J");
}

Test(warnings, too_many_end_with_a_line_that_says_so)
{
    struct gm_warnings warnings = {0};
    struct heard heard = {0};
    for (int i = 0; i < 100; i++)
        gm_warn(&warnings, "%d %2000s", i, "long");
    gm_warn(&warnings, "short");
    gm_warnings_for_each(&warnings, warning_collect, &heard);
    cr_assert_eq(heard.count, 8u);
    cr_assert_str_eq(heard.last, "warning: there are more warnings than can be shown");
}
