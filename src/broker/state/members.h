/* The keys that the operator has a record of, and the invitations that add more. The code in
   broker/members/ changes them; docs/reference/members.md states the rules. */
#ifndef GM_BROKER_STATE_MEMBERS_H
#define GM_BROKER_STATE_MEMBERS_H

#include "broker/state/mark.h"
#include "message/member.h"
#include "trust/hash.h"
#include "trust/key.h"

struct gm_broker;
struct gm_broker_job;

/* Records exist on an open broker too. A removed key keeps its record, so that an older copy of the
   store cannot bring it back. */
struct gm_broker_member {
    struct gm_key_public key;
    char name[GM_MEMBER_NAME_SIZE];     /* letters, digits, '.', '_', '-' and '@'; "": none */
    char groups[GM_MEMBER_GROUPS_SIZE]; /* such names, separated by commas */
    uint64_t roles;                     /* a set of enum gm_member_role */
    bool banned;                        /* by the operator; a proven lie is in gm_broker_worker */
    bool removed;
    /* The operator's settings for this key; 0: the broker's default. */
    uint64_t weight; /* in fair share */
    uint64_t jobs_max, stage_bytes_max, requests_per_s;
    uint64_t joined_unix_ms;
    uint64_t version; /* of two copies of a record, the one with the greater version holds */
    struct gm_broker_mark mark;
};

/* NULL if the key has no record, or was removed. */
struct gm_broker_member *gm_broker_member_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key);
/* The same, including removed keys. */
struct gm_broker_member *gm_broker_member_record(const struct gm_broker *broker,
                                                 const struct gm_key_public *key);

/* Whether the key may get the job's tasks and read their inputs (submit --workers). */
bool gm_broker_job_admits(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);

#endif
