/* Implements `worker --policy FILE`, whose rules and external commands decide which jobs a provider
   accepts. */
#ifndef GM_LENDING_JOB_POLICY_H
#define GM_LENDING_JOB_POLICY_H

#include "features/call/args.h"
#include "roles/limits/policy.h"

/* clang-format off */
#define GM_JOB_POLICY_OPTIONS                                                                      \
    {"--policy", "FILE",                                                                           \
     "the job policy: which jobs to accept, by price, length, profile and owner, or as "           \
     "a command decides (docs/reference/worker.md)",                                               \
     NULL}
/* clang-format on */

struct gm_job_policy {
    bool has_policy;
    struct gm_policy policy;
};

enum gm_status gm_job_policy_read(struct gm_job_policy *deals, const struct gm_args *args,
                                  struct gm_error *err) GM_MUST_USE;
/* Runs the provider's command, which reads the offered job (`deal`) as JSON and prints the lowest
   price that it accepts. Returns GM_REFUSED if that is more than the job pays, GM_NOT_FOUND if the
   command cannot be started, and GM_INVALID if it gave no price. Any thread may call this. */
enum gm_status gm_job_policy_consult(const char *command, const struct gm_policy_deal *deal,
                                     struct gm_error *err) GM_MUST_USE;

#endif
