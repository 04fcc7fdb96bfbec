/* The messages about members and invitations. */
#ifndef GM_MESSAGE_MEMBER_H
#define GM_MESSAGE_MEMBER_H

#include "message/limits.h"

enum {
    GM_MEMBER_NAME_SIZE = 64,    /* of a member or a group, with its terminator */
    GM_MEMBER_GROUPS_SIZE = 256, /* of a member's groups, the same */
    GM_INVITATION_CODE_BYTES = 16,
};

enum gm_member_role { GM_ROLE_WORKER = 1, GM_ROLE_BUYER = 2, GM_ROLES_ALL = 3 };

struct gm_msg_redeem {
    uint8_t code[GM_INVITATION_CODE_BYTES];
    struct gm_bytes name; /* text; may be empty */
};
struct gm_msg_redeemed {
    struct gm_bytes name, groups; /* texts */
    uint64_t roles;
};

#endif
