#include "cli/help.h"

#include <assert.h>
#include <string.h>

#include "cli/progress.h"
#include "foundations/base/text.h"

enum { HELP_SIZE = 1024, NARROW_COLUMNS = 50 };

static const struct page {
    const char *verb, *example, *options;
} pages[] = {
#define GM_HELP(verb, example, options) {#verb, example, options},
#define GM_HELP_GROUP(verbs, heading, options)
#include "cli/help.def"
#undef GM_HELP
#undef GM_HELP_GROUP
};

static const struct group {
    const char *verbs; /* The subcommands that have this heading, or NULL for all. */
    const char *heading, *options;
} groups[] = {
#define GM_HELP(verb, example, options)
#define GM_HELP_GROUP(verbs, heading, options) {verbs, heading, options},
#include "cli/help.def"
#undef GM_HELP
#undef GM_HELP_GROUP
    {NULL, "other", NULL}};

static const struct page *page_find(const char *verb)
{
    const struct page *page = pages;
    for (; strcmp(page->verb, verb) != 0; page++)
        assert(page + 1 < pages + sizeof pages / sizeof *pages);
    return page;
}

/* Returns the heading under which --help-all lists the option, or NULL if it is one of the main
   options. */
static const struct group *group_find(const struct page *page, const struct gm_option *option)
{
    const struct group *group = groups;
    if (gm_text_word_find(page->options, option->name + 2) != NULL)
        return NULL;
    while (group->options != NULL &&
           ((group->verbs != NULL && gm_text_word_find(group->verbs, page->verb) == NULL) ||
            gm_text_word_find(group->options, option->name + 2) == NULL))
        group++;
    return group;
}

/* Returns the length of an option's short help, which ends at the first semicolon outside
   parentheses. */
static size_t brief_length(const char *help)
{
    size_t length = 0;
    for (int depth = 0; help[length] != '\0' && (help[length] != ';' || depth > 0); length++)
        depth += (help[length] == '(') - (help[length] == ')');
    return length;
}

/* Prints an option with its description beside it, or below it if there is little room. The short
   help omits a default of 0, which means little without the full text. */
static void option_help(const struct gm_option *option, bool all, FILE *stream)
{
    char help[HELP_SIZE];
    int indent = gm_screen_columns(stream) < NARROW_COLUMNS ? 6 : 27;
    int chars = fprintf(stream, "  %s%s%s", option->name, option->value != NULL ? " " : "",
                        option->value != NULL ? option->value : "");
    if (chars < indent)
        (void)fprintf(stream, "%*s", indent - chars, "");
    else
        (void)fprintf(stream, "\n%*s", indent, "");
    const bool standard = option->standard != NULL && (all || strcmp(option->standard, "0") != 0);
    (void)snprintf(help, sizeof help, "%.*s%s%s%s",
                   (int)(all ? strlen(option->help) : brief_length(option->help)), option->help,
                   standard ? " (default: " : "", standard ? option->standard : "",
                   standard ? ")" : "");
    gm_screen_words(stream, (size_t)indent, help);
    (void)fputc('\n', stream);
}

static void group_help(const struct gm_verb_text *text, const struct group *group, bool all,
                       FILE *stream)
{
    const struct page *page = page_find(text->name);
    bool begun = group == NULL;
    for (const struct gm_option *option = text->options; option->name != NULL; option++) {
        if (group_find(page, option) != group)
            continue;
        if (!begun)
            (void)fprintf(stream, "\n%s options:\n", group->heading);
        begun = true;
        option_help(option, all, stream);
    }
}

void gm_args_help(const struct gm_verb_text *text, bool all, FILE *stream)
{
    static const struct gm_option brief = {"--help", NULL, "print only the main options", NULL},
                                  whole = {"--help-all", NULL, "print the details and all options",
                                           NULL};
    int chars = fprintf(stream, "usage: gradmill %s ", text->name);
    gm_screen_words(stream, (size_t)chars, text->usage);
    (void)fputs("\n\n", stream);
    gm_screen_words(stream, 0, text->summary);
    if (all && text->details != NULL) {
        (void)fputs("\n\n", stream);
        gm_screen_words(stream, 0, text->details);
    }
    chars = fprintf(stream, "\n\nexample: gradmill ") - 2;
    gm_screen_words(stream, (size_t)chars, page_find(text->name)->example);
    (void)fputs("\n\noptions:\n", stream);
    group_help(text, NULL, all, stream);
    option_help(all ? &brief : &whole, all, stream);
    for (size_t i = 0; all && i < sizeof groups / sizeof *groups; i++)
        group_help(text, &groups[i], all, stream);
}
