/* Builds the list of a signed token's facts, which are pairs of a name and a value. The names are
   our own string constants, while the values come from the signer. */
#ifndef GM_VERIFY_TOKEN_TOKEN_TEXT_FACTS_H
#define GM_VERIFY_TOKEN_TOKEN_TEXT_FACTS_H

#include "features/verify/token/token_text.h"

/* Adds a text value, with control characters replaced by '?'. The signer may have put escape
   sequences into it, which must not reach a terminal. */
void gm_fact_text_add(struct gm_token_text *out, const char *name, const char *text);
void gm_fact_number_add(struct gm_token_text *out, const char *name, uint64_t number);
void gm_fact_bytes_add(struct gm_token_text *out, const char *name, const uint8_t *bytes,
                       size_t size_bytes);
void gm_fact_hash_add(struct gm_token_text *out, const char *name, const struct gm_hash *hash);
/* Adds a time in the form "2026-01-01T00:00:00Z", or as plain seconds if it is too large for a
   calendar date. */
void gm_fact_time_add(struct gm_token_text *out, const char *name, uint64_t unix_s);

/* Each of these functions verifies one kind of token, adds its claims to `out`, and sets
   out->signer. */
enum gm_status gm_token_text_attestation(struct gm_token_text *out, struct gm_bytes token,
                                         struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_answer(struct gm_token_text *out, struct gm_bytes token,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_lease(struct gm_token_text *out, struct gm_bytes token,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_receipt(struct gm_token_text *out, struct gm_bytes token,
                                     struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_challenge(struct gm_token_text *out, struct gm_bytes token,
                                       struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_verdict(struct gm_token_text *out, struct gm_bytes token,
                                     struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_terms(struct gm_token_text *out, struct gm_bytes token,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_payout(struct gm_token_text *out, struct gm_bytes token,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_token_text_posting(struct gm_token_text *out, struct gm_bytes token,
                                     struct gm_error *err) GM_MUST_USE;

#endif
