#include "foundations/base/os/file_name.h"

#include <string.h>

#include "foundations/base/os/path.h"
#include "foundations/base/text.h"

enum { STEM_SIZE = 8 };

/* tolower would depend on the locale of the program that embeds the library. */
static char ascii_to_lower(char c)
{
    return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

/* Whether Windows treats the name as a device, such as NUL. It does so in every folder, and
   whatever extension follows. */
static bool is_device(const char *name, size_t length)
{
    /* Windows also accepts the superscripts 1, 2 and 3 after COM and LPT. */
    static const char digits[] = "0 1 2 3 4 5 6 7 8 9 \xc2\xb9 \xc2\xb2 \xc2\xb3";
    char stem[STEM_SIZE] = "";
    const char *dot = memchr(name, '.', length);
    length = dot != NULL ? (size_t)(dot - name) : length;
    while (length > 0 && name[length - 1] == ' ')
        length--;
    if (length < 3 || length >= STEM_SIZE || memchr(name, ' ', length) != NULL)
        return false;
    for (size_t i = 0; i < length; i++)
        stem[i] = ascii_to_lower(name[i]);
    if (length > 3 && (strncmp(stem, "com", 3) == 0 || strncmp(stem, "lpt", 3) == 0))
        return gm_text_word_find(digits, stem + 3) != NULL;
    return gm_text_word_find("aux con conin$ conout$ nul prn", stem) != NULL;
}

bool gm_file_name_is_safe(const char *name, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if ((unsigned char)name[i] < ' ' || strchr("/\\:", name[i]) != NULL)
            return false;
    }
    return length > 0 && name[length - 1] != '.' && name[length - 1] != ' ' &&
           !is_device(name, length);
}

void gm_file_name_fold(const char *name, char *out)
{
    size_t length = strlen(name);
    while (length > 0 && (name[length - 1] == '.' || name[length - 1] == ' '))
        length--;
    for (size_t i = 0; i < length; i++)
        out[i] = ascii_to_lower(name[i]);
    out[length] = '\0';
}

bool gm_path_is_absolute_on_any_os(const char *path)
{
    const bool has_drive =
        ascii_to_lower(path[0]) >= 'a' && ascii_to_lower(path[0]) <= 'z' && path[1] == ':';
    const char first = path[has_drive ? 2 : 0];
    return first == '/' || first == '\\';
}

bool gm_path_is_network_share(const char *path)
{
    return gm_path_root_length(path) > 1 && path[1] != ':';
}
