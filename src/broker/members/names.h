/* The names of members and groups. They share one namespace, in which case does not matter, so that
   a word in submit --workers has one meaning. */
#ifndef GM_BROKER_MEMBERS_NAMES_H
#define GM_BROKER_MEMBERS_NAMES_H

#include "broker/state/state.h"

/* Copies a name for `key` (NULL: for an invitation). The operator may reuse a removed member's
   name; a key that names itself may not. GM_USAGE: it is no name. GM_EXISTS: it is taken. */
enum gm_status gm_broker_name_take(const struct gm_broker *broker, struct gm_bytes name,
                                   const struct gm_key_public *key, bool by_operator,
                                   char out[static GM_MEMBER_NAME_SIZE],
                                   struct gm_error *err) GM_MUST_USE;
/* Appends the groups that `out` lacks, for a member whose name is `own`. */
enum gm_status gm_broker_groups_add(const struct gm_broker *broker, struct gm_bytes groups,
                                    const char *own, char out[static GM_MEMBER_GROUPS_SIZE],
                                    struct gm_error *err) GM_MUST_USE;
bool gm_broker_group_exists(const struct gm_broker *broker, struct gm_bytes name);
bool gm_broker_invitation_usable(const struct gm_broker *broker,
                                 const struct gm_broker_invitation *invitation);

/* The key that a name, a whole key in hex, or at least eight digits of one stands for. With `all`,
   also removed members and keys without a record that the broker has seen. */
enum gm_status gm_broker_key_resolve(const struct gm_broker *broker, struct gm_bytes who, bool all,
                                     struct gm_key_public *out, struct gm_error *err) GM_MUST_USE;

#endif
