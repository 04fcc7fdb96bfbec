/* Shared code of the library calls with which a buyer submits and manages jobs. Each call has its
   own connection to the broker, which cancelling the call closes. */
#ifndef GM_BUYING_BUYER_H
#define GM_BUYING_BUYER_H

#include <pthread.h>

#include "features/buying/settings.h"
#include "features/call/context.h"
#include "roles/client/jobs.h"

struct gm_buyer {
    struct gm_call *call;
    struct gm_market market;
    const char *operand; /* The job's name or id, or the job file. It may be NULL. */
    const char *value;   /* The second operand: an amount of credits, or a priority. */
    void *ctx;
    bool reached; /* The broker has answered an earlier call on the same handle. */
    bool queues, is_private, hurries;
    struct {
        pthread_mutex_t mutex;
        const char *what; /* A word such as "sending" for progress events, or NULL to emit none. */
        uint64_t bytes, total_bytes, told_ns;
    } transfer;
};

typedef enum gm_status gm_buyer_fn(struct gm_buyer *buyer, struct gm_error *err);

const struct gm_market_settings *gm_buyer_settings(const gradmill_broker *broker);
/* Makes submissions on this handle wait while the limit on running jobs is reached. Otherwise they
   fail with "too_many_jobs", so that programs can keep their own queue. */
void gm_buyer_queue(gradmill_broker *broker);
/* Makes this handle's messages speak of the user's own hosts rather than of a market. */
void gm_buyer_pool_wording_enable(gradmill_broker *broker);
/* Makes this handle's calls fail at a full disk instead of waiting, for a command that has been
   asked to stop. */
void gm_buyer_fail_fast_enable(gradmill_broker *broker);
/* Connects to the broker, runs `work` and disconnects. The caller sets buyer->call, and whatever
   else `work` reads. */
enum gm_status gm_buyer_connected_run(struct gm_buyer *buyer,
                                      const struct gm_market_settings *settings, gm_buyer_fn *work,
                                      struct gm_error *err) GM_MUST_USE;
/* Runs a library call as gm_call_run does, with an open connection to the broker. */
gradmill_status gm_buyer_run(gradmill_context *context, gradmill_broker *broker, const char *verb,
                             const struct gm_option *table, gradmill_options options,
                             const char *operand, gm_buyer_fn *work);
/* Works like gm_buyer_run, with a second operand `value`, which must not be NULL. */
gradmill_status gm_buyer_run_with(gradmill_context *context, gradmill_broker *broker,
                                  const char *verb, const struct gm_option *table,
                                  gradmill_options options, const char *operand, const char *value,
                                  gm_buyer_fn *work);

/* Sets the call's result to a list with this name. `add` appends the items of each of the broker's
   partitions. */
enum gm_status gm_buyer_partitions_collect(struct gm_buyer *buyer, const char *name,
                                           enum gm_status (*add)(struct gm_market *, json_t *,
                                                                 struct gm_error *),
                                           struct gm_error *err) GM_MUST_USE;
/* Makes the call wait and retry at a full disk, and when a broker that has answered before is
   unreachable. */
void gm_buyer_endure(struct gm_buyer *buyer);
/* Finds the id of the job that buyer->operand names. */
enum gm_status gm_buyer_job_find(struct gm_buyer *buyer, enum gm_job_choice choice,
                                 uint8_t id[static GM_ID_BYTES], struct gm_error *err) GM_MUST_USE;
/* Redeems the invitation in the settings' join line, if there is one. `name` may be NULL. */
enum gm_status gm_buyer_join(struct gm_call *call, const struct gm_market_settings *settings,
                             const char *name, struct gm_joined *out,
                             struct gm_error *err) GM_MUST_USE;
/* Gets the key's balance and the broker's price. *out is NULL if memory runs out. */
enum gm_status gm_buyer_account_get(struct gm_buyer *buyer, json_t **out,
                                    struct gm_error *err) GM_MUST_USE;
/* Emits a warning if the buyer has kept weights that may depend on a wrong result. */
void gm_buyer_kept_doubt_warn(struct gm_buyer *buyer, const struct gm_job_view *view);
/* Emits a warning if an evaluation has given NaN or infinity. */
void gm_buyer_bad_loss_warn(struct gm_buyer *buyer, float loss_validation);
/* Emits a warning if the job was cancelled but still pays for tasks in progress. */
void gm_buyer_pending_pay_warn(struct gm_buyer *buyer, const struct gm_job_view *view);

#endif
