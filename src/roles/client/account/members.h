/* Joining a broker with an invitation, and the operator's requests about members. */
#ifndef GM_CLIENT_ACCOUNT_MEMBERS_H
#define GM_CLIENT_ACCOUNT_MEMBERS_H

#include "networking/message/member.h"
#include "roles/client/market.h"

struct gm_member_view {
    struct gm_key_public key;
    char name[GM_MEMBER_NAME_SIZE];     /* empty if the member has no name */
    char groups[GM_MEMBER_GROUPS_SIZE]; /* separated by commas */
    uint64_t roles;                     /* a set of enum gm_member_role */
    bool vouched;                       /* The operator vouches for the key's results. */
};

/* Makes the market's key a member; doing it again costs no further use of the invitation. `name`
   may be NULL, and a name in the invitation takes precedence. GM_USAGE: the code is not 32 hex
   digits. GM_REFUSED: the invitation is unknown, expired, used up or revoked, or the key is banned.
   GM_EXISTS: another member has that name. */
enum gm_status gm_market_invitation_redeem(struct gm_market *market, const char *code_hex,
                                           const char *name, struct gm_member_view *out,
                                           struct gm_error *err) GM_MUST_USE;

/* Sends a request about members, and retries it at the partition that stores them if the current
   one does not. */
enum gm_status gm_market_members_request(struct gm_market *market, const struct gm_message *request,
                                         enum gm_message_type expected, struct gm_reply *reply,
                                         struct gm_error *err) GM_MUST_USE;

/* Resolves `text` to a public key. It may be a key file or 64 hex digits; the operator may also
   give the name of a present or removed member, or a prefix of a key. */
enum gm_status gm_market_key_find(struct gm_market *market, const char *text,
                                  struct gm_key_public *out, struct gm_error *err) GM_MUST_USE;

/* Appends the name of a member or group to a comma-separated list. If `word` is a public key file,
   the key is appended in hex instead. */
enum gm_status gm_member_list_append(struct gm_buf *list, const char *word,
                                     struct gm_error *err) GM_MUST_USE;
/* Checks that the broker can restrict a job to these workers. An empty list passes without a
   request. */
enum gm_status gm_market_workers_check(struct gm_market *market, struct gm_bytes workers,
                                       struct gm_error *err) GM_MUST_USE;
/* If the job is restricted to certain workers, writes their list into `dir`, where the job is being
   saved. */
enum gm_status gm_market_workers_save(struct gm_market *market,
                                      const uint8_t id[static GM_ID_BYTES], const char *dir,
                                      struct gm_error *err) GM_MUST_USE;
/* Returns GM_USAGE if the job saved in `dir` was restricted to certain workers. The user must name
   them again, since names and groups mean other keys at another broker. */
enum gm_status gm_moved_job_workers_check(const char *dir, struct gm_error *err) GM_MUST_USE;

#endif
