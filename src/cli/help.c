#include "cli/help.h"

#include "cli/progress.h"

enum { HELP_SIZE = 1024, NARROW_COLUMNS = 50 };

/* What an option is for stands beside it, or below where there is little room. */
static void option_help(const struct gm_option *option, FILE *stream)
{
    char help[HELP_SIZE];
    int indent = gm_screen_columns(stream) < NARROW_COLUMNS ? 6 : 27;
    int chars = fprintf(stream, "  %s%s%s", option->name, option->value != NULL ? " " : "",
                        option->value != NULL ? option->value : "");
    if (chars < indent)
        (void)fprintf(stream, "%*s", indent - chars, "");
    else
        (void)fprintf(stream, "\n%*s", indent, "");
    (void)snprintf(
        help, sizeof help, "%s%s%s%s", option->help, option->standard != NULL ? " (default: " : "",
        option->standard != NULL ? option->standard : "", option->standard != NULL ? ")" : "");
    gm_screen_words(stream, (size_t)indent, help);
    (void)fputc('\n', stream);
}

void gm_args_help(const struct gm_verb_text *text, FILE *stream)
{
    static const struct gm_option help = {"--help", NULL, "print this help", NULL};
    int chars = fprintf(stream, "usage: gradmill %s ", text->name);
    gm_screen_words(stream, (size_t)chars, text->usage);
    (void)fputs("\n\n", stream);
    gm_screen_words(stream, 0, text->summary);
    if (text->details != NULL) {
        (void)fputs("\n\n", stream);
        gm_screen_words(stream, 0, text->details);
    }
    (void)fputs("\n\noptions:\n", stream);
    for (size_t i = 0; text->options[i].name != NULL; i++)
        option_help(&text->options[i], stream);
    option_help(&help, stream);
}
