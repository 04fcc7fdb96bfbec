#include "foundations/base/warnings.h"

#include <stdarg.h>
#include <string.h>

#include "foundations/base/plain_text.h"

enum { LINE_SIZE = 1024 };

static const char OVERFLOW[] = GM_WARNING "there are more warnings than can be shown\n";

static bool has_line(const char *text, const char *line)
{
    for (; *text != '\0'; text = strchr(text, '\n') + 1)
        if (strncmp(text, line, strlen(line)) == 0)
            return true;
    return false;
}

void gm_warn(struct gm_warnings *warnings, const char *format, ...)
{
    char line[LINE_SIZE] = GM_WARNING;
    size_t size = strlen(line);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line + size, sizeof line - size - 1, format, args);
    va_end(args);
    gm_plain_text(line);
    size = strlen(line);
    memcpy(line + size, "\n", 2);
    if (warnings == NULL || has_line(warnings->text, line) || has_line(warnings->text, OVERFLOW))
        return;
    const size_t used = strlen(warnings->text);
    const char *added =
        used + size + 1 + sizeof OVERFLOW <= sizeof warnings->text ? line : OVERFLOW;
    memcpy(warnings->text + used, added, strlen(added) + 1);
}

const char *gm_warning_text(const char *line)
{
    return strncmp(line, GM_WARNING, strlen(GM_WARNING)) == 0 ? line + strlen(GM_WARNING) : NULL;
}

void gm_warnings_for_each(const struct gm_warnings *warnings,
                          void (*say)(void *ctx, const char *line), void *ctx)
{
    for (const char *at = warnings->text; *at != '\0'; at = strchr(at, '\n') + 1) {
        char line[LINE_SIZE];
        (void)snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n"), at);
        say(ctx, line);
    }
}
