/* A requester of a broker: who we are, how to reach it, and what can be asked. */
#ifndef GM_CLIENT_MARKET_H
#define GM_CLIENT_MARKET_H

#include "foundations/base/money.h"
#include "foundations/tensors/profile.h"
#include "networking/transfer/transfer.h"
#include "training/job/recipe.h"
#include "training/model/job/job_source.h"

struct gm_market {
    struct gm_key key;
    struct gm_key_public broker;
    const char *address; /* of the options; not owned */
    /* As gm_client_config has them. */
    void (*tell)(void *ctx, const char *text);
    void (*tell_unreachable)(void *ctx, const char *text);
    void *tell_ctx;
    const char *proxy;
    uint64_t upload_bytes_per_s, download_bytes_per_s;
    const char *folder;          /* NULL: the user's config folder */
    _Atomic uint64_t delay_told; /* a hash of the last reason for a wait that `tell` has heard */
    atomic_bool reached;         /* as gm_transfer has it */
    bool
        attends; /* the caller stays for the job's result, so even its booking outlasts an outage */
    bool queues; /* a submit waits while the broker or the key has too many running jobs */
    bool is_private;       /* the broker serves one command, and its workers are the user's hosts */
    uint64_t redeem_roles; /* the `roles` of GM_MESSAGE_REDEEM */
    struct gm_client *client;
    struct gm_s3_direct *bypass;
    struct gm_transfer transfer;
    /* Told how much a submission or a fetch will move, before `transfer` does; NULL: nobody wants
       to know. */
    void (*expect)(void *ctx, uint64_t total_bytes);
    void *expect_ctx;
    char currency[GM_CURRENCY_CHARS]; /* see gm_market_currency */
};

/* Opens a client with what is before it in `market`. On failure nothing is held. */
enum gm_status gm_market_dial(struct gm_market *market, struct gm_error *err) GM_MUST_USE;
/* The same, with a key that is read first. */
enum gm_status gm_market_connect(const char *address, const struct gm_key_public *broker,
                                 const char *key_path, struct gm_market *out,
                                 struct gm_error *err) GM_MUST_USE;
/* If an enduring call has failed so because a disk is full, says that, waits a while and returns
   true. `retries` counts the waits, from 0. */
bool gm_market_disk_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                          const struct gm_error *err);
/* The same with longer waits, for work that begins anew. */
bool gm_market_redo_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                          const struct gm_error *err);
/* The same if a market that `queues` has no place for another job. */
bool gm_market_place_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                           const struct gm_error *err);
/* Waits before another attempt if the broker speaks another protocol, and returns whether it has.
 */
bool gm_market_upgrade_await(struct gm_market *market, enum gm_status status, uint32_t *retries,
                             const struct gm_error *err);
void gm_market_close(struct gm_market *market);

/* A job's id as 32 hex digits. */
enum { GM_JOB_HEX_SIZE = 2 * GM_ID_BYTES + 1 };

/* One control question, repeated for a while when the broker does not answer. What one broker of a
   market has not, another one is asked for. */
enum gm_status gm_market_ask(struct gm_market *market, const struct gm_message *request,
                             enum gm_message_type expected, struct gm_reply *reply,
                             struct gm_error *err) GM_MUST_USE;
/* The same for a request that is only acknowledged. */
enum gm_status gm_market_send_ok(struct gm_market *market, const struct gm_message *request,
                                 struct gm_error *err) GM_MUST_USE;

/* Every partition that has a broker once, from the one that is asked already. */
struct gm_market_tour {
    uint32_t first, last; /* partitions */
    uint32_t missing;     /* a set of those that had none, each at its number */
    bool begun;
};
bool gm_market_tour_next(struct gm_market *market, struct gm_market_tour *tour);
/* GM_PEER names the partitions that were left out. */
enum gm_status gm_market_tour_end(const struct gm_market_tour *tour,
                                  struct gm_error *err) GM_MUST_USE;
/* Says that a partition has no broker, and waits before the next tour. */
enum gm_status gm_market_partition_await(struct gm_market *market, uint32_t retries,
                                         struct gm_error *err) GM_MUST_USE;

/* What a job may cost; all 0: nothing. */
struct gm_market_budget {
    uint64_t nano;
    uint64_t price_max, redo_ppm;    /* as in GM_MESSAGE_BUDGET */
    struct gm_bytes payees;          /* as in GM_MESSAGE_SUBMIT */
    uint64_t priority;               /* among the key's jobs */
    struct gm_bytes workers, second; /* the same */
    bool any_worker;                 /* the buyer gave --workers any (client/consent.h) */
    bool members_only;               /* as in GM_MESSAGE_SUBMIT; gm_market_send sets it */
    const char *id;                  /* the name of the request (order.h); NULL: one is drawn */
    bool only_repeats; /* A job is refused with GM_EXISTS unless the broker knows `id` already. */
};

/* How many devices at a broker compute which profile on their tensor cores. */
struct gm_market_natives {
    uint32_t device_count;
    uint32_t of[GM_PROFILE_END];
};

/* A job that a broker has accepted. */
struct gm_market_sent {
    uint8_t id[GM_ID_BYTES];
    enum gm_profile profile;
    struct gm_market_natives natives;   /* counted only for a job under a tensor profile */
    char warning[GM_WIRE_TEXT_MAX + 1]; /* the broker's; "": none */
    char waits[2 * GM_WIRE_TEXT_MAX]; /* why its budget stops it, and what to do; "": it does not */
    bool needs_credits; /* it waits for them; also set if the budget is refused for that reason */
};

/* Composes the job file and sends it: blobs first, then the recipe. `market->tell` hears first what
   the job will cost at a broker with a price, and whether another profile would be faster there. */
enum gm_status gm_market_submit(struct gm_market *market, const struct gm_job_source *source,
                                const struct gm_market_budget *budget, struct gm_market_sent *sent,
                                struct gm_error *err) GM_MUST_USE;

/* Composes the job file in a scratch folder, tells of it, and calls `use`. An outline reads no
 * weights. */
struct gm_composed;
typedef enum gm_status gm_market_job_fn(void *ctx, const struct gm_composed *composed,
                                        struct gm_error *err);
enum gm_status gm_market_compose(struct gm_market *market, const struct gm_job_source *source,
                                 bool outline, gm_market_job_fn *use, void *ctx,
                                 struct gm_error *err) GM_MUST_USE;
/* Sends what is composed in the same way. The job goes on from `first_step`. */
enum gm_status gm_market_send(struct gm_market *market, const struct gm_composed *composed,
                              uint32_t first_step, const struct gm_market_budget *asked,
                              struct gm_market_sent *sent, struct gm_error *err) GM_MUST_USE;

/* ---- from one broker to another (move.c) ---- */

/* Takes all that a running job needs into a folder: DIR/job.state (job/move.h) and the blobs that
   it names. GM_EXISTS: a job is there already; what an interrupted call left is gone on with. */
enum gm_status gm_market_take(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                              const char *dir, uint64_t *step, struct gm_error *err) GM_MUST_USE;
/* Reads such a folder as a job that goes on from `first_step`, and calls `use`. */
typedef enum gm_status gm_market_moved_fn(void *ctx, const struct gm_composed *composed,
                                          uint32_t first_step, struct gm_error *err);
enum gm_status gm_market_give(const char *dir, gm_market_moved_fn *use, void *ctx,
                              struct gm_error *err) GM_MUST_USE;

/* What JOB_INFO says, copied out. */
struct gm_job_view {
    uint8_t job[GM_ID_BYTES];
    char name[256];
    uint64_t state, step, step_count;
    float loss_first, loss_last, loss_validation; /* NaN: not known */
    uint64_t tokens_per_s, real_ppm, workers, working, reissued, rejected, rewinds;
    char text[GM_WIRE_TEXT_MAX + 1], setback[GM_WIRE_TEXT_MAX + 1];
    char shortfall[GM_WIRE_TEXT_MAX + 1];
    char profile[32];
    char owner[GM_MEMBER_NAME_SIZE]; /* as in GM_MESSAGE_JOB_INFO */
    uint64_t kept_unix_ms; /* until then an ended job is there; 0: not known, or for good */
    uint64_t given_nano, left_nano;   /* of its budget */
    uint64_t cost_nano;               /* so far */
    char currency[GM_CURRENCY_CHARS]; /* of a job with a budget */
    uint64_t doubtful_steps, clean_step;
    uint64_t sound_steps, lost_rounds;
    bool rechecking, contestable, doubt_kept;
    enum gm_fed fed; /* by its buyer (job/feed.h) */
    uint64_t single_steps, vouched_steps, withheld_steps;
    bool twins;
    uint64_t moved_steps, disputes, disputed_steps;
    uint64_t stored_steps, trusted_steps, confirmed_steps,
        unrecorded_steps; /* message/assurance.h */
    enum gm_second_choice second;
    struct gm_unreached unreached;
    uint64_t replicas, inner_steps, inner_step_count; /* not 0: its steps are rounds of DiLoCo */
    uint64_t reasons;                                 /* a set: gm_job_view_has */
};
/* The job is cancelled, but a worker still has its last steps. Their upload takes minutes over a
   home connection, and ends with the worker's lease at the latest. */
bool gm_job_view_uploads(const struct gm_job_view *view);
/* It does nothing more unless somebody acts: it has ended, or is paused by a claim of NaN. */
bool gm_job_view_rests(const struct gm_job_view *view);
/* "step" or "round". */
const char *gm_job_view_unit(const struct gm_job_view *view);
enum gm_status gm_job_view_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                               struct gm_job_view *out, struct gm_error *err) GM_MUST_USE;
/* Returns `status`, that of a request about the job. If a restore lost the job, `err` says so. */
enum gm_status gm_job_loss_explain(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                   enum gm_status status, struct gm_error *err) GM_MUST_USE;
/* The losses from step `first` on, GM_POINT_BYTES each, appended. */
enum gm_status gm_job_points_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 uint64_t first, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;
/* Tells the broker that the weights after `step` are safely stored, so that it may let an ended job
   expire. A failure is ignored, since the job is then only kept longer. */
void gm_job_fetch_confirm(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                          uint64_t step);
/* The training loss of a point; NaN if there is none. */
float gm_job_point_loss(struct gm_bytes points, uint32_t index);
bool gm_job_view_has(const struct gm_job_view *view, enum gm_reason reason);
/* Whether its budget or its price limit keeps the job waiting. */
bool gm_job_view_unfunded(const struct gm_job_view *view);
/* "running", "done", ... */
const char *gm_job_state_name(uint64_t state);
/* Returns the steps that have trained the weights, which lost federated rounds have not. */
uint64_t gm_job_view_trained_steps(const struct gm_job_view *view);
/* GM_OK for a job that is done and whose weights are usable (client/recheck.h), else why not. */
enum gm_status gm_job_view_outcome(const struct gm_job_view *view,
                                   struct gm_error *err) GM_MUST_USE;

/* A state of a job's, by the roots of its tensors. */
struct gm_state_view {
    uint64_t step; /* it is the one before this step */
    struct gm_hash recipe;
    struct gm_hash manifest; /* of its base; zeros: it has none */
    size_t root_count;
    struct gm_hash *roots; /* gm_state_view_fini */
};
/* UINT64_MAX asks for the newest, GM_STATE_BEST for the best; GM_NOT_FOUND: it is not kept. */
enum gm_status gm_state_view_get(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 uint64_t step, struct gm_state_view *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_state_view_fini(struct gm_state_view *view);

/* What is known of weights that were fetched, and of their job. */
struct gm_fetched {
    uint32_t step;
    struct gm_hash params, job_hash;
    struct gm_recipe recipe;
    struct gm_program *update; /* has the learning rates */
    struct gm_buf curve;       /* as from gm_job_points_get */
};
struct gm_result_folder;
/* Fetches the parameters of a job's state (`step` is as for gm_state_view_get) into the folder's
   staging area, as model.safetensors with config.json or as PEFT's files. The caller publishes them
   as the subfolder `name`, or as the result if that is "". The recipe and the gradient program name
   and shape them. Weights that are not usable (client/recheck.h) are refused. gm_fetched_fini
   follows in any case. */
enum gm_status gm_market_fetch(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                               uint64_t step, struct gm_result_folder *folder, const char *name,
                               struct gm_fetched *out, struct gm_error *err) GM_MUST_USE;
void gm_fetched_fini(struct gm_fetched *fetched);

/* Whether the job that was fetched into this folder had a second key that its buyer named. */
bool gm_moved_job_had_second(const char *dir);

#endif
