/* What a broker charges, in which currency, and what a job would cost there. */
#ifndef GM_CLIENT_TERMS_H
#define GM_CLIENT_TERMS_H

#include "foundations/base/money.h"
#include "foundations/trust/token/token_terms.h"
#include "roles/client/advice.h"
#include "roles/client/market.h"

/* Returns the operator's name for the currency, sanitized for display, or "credits" if the broker
   does not answer. The broker is asked only once. The text lives as long as
   `market`. */
const char *gm_market_currency(struct gm_market *market);

struct gm_market_terms {
    uint64_t price, fee_ppm;
    uint32_t partition; /* the partition with most room for a job; 0: this one */
    /* A sentence that tells the user how to get credits, sanitized for display. */
    char help[GM_WIRE_TEXT_MAX];
    /* The signed terms in force, and those announced for later. */
    bool has_held, has_next;
    struct gm_terms_token held, next;
    bool is_private; /* The broker serves only this command, on the user's own hosts. */
    bool is_open;    /* Any key may work there. */
    /* The operator's texts for providers are sanitized for display, and may be empty. */
    char message[GM_NOTICE_BYTES_MAX + 1], contact[GM_NOTICE_BYTES_MAX + 1];
    /* The operator recommends this version. Its URL is only ever shown. */
    char version[GM_NOTICE_VERSION_BYTES_MAX + 1], version_url[GM_NOTICE_BYTES_MAX + 1];
};
/* Returns the text that a quote shows as the cost when the broker charges nothing. */
const char *gm_market_no_price_text(const struct gm_market_terms *terms);
/* Returns whether the broker recommends a later version than `own`, such as "0.10.0" for "0.9.2".
   Only the leading numbers count. */
bool gm_market_recommends_upgrade(const struct gm_market_terms *terms, const char *own);
/* Fetches the broker's terms. */
enum gm_status gm_market_terms_get(struct gm_market *market, struct gm_market_terms *out,
                                   struct gm_error *err) GM_MUST_USE;

/* The key's available credits, at all partitions together. */
enum gm_status gm_market_balance_get(struct gm_market *market, uint64_t *out_nano,
                                     struct gm_error *err) GM_MUST_USE;

/* An estimate of a job's cost and time, with the facts on which it is based. */
struct gm_market_quote {
    struct gm_estimate quote;
    /* The estimate with verify.replicate set to 1, or to 0 if the job already sets it to 1. */
    struct gm_estimate other;
    /* Whether the job sets verify.replicate to 1, and whether its profile is exact, so that results
       can be verified. */
    bool replicated, checkable;
    struct gm_unreached unreached;
    struct gm_advice advice;
    struct gm_market_terms terms;
    bool at_sites; /* The job is federated: it runs at the sites that hold the data. */
    bool price_moves;
    bool needs_workers; /* A submission would be refused without --workers (consent.h). */
    double audit_bytes; /* the size of the evidence for one audit of a segment */
    uint64_t device_count, jobs_running;
    /* The disk space that a worker needs for the data and the base model. */
    uint64_t data_bytes, base_bytes;
    uint64_t small_disk_count; /* devices whose worker cannot hold the data */
    const char *native_cards;  /* the only GPUs that get the job, or NULL if all do */
    uint64_t emulating_count;  /* the other GPUs */
    uint64_t leaving_count;    /* devices whose worker exits before the job would end */
    /* The buyer's balance. gm_market_quote_make does not set it; the other quote functions do. */
    uint64_t balance_nano;
};
/* If running every step twice adds nothing to the quoted cost, returns a note on the assumption
   behind that. Otherwise returns NULL. */
const char *gm_market_quote_replicate_note(const struct gm_market_quote *quoted);
/* Quotes a job from `first_step` on, under `out->terms`, which the caller has set. */
enum gm_status gm_market_quote_make(struct gm_market *market, const struct gm_composed *composed,
                                    uint32_t first_step, const struct gm_market_budget *budget,
                                    struct gm_market_quote *out, struct gm_error *err) GM_MUST_USE;

/* Tells the buyer what share of the job's work audits cannot check, unless it is negligible. This
   works without a quote, because a job without a price gets none. */
enum gm_status gm_market_unauditable_share_tell(const struct gm_market *market,
                                                const struct gm_composed *composed,
                                                struct gm_error *err) GM_MUST_USE;

/* These quote what gm_market_submit, gm_market_send and gm_market_give would submit, without
   uploading or charging anything. The weights that a job file names are not read. */
enum gm_status gm_market_quote_job(struct gm_market *market, const struct gm_job_source *source,
                                   const struct gm_market_budget *budget,
                                   struct gm_market_quote *out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_market_quote_composed(struct gm_market *market,
                                        const struct gm_composed *composed, uint32_t first_step,
                                        const struct gm_market_budget *budget,
                                        struct gm_market_quote *out,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_market_quote_saved_job(struct gm_market *market, const char *dir,
                                         const struct gm_market_budget *budget,
                                         struct gm_market_quote *out,
                                         struct gm_error *err) GM_MUST_USE;

#endif
