/* Identifies the base of an adapter by three hashes, which the adapter's folder keeps in a file. */
#ifndef GM_MODEL_FINGERPRINT_H
#define GM_MODEL_FINGERPRINT_H

#include "training/model/weights.h"

extern const char gm_fingerprint_file[];

/* Returns the fingerprint of a base model as the text of its file. `allowed` has the checks that
   the job turns off. A job without any check may be an earlier release's, whose result has to
   replay byte for byte, so its fingerprint lacks the third hash. */
enum { GM_FINGERPRINT_CHARS = 272 };
enum gm_status gm_fingerprint_format(const struct gm_weights *base, uint32_t allowed,
                                     char out[static GM_FINGERPRINT_CHARS],
                                     struct gm_error *err) GM_MUST_USE;

/* Turns a fingerprint's text into one that says that the adapter was not trained on that base. */
void gm_fingerprint_disown(char text[static GM_FINGERPRINT_CHARS]);

/* Returns GM_INVALID if the folder `adapter` has a fingerprint that does not match the base model
   that `base_name` names. Where the user has chosen that base in place of the adapter's own, the
   caller passes `warnings`, and a mismatch is only noted there. */
enum gm_status gm_fingerprint_compare(const struct gm_weights *base, const char *base_name,
                                      const char *adapter, struct gm_warnings *warnings,
                                      struct gm_error *err) GM_MUST_USE;

#endif
