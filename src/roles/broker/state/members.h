/* The keys that the operator has a record of, and the invitations that add more. The code in
   broker/members/ changes them; docs/reference/members.md states the rules. */
#ifndef GM_BROKER_STATE_MEMBERS_H
#define GM_BROKER_STATE_MEMBERS_H

#include "foundations/trust/hash.h"
#include "foundations/trust/key.h"
#include "networking/message/member.h"

struct gm_broker;
struct gm_broker_job;

/* A member's record, which exists even on a broker that is open to all. A removed key keeps its
   record, so that an older copy of the store cannot bring it back. */
struct gm_broker_member {
    struct gm_key_public key;
    char name[GM_MEMBER_NAME_SIZE]; /* Letters, digits, '.', '_', '-' and '@', or "" for no name. */
    char groups[GM_MEMBER_GROUPS_SIZE]; /* The names of the member's groups, separated by commas. */
    uint64_t roles;                     /* a set of enum gm_member_role */
    /* The operator has banned the key. A ban for proven cheating is in gm_broker_worker. */
    bool banned;
    bool removed;
    bool vouched; /* The operator vouches for the key's results (trust.h). */
    /* The owner of the key's first invitation, or 0 if the key is an owner by itself. */
    uint64_t owner;
    /* The operator's settings for this key, where 0 means the broker's default. */
    uint64_t weight; /* The key's weight in fair-share scheduling. */
    uint64_t jobs_max, stage_bytes_max, requests_per_s;
    uint64_t joined_unix_ms;
    uint64_t version; /* When two copies of a record are merged, the greater version wins. */
    /* The version at which the operator last set the member's roles or groups, or removed it. Older
       invitations do not undo that. */
    uint64_t decided_version;
};

/* An invitation to become a member. It is kept until it expires, even if it is used up or
   revoked. */
struct gm_broker_invitation {
    struct gm_hash id; /* The hash of the invitation's code. */
    char name[GM_MEMBER_NAME_SIZE], groups[GM_MEMBER_GROUPS_SIZE];
    uint64_t roles, uses, used, expires_unix_ms;
    bool revoked;
    bool vouches; /* The operator vouches for each key that redeems it. */
    uint64_t version, first_version;
};

/* An invitation stands for one owner. Its number is never 0. */
uint64_t gm_broker_invitation_owner(const struct gm_broker_invitation *invitation);
/* Whether the keys are equal, or have joined by the same invitation. */
bool gm_broker_keys_share_owner(const struct gm_broker *broker, const struct gm_key_public *a,
                                const struct gm_key_public *b);

/* NULL if the key has no record, or was removed. */
struct gm_broker_member *gm_broker_member_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key);
/* Returns the key's record even if the member was removed, or NULL if there is none. */
struct gm_broker_member *gm_broker_member_record(const struct gm_broker *broker,
                                                 const struct gm_key_public *key);

/* Returns the key's index in broker->roster.members, or the index at which to insert it. */
size_t gm_broker_member_index(const struct gm_broker *broker, const struct gm_key_public *key,
                              int *found);

/* Takes the first item off a comma-separated list. Returns false if the list is empty. */
bool gm_names_next(struct gm_bytes *list, struct gm_bytes *item);
/* Returns whether a comma-separated list contains the name, ignoring case. */
bool gm_names_have(struct gm_bytes list, struct gm_bytes name);
struct gm_bytes gm_names_from_text(const char *text);

/* Whether the key may get the job's tasks and read their inputs (submit --workers). */
bool gm_broker_job_admits(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);

/* The whole membership state, which the code in broker/members/ owns. */
struct gm_broker_roster {
    struct gm_broker_member **members; /* sorted by key */
    size_t member_count, member_capacity;
    struct gm_broker_invitation **invitations; /* sorted by id */
    size_t invitation_count, invitation_capacity;
    bool closed; /* only members are served */
    struct gm_broker_stored_access {
        uint64_t version, closed;
        uint64_t partition_count; /* The number of partitions that have been sent all records. */
        uint64_t opened;          /* The operator gave --open. Earlier releases did not note it. */
    } access;                     /* This is stored as the entry GM_ENTRY_ACCESS. */
    uint64_t members_version;     /* The greatest version of any membership record. */
};

#endif
