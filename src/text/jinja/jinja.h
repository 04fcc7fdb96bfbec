/* The subset of Jinja that chat templates use, configured as transformers configures it. Templates
   come from strangers: they reach nothing but their variables, and steps, depth, memory and output
   are limited. docs/internals/jinja.md lists what is supported. */
#ifndef GM_TEXT_JINJA_JINJA_H
#define GM_TEXT_JINJA_JINJA_H

#include <jansson.h>

#include "base/bytes.h"

struct gm_jinja;

/* GM_UNSUPPORTED names a construct that is missing here, GM_INVALID a syntax error; both give the
   line. The source is copied. */
enum gm_status gm_jinja_parse(struct gm_bytes source, struct gm_jinja **out,
                              struct gm_error *err) GM_MUST_USE;
void gm_jinja_free(struct gm_jinja *template); /* NULL is allowed */

/* Whether it has a {% generation %} block. */
bool gm_jinja_has_generation(const struct gm_jinja *template);

/* Whether it takes a variable of this name from its caller, under any condition. */
bool gm_jinja_names(const struct gm_jinja *template, const char *name);

struct gm_jinja_output {
    struct gm_buf *text; /* is appended to */
    /* NULL, or where the begin and the end of each {% generation %} block are appended, as size_t
       offsets into `text`. */
    struct gm_buf *generations;
    /* NULL, or called when the template takes a value out of an object of the variables, or out of
       the variables themselves. `key` is NULL when it takes all of them, as tojson does. */
    void (*on_read)(void *ctx, const json_t *object, const char *key);
    void *ctx;
    /* For templates over the rows of a dataset. What Jinja would silently turn into an empty text,
       Python's notation or the wrong item is an error. */
    bool strict;
};

/* `variables` is an object, and is not changed. GM_INVALID carries the text of raise_exception, or
   what Jinja would raise; GM_LIMIT names the limit. Threads may share a template. */
enum gm_status gm_jinja_render(const struct gm_jinja *template, const json_t *variables,
                               const struct gm_jinja_output *out, struct gm_error *err) GM_MUST_USE;

#endif
