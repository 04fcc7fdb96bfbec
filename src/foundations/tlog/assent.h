/* Checks that each change of a market's terms in the log was signed by as many of its operators as
   the previous terms require. */
#ifndef GM_TLOG_ASSENT_H
#define GM_TLOG_ASSENT_H

#include "foundations/trust/token/token_terms.h"

/* Tracks the operators' approvals while a log is read. Start with a zeroed struct. */
struct gm_tlog_assent {
    struct gm_terms held; /* the terms that were announced last */
    bool has_broker;
    struct gm_key_public broker; /* the key that announced the log's first terms */
    size_t count;                /* operators' signatures collected for the next terms */
    struct gm_terms_token signed_by[GM_TERMS_OPERATORS_MAX];
};

/* Processes the log's next terms token, which is either an operator's approval or an announcement
   of new terms. Returns GM_UNTRUSTED if too few operators have signed an announcement. */
enum gm_status gm_tlog_terms_approval_add(struct gm_tlog_assent *assent, struct gm_bytes token,
                                          struct gm_error *err) GM_MUST_USE;
/* Returns how many more of the operators named in the current terms `held` must sign `next`. */
uint64_t gm_tlog_approvals_missing(const struct gm_terms *held, const struct gm_terms *next,
                                   const struct gm_terms_token *signed_by, size_t count);

#endif
