/* Percent-encoding and checks of the text that goes into URLs and headers. */
#ifndef GM_S3_ESCAPE_H
#define GM_S3_ESCAPE_H

#include <stddef.h>

#include "foundations/base/bytes.h"

/* Returns whether the text is 1 to `chars_max` letters, digits, dots, dashes or underscores, and so
   needs no escaping in a URL. */
bool gm_s3_is_plain(const char *text, size_t chars_max);
/* Percent-encodes a value for a URL's query. Returns false if `out` is too small. */
bool gm_s3_escape(const char *text, char *out, size_t out_size) GM_MUST_USE;
/* Returns the environment variable `name`, or `otherwise` if it is unset or empty. */
const char *gm_s3_env_or_default(const char *name, const char *otherwise);

/* Appends the texts without their terminating zeros. `words` ends with NULL. */
void gm_s3_strings_append(struct gm_buf *out, const char *const *words);
#define GM_S3_APPEND(out, ...) gm_s3_strings_append(out, (const char *const[]){__VA_ARGS__, NULL})

#endif
