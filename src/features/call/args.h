/* Options: one table of options per verb gives parsing, --help and errors. A value comes from
   the flag, else from the environment (call/environment.h), else from the default. */
#ifndef GM_CALL_ARGS_H
#define GM_CALL_ARGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "foundations/trust/key.h"

enum { GM_ARGS_OPTIONS_MAX = 64, GM_ARGS_VALUES_MAX = 64 };

struct gm_option {
    const char *name;     /* "--threads"; the table ends with NULL */
    const char *value;    /* what stands for its value in the help: "N"; NULL: a switch */
    const char *help;     /* its lines are filled anew (cli/progress.h) */
    const char *standard; /* default, as text; NULL: none */
};

struct gm_verb_text {
    const char *name;
    const char *usage;   /* "JOB --out DIR" */
    const char *summary; /* one line */
    const char *details; /* paragraphs for --help-all; NULL: none */
    const struct gm_option *options;
    size_t operands_min;
    size_t operands_max;
};

struct gm_args {
    const struct gm_verb_text *text;
    const char *program; /* as it was called: for commands that a person can copy */
    const char *values[GM_ARGS_OPTIONS_MAX]; /* by option; NULL: not set */
    size_t operand_count;
    const char *operands[GM_ARGS_VALUES_MAX];
    size_t repeat_count; /* every value of every option, in order, for options that repeat */
    struct {
        const char *name;
        const char *value;
    } repeats[GM_ARGS_VALUES_MAX];
    bool from_environment[GM_ARGS_OPTIONS_MAX];
    bool help, help_all;
};

/* `argv` begins after the verb and must outlive the result. GM_USAGE names the argument. */
enum gm_status gm_args_parse(const struct gm_verb_text *text, int argc, char **argv,
                             struct gm_args *out, struct gm_error *err) GM_MUST_USE;
/* The same from the library's list of "name=value" and "name", which has no operands. */
enum gm_status gm_args_from_list(const struct gm_verb_text *text, const char *const *list,
                                 struct gm_args *out, struct gm_error *err) GM_MUST_USE;
/* By its name without the dashes; NULL: the table has none. */
const struct gm_option *gm_option_find(const struct gm_option *table, const char *name,
                                       size_t length);

/* The option must be in the table. */
const char *gm_args_value(const struct gm_args *args, const char *name);
bool gm_args_has(const struct gm_args *args, const char *name);
/* Whether the command line or a variable has set it, rather than its default. */
bool gm_args_chosen(const struct gm_args *args, const char *name);
/* Only from the command line: each value in turn, from *at = 0 until NULL; or the last, or NULL. */
const char *gm_args_next(const struct gm_args *args, const char *name, size_t *at);
const char *gm_args_given(const struct gm_args *args, const char *name);
/* Appends every such value as a public key; `keys` has room for GM_ARGS_VALUES_MAX. */
enum gm_status gm_args_keys(const struct gm_args *args, const char *name,
                            struct gm_key_public *keys, size_t *count,
                            struct gm_error *err) GM_MUST_USE;
/* As if the command line ended with it, unless it has that option already. */
enum gm_status gm_args_default(struct gm_args *args, const char *name, const char *value,
                               struct gm_error *err) GM_MUST_USE;
/* As the value says, within bounds; the option must have a value or a default. */
enum gm_status gm_args_u64(const struct gm_args *args, const char *name, uint64_t min, uint64_t max,
                           uint64_t *out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_args_size(const struct gm_args *args, const char *name, uint64_t *out_bytes,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_args_duration(const struct gm_args *args, const char *name, uint64_t *out_ms,
                                struct gm_error *err) GM_MUST_USE;
/* GM_USAGE: the verb needs this option. */
enum gm_status gm_args_required(const struct gm_args *args, const char *name, const char **out,
                                struct gm_error *err) GM_MUST_USE;

#endif
