/* The messages about members and invitations. */
#ifndef GM_MESSAGE_MEMBER_H
#define GM_MESSAGE_MEMBER_H

#include "message/limits.h"

enum {
    GM_MEMBER_NAME_SIZE = 64,    /* of a member or a group, with its terminator */
    GM_MEMBER_GROUPS_SIZE = 256, /* of a member's groups, the same */
    GM_MEMBER_WEIGHT_MAX = 1000000,
    GM_INVITATION_CODE_BYTES = 16,
    GM_ADMITTED_BYTES_MAX = 16 << 10, /* of the list of workers that a job is restricted to */
    GM_LISTING_BYTES_MAX = 256 << 10,
};

enum gm_member_role { GM_ROLE_WORKER = 1, GM_ROLE_BUYER = 2, GM_ROLES_ALL = 3 };

static inline const char *gm_roles_name(uint64_t roles)
{
    static const char *const names[] = {"", "worker", "buyer", "worker,buyer"};
    return names[roles & GM_ROLES_ALL];
}

struct gm_msg_redeem {
    uint8_t code[GM_INVITATION_CODE_BYTES];
    struct gm_bytes name; /* text; may be empty */
};
struct gm_msg_redeemed {
    struct gm_bytes name, groups; /* texts */
    uint64_t roles;
};

enum gm_member_action {
    GM_MEMBER_ADD,
    GM_MEMBER_SET,
    GM_MEMBER_BAN,
    GM_MEMBER_UNBAN,
    GM_MEMBER_REMOVE,
};
/* Repeating it changes nothing. An empty text and GM_AS_IT_IS leave a field as it is, and the text
   "none" clears it. */
struct gm_msg_member_set {
    uint64_t action;
    struct gm_bytes who; /* text: a name, a key in hex, or the start of one */
    struct gm_bytes name, groups;
    uint64_t roles, weight, jobs_max, stage_bytes_max, requests_per_s;
};
struct gm_msg_members_ask {
    uint8_t first[GM_KEY_BYTES]; /* zeros, or `next` of the previous listing */
};
struct gm_msg_invite {
    uint8_t code[GM_INVITATION_CODE_BYTES]; /* drawn by the operator */
    struct gm_bytes name, groups;
    uint64_t roles, uses, valid_ms;
};
struct gm_msg_invitations_ask {
    uint8_t first[GM_KEY_BYTES];
};
struct gm_msg_revoke {
    struct gm_bytes which; /* text: an invitation's id or code */
};
struct gm_msg_listing {
    struct gm_bytes rows;       /* a JSON array of objects (docs/reference/members.md) */
    uint8_t next[GM_KEY_BYTES]; /* zeros: there are no more */
    uint64_t closed;            /* 1: the broker serves only members */
};

/* Asks what a list of workers stands for, or with an empty list, to whom a job is restricted. */
struct gm_msg_admitted_ask {
    struct gm_bytes workers; /* names, groups and keys, separated by commas */
    uint8_t job[GM_ID_BYTES];
};
struct gm_msg_admitted {
    struct gm_bytes workers; /* groups and whole keys; empty: anybody */
};

#endif
