/* The names of members and groups. They share one namespace, in which case does not matter, so that
   a word in submit --workers has one meaning. */
#ifndef GM_BROKER_MEMBERS_NAMES_H
#define GM_BROKER_MEMBERS_NAMES_H

#include "roles/broker/state/state.h"

/* Validates a name for `key`, or for an invitation if that is NULL, and copies it to `out`. The
   operator may reuse a removed member's name; a key that names itself may not. Returns GM_USAGE if
   the name is invalid, and GM_EXISTS if it is taken. */
enum gm_status gm_broker_unused_name_copy(const struct gm_broker *broker, struct gm_bytes name,
                                          const struct gm_key_public *key, bool by_operator,
                                          char out[static GM_MEMBER_NAME_SIZE],
                                          struct gm_error *err) GM_MUST_USE;
/* Appends those of `groups` that the list `out` lacks. `own` is the member's name, which no group
   may have. */
enum gm_status gm_broker_groups_add(const struct gm_broker *broker, struct gm_bytes groups,
                                    const char *own, char out[static GM_MEMBER_GROUPS_SIZE],
                                    struct gm_error *err) GM_MUST_USE;
bool gm_broker_group_exists(const struct gm_broker *broker, struct gm_bytes name);
bool gm_broker_invitation_usable(const struct gm_broker *broker,
                                 const struct gm_broker_invitation *invitation);

/* Finds the key that `who` stands for: a name, a whole key in hex, or at least its first eight
   digits. With `all`, it also finds removed members, and non-members that the broker has seen. */
enum gm_status gm_broker_key_resolve(const struct gm_broker *broker, struct gm_bytes who, bool all,
                                     struct gm_key_public *out, struct gm_error *err) GM_MUST_USE;

#endif
