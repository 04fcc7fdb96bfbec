#include "features/lending/service/options.h"

#include <stdio.h>
#include <string.h>

#include "features/lending/service/texts.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/text.h"

enum { NAME_SIZE = 64 };

static const struct gm_option own[] = {GM_SERVICE_OPTIONS, {NULL, NULL, NULL, NULL}};

static const struct {
    const char *name, *value, *opposite;
} defaults[] = {{"--idle", "5m", "--no-idle"},
                {"--mains", "", "--no-mains"},
                {"--yield", "", "--no-yield"},
                {"--paid-only", "", "--no-paid-only"}};

enum gm_status gm_service_option_set(struct gm_args *args, const char *name, const char *value,
                                     struct gm_error *err)
{
    const struct gm_option *table = args->text->options;
    const ptrdiff_t index = gm_option_find(table, name + 2, strlen(name + 2)) - table;
    size_t kept = 0;
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, name) != 0)
            args->repeats[kept++] = args->repeats[i];
    }
    args->repeat_count = kept;
    args->values[index] = NULL;
    args->from_environment[index] = false;
    return value != NULL ? gm_args_default(args, name, value, err) : GM_OK;
}

/* Searches the options that --unset lists for `wanted`, or with NULL for one that cannot be unset.
   What it finds is in `name`. */
static bool unset_names_search(const struct gm_args *args, const char *wanted,
                               char name[static NAME_SIZE])
{
    const char *list;
    for (size_t at = 0; (list = gm_args_next(args, "--unset", &at)) != NULL;) {
        for (; *(list += strspn(list, ", -")) != '\0'; list += strcspn(list, ", ")) {
            (void)snprintf(name, NAME_SIZE, "--%.*s", (int)strcspn(list, ", "), list);
            const bool is_wrong =
                gm_option_find(args->text->options, name + 2, strlen(name + 2)) == NULL ||
                gm_text_word_find("--dir --key --join --broker --broker-key", name) != NULL;
            if (wanted != NULL ? strcmp(name, wanted) == 0 : is_wrong)
                return true;
        }
    }
    return false;
}

bool gm_service_option_is_unset(const struct gm_args *args, const char *name)
{
    char found[NAME_SIZE];
    return unset_names_search(args, name, found);
}

/* Returns whether the owner has just decided on this option, or on its opposite. */
static bool option_is_decided(const struct gm_args *args, const char *name)
{
    const char *other = strcmp(name, "--device") == 0    ? "--backend"
                        : strcmp(name, "--backend") == 0 ? "--device"
                                                         : name;
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++) {
        if (strcmp(name, defaults[i].name) == 0)
            other = defaults[i].opposite;
        else if (strcmp(name, defaults[i].opposite) == 0)
            other = defaults[i].name;
    }
    return gm_args_chosen(args, name) || gm_service_option_is_unset(args, name) ||
           gm_args_chosen(args, other) || gm_service_option_is_unset(args, other);
}

enum gm_status gm_service_options_keep(struct gm_args *args, const struct gm_names *words,
                                       bool with_device, struct gm_error *err)
{
    const struct gm_args given = *args;
    struct gm_args earlier;
    if (gm_args_parse(&(struct gm_verb_text){.name = "service",
                                             .usage = "install --reset",
                                             .options = args->text->options},
                      (int)words->count, words->names, &earlier, err) != GM_OK)
        return gm_error_at(err, GM_USAGE, "the installed options, which --reset would drop");
    earlier.text = args->text;
    /* The worker does not know --no-idle and its like, so they show only by what is missing. */
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++) {
        const char *opposite = defaults[i].opposite;
        if (!gm_args_has(&earlier, defaults[i].name) &&
            gm_option_find(own, opposite + 2, strlen(opposite + 2)) != NULL)
            GM_TRY(gm_args_default(&earlier, opposite, "", err));
    }
    for (size_t i = 0; i < earlier.repeat_count; i++) {
        const char *name = earlier.repeats[i].name;
        if (option_is_decided(&given, name) || strcmp(name, "--dir") == 0 ||
            (!with_device && strcmp(name, "--device") == 0))
            continue;
        if (args->repeat_count == GM_ARGS_VALUES_MAX)
            return gm_error_set(err, GM_USAGE, "more than %d options", GM_ARGS_VALUES_MAX);
        const struct gm_option *table = args->text->options;
        args->values[gm_option_find(table, name + 2, strlen(name + 2)) - table] =
            earlier.repeats[i].value;
        args->repeats[args->repeat_count++] = earlier.repeats[i];
    }
    return GM_OK;
}

static enum gm_status values_check(const struct gm_args *args, struct gm_error *err)
{
    uint64_t grace_ms = 0, test_ms;
    char name[NAME_SIZE];
    if (unset_names_search(args, NULL, name))
        return gm_error_set(err, GM_USAGE, "--unset: %s is no option that can be unset", name);
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--join") != 0 &&
            !gm_service_text_is_printable(args->repeats[i].value))
            return gm_error_set(err, GM_USAGE,
                                "%s: a service takes only UTF-8 without control characters",
                                args->repeats[i].name);
    }
    GM_TRY(gm_args_duration(args, "--test-for", &test_ms, err));
    if (gm_args_has(args, "--grace"))
        GM_TRY(gm_args_duration(args, "--grace", &grace_ms, err));
    if (grace_ms > GM_SERVICE_GRACE_S * UINT64_C(1000))
        return gm_error_set(err, GM_USAGE, "--grace: a service has at most %ds to stop",
                            GM_SERVICE_GRACE_S);
    return GM_OK;
}

enum gm_status gm_service_options_complete(struct gm_args *args, struct gm_error *err)
{
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++) {
        if (!gm_args_has(args, defaults[i].opposite)) {
            if (!gm_args_has(args, defaults[i].name))
                GM_TRY(gm_args_default(args, defaults[i].name, defaults[i].value, err));
        } else if (gm_args_has(args, defaults[i].name)) {
            return gm_error_set(err, GM_USAGE, "%s and %s: expected one of them", defaults[i].name,
                                defaults[i].opposite);
        }
    }
    for (size_t i = 0; args->text->options[i].name != NULL; i++) {
        if (args->from_environment[i])
            GM_TRY(gm_args_default(args, args->text->options[i].name, args->values[i], err));
    }
    return values_check(args, err);
}

void gm_service_options_write(struct gm_buf *out, const struct gm_args *args, bool with_dir,
                              void (*word)(struct gm_buf *out, const char *word))
{
    const char *space = "";
    for (size_t i = 0; i < args->repeat_count; i++) {
        const char *name = args->repeats[i].name;
        const size_t length = strlen(name + 2);
        if (gm_option_find(own, name + 2, length) != NULL ||
            gm_text_word_find("--join --proxy --key", name) != NULL ||
            (!with_dir && strcmp(name, "--dir") == 0))
            continue;
        gm_buf_print(out, "%s%s", space, name);
        space = " ";
        if (gm_option_find(args->text->options, name + 2, length)->value != NULL) {
            gm_buf_print(out, " ");
            word(out, args->repeats[i].value);
        }
    }
}
