#include "foundations/tlog/note.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/trust/base64.h"
#include "foundations/trust/sha256.h"

enum { ID_BYTES = 4, TIME_BYTES = 8, SIGNED_BYTES_MAX = ID_BYTES + TIME_BYTES + GM_SIGNATURE_SIZE };

static const char dash[] = "\xe2\x80\x94 "; /* an em dash (U+2014) begins each signature line */

void gm_vkey_make(struct gm_vkey *out, const char *name, enum gm_vkey_kind kind,
                  const struct gm_key_public *key)
{
    size_t name_bytes = strlen(name);
    uint8_t type[] = {'\n', (uint8_t)kind};
    assert(name_bytes < sizeof out->name);
    struct gm_hash hash = gm_sha256((const struct gm_bytes[]){{(const uint8_t *)name, name_bytes},
                                                              {type, sizeof type},
                                                              {key->bytes, GM_KEY_SIZE}},
                                    3);
    *out = (struct gm_vkey){.kind = kind, .key = *key};
    memcpy(out->name, name, name_bytes);
    memcpy(out->id, hash.bytes, sizeof out->id);
}

void gm_vkey_make_named(struct gm_vkey *out, enum gm_vkey_kind kind,
                        const struct gm_key_public *key)
{
    char digits[17], name[GM_VKEY_NAME_SIZE];
    gm_hex_encode(digits, key->bytes, 8);
    (void)snprintf(name, sizeof name, "gradmill/%s/%s", kind == GM_VKEY_LOG ? "log" : "witness",
                   digits);
    gm_vkey_make(out, name, kind, key);
}

char *gm_vkey_text(char out[GM_VKEY_TEXT_SIZE], const struct gm_vkey *vkey)
{
    uint8_t key[1 + GM_KEY_SIZE] = {(uint8_t)vkey->kind};
    char id[2 * sizeof vkey->id + 1], encoded[GM_BASE64_SIZE(sizeof key)];
    memcpy(key + 1, vkey->key.bytes, GM_KEY_SIZE);
    gm_hex_encode(id, vkey->id, sizeof vkey->id);
    (void)snprintf(out, GM_VKEY_TEXT_SIZE, "%s+%s+%s", vkey->name, id,
                   gm_base64_encode(encoded, key, sizeof key));
    return out;
}

enum gm_status gm_vkey_parse(struct gm_vkey *out, const char *text, struct gm_error *err)
{
    char name[GM_VKEY_NAME_SIZE] = "", again[GM_VKEY_TEXT_SIZE];
    uint8_t key[1 + GM_KEY_SIZE];
    struct gm_key_public public_key;
    size_t name_chars = 0;
    while (text[name_chars] > ' ' && text[name_chars] <= '~' && text[name_chars] != '+')
        name_chars++;
    const size_t key_at = name_chars + sizeof "+01234567+" - 1;
    if (name_chars > 0 && name_chars < sizeof name && strlen(text) > key_at &&
        gm_base64_decode(
            key, sizeof key,
            (struct gm_bytes){(const uint8_t *)text + key_at, strlen(text + key_at)}) &&
        (key[0] == GM_VKEY_LOG || key[0] == GM_VKEY_WITNESS)) {
        memcpy(name, text, name_chars);
        memcpy(public_key.bytes, key + 1, GM_KEY_SIZE);
        gm_vkey_make(out, name, (enum gm_vkey_kind)key[0], &public_key);
        if (strcmp(gm_vkey_text(again, out), text) == 0)
            return GM_OK;
    }
    return gm_error_set(err, GM_INVALID, "\"%.200s\" is not a verifier key (NAME+HASH+KEY)", text);
}

/* ---- notes ---- */

struct message {
    uint8_t bytes[64 + GM_NOTE_TEXT_MAX];
    size_t size_bytes;
};

/* Returns the message that a key signs: the note's text, with a timestamp first for a witness. */
static struct message signed_message_make(struct gm_bytes text, enum gm_vkey_kind kind,
                                          uint64_t unix_s)
{
    struct message message = {.size_bytes = 0};
    if (kind == GM_VKEY_WITNESS)
        message.size_bytes = (size_t)snprintf((char *)message.bytes, 64,
                                              "cosignature/v1\ntime %" PRIu64 "\n", unix_s);
    memcpy(message.bytes + message.size_bytes, text.data, text.size_bytes);
    message.size_bytes += text.size_bytes;
    return message;
}

void gm_note_sign(struct gm_buf *note, struct gm_bytes text, const struct gm_vkey *signer,
                  const struct gm_key *key, uint64_t unix_s)
{
    uint8_t signature[SIGNED_BYTES_MAX];
    char encoded[GM_BASE64_SIZE(sizeof signature)];
    char line[GM_VKEY_NAME_SIZE + sizeof encoded + 8];
    size_t at = ID_BYTES;
    assert(text.size_bytes <= GM_NOTE_TEXT_MAX);
    const struct message message = signed_message_make(text, signer->kind, unix_s);
    memcpy(signature, signer->id, ID_BYTES);
    for (int shift = 56; signer->kind == GM_VKEY_WITNESS && shift >= 0; shift -= 8)
        signature[at++] = (uint8_t)(unix_s >> shift);
    gm_key_sign(key, (struct gm_bytes){message.bytes, message.size_bytes}, signature + at);
    int chars = snprintf(line, sizeof line, "%s%s %s\n", dash, signer->name,
                         gm_base64_encode(encoded, signature, at + GM_SIGNATURE_SIZE));
    gm_buf_append(note, line, (size_t)chars);
}

/* Returns the size of the note's text, or 0 if it has no text or no signature after the text. */
static size_t text_size(struct gm_bytes note)
{
    if (note.size_bytes < 3 || note.data[note.size_bytes - 1] != '\n')
        return 0;
    for (size_t end = note.size_bytes - 2; end > 0; end--) {
        if (note.data[end] == '\n' && note.data[end - 1] == '\n')
            return end;
    }
    return 0;
}

/* Decodes a signature line, and returns whether it is by `signer`. The key's id is compared too,
   since other kinds of signatures may use the same name. */
static bool signature_line_match(struct gm_bytes line, const struct gm_vkey *signer,
                                 uint8_t signature[static SIGNED_BYTES_MAX])
{
    char start[sizeof dash + GM_VKEY_NAME_SIZE];
    size_t chars = (size_t)snprintf(start, sizeof start, "%s%s ", dash, signer->name);
    size_t wanted = SIGNED_BYTES_MAX - (signer->kind == GM_VKEY_WITNESS ? 0 : TIME_BYTES);
    return line.size_bytes > chars && memcmp(line.data, start, chars) == 0 &&
           gm_base64_decode(signature, wanted,
                            (struct gm_bytes){line.data + chars, line.size_bytes - chars}) &&
           memcmp(signature, signer->id, ID_BYTES) == 0;
}

enum gm_status gm_note_open(struct gm_bytes note, const struct gm_vkey *signer,
                            struct gm_bytes *text, uint64_t *unix_s, struct gm_error *err)
{
    uint8_t signature[SIGNED_BYTES_MAX];
    uint64_t said_s = 0;
    bool found = false;
    *text = (struct gm_bytes){note.data, text_size(note)};
    if (text->size_bytes == 0 || text->size_bytes > GM_NOTE_TEXT_MAX)
        return gm_error_set(err, GM_INVALID,
                            "not a signed note, or one with a longer text than %d "
                            "bytes",
                            GM_NOTE_TEXT_MAX);
    for (size_t at = text->size_bytes + 1, end; at < note.size_bytes; at = end + 1) {
        for (end = at; note.data[end] != '\n';)
            end++;
        if (!signature_line_match((struct gm_bytes){note.data + at, end - at}, signer, signature))
            continue;
        size_t time_bytes = signer->kind == GM_VKEY_WITNESS ? TIME_BYTES : 0;
        said_s = 0;
        for (size_t i = 0; i < time_bytes; i++)
            said_s = said_s << 8 | signature[ID_BYTES + i];
        const struct message message = signed_message_make(*text, signer->kind, said_s);
        if (!gm_key_verify(&signer->key, (struct gm_bytes){message.bytes, message.size_bytes},
                           signature + ID_BYTES + time_bytes))
            return gm_error_set(err, GM_UNTRUSTED, "the signature of %s is wrong", signer->name);
        found = true;
    }
    if (unix_s != NULL)
        *unix_s = said_s;
    return found ? GM_OK : gm_error_set(err, GM_UNTRUSTED, "not signed by %s", signer->name);
}
