/* Signed notes (c2sp.org/signed-note): a text, an empty line, and signature lines. Two kinds of
   keys are supported: a log's, and a witness's, whose signature includes a timestamp
   (c2sp.org/tlog-cosignature). The functions are pure. */
#ifndef GM_TLOG_NOTE_H
#define GM_TLOG_NOTE_H

#include "foundations/trust/key.h"

enum gm_vkey_kind { GM_VKEY_LOG = 1, GM_VKEY_WITNESS = 4 };

enum {
    GM_VKEY_NAME_SIZE = 128,
    GM_VKEY_TEXT_SIZE = GM_VKEY_NAME_SIZE + 56,
    GM_NOTE_TEXT_MAX = 512
};

/* A verifier key, which is a named public key. Its text form is NAME+HASH+BASE64. */
struct gm_vkey {
    char name[GM_VKEY_NAME_SIZE];
    enum gm_vkey_kind kind;
    struct gm_key_public key;
    uint8_t id[4]; /* the first bytes of a hash of the name, kind and key */
};

/* `name` must be shorter than GM_VKEY_NAME_SIZE. */
void gm_vkey_make(struct gm_vkey *out, const char *name, enum gm_vkey_kind kind,
                  const struct gm_key_public *key);
/* Makes a verifier key named "gradmill/log/" or "gradmill/witness/" plus the key's first 16 hex
   digits. */
void gm_vkey_make_named(struct gm_vkey *out, enum gm_vkey_kind kind,
                        const struct gm_key_public *key);
char *gm_vkey_text(char out[GM_VKEY_TEXT_SIZE], const struct gm_vkey *vkey);
enum gm_status gm_vkey_parse(struct gm_vkey *out, const char *text,
                             struct gm_error *err) GM_MUST_USE;

/* Appends one signature line. `text` has at most GM_NOTE_TEXT_MAX bytes, and ends with a line feed.
   `unix_s` is the timestamp for a witness's signature. */
void gm_note_sign(struct gm_buf *note, struct gm_bytes text, const struct gm_vkey *signer,
                  const struct gm_key *key, uint64_t unix_s);
/* Verifies the note, and returns GM_UNTRUSTED unless `signer` signed it. *text points into the
   note. Unless `unix_s` is NULL, it receives a witness's timestamp, or 0 for a log's key. */
enum gm_status gm_note_open(struct gm_bytes note, const struct gm_vkey *signer,
                            struct gm_bytes *text, uint64_t *unix_s,
                            struct gm_error *err) GM_MUST_USE;

#endif
