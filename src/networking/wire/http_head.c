#include "networking/wire/http_head.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool gm_http_head_is_whole(const char *head, size_t chars)
{
    return (chars >= 2 && memcmp(head + chars - 2, "\n\n", 2) == 0) ||
           (chars >= 3 && memcmp(head + chars - 3, "\n\r\n", 3) == 0);
}

long gm_http_head_code(const char *head)
{
    const char *space = strchr(head, ' ');
    if (strncmp(head, "HTTP/", 5) != 0 || space == NULL || strspn(space + 1, "0123456789") != 3)
        return 0;
    return strtol(space + 1, NULL, 10);
}

const char *gm_http_head_field(const char *head, const char *name)
{
    const size_t chars = strlen(name);
    for (const char *line = head; (line = strchr(line, '\n')) != NULL;) {
        if (strncasecmp(++line, name, chars) == 0 && line[chars] == ':')
            return line + chars + 1 + strspn(line + chars + 1, " \t");
    }
    return NULL;
}

bool gm_http_head_field_contains(const char *head, const char *name, const char *word)
{
    for (const char *at = head; (at = gm_http_head_field(at, name)) != NULL;) {
        for (size_t chars; (chars = strcspn(at += strspn(at, ", \t"), ", \t\r\n")) > 0;
             at += chars) {
            if (chars == strlen(word) && strncasecmp(at, word, chars) == 0)
                return true;
        }
    }
    return false;
}
