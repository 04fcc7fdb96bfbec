/* Forwards the options of a subcommand or library call to another library function, as a list of
   "name=value" strings. */
#ifndef GM_CALL_OPTION_LIST_H
#define GM_CALL_OPTION_LIST_H

#include "features/call/args.h"
#include "foundations/base/bytes.h"

struct gm_option_list {
    const char *list[GM_ARGS_VALUES_MAX + 1];
    struct gm_buf text;
};

/* Lists the explicitly given options that are in `table`. The library reads the environment
   itself. */
enum gm_status gm_option_list_pick(struct gm_option_list *out, const struct gm_args *args,
                                   const struct gm_option *table, struct gm_error *err) GM_MUST_USE;
void gm_option_list_fini(struct gm_option_list *options); /* The struct may be all zeros. */

#endif
