/* Whether terms that take the place of others were signed by so many operators as those ask for. */
#ifndef GM_TLOG_ASSENT_H
#define GM_TLOG_ASSENT_H

#include "trust/token/token_terms.h"

/* Begins as zeros. */
struct gm_tlog_assent {
    struct gm_terms held; /* announced last */
    bool has_broker;
    struct gm_key_public broker; /* the key that announced the log's first terms */
    size_t count;                /* operators who have signed what is to follow */
    struct gm_terms_token signed_by[GM_TERMS_OPERATORS_MAX];
};

/* The next terms of the log: an operator's signature, or an announcement. GM_UNTRUSTED: too few
   have signed it. */
enum gm_status gm_tlog_assent_add(struct gm_tlog_assent *assent, struct gm_bytes token,
                                  struct gm_error *err) GM_MUST_USE;
/* How many more of the operators that `held` names must sign `next`. */
uint64_t gm_tlog_assent_lacks(const struct gm_terms *held, const struct gm_terms *next,
                              const struct gm_terms_token *signed_by, size_t count);

#endif
