#include "foundations/s3/xml.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/text_view.h"

enum { DEPTH_MAX = 16, CODE_POINT_MAX = 0x10ffff };

static const char blanks[] = " \t\r\n";

/* Skips blanks, comments and the XML declaration. */
static const char *blanks_and_comments_skip(const char *at)
{
    for (;;) {
        at += strspn(at, blanks);
        const char *close = gm_text_starts_with(at, "<?")     ? "?>"
                            : gm_text_starts_with(at, "<!--") ? "-->"
                                                              : NULL;
        const char *end = close == NULL ? NULL : strstr(at + 2, close);
        if (end == NULL)
            return at;
        at = end + strlen(close);
    }
}

/* Returns the start of the next tag, or the end of the document. */
static const char *tag_find(const char *at)
{
    do
        at = blanks_and_comments_skip(at + strcspn(at, "<"));
    while (*at != '<' && *at != '\0');
    return at;
}

static bool element_read(const char *at, int depth, struct gm_xml *out)
{
    if (*at != '<' || depth > DEPTH_MAX)
        return false;
    out->name = at + 1;
    out->name_chars = strcspn(out->name, " \t\r\n/<>!?");
    at = out->name + strcspn(out->name, "<>");
    if (out->name_chars == 0 || *at != '>')
        return false;
    out->content = out->content_end = out->end = at + 1;
    if (at[-1] == '/')
        return true;
    for (at = tag_find(out->content); !gm_text_starts_with(at, "</");) {
        struct gm_xml child;
        if (!element_read(at, depth + 1, &child))
            return false;
        at = tag_find(child.end);
    }
    out->content_end = at;
    if (strncmp(at + 2, out->name, out->name_chars) != 0)
        return false;
    at += 2 + out->name_chars;
    at += strspn(at, blanks);
    out->end = at + 1;
    return *at == '>';
}

bool gm_xml_parse(const char *text, struct gm_xml *root)
{
    text = (const char *)gm_text_mark_skip(gm_text_view(text)).data;
    return element_read(blanks_and_comments_skip(text), 0, root) &&
           *blanks_and_comments_skip(root->end) == '\0';
}

bool gm_xml_is(const struct gm_xml *element, const char *name)
{
    return element->name_chars == strlen(name) && gm_text_starts_with(element->name, name);
}

bool gm_xml_next(const struct gm_xml *parent, const char *name, struct gm_xml *child)
{
    const char *at = tag_find(child->end != NULL ? child->end : parent->content);
    for (; at < parent->content_end && element_read(at, 0, child); at = tag_find(child->end)) {
        if (gm_xml_is(child, name))
            return true;
    }
    return false;
}

/* Returns the code point of the character reference at *at, such as "&amp;", and moves *at past it.
   Returns 0 if it is invalid. */
static unsigned long reference_read(const char **at)
{
    static const char *const names[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&apos;"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (gm_text_starts_with(*at, names[i])) {
            *at += strlen(names[i]);
            return (unsigned char)"&<>\"'"[i];
        }
    }
    if (!gm_text_starts_with(*at, "&#"))
        return 0;
    const bool hex = (*at)[2] == 'x';
    const char *digits = *at + 2 + hex;
    const size_t count = strspn(digits, hex ? "0123456789abcdefABCDEF" : "0123456789");
    if (digits[count] != ';')
        return 0;
    *at = digits + count + 1;
    const unsigned long code = strtoul(digits, NULL, hex ? 16 : 10);
    return code <= CODE_POINT_MAX ? code : 0;
}

/* Decodes one character to UTF-8 and moves *at past it. Returns its length, or 0 at a tag or an
   invalid reference. */
static size_t character_read(const char **at, char out[static 4])
{
    static const unsigned char leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    if (**at != '&') {
        out[0] = *(*at)++;
        return out[0] != '<';
    }
    const unsigned long code = reference_read(at);
    const size_t more = (size_t)(code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    out[0] = (char)(leads[more] | code >> 6 * more);
    for (size_t i = 1; i <= more; i++)
        out[i] = (char)(0x80 | (code >> 6 * (more - i) & 0x3f));
    return code == 0 ? 0 : more + 1;
}

bool gm_xml_text(const struct gm_xml *parent, const char *name, char *out, size_t out_size)
{
    struct gm_xml child = {0};
    size_t length = 0;
    bool valid = gm_xml_next(parent, name, &child);
    for (const char *at = child.content; valid && at < child.content_end;) {
        char character[4];
        const size_t size = character_read(&at, character);
        valid = size > 0 && length + size < out_size;
        if (valid)
            memcpy(out + length, character, size);
        length += size;
    }
    out[valid ? length : 0] = '\0';
    return valid;
}
