/* Shell glob patterns, which Windows lacks. They compare bytes and are case-sensitive, so that a
   pattern in a job file finds the same files as on Linux. */
#include <ctype.h>
#include <string.h>

#include "foundations/base/os/dir.h"
#include "foundations/base/os/path.h"

/* ---- matching ---- */

/* Consumes one character of a pattern, together with a backslash that escapes it. */
static unsigned char literal_consume(const char **at)
{
    *at += (*at)[0] == '\\' && (*at)[1] != '\0';
    return (unsigned char)*(*at)++;
}

/* Consumes a class such as "[:digit:]" if one is at *at, and sets *found if it contains `c`. */
static bool char_class_consume(const char **at, unsigned char c, bool *found)
{
    static const struct {
        const char *name;
        int (*has)(int);
    } classes[] = {{"[:alnum:]", isalnum}, {"[:alpha:]", isalpha}, {"[:blank:]", isblank},
                   {"[:cntrl:]", iscntrl}, {"[:digit:]", isdigit}, {"[:graph:]", isgraph},
                   {"[:lower:]", islower}, {"[:print:]", isprint}, {"[:punct:]", ispunct},
                   {"[:space:]", isspace}, {"[:upper:]", isupper}, {"[:xdigit:]", isxdigit}};
    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++) {
        if (strncmp(*at, classes[i].name, strlen(classes[i].name)) == 0) {
            *at += strlen(classes[i].name);
            *found |= classes[i].has(c) != 0;
            return true;
        }
    }
    return false;
}

/* Consumes one pattern element other than `*`, and returns whether it matches `c`. */
static bool pattern_element_match(const char **at, unsigned char c)
{
    if (**at == '?') {
        ++*at;
        return true;
    }
    if (**at == '[') {
        const bool negated = (*at)[1] == '!' || (*at)[1] == '^';
        const char *const first = *at + 1 + negated, *in = first;
        bool found = false;
        while (*in != '\0' && (*in != ']' || in == first)) {
            if (char_class_consume(&in, c, &found))
                continue;
            unsigned char low = literal_consume(&in), high = low;
            if (in[0] == '-' && in[1] != ']' && in[1] != '\0') {
                in++;
                high = literal_consume(&in);
            }
            found |= low <= c && c <= high;
        }
        if (*in == ']') { /* Without a closing bracket, '[' is an ordinary character. */
            *at = in + 1;
            return found != negated;
        }
    }
    return strcmp(*at, "\\") != 0 && literal_consume(at) == c;
}

/* Backtracking goes only to the last `*`, so the time is at most the product of the two lengths. */
bool gm_pattern_matches(const char *pattern, const char *text)
{
    const char *after_star = NULL, *star_end = NULL;
    while (*text != '\0') {
        if (*pattern == '*') {
            after_star = ++pattern;
            star_end = text;
        } else if (*pattern != '\0' && pattern_element_match(&pattern, (unsigned char)*text)) {
            text++;
        } else if (after_star != NULL) {
            pattern = after_star;
            text = ++star_end;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

/* ---- finding the files that match ---- */

/* Moves the parts before the first wildcard from *pattern to the end of `path`. Returns false if
   they do not fit. */
static bool literal_prefix_consume(const char **pattern, char path[static GM_PATH_MAX])
{
    size_t length = strlen(path), kept = length;
    for (const char *at = *pattern; length < GM_PATH_MAX - 1;) {
        if (*at == '\0' || (at > *pattern && at[-1] == '/')) {
            *pattern = at;
            kept = length;
        }
        if (*at == '\0' || strchr("*?[", *at) != NULL) {
            path[kept] = '\0';
            return true;
        }
        path[length++] = (char)literal_consume(&at);
    }
    return false;
}

/* Appends the paths below `path` that match the rest of the pattern. `path` is what has been
   matched so far: it is empty or ends in a slash, unless `pattern` begins with one. */
static enum gm_status matching_paths_append(char path[static GM_PATH_MAX], const char *pattern,
                                            struct gm_names *out)
{
    char part[GM_PATH_MAX];
    struct gm_names names;
    if (!literal_prefix_consume(&pattern, path))
        return GM_OK;
    if (*pattern == '\0')
        return gm_path_is_taken(path) ? gm_names_add(out, path) : GM_OK;
    const size_t part_length = strcspn(pattern, "/"), length = strlen(path);
    const size_t room = GM_PATH_MAX - length;
    (void)snprintf(part, sizeof part, "%.*s", (int)part_length, pattern);
    const bool finds_hidden = literal_consume(&(const char *){part}) == '.';
    enum gm_status status =
        gm_dir_list(length > 0 ? path : ".", &names, NULL) == GM_NO_MEMORY ? GM_NO_MEMORY : GM_OK;
    for (size_t i = 0; i < names.count && status == GM_OK; i++) {
        const char *name = names.names[i];
        if ((name[0] != '.' || finds_hidden) && gm_pattern_matches(part, name) &&
            (size_t)snprintf(path + length, room, "%s", name) < room)
            status = matching_paths_append(path, pattern + part_length, out);
    }
    gm_names_fini(&names);
    return status;
}

enum gm_status gm_pattern_find(const char *pattern, struct gm_names *out)
{
    char path[GM_PATH_MAX] = "";
    const size_t first = out->count;
    const enum gm_status status = matching_paths_append(path, pattern, out);
    gm_names_sort(out, first);
    return status;
}
