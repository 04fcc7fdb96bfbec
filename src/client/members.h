/* Joining a broker with an invitation, and the operator's requests about members. */
#ifndef GM_CLIENT_MEMBERS_H
#define GM_CLIENT_MEMBERS_H

#include "client/market.h"
#include "message/member.h"

struct gm_member_view {
    struct gm_key_public key;
    char name[GM_MEMBER_NAME_SIZE];     /* "": none */
    char groups[GM_MEMBER_GROUPS_SIZE]; /* separated by commas */
    uint64_t roles;                     /* a set of enum gm_member_role */
};

/* Makes the market's key a member; doing it again costs no further use of the invitation. `name`
   may be NULL, and a name in the invitation takes precedence. GM_USAGE: the code is not 32 hex
   digits. GM_REFUSED: the invitation is unknown, expired, used up or revoked, or the key is banned.
   GM_EXISTS: another member has that name. GM_UNSUPPORTED: the broker is too old. */
enum gm_status gm_market_redeem(struct gm_market *market, const char *code_hex, const char *name,
                                struct gm_member_view *out, struct gm_error *err) GM_MUST_USE;

/* "worker", "buyer", "worker,buyer" or "none". */
const char *gm_roles_name(uint64_t roles);

#endif
