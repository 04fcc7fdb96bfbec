#include "foundations/base/os/entries_move.h"

#include <stdio.h>

#include "foundations/base/text_view.h"

/* Between the first and the last pass, weights lie in the target under a name that nothing loads.
 */
enum pass { WEIGHTS_HIDE, OTHERS_MOVE, WEIGHTS_REVEAL, PASS_COUNT };

struct move {
    const char *from, *to;
    const struct gm_names *names;
    gm_entry_rename_fn *entry_rename;
};

/* A path that is too long becomes "", which cannot be renamed. */
static void path_make(char out[static GM_PATH_MAX], const char *folder, const char *name,
                      bool hidden)
{
    if (snprintf(out, GM_PATH_MAX, "%s/%s%s", folder, name, hidden ? ".moving" : "") >= GM_PATH_MAX)
        out[0] = '\0';
}

/* Each pass has a turn for every entry, and `turn` counts those of all passes. */
static unsigned long turn_take(const struct move *move, size_t turn, bool backwards)
{
    char old[GM_PATH_MAX], fresh[GM_PATH_MAX];
    const enum pass pass = (enum pass)(turn / move->names->count);
    const char *name = move->names->names[turn % move->names->count];
    if (gm_text_ends_with(name, ".safetensors") == (pass == OTHERS_MOVE))
        return 0;
    path_make(old, pass == WEIGHTS_REVEAL ? move->to : move->from, name, pass == WEIGHTS_REVEAL);
    path_make(fresh, move->to, name, pass == WEIGHTS_HIDE);
    return backwards ? move->entry_rename(fresh, old) : move->entry_rename(old, fresh);
}

unsigned long gm_entries_move(const char *from, const char *to, const struct gm_names *names,
                              gm_entry_rename_fn *entry_rename)
{
    const struct move move = {from, to, names, entry_rename};
    for (size_t turn = 0; turn < PASS_COUNT * names->count; turn++) {
        const unsigned long code = turn_take(&move, turn, false);
        if (code == 0)
            continue;
        /* Going on after an entry that stays behind would return the weights to half a folder. */
        while (turn > 0 && turn_take(&move, turn - 1, true) == 0)
            turn--;
        return code;
    }
    return 0;
}
