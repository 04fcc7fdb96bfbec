/* What a worker keeps of its leases, read together: what the broker cannot deny any more, and where
   its signed words contradict each other. Pure. */
#ifndef GM_CLIENT_LEASE_PAPERS_H
#define GM_CLIENT_LEASE_PAPERS_H

#include "foundations/trust/token/token.h"
#include "foundations/trust/token/token_verdict.h"

/* As much of a token as the others are held against. */
struct gm_paper {
    enum gm_token_kind kind;
    uint8_t lease[GM_TOKEN_ID_BYTES];
    struct gm_hash broker;   /* thumbprint of who signed it, or for whom it was signed */
    struct gm_hash name;     /* gm_token_hash */
    struct gm_hash about;    /* the name of the token that it judges, receives or answers */
    struct gm_hash audit;    /* LEASE, CHALLENGE: the commitment */
    enum gm_finding finding; /* VERDICT */
    bool names_answer;       /* VERDICT */
};

/* Valid tokens only, as gm_token_text_open. */
enum gm_status gm_paper_read(struct gm_paper *out, struct gm_bytes token,
                             struct gm_error *err) GM_MUST_USE;
/* For qsort: those of one lease and broker stand together, and 0 says that they do. */
int gm_paper_compare(const void *a, const void *b);

struct gm_papers_say {
    bool received;           /* the broker had the result */
    bool answered;           /* and the whole answer to its challenge */
    enum gm_finding finding; /* the last verdict's; 0: there is none */
    const char *broken;      /* how the broker contradicts itself; NULL: it does not */
};
/* Of the papers of one lease. */
struct gm_papers_say gm_papers_judge(const struct gm_paper *papers, size_t count);

#endif
