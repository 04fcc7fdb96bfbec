#include "call/environment.h"

#include <ctype.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"

enum { VARIABLE_CHARS = 64, LINE_CHARS = 192 };

/* The options that officially have an environment variable, as listed in docs/reference/cli.md. */
static const char meant[] = "broker broker-key device join key priority proxy threads";

/* Options whose variables are read only because earlier releases did so. This list never grows. */
static const char tolerated[] =
    "account address audit-samples away backend base batch-out blobs blobs-at broker-line budget "
    "burn chain claims compare copies credits-help currency deposit desks dir disk down "
    "exit-when-idle expires fee fee-to-bonds fee-to-demand for forged gflops grace group heartbeat "
    "host-memory house house-gflops house-memory http http-token idle job keep keep-checkpoints "
    "keep-jobs key-jobs key-requests key-staged level liars lie line listen log loss max-jobs "
    "max-power max-price max-requests max-staged max-temperature max-traffic max-upload memory "
    "min-price models name note notice only operators-needed others out policy price profile "
    "profile-out prompt prompt-tokens prove-every recheck-checkpoints redo replay replay-first "
    "reserve-memory revision role rpc schedule seed segment-memory segment-time segments "
    "share-half-life show slot state stay step steps store sustain svg system temperature tokens "
    "top-k traffic-reset-day trouble unfunded-jobs unfunded-staged unpack until up uses weight "
    "weights-out window workers";

/* In these subcommands, the option has never had an environment variable. */
static const struct {
    const char *verbs, *option;
} exceptions[] = {{"account payout", "dir"},
                  {"selftest", "for"},
                  {"broker", "house"},
                  {"fetch", "job"},
                  {"generate init submit", "out"},
                  {"pause resume", "device"},
                  {"verify", "base"}};

/* Pairs of alternative options. Giving one side makes the other side's variables be ignored. */
static const char *const rivals[][2] = {{"join", "broker broker-key"},
                                        {"prompt", "prompt-tokens prompts"},
                                        {"prompt-tokens", "prompts"},
                                        {"device", "backend"},
                                        {"for", "until"},
                                        {"step", "best state"},
                                        {"line", "up down"},
                                        {"budget", "keep"}};

static bool has_variable(const char *verb, const char *option)
{
    for (size_t i = 0; i < sizeof exceptions / sizeof *exceptions; i++) {
        if (gm_text_word_find(exceptions[i].verbs, verb) != NULL &&
            strcmp(exceptions[i].option, option) == 0)
            return false;
    }
    return gm_text_word_find(meant, option) != NULL || gm_text_word_find(tolerated, option) != NULL;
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

/* "keep-checkpoints" -> "GRADMILL_KEEP_CHECKPOINTS" */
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

/* Each variable is reported only once, since a subcommand and its library calls read the same ones.
   The value is not printed, because it may be a secret. */
void gm_environment_tell(const struct gm_args *args, void (*tell)(void *ctx, const char *line),
                         void *ctx)
{
    static atomic_bool told[sizeof tolerated];
    char variable[VARIABLE_CHARS], line[LINE_CHARS];
    for (size_t i = 0; args->text->options[i].name != NULL; i++) {
        const char *option = args->text->options[i].name + 2;
        const char *word = gm_text_word_find(tolerated, option);
        if (!args->from_environment[i] || word == NULL ||
            atomic_exchange(&told[word - tolerated], true))
            continue;
        (void)snprintf(line, sizeof line, "the variable %s sets --%s",
                       variable_name(option, variable), option);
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
