/* What the broker decides: a pure function of what it holds, an event and the time.

   gm_broker_step takes one event and says what is to be done: replies, records to store, lines to
   log. It does no I/O, reads no clock, draws no randomness and starts no thread; the blobs it looks
   into (recipe, programs, a loss) are reached through the configuration's lookups. The runner
   stores the records in one transaction, then sends the replies: an answer that left is an answer
   that is kept. docs/internals/market.md states the rules.

   A step that does not return GM_OK has left the broker half-changed, and nothing of it was stored:
   free it, and load a new one from the records. So does the runner when a transaction fails. But
   after GM_INTERNAL it stops: a rule of the broker's own is broken, which out->err says.

   Threads: none; one caller at a time. */
#ifndef GM_BROKER_BROKER_H
#define GM_BROKER_BROKER_H

#include "foundations/trust/account.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token_terms.h"
#include "networking/message/message.h"
#include "roles/broker/state/decisions.h"
#include "training/job/recipe.h"
#include "verification/rules/mode.h"
#include "verification/segment/evidence.h"

/* Reads of the blob store. A blob counts as there once all its pieces are stored durably. */
struct gm_broker_blobs {
    void *ctx;
    bool (*has)(void *ctx, const struct gm_hash *root);
    /* A part of a blob; of a f32 (1) or u32 (1) the first four bytes are its only element. */
    enum gm_status (*read)(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           size_t size_bytes);
    void (*usage)(void *ctx, uint64_t *used_bytes, uint64_t *max_bytes); /* 0: no maximum */
    struct gm_blob_lookup lookup;                                        /* recipes and programs */
    bool (*is_disk_short)(void *ctx); /* their file system is nearly full; NULL: it never is */
};

/* Reads of the ledger's past, which is not held in memory. */
struct gm_broker_books {
    void *ctx;
    /* Appends the postings that moved an account of this party, from number `first` on, as many as
       fit `out`. *next is the number of the first that does not; 0: there is none. A party is what
       follows the kind in an account's name: a key, a job, or nothing for the operator. NULL: no
       past is kept. */
    enum gm_status (*read)(void *ctx, struct gm_bytes party, uint64_t first, struct gm_buf *out,
                           uint64_t *next);
};

/* A request's record: the hash of its arguments, then the ledger's length after it (little endian).
 */
enum { GM_BROKER_REQUEST_BYTES = GM_HASH_SIZE + 8 };

/* Reads of those records, which are not held in memory either. NULL: none are kept. */
struct gm_broker_requests {
    void *ctx;
    enum gm_status (*find)(void *ctx, const struct gm_entry_key *key, uint8_t *record, bool *found);
};

/* Whom the broker serves. KEEP: as it is stored, which for a new broker is closed. */
enum gm_broker_access { GM_ACCESS_KEEP, GM_ACCESS_OPEN, GM_ACCESS_CLOSED };

/* The defaults for each key, beside stage_bytes_max (docs/reference/quotas.md). */
struct gm_broker_quotas {
    uint64_t jobs;           /* running */
    uint64_t requests_per_s; /* 0: any number */
    /* On a broker with a price, a key gets the next two once for each deposit that it has, and once
       if it has none; 0: credits make no difference. */
    uint64_t deposit_nano;
    uint64_t unfunded_jobs, unfunded_bytes;
    uint64_t disk_bytes;         /* for all blobs; 0: no limit */
    uint64_t half_life_ms;       /* of usage; not 0 */
    uint64_t base_bytes_per_day; /* for all new keys (devices/base_allowance.h) */
};

struct gm_broker_config {
    enum gm_broker_access access;
    const struct gm_key *key; /* signs leases, receipts, verdicts; outlives the broker */
    const struct gm_key_public *house;
    size_t house_count;
    struct gm_broker_blobs blobs;
    struct gm_broker_books books;
    struct gm_broker_requests requests;
    uint64_t price;       /* nano-credits for what one TFLOPS does in an hour; 0: nothing is paid */
    bool price_moves;     /* from there on, by what is asked for and offered */
    uint32_t fee_ppm;     /* of what workers earn */
    uint64_t notice_ms;   /* from the announcement of other terms until they hold */
    const char *currency; /* what people call a credit; not owned */
    const char *credits_help; /* how buyers get credits; NULL: not said; not owned */
    /* The operator's texts, as in GM_MESSAGE_TERMS; not owned. */
    struct gm_bytes message, contact, version, version_url;
    /* So many of them must sign other terms than those that hold; not owned. */
    uint32_t operators_needed;
    const struct gm_key_public *operators;
    size_t operator_count; /* GM_TERMS_OPERATORS_MAX at most */
    size_t contract_count;
    struct gm_chain_contract contracts[GM_TERMS_CONTRACTS_MAX]; /* for payouts */
    uint32_t burn_ppm, stake_ppm, demand_ppm; /* shares of a fee (trust/token/token_terms.h) */
    uint32_t keep_checkpoints;
    uint32_t recheck_checkpoints; /* of a job at most, before its unverified results; at least 1 */
    /* A result is taken unseen only once its key has verified work for this many of its size. */
    uint32_t replay_first;
    uint32_t audit_samples; /* tiles of an audit at least; 0: no audits, and no traces asked for */
    uint32_t audit_full_every;  /* one audit in so many is a full set; 0: none is */
    uint32_t audit_whole_every; /* and one in so many opens a whole operation */
    uint32_t replica_ppm_min;   /* share of a trusted key's tasks that others do too; 0: never */
    uint64_t prove_every_ms;    /* a device's capacity, on average; 0: only when it asks */
    bool draws_evenly;          /* the draw of a second key skips keys that serve another job */
    enum gm_segments_policy segments;
    uint64_t
        segment_ms; /* a segment takes this long at least, and about three times as long at most */
    uint64_t dispute_ms;      /* that a side has for each round of a dispute */
    uint32_t checks_max;      /* that may be under way at once */
    uint32_t past_max;        /* results of one step that are kept for the buyer */
    uint32_t leases_per_slot; /* leases that one slot of a key may hold at once */
    uint32_t parked_max;      /* lease requests that may wait at once */
    uint32_t leases_kept;     /* ended leases remembered for repeated questions */
    uint32_t jobs_max;        /* running jobs */
    uint64_t heartbeat_ms;
    uint64_t lease_ms_min; /* deadlines: eight times what the key's rate asks for, at least... */
    uint64_t lease_ms_unknown; /* ...and this for a key of unknown rate */
    uint64_t upload_ms;        /* from the receipt to the end of the upload */
    uint64_t stage_ms;         /* how long blobs for a submission wait for it */
    uint64_t stage_bytes_max;  /* per key */
    uint64_t stage_bytes_total_max;
    struct gm_broker_quotas quotas;
    uint64_t job_kept_ms; /* how long an ended job's weights are kept; 0: for good */
    /* This broker's partition, from 1, and their number; 0 of 0: the market has no partitions.
     */
    uint32_t partition, partition_count;
    /* Bit i says that gm_broker_kept_option(i) was not given, and so keeps its stored value. */
    uint32_t kept_options;
};

/* The name of an option that a broker keeps over a restart, such as "--fee"; NULL: no more. */
const char *gm_broker_kept_option(size_t index);

enum { GM_BROKER_PARTITIONS_MAX = 16, GM_BROKER_LOG_TEXT_SIZE = 256 };

/* What brokers that share a market tell each other once a second. */
struct gm_broker_notice {
    bool there;                        /* a broker serves this partition */
    uint64_t jobs;                     /* that run */
    uint64_t waiting, waiting_trusted; /* tasks that no provider, or no trusted worker, asks for */
    uint64_t sites;                    /* tasks that only a site can do */
    uint64_t trusted_workers;          /* trusted workers that are here */
    uint64_t seen[GM_BROKER_PARTITIONS_MAX]; /* messages of each partition that have arrived */
    char log[GM_BROKER_LOG_TEXT_SIZE];       /* the text of its log's checkpoint; "": it has none */
};

/* What docs/internals/market.md says; key, house and blobs are left empty. */
void gm_broker_config_init(struct gm_broker_config *config);

enum {
    GM_BROKER_SILENT_HEARTBEATS = 3,      /* after these a worker counts as gone */
    GM_BROKER_FORGOTTEN_HEARTBEATS = 120, /* after these the broker forgets its devices */
};

/* Every worker that is there speaks within this time. */
static inline uint64_t gm_broker_silence_ms(const struct gm_broker_config *config)
{
    return GM_BROKER_SILENT_HEARTBEATS * config->heartbeat_ms;
}

/* Deadlines follow `mono_ms`, which never jumps, and stands still while the broker is suspended
   (clock.h). `unix_ms` is what people and tokens see, and what bridges a restart. */
struct gm_broker_time {
    uint64_t mono_ms;
    uint64_t unix_ms;
    uint64_t suspended_ms; /* all that `mono_ms` has left out */
};

enum gm_broker_event_kind {
    GM_BROKER_REQUEST, /* a control message of a peer whose session proved its key */
    GM_BROKER_STAGE,   /* a peer wants to put a blob for a submission: OK or ERROR in reply */
    GM_BROKER_GONE,    /* whoever waits at `handle` is gone */
    GM_BROKER_PAUSE,   /* `reason` why no lease can be given now; NULL: goes on */
    GM_BROKER_CHECKED, /* what came of a check that an earlier step asked for */
    GM_BROKER_TICK,    /* time passed; about once a second */
    GM_BROKER_NOTICES, /* of all partitions */
    GM_BROKER_MAIL,    /* the next one, or an earlier one, from another partition */
};

enum { GM_BROKER_RANDOM_BYTES = 32 };

enum gm_broker_outcome {
    GM_BROKER_OUTCOME_RIGHT,
    GM_BROKER_OUTCOME_WRONG,      /* `proof` shows it to anybody */
    GM_BROKER_OUTCOME_UNANSWERED, /* no valid answer; proves nothing */
    GM_BROKER_OUTCOME_FAILED,     /* the check could not be made; says nothing of the worker */
};

/* The end of a gm_broker_check. */
struct gm_broker_checked {
    uint8_t lease[GM_ID_BYTES];
    enum gm_broker_outcome outcome;
    uint64_t tile_count;
    bool recalled;         /* RIGHT: the answer's columns are those that were named before */
    const char *text;      /* for people: one short line */
    struct gm_bytes proof; /* WRONG: a fraud proof */
    uint32_t query;        /* of a segment: the number of the first side's */
    bool idle;             /* most tiles were zeros: RIGHT of a segment, FAILED of a shard */
    bool limited;          /* FAILED, of one side: a challenge exceeds the limits of an audit */
    struct gm_evidence_difference difference; /* RIGHT, of two sides */
};

struct gm_broker_event {
    enum gm_broker_event_kind kind;
    struct gm_broker_time now;
    uint8_t random[GM_BROKER_RANDOM_BYTES]; /* fresh for every event; used by REQUEST and TICK */
    uint64_t handle;                        /* of the reply; 0 is no handle */
    struct gm_key_public peer;
    const struct gm_message *message;        /* REQUEST; views live for the call */
    struct gm_hash root;                     /* STAGE */
    uint64_t size_bytes;                     /* STAGE */
    bool held;                               /* STAGE: the peer has brought all of it */
    const char *reason;                      /* PAUSE; one short line */
    bool cut_off;                            /* TICK: its operator knows of a broken tunnel */
    const struct gm_broker_checked *checked; /* CHECKED; lives for the call */
    const struct gm_broker_notice *notices;  /* NOTICES; by partition */
    uint32_t partition;                      /* MAIL: the sender... */
    uint64_t number;                         /* ...and its number */
    struct gm_bytes mail;
};

struct gm_broker;

/* `config` is copied, what it points to is not: key, house and blobs outlive the broker. */
enum gm_status gm_broker_new(const struct gm_broker_config *config, struct gm_broker **out,
                             struct gm_error *err) GM_MUST_USE;
void gm_broker_free(struct gm_broker *broker); /* NULL is allowed */

/* The configuration of a loaded broker, with the options and terms that it has kept. */
const struct gm_broker_config *gm_broker_config_of(const struct gm_broker *broker);

/* Trouble with the disk, or a lack of files or memory: it is waited for, and ends no job. */
bool gm_broker_passes(enum gm_status status);

/* Rebuilding: every entry once, in the order of kind and key, then finish. Leases go on with the
   time that was left to them. GM_INVALID for an entry that no broker wrote. When what passes kept a
   job from being read, all of it is to be done again with a new broker. */
enum gm_status gm_broker_load(struct gm_broker *broker, const struct gm_entry *entry,
                              struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_load_finish(struct gm_broker *broker, struct gm_broker_time now,
                                     struct gm_error *err) GM_MUST_USE;

/* `out` is added to; the caller resets it. */
enum gm_status gm_broker_step(struct gm_broker *broker, const struct gm_broker_event *event,
                              struct gm_broker_out *out) GM_MUST_USE;

/* ---- questions, which change nothing ---- */

/* Answers a REQUEST that asks how jobs and the broker stand: gm_broker_is_look says which do. What
   it tells may not be stored yet. */
bool gm_broker_is_look(enum gm_message_type type);
enum gm_status gm_broker_look(struct gm_broker *broker, const struct gm_broker_event *event,
                              struct gm_broker_out *out) GM_MUST_USE;

/* Whether the key may send such a request at all (members/rules.c). Else `err` tells it what to do:
   GM_REFUSED, or GM_PEER for a message that is no request. */
enum gm_status gm_broker_may_send(const struct gm_broker *broker, const struct gm_key_public *key,
                                  enum gm_message_type type, struct gm_error *err) GM_MUST_USE;
/* Whether the key may work or buy here. */
bool gm_broker_serves(const struct gm_broker *broker, const struct gm_key_public *key);
bool gm_broker_is_closed(const struct gm_broker *broker);
/* Returns GM_USAGE if a loaded broker was open without its operator's choice, and has none now. */
enum gm_status gm_broker_access_check(const struct gm_broker *broker,
                                      struct gm_error *err) GM_MUST_USE;

/* May this key read the blob? Inputs of its live leases; of its own jobs recipe, programs, data and
   states. */
bool gm_broker_may_read(const struct gm_broker *broker, const struct gm_key_public *key,
                        const struct gm_hash *root);
/* May this key store the blob? `lease` is all zero for a submission (STAGE came first).
     GM_OK       yes;
     GM_EXISTS   it need not: say that no piece is missing, store nothing (a replay's outputs);
     GM_STALE    the lease is over;  GM_REFUSED  not this key, no receipt, or not this blob. */
enum gm_status gm_broker_may_write(const struct gm_broker *broker, const struct gm_key_public *key,
                                   const struct gm_hash *root, uint64_t size_bytes,
                                   const uint8_t lease[static GM_ID_BYTES]) GM_MUST_USE;
/* Whether the key still has to bring the blob: for a submission, or as a result. */
bool gm_broker_awaits(struct gm_broker *broker, const struct gm_key_public *key,
                      const struct gm_hash *root);
/* It has brought all of it. True: a STAGE with `held` is to say so of a submission's, too. Of
   results it is not stored: after a restart those that are there count. */
bool gm_broker_blob_uploaded(struct gm_broker *broker, const struct gm_key_public *key,
                             const struct gm_hash *root);
/* So many bytes of a blob are to be sent to the key, or fetched from the Hub for it. GM_LIMIT: they
   are a base's, and the allowance for new keys does not cover them. */
enum gm_status gm_broker_base_send(struct gm_broker *broker, const struct gm_key_public *key,
                                   const struct gm_hash *root, uint64_t size_bytes,
                                   uint64_t mono_ms, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_base_fetch(struct gm_broker *broker, const struct gm_key_public *key,
                                    uint64_t size_bytes, uint64_t mono_ms,
                                    struct gm_error *err) GM_MUST_USE;
/* Whether jobs lack blobs (schedule/missing.h), as of the last TICK. */
struct gm_broker_missing {
    bool any;
    bool unread; /* a recipe or program is among them, so any blob may be one that a job names */
};
struct gm_broker_missing gm_broker_missing(const struct gm_broker *broker);
/* The inputs of other jobs, while a running job that cannot be read may share them. */
void gm_broker_shared_roots(const struct gm_broker *broker,
                            void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);
/* Every blob that something refers to, repeats included. A sweep removes all others. */
void gm_broker_live_roots(const struct gm_broker *broker,
                          void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);
/* Those of them without which a job cannot go on, or its owner not fetch it. */
void gm_broker_job_roots(const struct gm_broker *broker,
                         void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);
/* The live roots in parts, so that a sweep can pass by what has not changed. The first part is what
   staged uploads and leases name. */
void gm_broker_loose_roots(const struct gm_broker *broker,
                           void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);
/* The running job at place `at`; false: there is none. */
bool gm_broker_running(const struct gm_broker *broker, size_t at, uint64_t *number);
void gm_broker_running_roots(const struct gm_broker *broker, size_t at,
                             void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);
/* The part of archived jobs (state/job_index.h) stays the same as long as this number does. */
uint64_t gm_broker_archive_serial(const struct gm_broker *broker);
/* The job at place `at` in the order of their numbers; false: there is none. Its serial is 0 if it
   is not archived, and else changes with its roots. */
bool gm_broker_archived(const struct gm_broker *broker, size_t at, uint64_t *number,
                        uint64_t *serial);
void gm_broker_archived_roots(const struct gm_broker *broker, size_t at,
                              void (*visit)(void *ctx, const struct gm_hash *root), void *ctx);
/* What a key's word is worth: work in floating-point operations. False: the key is unknown. */
struct gm_broker_standing {
    bool banned;
    uint64_t verified_flops; /* that a replay or a full set confirmed */
    uint64_t held_flops;     /* accepted, its pay held back */
    uint64_t released_flops;
    uint64_t void_flops; /* held back when the key was banned */
};
bool gm_broker_standing(const struct gm_broker *broker, const struct gm_key_public *key,
                        struct gm_broker_standing *out);
/* Milliseconds until the oldest waiting request wants its answer; UINT64_MAX when none waits. */
uint64_t gm_broker_wait_ms(const struct gm_broker *broker, uint64_t mono_ms);

/* To be called about once a second, and told to the others. */
void gm_broker_notice_make(struct gm_broker *broker, uint64_t mono_ms,
                           struct gm_broker_notice *out);

/* Everything that is stored, as entries to put, in no particular order: what a store holds after
   the last step, and what two equal brokers share. */
enum gm_status gm_broker_snapshot(const struct gm_broker *broker,
                                  struct gm_broker_out *out) GM_MUST_USE;

#endif
