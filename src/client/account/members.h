/* Joining a broker with an invitation, and the operator's requests about members. */
#ifndef GM_CLIENT_ACCOUNT_MEMBERS_H
#define GM_CLIENT_ACCOUNT_MEMBERS_H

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

/* Asks a request about members of the partition that keeps them. */
enum gm_status gm_market_members_ask(struct gm_market *market, const struct gm_message *request,
                                     enum gm_message_type expected, struct gm_reply *reply,
                                     struct gm_error *err) GM_MUST_USE;

/* A key as a file or 64 hex digits; for the operator also a member's name or the start of its key.
 */
enum gm_status gm_market_key_find(struct gm_market *market, const char *text,
                                  struct gm_key_public *out, struct gm_error *err) GM_MUST_USE;

/* Appends a word that names a member or a group to a list with commas; a public key file becomes
   its key. */
enum gm_status gm_member_word_add(struct gm_buf *list, const char *word,
                                  struct gm_error *err) GM_MUST_USE;
/* Whether the broker can restrict a job to these workers; an empty list is not asked about. */
enum gm_status gm_market_workers_check(struct gm_market *market, struct gm_bytes workers,
                                       struct gm_error *err) GM_MUST_USE;
/* Notes in the folder of a job that is being moved to whom it is restricted, if it is. */
enum gm_status gm_market_workers_save(struct gm_market *market,
                                      const uint8_t id[static GM_ID_BYTES], const char *dir,
                                      struct gm_error *err) GM_MUST_USE;
/* GM_USAGE if there is such a note: names and groups mean other keys at another broker. */
enum gm_status gm_moved_job_is_unrestricted(const char *dir, struct gm_error *err) GM_MUST_USE;

#endif
