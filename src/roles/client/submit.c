/* Submits a job to a broker: composes it from its file, uploads its blobs, and sends its recipe. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "foundations/base/warnings.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/client/account/members.h"
#include "roles/client/base.h"
#include "roles/client/consent.h"
#include "roles/client/market.h"
#include "roles/client/offers.h"
#include "roles/client/order.h"
#include "roles/client/terms.h"
#include "training/trainer/compose/compose_sites.h"
#include "training/trainer/compose/compose_words.h"
#include "training/trainer/local/exported_precision.h"

static bool broker_has_from_hub(const struct gm_composed *composed,
                                const struct gm_market_base *base, const struct gm_hash *root)
{
    for (size_t i = 0; base->derived && i < composed->base.count; i++) {
        if (gm_hash_equal(&composed->base.tensors[i].root, root))
            return true;
    }
    return base->config_derived && gm_hash_equal(&composed->recipe.config, root);
}

static enum gm_status blobs_send(struct gm_market *market, const struct gm_composed *composed,
                                 const struct gm_market_base *base, struct gm_error *err)
{
    uint64_t total_bytes = 0;
    size_t count = 0;
    struct gm_blob_name *names = gm_mem_new(composed->blob_count, sizeof *names);
    if (names == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (size_t i = 0; i < composed->blob_count; i++) {
        if (broker_has_from_hub(composed, base, &composed->blobs[i]))
            continue;
        struct gm_blob_name *name = &names[count++];
        name->root = composed->blobs[i];
        (void)gm_blob_store_has(composed->store, &name->root, &name->size_bytes);
        total_bytes += name->size_bytes;
    }
    struct gm_blob_source source = {composed->store, gm_blob_store_reader};
    if (market->expect != NULL)
        market->expect(market->expect_ctx, total_bytes);
    enum gm_status status = gm_transfer_put(&market->transfer, NULL, names, count, &source, err);
    gm_mem_free(names);
    return status;
}

static enum gm_status second_key_check(const struct gm_composed *composed,
                                       const struct gm_market_budget *budget, struct gm_error *err)
{
    if (budget->second.size_bytes > 0 && !gm_composed_has_twins(composed))
        return gm_error_set(
            err, GM_USAGE,
            "--second needs twins: an exact profile, and no verify.replicate below 1");
    return GM_OK;
}

/* Compares the job's costs with and without having every step computed by two different workers. */
const char *gm_market_quote_replicate_note(const struct gm_market_quote *quoted)
{
    const double own = quoted->quote.cost_nano, other = quoted->other.cost_nano;
    if (!quoted->checkable || own < 1 || own > 1.01 * other || other > 1.01 * own)
        return NULL;
    return "The cost with two keys assumes that trusted or vouched keys compute or repeat every "
           "step, as they would now. It can double when more providers connect.";
}

static void quoted_cost_report(const struct gm_market *market, const struct gm_recipe *recipe,
                               const struct gm_market_quote *quoted)
{
    char text[GM_WIRE_TEXT_MAX];
    const char *currency = market->currency;
    const double nano = quoted->quote.cost_nano, other_nano = quoted->other.cost_nano;
    if (quoted->terms.price != 0 && quoted->quote.cost_low_nano > 0) {
        (void)snprintf(text, sizeof text,
                       "from %s to about %s, by the lengths of the answers, at today's price of %s "
                       "per TFLOPS-hour, replays included; what is left of the budget is refunded",
                       GM_MONEY_ROUNDED(quoted->quote.cost_low_nano, currency),
                       GM_MONEY_ROUNDED(nano, currency), GM_MONEY(quoted->terms.price, currency));
        market->tell(market->tell_ctx, text);
    } else if (quoted->terms.price != 0) {
        (void)snprintf(text, sizeof text,
                       "%s%s at today's price of %s per TFLOPS-hour, replays included; "
                       "what is left of the budget is refunded",
                       nano < 1      ? ""
                       : recipe->fed ? "at most about "
                                     : "about ",
                       GM_MONEY_ROUNDED(nano, currency), GM_MONEY(quoted->terms.price, currency));
        market->tell(market->tell_ctx, text);
    }
    if (!quoted->checkable || quoted->terms.price == 0)
        return;
    (void)snprintf(text, sizeof text,
                   quoted->replicated ? "twins compute every step under two keys; with spot checks "
                                        "alone (verify.replicate=0), it would cost %s"
                                      : "this job has spot checks alone; with twins, which compute "
                                        "every step under two keys, it would cost %s",
                   GM_MONEY_ROUNDED(other_nano, currency));
    market->tell(market->tell_ctx, text);
    if (gm_market_quote_replicate_note(quoted) != NULL)
        market->tell(market->tell_ctx, gm_market_quote_replicate_note(quoted));
}

/* Gets the terms, and goes to the partition that has room. */
static enum gm_status terms_get_and_route(struct gm_market *market,
                                          const struct gm_market_budget *budget,
                                          struct gm_market_quote *out, struct gm_error *err)
{
    *out = (struct gm_market_quote){.at_sites = false};
    GM_TRY(gm_market_terms_get(market, &out->terms, err));
    if (out->terms.partition != 0 && budget->id == NULL)
        gm_client_go(market->client, out->terms.partition);
    return GM_OK;
}

/* If the new job cannot start for lack of a budget, writes why and how to fix that to
   sent->waits. */
static void budget_wait_explain(struct gm_market *market, const struct gm_market_quote *quoted,
                                struct gm_market_sent *sent)
{
    char id[GM_JOB_HEX_SIZE], amount[GM_TEXT_CREDITS_CHARS];
    struct gm_job_view view;
    uint64_t balance_nano;
    if (quoted->terms.price == 0 || gm_job_view_get(market, sent->id, &view, NULL) != GM_OK)
        return;
    if (view.state != GM_JOB_RUNNING || view.given_nano != 0 || quoted->quote.budget_nano == 0) {
        sent->needs_credits = gm_job_view_has(&view, GM_REASON_NEEDS_CREDITS);
        if (gm_job_view_unfunded(&view))
            (void)snprintf(sent->waits, sizeof sent->waits, "the job %s", view.text);
        return;
    }
    sent->needs_credits = true;
    const bool lacks = gm_market_balance_get(market, &balance_nano, NULL) == GM_OK &&
                       balance_nano < quoted->quote.budget_nano;
    gm_hex_encode(id, sent->id, GM_ID_BYTES);
    int length =
        snprintf(sent->waits, sizeof sent->waits,
                 "the job has no budget, and will wait until it gets one (30 days at most).\n");
    if (lacks)
        length += snprintf(sent->waits + length, sizeof sent->waits - (size_t)length,
                           "Your balance is %s. To get credits: %s\n",
                           GM_MONEY(balance_nano, market->currency), quoted->terms.help);
    (void)snprintf(sent->waits + length, sizeof sent->waits - (size_t)length,
                   "%s with: gradmill budget %s %s", lacks ? "Then start it" : "Start it", id,
                   gm_text_from_credits(amount, quoted->quote.budget_nano));
}

/* If the job was refused for lack of credits, adds to the error how to obtain them. */
static enum gm_status refusal_explain(struct gm_market *market,
                                      const struct gm_market_quote *quoted, uint64_t budget_nano,
                                      struct gm_market_sent *sent, enum gm_status status,
                                      struct gm_error *err)
{
    uint64_t balance_nano;
    sent->needs_credits = status == GM_REFUSED && budget_nano != 0 &&
                          gm_market_balance_get(market, &balance_nano, NULL) == GM_OK &&
                          balance_nano < budget_nano;
    if (!sent->needs_credits || err == NULL)
        return status;
    const struct gm_error why = *err;
    if (quoted->terms.price == 0)
        return gm_error_set(err, status, "%s; this broker has no price, so leave out --budget",
                            why.text);
    return gm_error_set(err, status, "%s; to get credits: %s", why.text, quoted->terms.help);
}

/* Fails if the job is gone. A broker remembers a request id even after its job has been removed. */
static enum gm_status job_exists_check(struct gm_market *market,
                                       const uint8_t id[static GM_ID_BYTES], struct gm_error *err)
{
    struct gm_job_view view;
    char hex[GM_JOB_HEX_SIZE];
    if (gm_job_view_get(market, id, &view, NULL) != GM_NOT_FOUND)
        return GM_OK;
    gm_hex_encode(hex, id, GM_ID_BYTES);
    return gm_error_set(err, GM_NOT_FOUND,
                        "this id submitted job %s, which has since been removed, or lost in a "
                        "restore; to run it again, use a new id",
                        hex);
}

static bool job_lacks_blobs(struct gm_market *market, const uint8_t id[static GM_ID_BYTES])
{
    struct gm_job_view view;
    return gm_job_view_get(market, id, &view, NULL) == GM_OK &&
           gm_job_view_has(&view, GM_REASON_BLOBS_MISSING) &&
           gm_job_view_has(&view, GM_REASON_WAITS);
}

/* Returns the base model's name for the broker. A local path is private, so only its last component
   is sent. */
static struct gm_bytes base_name(const struct gm_composed *composed)
{
    const struct gm_job *job = composed->job;
    if (job == NULL || job->model.base == NULL)
        return gm_message_text(composed->base.model.name);
    const char *name = job->model.base;
    for (const char *at = name; !job->base_pulled && *at != '\0'; at++)
        name = at[0] == '/' && at[1] != '\0' ? at + 1 : name;
    return gm_message_text(name);
}

static enum gm_status recipe_submit(struct gm_market *market, const struct gm_composed *composed,
                                    const struct gm_market_budget *budget,
                                    const struct gm_order *order, const struct gm_market_base *base,
                                    struct gm_market_sent *sent, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_SUBMIT};
    struct gm_reply reply;
    /* Check for cancellation here, since a small upload never does and a submission cannot be
       undone. */
    if (market->transfer.stop != NULL && atomic_load(market->transfer.stop))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    memcpy(request.submit.request, order->id.bytes, GM_ID_BYTES);
    memcpy(request.submit.recipe, composed->recipe_name.bytes, GM_ROOT_BYTES);
    memcpy(request.submit.manifest, base->manifest.bytes, GM_ROOT_BYTES);
    request.submit.budget_nano = budget->nano;
    request.submit.price_max = budget->price_max;
    request.submit.redo_ppm = budget->redo_ppm;
    request.submit.payees = budget->payees;
    request.submit.priority = budget->priority;
    request.submit.workers = budget->workers;
    request.submit.members_only = budget->members_only;
    request.submit.second = budget->second;
    request.submit.twins = gm_composed_has_twins(composed);
    request.submit.native_only = gm_composed_is_native_only(composed);
    if (composed->job != NULL) {
        request.submit.pairs = composed->job->verify.pairs;
        request.submit.allows_new_keys =
            request.submit.native_only && (composed->job->allowed & GM_CHECK_NEW_KEYS) != 0;
    }
    request.submit.base = base_name(composed);
    /* The share of padding is unknown for a job from another broker, or one whose data comes
       later. */
    if (composed->job != NULL && !composed->recipe.fed)
        request.submit.real_ppm = (uint64_t)(gm_composed_real_share(composed) * GM_PPM);
    GM_TRY(gm_order_send(market, order, &request, GM_MESSAGE_SUBMITTED, &reply, err));
    const struct gm_bytes warning = reply.message.submitted.warning;
    memcpy(sent->id, reply.message.submitted.job, GM_ID_BYTES);
    if (warning.size_bytes > 0)
        (void)snprintf(sent->warning, sizeof sent->warning, "%.*s", (int)warning.size_bytes,
                       (const char *)warning.data);
    gm_reply_fini(&reply);
    return order->repeated ? job_exists_check(market, sent->id, err) : GM_OK;
}

/* Returns the total size of the job's blobs, counting equal ones once, as the broker stores
   them. */
static uint64_t stored_bytes(const struct gm_composed *composed)
{
    uint64_t total_bytes = 0;
    for (size_t i = 0; i < composed->blob_count; i++) {
        size_t first = 0;
        while (!gm_hash_equal(&composed->blobs[first], &composed->blobs[i]))
            first++;
        if (first == i)
            total_bytes += gm_composed_blob_bytes(composed, &composed->blobs[i]);
    }
    return total_bytes;
}

/* Asks whether the job would be refused after its upload. The recipe is named by its own hash,
   since a saved job's `recipe_name` is that of its state. */
static enum gm_status submit_dry_run(struct gm_market *market, const struct gm_composed *composed,
                                     const struct gm_market_budget *budget, struct gm_error *err)
{
    struct gm_message request = {
        .type = GM_MESSAGE_SUBMIT,
        .submit = {.budget_nano = budget->nano, .trial_bytes = stored_bytes(composed)}};
    struct gm_buf recipe;
    gm_buf_init(&recipe, GM_RECIPE_ENCODED_MAX);
    if (gm_recipe_encode(&composed->recipe, &recipe) == GM_OK)
        memcpy(request.submit.recipe, gm_blake3(recipe.data, recipe.size_bytes).bytes,
               GM_ROOT_BYTES);
    gm_buf_fini(&recipe);
    return gm_market_send_ok(market, &request, err);
}

/* Uploads the blobs and submits the recipe. After a failover, the new broker may lack the base
   model that the old one fetched from the Hub; then it is uploaded after all. */
static enum gm_status job_upload(struct gm_market *market, const struct gm_composed *composed,
                                 const struct gm_market_budget *budget,
                                 const struct gm_order *order, struct gm_market_sent *sent,
                                 struct gm_error *err)
{
    struct gm_market_base base;
    if (!order->repeated)
        GM_TRY(submit_dry_run(market, composed, budget, err));
    GM_TRY(gm_market_base_hub_fetch_request(market, composed, budget->workers.size_bytes != 0,
                                            &base, err));
    GM_TRY(blobs_send(market, composed, &base, err));
    gm_market_base_expose_if_public(market, composed, &base);
    const enum gm_status status = recipe_submit(market, composed, budget, order, &base, sent, err);
    if (status != GM_NOT_FOUND || !base.derived)
        return status;
    GM_TRY(blobs_send(market, composed, &(struct gm_market_base){.derived = false}, err));
    return recipe_submit(market, composed, budget, order, &base, sent, err);
}

/* Retries the submission while the broker has no room for another job. Each attempt starts over
   with the same id and partition, since another job can take the free place during the upload, and
   a broker keeps blobs without a job for only an hour. */
static enum gm_status job_deliver_retrying(struct gm_market *market,
                                           const struct gm_composed *composed,
                                           const struct gm_market_budget *budget,
                                           const struct gm_order *order,
                                           struct gm_market_sent *sent, struct gm_error *err)
{
    for (uint32_t retries = 0, partition_count;;) {
        const enum gm_status status = job_upload(market, composed, budget, order, sent, err);
        const uint32_t partition = gm_client_partition(market->client, &partition_count);
        if (!gm_market_place_await(market, status, &retries, err))
            return status;
        gm_client_pin(market->client, partition);
    }
}

/* Refuses a new job whose data strangers could read without the buyer's agreement. A repeated one
   has its terms already. */
static enum gm_status readers_settle(struct gm_market *market, const struct gm_market_terms *terms,
                                     const struct gm_recipe *recipe, const struct gm_order *order,
                                     struct gm_market_budget *budget, struct gm_error *err)
{
    const bool missing = gm_consent_is_missing(market, terms, recipe, budget);
    if (missing && !order->repeated)
        return gm_error_set(err, GM_USAGE, GM_CONSENT_TEXT);
    gm_consent_remember(market, terms, budget);
    budget->members_only = missing || !terms->is_open;
    return gm_market_workers_check(market, budget->workers, err);
}

enum gm_status gm_market_send(struct gm_market *market, const struct gm_composed *composed,
                              uint32_t first_step, const struct gm_market_budget *asked,
                              struct gm_market_sent *sent, struct gm_error *err)
{
    struct gm_market_budget settled = *asked, *budget = &settled;
    struct gm_order order = {.name = budget->id};
    struct gm_market_quote quoted;
    GM_TRY(terms_get_and_route(market, budget, &quoted, err));
    GM_TRY(second_key_check(composed, budget, err));
    /* A failed quote does not stop the submission. */
    if ((quoted.terms.price == 0 ||
         gm_market_quote_make(market, composed, first_step, budget, &quoted, NULL) == GM_OK) &&
        market->tell != NULL)
        quoted_cost_report(market, &composed->recipe, &quoted);
    GM_TRY(gm_market_unauditable_share_tell(market, composed, err));
    if (budget->payees.size_bytes > 0 && gm_profile_is_exact(composed->recipe.profile) &&
        market->tell != NULL)
        market->tell(market->tell_ctx,
                     GM_WARNING "--pay has no effect on a job that can be verified");
    GM_TRY(gm_order_begin(market, &order, err));
    if (budget->only_repeats && !order.repeated)
        return gm_error_set(err, GM_EXISTS, "no job was submitted under this id");
    GM_TRY(readers_settle(market, &quoted.terms, &composed->recipe, &order, budget, err));
    *sent =
        (struct gm_market_sent){.profile = composed->recipe.profile,
                                .natives = gm_offer_tensor_cores_check(market, &composed->recipe)};
    gm_offer_memory_warn(market, composed);
    const struct gm_market_base none = {.derived = false};
    const enum gm_status status =
        order.repeated ? recipe_submit(market, composed, budget, &order, &none, sent, err)
                       : job_deliver_retrying(market, composed, budget, &order, sent, err);
    GM_TRY(refusal_explain(market, &quoted, budget->nano, sent, status, err));
    if (order.repeated && job_lacks_blobs(market, sent->id))
        GM_TRY(job_upload(market, composed, budget, &order, sent, err));
    budget_wait_explain(market, &quoted, sent);
    return GM_OK;
}

enum gm_status gm_market_quote_composed(struct gm_market *market,
                                        const struct gm_composed *composed, uint32_t first_step,
                                        const struct gm_market_budget *budget,
                                        struct gm_market_quote *out, struct gm_error *err)
{
    GM_TRY(terms_get_and_route(market, budget, out, err));
    GM_TRY(second_key_check(composed, budget, err));
    GM_TRY(gm_market_workers_check(market, budget->workers, err));
    (void)gm_offer_tensor_cores_check(market, &composed->recipe);
    GM_TRY(gm_market_quote_make(market, composed, first_step, budget, out, err));
    out->needs_workers = gm_consent_is_missing(market, &out->terms, &composed->recipe, budget);
    return out->terms.price == 0 ? GM_OK : gm_market_balance_get(market, &out->balance_nano, err);
}

static void job_warnings_tell(const struct gm_market *market, const struct gm_composed *composed)
{
    (composed->recipe.fed == GM_FED_PROMPTS ? gm_composed_warn : gm_composed_describe_marked)(
        composed, market->tell, market->tell_ctx);
}

static enum gm_status job_compose_and_use(struct gm_market *market,
                                          const struct gm_job_source *source, bool outline,
                                          const char *scratch, gm_market_job_fn *use, void *ctx,
                                          struct gm_error *err)
{
    struct gm_blob_store *store;
    struct gm_composed composed;
    struct gm_job_source asked = *source;
    asked.lengths_only = outline;
    GM_TRY(gm_blob_store_open(scratch, 0, &store, err));
    gm_blob_store_cancel_on(store, market->transfer.stop);
    enum gm_status status = gm_compose_source(
        &asked, outline ? GM_COMPOSE_OUTLINE : GM_COMPOSE_TRAINING, store, &composed, err);
    if (status == GM_OK) {
        status = gm_exported_precision_check(&composed, NULL, err);
        if (status == GM_OK)
            status = gm_compose_sites_check(&composed, err);
        if (status == GM_OK && market->tell != NULL)
            job_warnings_tell(market, &composed);
        if (status == GM_OK)
            status = use(ctx, &composed, err);
        gm_composed_fini(&composed);
    }
    gm_blob_store_close(store);
    return status;
}

enum gm_status gm_market_compose(struct gm_market *market, const struct gm_job_source *source,
                                 bool outline, gm_market_job_fn *use, void *ctx,
                                 struct gm_error *err)
{
    char *scratch;
    GM_TRY(gm_scratch_make(&scratch, err));
    const enum gm_status status =
        job_compose_and_use(market, source, outline, scratch, use, ctx, err);
    gm_scratch_remove(scratch);
    return status;
}

struct sending {
    struct gm_market *market;
    const struct gm_market_budget *budget;
    struct gm_market_sent *sent; /* NULL if the job is only quoted */
    struct gm_market_quote *quoted;
};

static enum gm_status job_send(void *ctx, const struct gm_composed *composed, struct gm_error *err)
{
    const struct sending *s = ctx;
    return s->sent != NULL
               ? gm_market_send(s->market, composed, 0, s->budget, s->sent, err)
               : gm_market_quote_composed(s->market, composed, 0, s->budget, s->quoted, err);
}

enum gm_status gm_market_submit(struct gm_market *market, const struct gm_job_source *source,
                                const struct gm_market_budget *budget, struct gm_market_sent *sent,
                                struct gm_error *err)
{
    assert(sent != NULL);
    return gm_market_compose(market, source, false, job_send,
                             &(struct sending){market, budget, sent, NULL}, err);
}

enum gm_status gm_market_quote_job(struct gm_market *market, const struct gm_job_source *source,
                                   const struct gm_market_budget *budget,
                                   struct gm_market_quote *out, struct gm_error *err)
{
    return gm_market_compose(market, source, true, job_send,
                             &(struct sending){market, budget, NULL, out}, err);
}
