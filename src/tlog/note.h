/* Signed notes (c2sp.org/signed-note): a text, an empty line, and lines of signatures. Two kinds of
   keys are known, that of a log and that of a witness, who also says when it signed
   (c2sp.org/tlog-cosignature). Pure functions. */
#ifndef GM_TLOG_NOTE_H
#define GM_TLOG_NOTE_H

#include "trust/key.h"

enum gm_vkey_kind { GM_VKEY_LOG = 1, GM_VKEY_WITNESS = 4 };

enum {
    GM_VKEY_NAME_SIZE = 128,
    GM_VKEY_TEXT_SIZE = GM_VKEY_NAME_SIZE + 56,
    GM_NOTE_TEXT_MAX = 512
};

/* A verifier key, as people pass it on: NAME+HASH+BASE64. */
struct gm_vkey {
    char name[GM_VKEY_NAME_SIZE];
    enum gm_vkey_kind kind;
    struct gm_key_public key;
    uint8_t id[4]; /* from all of the above */
};

/* The name is shorter than GM_VKEY_NAME_SIZE. */
void gm_vkey_make(struct gm_vkey *out, const char *name, enum gm_vkey_kind kind,
                  const struct gm_key_public *key);
/* Under a name of our own: "gradmill/log/" and the key's first 16 digits. */
void gm_vkey_make_named(struct gm_vkey *out, enum gm_vkey_kind kind,
                        const struct gm_key_public *key);
char *gm_vkey_text(char out[GM_VKEY_TEXT_SIZE], const struct gm_vkey *vkey);
enum gm_status gm_vkey_parse(struct gm_vkey *out, const char *text,
                             struct gm_error *err) GM_MUST_USE;

/* Appends the line of one signature. `text`, at most GM_NOTE_TEXT_MAX bytes, ends with a line feed;
   `unix_s` is what a witness says. */
void gm_note_sign(struct gm_buf *note, struct gm_bytes text, const struct gm_vkey *signer,
                  const struct gm_key *key, uint64_t unix_s);
/* GM_UNTRUSTED unless `signer` signed the note. *text is a view of it; *unix_s: what a witness
   says, else 0; NULL if not wanted. */
enum gm_status gm_note_open(struct gm_bytes note, const struct gm_vkey *signer,
                            struct gm_bytes *text, uint64_t *unix_s,
                            struct gm_error *err) GM_MUST_USE;

#endif
