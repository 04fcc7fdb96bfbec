/* A dataset's privacy policy, a JSON file (docs/reference/privacy.md). It says so, and not the
   job. */
#ifndef GM_FEDERATED_POLICY_H
#define GM_FEDERATED_POLICY_H

#include "federated/dataset/table.h"
#include "job/card.h"

struct gm_site_policy {
    const char *budget;       /* a name: datasets that may be about the same people share one */
    double epsilon, delta;    /* of all that ever leaves */
    double noise;             /* least deviation, in lengths of what one person adds at most */
    uint64_t classes;         /* 0: targets are numbers */
    uint64_t people;          /* of a step at most, expected */
    uint64_t steps;           /* of this dataset; 0: as many as the budget allows */
    struct gm_hash *programs; /* that may be run; none: any, as a program can only add up */
    size_t program_count;
    struct gm_key_public *peers; /* sites; if any, results leave in sums with theirs alone */
    size_t peer_count;
    uint64_t
        min_sites; /* that a job must name; 0: the default (federated/privacy/secagg_rules.c) */
    bool allow_secagg_v1;   /* decides the card's `sum_version` when the dataset is added */
    const char *witness;    /* verifier key of who countersigns the budget's log; NULL: nobody */
    const char *checkpoint; /* the file in which the witness signs */
    struct gm_site_columns columns; /* of a table; `classes` of every dataset */
    struct gm_json *doc;            /* holds the texts */
};

enum gm_status gm_site_policy_load(const char *path, struct gm_site_policy *out,
                                   struct gm_error *err) GM_MUST_USE;
void gm_site_policy_fini(struct gm_site_policy *policy);

/* In short, for who may want the data: "epsilon 4 at delta 1e-05, ...". */
enum { GM_SITE_POLICY_TEXT_SIZE = 1024 };
char *gm_site_policy_text(char out[GM_SITE_POLICY_TEXT_SIZE], const struct gm_site_policy *policy);

#endif
