#include "features/call/environment.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/text.h"

enum { VARIABLE_CHARS = 64 };

/* These options have an environment variable, as `gradmill --help` says. */
static const char with_variable[] =
    "broker broker-key device join key priority proxy store threads";

/* Pairs of alternative options. Giving one side makes the other side's variables be ignored. */
static const char *const rivals[][2] = {{"join", "broker broker-key"}, {"device", "backend"}};

static bool has_variable(const char *verb, const char *option)
{
    /* Without --device these verbs act on all of a worker's devices, whatever the shell has set. */
    if (strcmp(option, "device") == 0 && gm_text_word_find("pause resume", verb) != NULL)
        return false;
    return gm_text_word_find(with_variable, option) != NULL;
}

static bool has_given_alternative(const struct gm_args *args, const char *option)
{
    for (size_t i = 0; i < args->repeat_count; i++) {
        for (size_t j = 0; j < 2 * sizeof rivals / sizeof *rivals; j++) {
            if (gm_text_word_find(rivals[j / 2][j % 2], option) != NULL &&
                gm_text_word_find(rivals[j / 2][1 - j % 2], args->repeats[i].name + 2) != NULL)
                return true;
        }
    }
    return false;
}

/* "broker-key" -> "GRADMILL_BROKER_KEY" */
static const char *variable_name(const char *option, char out[static VARIABLE_CHARS])
{
    (void)snprintf(out, VARIABLE_CHARS, "GRADMILL_%s", option);
    for (char *c = out; *c != '\0'; c++)
        *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
    return out;
}

void gm_environment_options_apply(struct gm_args *args)
{
    char variable[VARIABLE_CHARS];
    for (size_t i = 0; args->text->options[i].name != NULL; i++) {
        const char *option = args->text->options[i].name + 2;
        if (args->values[i] != NULL || args->text->options[i].value == NULL ||
            !has_variable(args->text->name, option) || has_given_alternative(args, option))
            continue;
        args->values[i] = getenv(variable_name(option, variable));
        args->from_environment[i] = args->values[i] != NULL;
    }
}

void gm_environment_ignored_tell(const struct gm_args *args,
                                 void (*tell)(void *ctx, const char *line), void *ctx)
{
    char variable[VARIABLE_CHARS], line[3 * VARIABLE_CHARS];
    for (size_t i = 0; args->text->options[i].name != NULL; i++) {
        const char *option = args->text->options[i].name;
        if (gm_text_word_find(with_variable, option + 2) != NULL ||
            gm_args_given(args, option) != NULL ||
            getenv(variable_name(option + 2, variable)) == NULL)
            continue;
        (void)snprintf(line, sizeof line, "the variable %s is ignored: pass %s", variable, option);
        tell(ctx, line);
    }
}

void gm_environment_blame(const struct gm_args *args, struct gm_error *err)
{
    char variable[VARIABLE_CHARS];
    for (size_t i = 0; args->text->options[i].name != NULL; i++) {
        const char *option = args->text->options[i].name;
        const size_t length = strlen(option);
        if (args->from_environment[i] && strncmp(err->text, option, length) == 0 &&
            err->text[length] != '-')
            gm_text_append(err->text, sizeof err->text, " (set by %s)",
                           variable_name(option + 2, variable));
    }
}
