/* Handles the command-line options of `gradmill service install`. */
#ifndef GM_LENDING_SERVICE_OPTIONS_H
#define GM_LENDING_SERVICE_OPTIONS_H

#include "features/call/args.h"
#include "foundations/base/names.h"

/* clang-format off */
#define GM_SERVICE_OPTIONS                                                                         \
    {"--test-for", "TIME",                                                                         \
     "the length of the test under load; 0: no test. Without this option, devices that passed at " \
     "the last installation are not tested again", "2m"},                                          \
    {"--no-idle", NULL, "work while somebody uses this machine too, instead of --idle 5m", NULL},  \
    {"--no-mains", NULL, "work on battery too, instead of --mains", NULL},                         \
    {"--no-yield", NULL, "keep a GPU that another program uses, instead of --yield", NULL},     \
    {"--unset", "OPTION,...", "return these options to their defaults, such as schedule", NULL},   \
    {"--reset", NULL, "keep none of the installed options", NULL},                                 \
    {"--name", "NAME", "the name that you ask for, if the invitation has none", NULL},             \
    {"--json", NULL, "print JSON objects, of which the last is the service's status", NULL}
/* clang-format on */

/* Returns whether --unset names the option. */
bool gm_service_option_is_unset(const struct gm_args *args, const char *name);
/* Adds the options in `words`, which are those of the installed service, unless `args` replaces,
   contradicts or unsets them. The values then point into `words`. */
enum gm_status gm_service_options_keep(struct gm_args *args, const struct gm_names *words,
                                       bool with_device, struct gm_error *err) GM_MUST_USE;
/* Adds the service's defaults and the options set by environment variables to `args`, so that
   `args->repeats` lists the worker's whole command line. It is pure. */
enum gm_status gm_service_options_complete(struct gm_args *args, struct gm_error *err) GM_MUST_USE;
/* Replaces all values of an option by `value`, or removes the option if that is NULL. */
enum gm_status gm_service_option_set(struct gm_args *args, const char *name, const char *value,
                                     struct gm_error *err) GM_MUST_USE;
/* Appends the worker's options, with each value quoted by `word`. Options that may hold a secret
   are left out, since other users can read a command line. --dir is left out unless `with_dir` is
   set. */
void gm_service_options_write(struct gm_buf *out, const struct gm_args *args, bool with_dir,
                              void (*word)(struct gm_buf *out, const char *word));

#endif
