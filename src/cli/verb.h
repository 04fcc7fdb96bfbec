/* A verb of the command line: its texts and what it does. One file per verb, one line in verbs.def.
 */
#ifndef GM_CLI_VERB_H
#define GM_CLI_VERB_H

#include "features/call/args.h"

struct gm_broker_call;

struct gm_verb {
    struct gm_verb_text text;
    /* The process's exit code is that of the status; `err` is printed by main. */
    enum gm_status (*run)(const struct gm_args *args, struct gm_error *err);
    /* Instead of `run`: the arguments of gm_broker_call_run (cli/buyer/broker_call.h). */
    const struct gm_option *passed;
    enum gm_status (*at_broker)(struct gm_broker_call *buyer);
    /* Names the command's form for call/forms.h, if its options do not show it. It may be NULL. */
    const char *(*form)(const struct gm_args *args);
};

#define GM_VERB_GROUP(heading)
#define GM_VERB(name) extern const struct gm_verb gm_verb_##name;
#include "cli/verbs.def"
#undef GM_VERB
#undef GM_VERB_GROUP

#endif
