#include "features/call/args.h"

#include <assert.h>
#include <string.h>

#include "features/call/environment.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/os/path.h"
#include "foundations/base/text.h"

const struct gm_option *gm_option_find(const struct gm_option *table, const char *name,
                                       size_t length)
{
    for (; table->name != NULL; table++) {
        if (strlen(table->name + 2) == length && strncmp(table->name + 2, name, length) == 0)
            return table;
    }
    return NULL;
}

static size_t option_index(const struct gm_verb_text *text, const char *name, size_t length)
{
    const struct gm_option *option =
        strncmp(name, "--", 2) == 0 ? gm_option_find(text->options, name + 2, length - 2) : NULL;
    return option != NULL ? (size_t)(option - text->options) : SIZE_MAX;
}

static size_t option_index_checked(const struct gm_args *args, const char *name)
{
    size_t index = option_index(args->text, name, strlen(name));
    assert(index != SIZE_MAX);
    return index;
}

static enum gm_status unknown_option(const struct gm_verb_text *text, const char *argument,
                                     struct gm_error *err)
{
    return gm_error_set(err, GM_USAGE, "unknown option %s (see gradmill %s --help-all)", argument,
                        text->name);
}

static enum gm_status option_value_set(struct gm_args *args, size_t index, const char *value,
                                       struct gm_error *err)
{
    if (args->repeat_count == GM_ARGS_VALUES_MAX)
        return gm_error_set(err, GM_USAGE, "more than %d options", GM_ARGS_VALUES_MAX);
    args->values[index] = value;
    args->repeats[args->repeat_count].name = args->text->options[index].name;
    args->repeats[args->repeat_count++].value = value;
    return GM_OK;
}

/* Normalizes a path argument, and rejects two mistakes of Windows shells: a stray quote and an
   unexpanded "~". A folder named "~" must never be created, because the obvious command to remove
   it removes the home folder. */
static enum gm_status path_argument_normalize(char *path, struct gm_error *err)
{
    const bool has_quote = strchr(path, '"') != NULL;
    const bool has_tilde = path[0] == '~' && strcspn(path, "/\\") == 1;
    if (has_quote && gm_system_is_windows())
        return gm_error_set(err, GM_USAGE,
                            "%.200s: a path cannot contain a quote; if a backslash stands before a "
                            "closing quote, leave that backslash out",
                            path);
    if (has_tilde && gm_system_is_windows())
        return gm_error_set(err, GM_USAGE,
                            "%.200s: the shell has not replaced ~ with your home folder; write "
                            "$HOME in PowerShell, or %%USERPROFILE%% in cmd.exe",
                            path);
    gm_path_import(path);
    return GM_OK;
}

/* Parses the option at argv[*at], and advances *at to its value if that is a separate argument. */
static enum gm_status option_parse(struct gm_args *args, int argc, char **argv, int *at,
                                   struct gm_error *err)
{
    char *argument = argv[*at];
    char *equals = strchr(argument, '=');
    size_t length = equals != NULL ? (size_t)(equals - argument) : strlen(argument);
    size_t index = option_index(args->text, argument, length);
    if (index == SIZE_MAX)
        return unknown_option(args->text, argument, err);
    const struct gm_option *option = &args->text->options[index];
    if (option->value == NULL) {
        if (equals != NULL)
            return gm_error_set(err, GM_USAGE, "%.*s takes no value", (int)length, argument);
        return option_value_set(args, index, "", err);
    }
    if (equals == NULL && *at + 1 >= argc)
        return gm_error_set(err, GM_USAGE, "%s needs a value: %s", argument, option->value);
    char *value = equals != NULL ? equals + 1 : argv[++*at];
    /* The value's placeholder in the help text, such as FILE, tells whether it can be a path. */
    if (gm_text_word_find("DIR FILE KEY MODEL ROLE=PATH", option->value) != NULL)
        GM_TRY(path_argument_normalize(value, err));
    return option_value_set(args, index, value, err);
}

static void defaults_apply(struct gm_args *args)
{
    gm_environment_options_apply(args);
    for (size_t i = 0; args->text->options[i].name != NULL; i++) {
        if (args->values[i] == NULL)
            args->values[i] = args->text->options[i].standard;
    }
}

static enum gm_status operands_check(const struct gm_args *args, struct gm_error *err)
{
    if (args->operand_count < args->text->operands_min)
        return gm_error_set(err, GM_USAGE, "usage: gradmill %s %s", args->text->name,
                            args->text->usage);
    if (args->operand_count > args->text->operands_max)
        return gm_error_set(err, GM_USAGE, "unexpected argument \"%s\" (usage: gradmill %s %s)",
                            args->operands[args->text->operands_max], args->text->name,
                            args->text->usage);
    return GM_OK;
}

enum gm_status gm_args_parse(const struct gm_verb_text *text, int argc, char **argv,
                             struct gm_args *out, struct gm_error *err)
{
    *out = (struct gm_args){.text = text};
    bool options_over = false;
    for (int at = 0; at < argc; at++) {
        const char *argument = argv[at];
        if (!options_over && strcmp(argument, "--") == 0) {
            options_over = true;
        } else if (!options_over &&
                   (strcmp(argument, "--help") == 0 || strcmp(argument, "-h") == 0 ||
                    strcmp(argument, "--help-all") == 0 ||
                    (strcmp(argument, "/?") == 0 && gm_system_is_windows()))) {
            out->help = true;
            out->help_all = strcmp(argument, "--help-all") == 0;
            return GM_OK;
        } else if (!options_over && argument[0] == '-' && argument[1] != '\0') {
            GM_TRY(option_parse(out, argc, argv, &at, err));
        } else if (out->operand_count == GM_ARGS_VALUES_MAX) {
            return gm_error_set(err, GM_USAGE,
                                "more than %d arguments; to read many files, name their folder",
                                GM_ARGS_VALUES_MAX);
        } else {
            GM_TRY(path_argument_normalize(argv[at], err));
            out->operands[out->operand_count++] = argument;
        }
    }
    defaults_apply(out);
    return operands_check(out, err);
}

enum gm_status gm_args_from_list(const struct gm_verb_text *text, const char *const *list,
                                 struct gm_args *out, struct gm_error *err)
{
    *out = (struct gm_args){.text = text, .program = "gradmill"};
    for (; list != NULL && *list != NULL; list++) {
        const size_t length = strcspn(*list, "=");
        const bool has_value = (*list)[length] == '=';
        const struct gm_option *option = gm_option_find(text->options, *list, length);
        if (option == NULL)
            return gm_error_set(err, GM_USAGE, "%s has no option \"%.*s\"", text->name, (int)length,
                                *list);
        if (has_value != (option->value != NULL))
            return gm_error_set(err, GM_USAGE, "the option \"%s\" %s", option->name + 2,
                                has_value ? "takes no value" : "needs a value");
        GM_TRY(option_value_set(out, (size_t)(option - text->options), *list + length + has_value,
                                err));
    }
    defaults_apply(out);
    return GM_OK;
}

const char *gm_args_value(const struct gm_args *args, const char *name)
{
    return args->values[option_index_checked(args, name)];
}

const char *gm_args_next(const struct gm_args *args, const char *name, size_t *at)
{
    while (*at < args->repeat_count) {
        if (strcmp(args->repeats[(*at)++].name, name) == 0)
            return args->repeats[*at - 1].value;
    }
    return NULL;
}

const char *gm_args_given(const struct gm_args *args, const char *name)
{
    size_t at = 0;
    return gm_args_next(args, name, &at) != NULL ? gm_args_value(args, name) : NULL;
}

enum gm_status gm_args_keys(const struct gm_args *args, const char *name,
                            struct gm_key_public *keys, size_t *count, struct gm_error *err)
{
    const char *value;
    for (size_t at = 0; (value = gm_args_next(args, name, &at)) != NULL;)
        GM_TRY(gm_key_public_load(&keys[(*count)++], value, err));
    return GM_OK;
}

enum gm_status gm_args_default(struct gm_args *args, const char *name, const char *value,
                               struct gm_error *err)
{
    return gm_args_given(args, name) != NULL
               ? GM_OK
               : option_value_set(args, option_index_checked(args, name), value, err);
}

bool gm_args_has(const struct gm_args *args, const char *name)
{
    return gm_args_value(args, name) != NULL;
}

bool gm_args_chosen(const struct gm_args *args, const char *name)
{
    return args->from_environment[option_index_checked(args, name)] ||
           gm_args_given(args, name) != NULL;
}

enum gm_status gm_args_u64(const struct gm_args *args, const char *name, uint64_t min, uint64_t max,
                           uint64_t *out, struct gm_error *err)
{
    return gm_text_u64(name, gm_args_value(args, name), min, max, out, err);
}

enum gm_status gm_args_size(const struct gm_args *args, const char *name, uint64_t *out_bytes,
                            struct gm_error *err)
{
    return gm_text_size(name, gm_args_value(args, name), out_bytes, err);
}

enum gm_status gm_args_duration(const struct gm_args *args, const char *name, uint64_t *out_ms,
                                struct gm_error *err)
{
    return gm_text_duration(name, gm_args_value(args, name), out_ms, err);
}

enum gm_status gm_args_required(const struct gm_args *args, const char *name, const char **out,
                                struct gm_error *err)
{
    *out = gm_args_value(args, name);
    if (*out == NULL)
        return gm_error_set(err, GM_USAGE, "%s is needed (see gradmill %s --help)", name,
                            args->text->name);
    return GM_OK;
}
