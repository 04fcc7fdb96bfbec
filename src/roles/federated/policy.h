/* The privacy policy of a private dataset, read from a JSON file (docs/reference/privacy.md). The
   data's owner sets these limits, and a job cannot change them. */
#ifndef GM_FEDERATED_POLICY_H
#define GM_FEDERATED_POLICY_H

#include "roles/federated/dataset/table.h"
#include "training/job/card.h"

struct gm_site_policy {
    /* The keys whose jobs may use the dataset. Only a stored policy may have none. */
    struct gm_key_public *buyers;
    size_t buyer_count;
    /* The name of the privacy budget. Datasets that may cover the same people share one. */
    const char *budget;
    /* The differential privacy budget for everything that the site ever releases. */
    double epsilon, delta;
    /* DP-SGD's minimum noise multiplier: the standard deviation over the clipping norm. */
    double noise;
    uint64_t classes; /* The number of classes, or 0 for regression. */
    uint64_t people;  /* The largest expected number of people in one step's batch. */
    uint64_t steps;   /* The most steps on this dataset, or 0 for as many as the budget allows. */
    /* The hashes of the allowed programs. An empty list allows any, since a program's output only
       enters a noisy sum. */
    struct gm_hash *programs;
    size_t program_count;
    /* The keys of other sites. If there are any, results are released only through secure
       aggregation with those sites. */
    struct gm_key_public *peers;
    size_t peer_count;
    uint64_t
        /* The fewest sites that a job must name, or 0 for the default in
           federated/privacy/secagg_rules.c. */
        min_sites;
    /* The verifier key of the witness that countersigns the budget log, or NULL. */
    const char *witness;
    const char *checkpoint; /* The file to which the witness writes its signed checkpoint. */
    /* The columns of a table. Their `classes` applies to every kind of dataset. */
    struct gm_site_columns columns;
    struct gm_json *doc; /* The parsed file, which owns the strings above. */
};

enum gm_status gm_site_policy_load(const char *path, struct gm_site_policy *out,
                                   struct gm_error *err) GM_MUST_USE;
/* Loads a dataset's own copy of its policy, which may lack `buyers` and have `allow_secagg_v1`. */
enum gm_status gm_site_policy_load_stored(const char *path, struct gm_site_policy *out,
                                          struct gm_error *err) GM_MUST_USE;
/* Replaces the buyers in a dataset's own copy of its policy. */
enum gm_status gm_site_policy_buyers_store(const char *path, const struct gm_key_public *buyers,
                                           size_t count, struct gm_error *err) GM_MUST_USE;
/* Returns a new JSON array of the keys in hex, or NULL if memory runs out. */
struct json_t *gm_site_keys_json(const struct gm_key_public *keys, size_t count) GM_MUST_USE;
/* Writes the digest of a table's target, classes, columns and ranges, as its card's form. */
void gm_site_policy_columns_digest(const struct gm_site_policy *policy,
                                   char out[static GM_CARD_FORM_SIZE]);
void gm_site_policy_fini(struct gm_site_policy *policy);

/* gm_site_policy_text writes a one-line summary for buyers: "epsilon 4 at delta 1e-05, ...". */
enum { GM_SITE_POLICY_TEXT_SIZE = 1024 };
char *gm_site_policy_text(char out[GM_SITE_POLICY_TEXT_SIZE], const struct gm_site_policy *policy);

#endif
