/* The messages about members and invitations. */
#ifndef GM_MESSAGE_MEMBER_H
#define GM_MESSAGE_MEMBER_H

#include "networking/message/limits.h"

enum {
    GM_MEMBER_NAME_SIZE = 64,    /* This holds a member's or a group's name, with its NUL. */
    GM_MEMBER_GROUPS_SIZE = 256, /* This holds the list of a member's groups, with its NUL. */
    GM_MEMBER_WEIGHT_MAX = 1000000,
    GM_INVITATION_CODE_BYTES = 16,
    /* This limits the list of workers that a job is restricted to. */
    GM_ADMITTED_BYTES_MAX = 16 << 10,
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
    uint64_t roles; /* If not 0, the invitation is not used unless the key gets one of these. */
};
struct gm_msg_redeemed {
    struct gm_bytes name, groups; /* texts */
    uint64_t roles;
    uint64_t vouched; /* 1: the operator vouches for the key's results */
};

enum gm_member_action {
    GM_MEMBER_ADD,
    GM_MEMBER_SET,
    GM_MEMBER_BAN,
    GM_MEMBER_UNBAN,
    GM_MEMBER_REMOVE,
};
/* Adds, changes, bans or removes a member, and is idempotent. An empty text or GM_AS_IT_IS leaves a
   field unchanged, and the text "none" clears it. */
struct gm_msg_member_set {
    uint64_t action;
    struct gm_bytes who; /* This text is a member's name, its key in hex, or a prefix of the key. */
    struct gm_bytes name, groups;
    uint64_t roles, weight, jobs_max, stage_bytes_max, requests_per_s;
    uint64_t vouched; /* 1 vouches for the key's results, and 0 takes that back. */
};
struct gm_msg_members_ask {
    /* The listing starts here: all zeros, or `next` of the previous listing. */
    uint8_t first[GM_KEY_BYTES];
};
struct gm_msg_invite {
    uint8_t code[GM_INVITATION_CODE_BYTES]; /* The operator chooses the code at random. */
    struct gm_bytes name, groups;
    uint64_t roles, uses, valid_ms;
    uint64_t vouches; /* 1: the operator vouches for each key that redeems it */
};
struct gm_msg_invitations_ask {
    uint8_t first[GM_KEY_BYTES];
};
struct gm_msg_revoke {
    struct gm_bytes which; /* text: an invitation's id or code */
};
struct gm_msg_listing {
    struct gm_bytes rows; /* a JSON array of objects (docs/reference/members.md) */
    /* The next page starts at this key, which is all zeros after the last page. */
    uint8_t next[GM_KEY_BYTES];
    uint64_t closed; /* 1: the broker serves only members */
};

/* Asks the broker to resolve a list of workers to groups and keys. With an empty list, it asks
   which workers `job` is restricted to. */
struct gm_msg_admitted_ask {
    struct gm_bytes workers; /* names, groups and keys, separated by commas */
    uint8_t job[GM_ID_BYTES];
};
struct gm_msg_admitted {
    /* The list has groups and full keys. Empty means that anybody is admitted. */
    struct gm_bytes workers;
};

#endif
