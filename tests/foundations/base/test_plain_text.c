/* Text printed for a terminal must lose all control characters, and keep all other characters. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/plain_text.h"

Test(plain_text, replaces_controls_and_broken_utf8_only)
{
    static const char *const cases[][2] = {
        {"a\033[2J\tb\r\n\177", "a?[2J?b???"},
        {"\302\200\302\237\302\240", "??\302\240"},
        {"\342\200\256\342\200\254 \342\201\246\342\201\251 \330\234\342\200\217", "?? ?? ??"},
        {"\233 \300\233 \342\200", "? ?? ??"},
        {"\u00e9 \u6c34 \u05d0 \U0001f680", "\u00e9 \u6c34 \u05d0 \U0001f680"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "%s", cases[i][0]);
        gm_plain_text(text);
        cr_assert_str_eq(text, cases[i][1]);
    }
}

Test(plain_text, keeps_only_the_line_feeds_around_the_format)
{
    char *text;
    size_t size;
    FILE *stream = open_memstream(&text, &size);
    gm_plain_print(stream, "\n%s\n\n", "\na\n");
    gm_plain_print(stream, "\n");
    gm_plain_print(stream, "%s", "b\n");
    gm_plain_print(stream, "%9000s\n", "cut off");
    cr_assert_eq(fclose(stream), 0);
    cr_assert_eq(strncmp(text, "\n?a?\n\n\nb? ", 10), 0);
    cr_assert_str_eq(text + size - 2, " \n");
    free(text);
}
