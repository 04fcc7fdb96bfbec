/* The line by which people name a broker: "broker KEY at tcp://HOST:7700", which it prints when it
   is ready, followed in an invitation by "invitation CODE". */
#ifndef GM_CLIENT_ACCOUNT_JOIN_H
#define GM_CLIENT_ACCOUNT_JOIN_H

#include "client/account/members.h"
#include "wire/address.h"

struct gm_join_line {
    char address[GM_ADDRESSES_CHARS];
    struct gm_key_public broker;
    char invitation[2 * GM_ID_BYTES + 1]; /* "": none */
};

/* Other words and quotation marks are ignored, so that a whole command or sentence can be pasted.
   GM_USAGE says what is missing. */
enum gm_status gm_join_line_parse(const char *line, struct gm_join_line *out,
                                  struct gm_error *err) GM_MUST_USE;

struct gm_joined {
    struct gm_member_view member;     /* without an invitation, only the key is set */
    char refusal[GM_ERROR_TEXT_SIZE]; /* why the broker takes no jobs of this key; "": it does */
};

/* Redeems the line's invitation. Without one, checks that the broker answers. */
enum gm_status gm_market_join(struct gm_market *market, const struct gm_join_line *line,
                              const char *name, struct gm_joined *out,
                              struct gm_error *err) GM_MUST_USE;

/* Loads the secret key at `path`. If there is none, creates it, its folder and PATH.pub. */
enum gm_status gm_join_key_ensure(const char *path, struct gm_key *out,
                                  struct gm_error *err) GM_MUST_USE;

#endif
