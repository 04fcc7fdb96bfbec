#include "foundations/tlog/checkpoint.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/tlog/merkle.h"
#include "foundations/trust/base64.h"

enum { ROOT_SIZE = GM_BASE64_SIZE(GM_HASH_SIZE), TEXT_SIZE = GM_VKEY_NAME_SIZE + 22 + ROOT_SIZE };

static struct gm_bytes checkpoint_text_format(char out[static TEXT_SIZE], const char *origin,
                                              const struct gm_checkpoint *checkpoint)
{
    char root[ROOT_SIZE];
    int chars = snprintf(out, TEXT_SIZE, "%s\n%" PRIu64 "\n%s\n", origin, checkpoint->size,
                         gm_base64_encode(root, checkpoint->root.bytes, GM_HASH_SIZE));
    return (struct gm_bytes){(const uint8_t *)out, (size_t)chars};
}

/* Parses leniently, and then accepts the text only if formatting the result reproduces it. */
bool gm_checkpoint_parse(struct gm_checkpoint *out, char name[static GM_VKEY_NAME_SIZE],
                         struct gm_bytes text)
{
    char again[TEXT_SIZE];
    size_t at = 0;
    *out = (struct gm_checkpoint){.size = 0};
    while (at < text.size_bytes && at < GM_VKEY_NAME_SIZE - 1 && text.data[at] != '\n')
        at++;
    if (at == 0)
        return false;
    memcpy(name, text.data, at);
    name[at] = '\0';
    for (at++; at < text.size_bytes && text.data[at] >= '0' && text.data[at] <= '9'; at++)
        out->size = 10 * out->size + (uint64_t)(text.data[at] - '0');
    return text.size_bytes > at + ROOT_SIZE &&
           gm_base64_decode(out->root.bytes, GM_HASH_SIZE,
                            (struct gm_bytes){text.data + at + 1, ROOT_SIZE - 1}) &&
           gm_bytes_equal(checkpoint_text_format(again, name, out), text) &&
           out->size <= GM_MERKLE_SIZE_MAX;
}

void gm_checkpoint_sign(struct gm_buf *note, const struct gm_checkpoint *checkpoint,
                        const struct gm_vkey *log, const struct gm_key *key)
{
    char out[TEXT_SIZE];
    struct gm_vkey clock;
    struct gm_bytes text = checkpoint_text_format(out, log->name, checkpoint);
    gm_buf_append(note, text.data, text.size_bytes);
    gm_buf_append(note, "\n", 1);
    gm_note_sign(note, text, log, key, 0);
    gm_vkey_make(&clock, log->name, GM_VKEY_WITNESS, &log->key);
    gm_note_sign(note, text, &clock, key, checkpoint->unix_s);
}

enum gm_status gm_checkpoint_open(struct gm_checkpoint *out, struct gm_bytes note,
                                  const struct gm_vkey *log, struct gm_error *err)
{
    char name[GM_VKEY_NAME_SIZE];
    struct gm_vkey clock;
    struct gm_bytes text;
    uint64_t unix_s;
    GM_TRY(gm_note_open(note, log, &text, NULL, err));
    gm_vkey_make(&clock, log->name, GM_VKEY_WITNESS, &log->key);
    GM_TRY(gm_note_open(note, &clock, &text, &unix_s, err));
    if (!gm_checkpoint_parse(out, name, text) || strcmp(name, log->name) != 0)
        return gm_error_set(err, GM_INVALID,
                            "signed, but not the three lines of a checkpoint of %s", log->name);
    out->unix_s = unix_s;
    return GM_OK;
}
