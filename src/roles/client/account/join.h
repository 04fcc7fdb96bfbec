/* Parses the join line by which users name a broker: "broker KEY at tcp://HOST:7700". The broker
   prints it when it is ready, and an invitation adds "invitation CODE". */
#ifndef GM_CLIENT_ACCOUNT_JOIN_H
#define GM_CLIENT_ACCOUNT_JOIN_H

#include "networking/wire/address.h"
#include "roles/client/account/members.h"

struct gm_join_line {
    char address[GM_ADDRESSES_CHARS];
    struct gm_key_public broker;
    /* The invitation's code in hex, or "" if the line has none. */
    char invitation[2 * GM_ID_BYTES + 1];
};

/* Parses a join line. Other words and quotation marks are ignored, so that a whole command or
   sentence can be pasted. On GM_USAGE, the error says what is missing. */
enum gm_status gm_join_line_parse(const char *line, struct gm_join_line *out,
                                  struct gm_error *err) GM_MUST_USE;

struct gm_joined {
    struct gm_member_view member; /* Without an invitation, only member.key is set. */
    /* Why the broker refuses jobs from this key, or "" if it accepts them. */
    char refusal[GM_ERROR_TEXT_SIZE];
};

/* Redeems the line's invitation. Without one, checks that the broker answers. */
enum gm_status gm_market_join(struct gm_market *market, const struct gm_join_line *line,
                              const char *name, struct gm_joined *out,
                              struct gm_error *err) GM_MUST_USE;

/* Loads the secret key at `path`. If there is none, creates it, its folder and PATH.pub. */
enum gm_status gm_join_key_ensure(const char *path, struct gm_key *out,
                                  struct gm_error *err) GM_MUST_USE;

#endif
