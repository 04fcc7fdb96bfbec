/* Stubs for Windows of the subcommands that run a broker or keep a site's private data. They have
   no `run` function, so main refuses them. */
#include "cli/verb.h"

static const struct gm_option no_options[] = {{NULL, NULL, NULL, NULL}};

#define LINUX_VERB(verb)                                                                           \
    const struct gm_verb gm_verb_##verb = {.text = {.name = #verb,                                 \
                                                    .usage = "...",                                \
                                                    .summary = "only on Linux, or under WSL2",     \
                                                    .options = no_options}}

LINUX_VERB(broker);
LINUX_VERB(data);
LINUX_VERB(demo);
LINUX_VERB(simulate);
LINUX_VERB(up);
