/* `cheat_table [TASKS]` prints the table of detection rates in docs/internals/audits.md, measured
   over TASKS tasks for each cheat. The exit code is 1 if a cheat is detected less often than
   predicted. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "cheats.h"

enum { TASKS_DEFAULT = 1000 };

int main(int argc, char **argv)
{
    const uint32_t tasks = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : TASKS_DEFAULT;
    int fewer = 0;
    for (uint32_t i = 0; i < cheat_count; i++) {
        struct cheat_case c;
        char row[PAGE_ROW_SIZE];
        cheat_open(&c, &cheats[i], GM_PROFILE_EXACT);
        c.scene->draw = GM_CHALLENGE_BY_OUTPUTS;
        const struct cheat_odds odds = cheat_foretell(&c);
        const double found = cheat_measure(&c, tasks);
        cheat_row(&cheats[i], &odds, row);
        (void)printf("%s %.2f | %.3f |\n", row, odds.by_outputs, found);
        (void)fflush(stdout);
        fewer += found < odds.by_outputs -
                             4.5 * sqrt(odds.by_outputs * (1 - odds.by_outputs) / tasks) - 0.01;
        cheat_close(&c);
    }
    return fewer == 0 ? 0 : 1;
}
