/* tests/golden/attest.txt: lines of a name and hex. */
#ifndef GM_TESTS_TRUST_GOLDEN_FILE_H
#define GM_TESTS_TRUST_GOLDEN_FILE_H

#include "foundations/base/bytes.h"

/* The bytes that the file has under this name; a line that is missing ends the test. */
void golden_read(const char *name, struct gm_buf *out);
/* They are these. */
void golden_equal(const char *name, struct gm_bytes bytes);

#endif
