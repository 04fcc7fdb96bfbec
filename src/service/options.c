#include "service/options.h"

#include <string.h>

#include "base/buf_print.h"
#include "base/text.h"
#include "service/texts.h"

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

static enum gm_status values_check(const struct gm_args *args, struct gm_error *err)
{
    uint64_t grace_ms = 0, test_ms;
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

enum gm_status gm_service_options_complete(struct gm_args *args, bool has_gpu, struct gm_error *err)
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
    if (!gm_args_has(args, "--device") && !gm_args_has(args, "--backend"))
        GM_TRY(gm_args_default(args, "--device", has_gpu ? "gpus" : "cpu", err));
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

/* Returns the length of the option at `at` together with its value. */
static size_t option_length(const char *at)
{
    size_t length = 0;
    for (bool quoted = false; at[length] != '\0' && (quoted || strncmp(at + length, " --", 3) != 0);
         length++) {
        if (at[length] == '\\' && at[length + 1] != '\0')
            length++;
        else if (at[length] == '"')
            quoted = !quoted;
    }
    return length;
}

static const char *option_next(const char *at)
{
    at += option_length(at);
    return at + (*at == ' ');
}

/* Returns whether `options` contains exactly this option with its value or, with `any_value`, an
   option of this name. */
static bool options_have(const char *options, const char *option, size_t length, bool any_value)
{
    for (const char *at = options; *at != '\0'; at = option_next(at)) {
        if ((any_value ? strcspn(at, " =") : option_length(at)) == length &&
            strncmp(at, option, length) == 0)
            return true;
    }
    return false;
}

bool gm_service_dropped_options_append(struct gm_buf *out, const char *earlier, const char *now)
{
    const size_t start = out->size_bytes;
    for (const char *at = earlier; *at != '\0'; at = option_next(at)) {
        if (strncmp(at, "--dir ", strlen("--dir ")) != 0 &&
            !options_have(now, at, option_length(at), false))
            gm_buf_print(out, " %.*s", (int)option_length(at), at);
    }
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++) {
        const char *name = defaults[i].name, *opposite = defaults[i].opposite;
        if (options_have(now, name, strlen(name), true) &&
            !options_have(earlier, name, strlen(name), true) &&
            !options_have(earlier, opposite, strlen(opposite), true))
            gm_buf_print(out, " %s", opposite);
    }
    return out->size_bytes > start;
}
