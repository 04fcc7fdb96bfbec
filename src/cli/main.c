/* gradmill VERB ... */
#include <stdio.h>
#include <string.h>

#include "cli/buyer/broker_call.h"
#include "cli/help.h"
#include "cli/progress.h"
#include "cli/roles.h"
#include "cli/secrets.h"
#include "cli/verb.h"
#include "features/call/environment.h"
#include "features/call/forms.h"
#include "features/call/version.h"
#include "features/lending/service/setup.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/os/process.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "networking/message/protocol.h"

static const struct gm_verb *const verbs[] = {
#define GM_VERB_GROUP(heading)
#define GM_VERB(name) &gm_verb_##name,
#include "cli/verbs.def"
#undef GM_VERB
#undef GM_VERB_GROUP
};

enum { VERB_COUNT = sizeof verbs / sizeof *verbs };

/* The manual page and the shell's completion find verbs by this shape: two spaces, the name, and a
   summary that begins in lower case. */
static void verb_print(const struct gm_verb *verb, FILE *stream)
{
    (void)fprintf(stream, "  %-9s ", verb->text.name);
    gm_screen_words(stream, 12, verb->text.summary);
    (void)fputc('\n', stream);
}

#define HEADING                                                                                    \
    "gradmill: verifiable distributed training on idle GPUs and CPUs\n\nusage: gradmill VERB "     \
    "[options]"

static void first_screen_print(FILE *stream)
{
    gm_screen_say(stream, 0, HEADING);
    (void)fputc('\n', stream);
    gm_user_roles_print(stream);
    (void)fputc('\n', stream);
    gm_screen_say(
        stream, 0,
        "A broker's operator gives you its LINE. gradmill help ROLE lists a role's verbs, "
        "gradmill --help lists all, and gradmill demo shows a market at work.");
}

static void role_help_print(const struct gm_user_role *role)
{
    gm_user_role_print(role, stdout);
    (void)putchar('\n');
    for (size_t i = 0; i < VERB_COUNT; i++) {
        if (gm_text_word_find(role->verbs, verbs[i]->text.name) != NULL)
            verb_print(verbs[i], stdout);
    }
    (void)puts("\ngradmill VERB --help describes a verb.");
}

static void help_print(FILE *stream)
{
    gm_screen_say(stream, 0, HEADING);
#define GM_VERB_GROUP(heading) (void)fprintf(stream, "\n%s:\n", heading);
#define GM_VERB(name)          verb_print(&gm_verb_##name, stream);
#include "cli/verbs.def"
#undef GM_VERB
#undef GM_VERB_GROUP
    (void)fputc('\n', stream);
    gm_screen_say(stream, 0,
                  "gradmill VERB --help describes a verb, and --help-all lists all of its options. "
                  "GRADMILL_BROKER, _BROKER_KEY, _KEY, _JOIN, _PROXY, _DEVICE, _THREADS, "
                  "a worker's _PRIORITY and a broker's _STORE set the options of those names.\n"
                  "\n"
                  "Exit codes: 0 done, 2 wrong usage, 3 bad input, 4 files or disk, 5 memory or "
                  "device, 6 network, 7 refused or not trusted, 8 diverged, 9 cancelled, 75 "
                  "preempted, 1 internal error.");
}

static const struct gm_verb *verb_find(const char *name)
{
    for (size_t i = 0; i < VERB_COUNT; i++) {
        if (strcmp(verbs[i]->text.name, name) == 0)
            return verbs[i];
    }
    return NULL;
}

static int topic_help_print(const char *topic)
{
    if (verb_find(topic) != NULL) {
        gm_args_help(&verb_find(topic)->text, false, stdout);
    } else if (gm_user_role_find(topic) != NULL) {
        role_help_print(gm_user_role_find(topic));
    } else {
        gm_plain_print(stderr, "gradmill: \"%s\" is neither a verb nor one of these roles:\n\n",
                       topic);
        gm_user_roles_print(stderr);
        return gm_status_exit_code(GM_USAGE);
    }
    return 0;
}

static void warning_print(void *ctx, const char *line)
{
    const struct gm_args *args = ctx;
    (void)fprintf(stderr, "gradmill %s: warning: %s\n", args->text->name, line);
}

/* Messages send people to the Python package, which Windows does not have. */
static void failure_print(const struct gm_verb *verb, const char *text)
{
    struct gm_error note;
    gm_plain_print(stderr, "gradmill %s: %s\n", verb->text.name, text);
    if ((strstr(text, "Python package") != NULL || strstr(text, "Python's") != NULL) &&
        gm_linux_require("the Python package", &note) != GM_OK)
        (void)fprintf(stderr, "gradmill %s: %s\n", verb->text.name, note.text);
}

/* Single quotes would otherwise become part of a prompt or a folder's name without a word. */
static void single_quotes_tell(struct gm_args *args, int argc, char **argv)
{
    bool found = false;
    for (int at = 0; at < argc; at++)
        found = found || argv[at][0] == '\'';
    if (found && gm_system_is_windows())
        warning_print(args, "an argument begins with a single quote, which cmd.exe takes for an "
                            "ordinary character; use double quotes there");
}

static int verb_run(const struct gm_verb *verb, int argc, char **argv)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_args args = {.text = &verb->text};
    single_quotes_tell(&args, argc - 2, argv + 2);
    /* A verb without work is one of cli/linux_verbs.c, whose options are not known here. */
    enum gm_status status = verb->run == NULL && verb->at_broker == NULL
                                ? gm_linux_require("this verb", &err)
                                : gm_args_parse(&verb->text, argc - 2, argv + 2, &args, &err);
    args.program = argv[0];
    if (status == GM_OK && args.help) {
        gm_args_help(&verb->text, args.help_all, stdout);
        return 0;
    }
    if (status == GM_OK) {
        gm_environment_ignored_tell(&args, warning_print, &args);
        gm_forms_tell(&args, verb->form != NULL ? verb->form(&args) : "", warning_print, &args);
        status = verb->run != NULL ? verb->run(&args, &err)
                                   : gm_broker_call_run(&args, verb->passed, verb->at_broker, &err);
    }
    if (status == GM_USAGE)
        gm_environment_blame(&args, &err);
    if (status != GM_OK)
        failure_print(verb, err.text[0] != '\0' ? err.text : gm_status_sentence(status));
    /* A full disk behind stdout must not look like success. */
    if (fflush(stdout) != 0 && status == GM_OK) {
        (void)fprintf(stderr, "gradmill %s: standard output: cannot write\n", verb->text.name);
        status = GM_IO;
    }
    return gm_status_exit_code(status);
}

int main(int argc, char **argv)
{
    struct gm_error err;
    gm_secret_arguments_hide(argc, argv);
    if (gm_process_start(&err) != GM_OK) {
        (void)fprintf(stderr, "gradmill: %s\n", err.text);
        return gm_status_exit_code(err.status);
    }
    gm_write_signals_ignore();
    if (argc < 2 && gm_setup_double_click_answer())
        return 0;
    if (argc < 2) {
        first_screen_print(stderr);
        return gm_status_exit_code(GM_USAGE);
    }
    if (argc >= 3 && strcmp(argv[1], "help") == 0 && argv[2][0] != '-')
        return topic_help_print(argv[2]);
    if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0 ||
        strcmp(argv[1], "help") == 0 || strcmp(argv[1], "--help-all") == 0 ||
        (strcmp(argv[1], "/?") == 0 && gm_system_is_windows())) {
        help_print(stdout);
        return 0;
    }
    if (strcmp(argv[1], "--version") == 0) {
        (void)printf("gradmill %s\n", GM_VERSION);
        (void)fflush(stdout);
        /* Scripts compare the whole standard output. */
        (void)fprintf(stderr, "protocol %u\ncommit %s\n", (unsigned)gm_protocol, gm_commit);
        return 0;
    }
    const struct gm_verb *verb = verb_find(argv[1]);
    if (verb == NULL) {
        (void)fprintf(stderr, "gradmill: unknown verb \"%s\" (see gradmill --help)\n", argv[1]);
        return gm_status_exit_code(GM_USAGE);
    }
    return verb_run(verb, argc, argv);
}
