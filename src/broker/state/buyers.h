/* What the broker knows of each key that has jobs, uploads or recent requests: its usage for fair
   share (jobs/share.h), and what counts against its quotas (schedule/quota.h). */
#ifndef GM_BROKER_STATE_BUYERS_H
#define GM_BROKER_STATE_BUYERS_H

#include "broker/state/mark.h"
#include "trust/key.h"

struct gm_broker;
struct gm_cbor_reader;

/* The figures decay, so they hold for one moment. */
struct gm_broker_usage {
    double flops; /* leased for the key's jobs */
    double turn;  /* the same of the recent past, divided by weight and factor: the least is next */
    uint64_t unix_ms;
    double recent; /* like `turn`, of gradients alone and without the factor; not stored */
};

struct gm_broker_buyer {
    struct gm_key_public key;
    struct gm_broker_usage charged; /* stored; as of the last charge, or zeros */
    struct gm_broker_mark mark;

    /* The rest is counted anew with every tick. */
    struct gm_broker_usage usage;
    uint64_t weight;
    double factor;       /* the fair-share factor */
    bool competes;       /* it has a job that could run */
    bool has_jobs;       /* ended ones included */
    bool unfunded;       /* what it holds counts against the pool of such keys */
    uint64_t job_count;  /* running */
    uint64_t given_nano; /* to the budgets of those */
    uint64_t staged_count, staged_bytes;

    uint64_t refilled_mono_us; /* when its bucket of requests is full again */
};

struct gm_broker_buyers {
    struct gm_broker_buyer **at; /* sorted by key */
    size_t count, capacity;
    uint64_t unix_ms;              /* for which every `usage` holds */
    struct gm_broker_usage served; /* of the buyer who got the last lease, before it */
    bool spares;                   /* some staged blobs may be spare */
    double flops, weight;          /* of all who compete */
    struct gm_broker_refusals {
        uint64_t jobs, bytes, requests;
    } refused; /* by quotas, in this process */
};

/* Where the key stands, or would. */
size_t gm_broker_buyer_place(const struct gm_broker *broker, const struct gm_key_public *key);
/* Finds or adds. */
enum gm_status gm_broker_buyer_get(struct gm_broker *broker, const struct gm_key_public *key,
                                   struct gm_broker_buyer **out) GM_MUST_USE;
void gm_broker_buyers_fini(struct gm_broker_buyers *buyers);

struct gm_entry_key gm_broker_buyer_key(const struct gm_broker_buyer *buyer);
void gm_broker_buyer_encode(const struct gm_broker_buyer *buyer, struct gm_buf *out);
enum gm_status gm_broker_buyer_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r) GM_MUST_USE;

#endif
