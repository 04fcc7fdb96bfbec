/* An interpreter for the subset of Jinja that chat templates use, configured as in transformers.
   Templates are untrusted: they can reach only their variables, and their steps, depth, memory and
   output are limited. docs/internals/jinja.md lists what is supported. */
#ifndef GM_TEXT_JINJA_JINJA_H
#define GM_TEXT_JINJA_JINJA_H

#include <jansson.h>

#include "foundations/base/bytes.h"

struct gm_jinja;

/* Parses a copy of `source`. Returns GM_UNSUPPORTED for an unsupported construct, and
   GM_INVALID for a syntax error; both errors give the line. */
enum gm_status gm_jinja_parse(struct gm_bytes source, struct gm_jinja **out,
                              struct gm_error *err) GM_MUST_USE;
void gm_jinja_free(struct gm_jinja *template); /* NULL is allowed */

/* Returns whether the template has a {% generation %} block. */
bool gm_jinja_has_generation(const struct gm_jinja *template);

/* Returns whether the template may read a variable of this name from its caller, on any branch. */
bool gm_jinja_uses_variable(const struct gm_jinja *template, const char *name);

struct gm_jinja_output {
    struct gm_buf *text; /* The rendered text is appended to this buffer. */
    /* An optional buffer that receives the start and end of each {% generation %} block, as size_t
       offsets into `text`. */
    struct gm_buf *generations;
    /* An optional callback for each time the template reads a variable, or a field of an object
       within the variables. `key` is NULL if it reads all fields at once, as tojson does. */
    void (*on_read)(void *ctx, const json_t *object, const char *key);
    void *ctx;
    /* Strict mode is for templates over a dataset's rows. Whatever Jinja would silently turn into
       an empty string, a Python repr or the wrong item is an error instead. */
    bool strict;
};

/* Renders the template with the object `variables`, which is not changed. GM_INVALID carries the
   message of raise_exception, or of the error that Jinja would raise; GM_LIMIT names the exceeded
   limit. Threads may share a template. */
enum gm_status gm_jinja_render(const struct gm_jinja *template, const json_t *variables,
                               const struct gm_jinja_output *out, struct gm_error *err) GM_MUST_USE;

#endif
