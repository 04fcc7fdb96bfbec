/* Implements the library's public functions for members and invitations. */
#ifndef GM_POOL_CALLS_H
#define GM_POOL_CALLS_H

#include "features/buying/buyer.h"

/* clang-format off */
#define GM_MEMBERS_OPTIONS                                                                         \
    {"--name", "NAME", "the member's name; none removes it", NULL},                                \
    {"--role", "ROLE", "worker, buyer or worker,buyer (default for a new member: both)", NULL},    \
    {"--group", "GROUP",                                                                           \
     "its groups, which replace the previous ones; may be given several times; none removes all",  \
     NULL},                                                                                        \
    {"--vouch", NULL, "vouch for its results, so that no second key repeats them", NULL},          \
    {"--no-vouch", NULL, "stop vouching for it", NULL},                                            \
    {"--weight", "N", "its weight in fair share; 0: the default", NULL},                           \
    {"--max-jobs", "N", "how many jobs it may run at once; 0: the broker's default", NULL},        \
    {"--max-staged", "SIZE",                                                                       \
     "how much it may upload for jobs that it has not submitted yet; 0: the broker's default",     \
     NULL},                                                                                        \
    {"--max-requests", "N", "how many requests it may send per second; 0: the broker's default",   \
     NULL},                                                                                        \
    {"--all", NULL, "also list removed keys, and invitations that can no longer be used", NULL}
#define GM_MEMBERS_USAGE                                                                           \
    "[list] | add KEY | set WHO | ban WHO | unban WHO | remove WHO | invitations | revoke ID"
/* clang-format on */

extern const struct gm_option gm_members_options[];

enum gm_status gm_pool_invitation_make(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;

/* Implements gradmill_broker_members. It is declared here because the pool's own code calls it
   too. */
gradmill_status gm_broker_members_call(gradmill_context *context, gradmill_broker *broker,
                                       const char *action, const char *who,
                                       gradmill_options options);

#endif
