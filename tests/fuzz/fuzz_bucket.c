/* Fuzzes the parsers of S3's XML replies and of the AWS shared credentials file. They must never
   read outside the text, and an accepted document must be refused once the end of its last tag is
   cut off. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/s3/credentials.h"
#include "foundations/s3/xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    char *text = calloc(size_bytes + 1, 1), value[16];
    struct gm_xml root;
    struct gm_credentials keys;
    assert(text != NULL);
    if (size_bytes > 0)
        memcpy(text, data, size_bytes);
    if (gm_xml_parse(text, &root)) {
        for (struct gm_xml child = {0}; gm_xml_next(&root, "Contents", &child);) {
            assert(child.end <= root.content_end);
            (void)gm_xml_text(&child, "Key", value, sizeof value);
            assert(strlen(value) < sizeof value);
        }
        text[root.end - text - 1] = '\0';
        assert(!gm_xml_parse(text, &root));
    }
    if (gm_credentials_parse(text, "default", &keys, NULL) == GM_OK)
        assert(strpbrk(keys.key_id, " \r\n") == NULL && strpbrk(keys.token, " \r\n") == NULL);
    free(text);
    return 0;
}
