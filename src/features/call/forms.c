#include "features/call/forms.h"

#include <ctype.h>
#include <string.h>

#include "foundations/base/text.h"

enum { WORD_CHARS = 32, LINE_CHARS = 128 };

#define MARKET "--broker --broker-key --proxy --key"
#define DEVICE "--device --backend --threads --level --memory --host-memory --reserve-memory"

/* Each row lists the options that one form of a subcommand ignores. A form is "with" or "without"
   one of several marks, where a mark is an option, a literal first operand, or in capitals any
   operand. If several rows have an option, the first that applies is reported. */
static const struct row {
    const char *verb, *form, *ignored;
} rows[] = {
    {"account", "with --json", "--each"},
    {"bench", "with --show", "all but --show --compare --svg --json --out --prove"},
    {"bench", "without --broker or --prove", "--broker-key --proxy"},
    {"broker", "with move", "all but --json"},
    {"broker", "with backup or restore or check", "all but --log --json"},
    {"broker", "without --http", "--http-token --public-log"},
    {"broker", "without --hub", "--max-download"},
    {"broker", "without --operator", "--operators-needed"},
    {"data", "without add", "--policy --follow"},
    {"fetch", "with --state", "--merge --half --rewards"},
    {"generate", "with --chat", "--prompt-tokens"},
    {"init", "for a broker", DEVICE},
    {"init", "for other hosts", DEVICE " " MARKET},
    {"init", "for this machine", MARKET},
    {"log", "with key", "all but --state --json"},
    {"log", "with witness", "all but --state --follow --vkey --json"},
    {"log", "with verify", "--state --follow"},
    {"log", "without --claims", "--out"},
    {"members", "without add or set", "all but --all --json " MARKET},
    {"members", "with add or set or ban or unban or remove or revoke", "--all"},
    {"price", "with REPORT", "all but --trust --policy --csv --json"},
    {"price", "with --json", "--csv"},
    {"price", "without REPORT", "--trust --policy --csv"},
    {"selftest", "with --for", "--report --profile --quick --full --seed --only --bench"},
    {"service", "without install or set", "all but --json"},
    {"service", "without --http", "--http-token"},
    {"simulate", "without --liars", "--forged"},
    {"status", "with --worker", MARKET},
    {"status", "without --worker", "--dir"},
    {"submit", "with --dry-run", "--out --wait --id --priority"},
    {"train", "with --dry-run",
     "--out --resume --overwrite --keep-checkpoints --merge --half --profile --profile-out "
     "--for --until --grace"},
    {"verify", "for a file", "all but --key --json"},
    {"verify", "for a folder of tokens", "all but --key --unpack --json"},
    {"verify", "for a job", "--unpack --base --data --input"},
    {"verify", "for a result", "--unpack --job --set"},
    {"verify", "without --job", "--set"},
    {"verify", "without --replay", DEVICE},
    {"worker", "without --http", "--http-token"},
};

static bool has_option_or_operand(const struct gm_args *args, const char *mark)
{
    if (mark[0] != '-')
        return args->operand_count > 0 &&
               (isupper((unsigned char)mark[0]) || strcmp(args->operands[0], mark) == 0);
    return gm_args_chosen(args, mark);
}

/* Finds the first of the options or operands named in `form` that the command line has. */
static bool given_argument_find(const struct gm_args *args, const char *form,
                                char out[static WORD_CHARS])
{
    for (const char *at = strchr(form, ' '); at != NULL; at = strchr(at + 1, ' ')) {
        (void)snprintf(out, WORD_CHARS, "%.*s", (int)strcspn(at + 1, " "), at + 1);
        if (strcmp(out, "or") != 0 && has_option_or_operand(args, out))
            return true;
    }
    return false;
}

/* Returns whether the row applies to this command line, and if so appends the reason to `line`. */
static bool ignore_reason_append(const struct row *row, const struct gm_args *args,
                                 const char *named, char line[static LINE_CHARS])
{
    char mark[WORD_CHARS];
    const bool with = gm_text_word_find(row->form, "with") != NULL;
    if (gm_text_word_find(row->form, "for") != NULL
            ? strcmp(row->form, named) != 0
            : given_argument_find(args, row->form, mark) != with)
        return false;
    gm_text_append(line, LINE_CHARS, "%s%s", with ? "with " : row->form, with ? mark : "");
    return true;
}

static bool row_ignores_option(const struct row *row, const char *verb, const char *option)
{
    const bool inverted = gm_text_word_find(row->ignored, "but") != NULL;
    return strcmp(row->verb, verb) == 0 &&
           (gm_text_word_find(row->ignored, option) != NULL) != inverted;
}

void gm_forms_tell(const struct gm_args *args, const char *named,
                   void (*tell)(void *ctx, const char *line), void *ctx)
{
    for (const struct gm_option *option = args->text->options; option->name != NULL; option++) {
        char line[LINE_CHARS];
        if (gm_args_given(args, option->name) == NULL)
            continue;
        (void)snprintf(line, sizeof line, "%s has no effect ", option->name);
        for (const struct row *row = rows; row < rows + sizeof rows / sizeof *rows; row++) {
            if (row_ignores_option(row, args->text->name, option->name) &&
                ignore_reason_append(row, args, named, line)) {
                tell(ctx, line);
                break;
            }
        }
    }
}
