/* What a broker charges, in which currency, and what a job would cost there. */
#ifndef GM_CLIENT_TERMS_H
#define GM_CLIENT_TERMS_H

#include "base/money.h"
#include "client/advice.h"
#include "client/market.h"
#include "trust/token/token_terms.h"

/* The operator's name for a credit, safe to show. The broker is asked once. "credits" if it is too
   old or does not answer. The text lives as long as `market`. */
const char *gm_market_currency(struct gm_market *market);

struct gm_market_terms {
    uint64_t price, fee_ppm;
    uint32_t partition;          /* the partition with most room for a job; 0: this one */
    char help[GM_WIRE_TEXT_MAX]; /* how this key gets credits, as a sentence; safe to show */
    /* The signed terms, and those that are announced. Older brokers send neither. */
    bool has_held, has_next;
    struct gm_terms_token held, next;
    bool is_private; /* as the market has it */
};
/* Returns what a quote says of the cost where there is no price. */
const char *gm_market_free_text(const struct gm_market_terms *terms);
/* GM_UNSUPPORTED: the broker is older than prices. */
enum gm_status gm_market_terms_get(struct gm_market *market, struct gm_market_terms *out,
                                   struct gm_error *err) GM_MUST_USE;

/* The key's available credits, at all partitions together. */
enum gm_status gm_market_balance_get(struct gm_market *market, uint64_t *out_nano,
                                     struct gm_error *err) GM_MUST_USE;

/* A quote, and what it rests on. */
struct gm_market_quote {
    struct gm_estimate quote;
    struct gm_estimate other;   /* with verify.replicate at 1; if the job has that, at 0 */
    bool replicated, checkable; /* it has verify.replicate at 1; its profile is exact */
    struct gm_unreached unreached;
    bool lacks_replays; /* too much is unreached, and the broker is too old to make up for it */
    struct gm_advice advice;
    struct gm_market_terms terms;
    bool knows_devices; /* false: the broker is too old to list them */
    bool at_sites;      /* a federated job */
    bool price_moves;
    double audit_bytes; /* of the evidence for one audit of a segment */
    uint64_t device_count, jobs_running;
    uint64_t data_bytes, base_bytes; /* of a worker's disk */
    uint64_t small_disk_count;       /* devices whose worker cannot hold the data */
    uint64_t balance_nano; /* set by gm_market_quote_job and gm_market_quote_state alone */
};
/* Returns the assumption under which a second key costs nothing, or NULL if it costs more. */
const char *gm_market_quote_twins_note(const struct gm_market_quote *quoted);
/* Quotes a job from `first_step` on, under `out->terms`, which the caller has set. */
enum gm_status gm_market_quote_make(struct gm_market *market, const struct gm_composed *composed,
                                    uint32_t first_step, const struct gm_market_budget *budget,
                                    struct gm_market_quote *out, struct gm_error *err) GM_MUST_USE;

/* Tells the buyer how much of the job audits cannot reach, unless that is next to nothing. It needs
   no quote, which a job without a price does not get. */
enum gm_status gm_market_unreached_tell(const struct gm_market *market,
                                        const struct gm_composed *composed,
                                        struct gm_error *err) GM_MUST_USE;

/* As gm_market_submit, gm_market_send and gm_market_give, but nothing is uploaded or booked. A job
   file's weights are not read. */
enum gm_status gm_market_quote_job(struct gm_market *market, const struct gm_job_source *source,
                                   const struct gm_market_budget *budget,
                                   struct gm_market_quote *out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_market_quote_composed(struct gm_market *market,
                                        const struct gm_composed *composed, uint32_t first_step,
                                        const struct gm_market_budget *budget,
                                        struct gm_market_quote *out,
                                        struct gm_error *err) GM_MUST_USE;
enum gm_status gm_market_quote_state(struct gm_market *market, const char *dir,
                                     const struct gm_market_budget *budget,
                                     struct gm_market_quote *out, struct gm_error *err) GM_MUST_USE;

#endif
