/* Reads the XML of S3's responses: elements, text, character references and comments. A document is
   checked whole before any of it is used, so a truncated one is never taken for a shorter one. */
#ifndef GM_S3_XML_H
#define GM_S3_XML_H

#include <stddef.h>

#include "foundations/base/status.h"

/* An XML element, whose pointers point into the document. */
struct gm_xml {
    const char *name;
    size_t name_chars;
    const char *content, *content_end;
    const char *end; /* just past the element's closing tag */
};

/* Returns false unless `text` is one complete element with balanced tags. */
bool gm_xml_parse(const char *text, struct gm_xml *root) GM_MUST_USE;
bool gm_xml_is(const struct gm_xml *element, const char *name);
/* Advances `child`, which starts zeroed, to the parent's next child of that name. Returns false if
   there is none. */
bool gm_xml_next(const struct gm_xml *parent, const char *name, struct gm_xml *child);
/* Writes the decoded text of the first child of that name. Returns false, with `out` empty, if
   there is no such child, if it holds more than text, or if the text does not fit. */
bool gm_xml_text(const struct gm_xml *parent, const char *name, char *out, size_t out_size);

#endif
