/* What the broker knows of each key that has jobs, uploads or recent requests: its usage for fair
   share (jobs/share.h), and what counts against its quotas (schedule/quota.h). */
#ifndef GM_BROKER_STATE_BUYERS_H
#define GM_BROKER_STATE_BUYERS_H

#include "foundations/trust/key.h"
#include "roles/broker/state/mark.h"

struct gm_broker;
struct gm_cbor_reader;

/* A buyer's usage for fair share. The values decay with time, and are valid at `unix_ms`. */
struct gm_broker_usage {
    double flops; /* The work that was leased for the buyer's jobs. */
    /* Recent work, divided by the buyer's weight and fair-share factor. The buyer with the least is
       served next. */
    double turn;
    uint64_t unix_ms;
    /* Like `turn`, but only for gradient work and without the factor. It is not stored. */
    double recent;
};

struct gm_broker_buyer {
    struct gm_key_public key;
    struct gm_broker_usage charged; /* The stored usage as of the last charge, or zeros. */
    struct gm_broker_mark mark;

    /* The members below are recomputed on every timer tick. */
    struct gm_broker_usage usage;
    uint64_t weight;
    double factor; /* the fair-share factor */
    bool competes; /* The buyer has a job that could run. */
    bool has_jobs; /* The buyer has jobs, even if they have ended. */
    /* The buyer's jobs and uploads count against the shared quota of unfunded keys. */
    bool unfunded;
    uint64_t job_count;  /* The buyer's running jobs. */
    uint64_t given_nano; /* The total that was put into the budgets of the running jobs. */
    uint64_t staged_count, staged_bytes;

    /* When the token bucket that limits the buyer's requests is full again. */
    uint64_t refilled_mono_us;
};

struct gm_broker_buyers {
    struct gm_broker_buyer **at; /* sorted by key */
    size_t count, capacity;
    uint64_t unix_ms; /* The time at which every buyer's `usage` is valid. */
    /* The usage of the buyer who got the last lease, before it was charged. */
    struct gm_broker_usage served;
    bool spares;          /* Some uploaded blobs may be needed only by cancelled jobs. */
    double flops, weight; /* Totals over the buyers who have a job that could run. */
    struct gm_broker_refusals {
        uint64_t jobs, bytes, requests;
    } refused; /* What quotas have refused since this process started. */
};

/* Returns the key's index in the sorted list of buyers, or the index at which to insert it. */
size_t gm_broker_buyer_index(const struct gm_broker *broker, const struct gm_key_public *key);
/* Finds the buyer with this key, or adds one. */
enum gm_status gm_broker_buyer_get(struct gm_broker *broker, const struct gm_key_public *key,
                                   struct gm_broker_buyer **out) GM_MUST_USE;
void gm_broker_buyers_fini(struct gm_broker_buyers *buyers);

struct gm_entry_key gm_broker_buyer_key(const struct gm_broker_buyer *buyer);
void gm_broker_buyer_encode(const struct gm_broker_buyer *buyer, struct gm_buf *out);
enum gm_status gm_broker_buyer_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r) GM_MUST_USE;

#endif
