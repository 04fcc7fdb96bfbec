#include "roles/client/terms.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/plain_text.h"
#include "networking/message/assurance.h"
#include "training/job/best.h"
#include "training/trainer/compose/compose_prompts.h"
#include "verification/rules/draw.h"
#include "verification/rules/fit.h"

static void currency_name_set(struct gm_market *market, struct gm_bytes name)
{
    if (name.size_bytes == 0)
        name = gm_message_text("credits");
    (void)snprintf(market->currency, sizeof market->currency, "%.*s", (int)name.size_bytes,
                   (const char *)name.data);
    gm_plain_text(market->currency);
}

static void credits_help_write(const struct gm_market *market, struct gm_bytes said,
                               char out[static GM_WIRE_TEXT_MAX])
{
    char key[GM_KEY_HEX_SIZE];
    (void)gm_key_public_hex(key, &market->key.public_key);
    if (said.size_bytes == 0)
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "ask the broker's operator, who adds them with: gradmill credit %s AMOUNT",
                       key);
    else
        (void)snprintf(out, GM_WIRE_TEXT_MAX, "%.*s (your key is %s)",
                       said.size_bytes < GM_CREDITS_HELP_MAX ? (int)said.size_bytes
                                                             : GM_CREDITS_HELP_MAX,
                       (const char *)said.data, key);
    gm_plain_text(out);
}

static bool terms_token_verify(const struct gm_market *market, struct gm_bytes token,
                               struct gm_terms_token *out)
{
    return token.size_bytes > 0 && gm_terms_token_open(out, token, NULL) == GM_OK &&
           gm_key_public_equal(&out->broker, &market->broker);
}

const char *gm_market_no_price_text(const struct gm_market_terms *terms)
{
    return terms->is_private ? "only the rent of your hosts, if you pay any"
                             : "nothing: this broker has no price";
}

/* Takes the first number off a version. Once its numbers have ended, all further ones are 0. */
static uint64_t version_number_take(const char **version)
{
    uint64_t number = 0;
    for (; **version >= '0' && **version <= '9'; ++*version)
        number = 10 * number + (uint64_t)(**version - '0');
    *version = **version == '.' ? *version + 1 : "";
    return number;
}

bool gm_market_recommends_upgrade(const struct gm_market_terms *terms, const char *own)
{
    for (const char *theirs = terms->version; theirs[0] != '\0';) {
        const uint64_t wanted = version_number_take(&theirs), had = version_number_take(&own);
        if (wanted != had)
            return wanted > had;
    }
    return false;
}

enum gm_status gm_market_terms_get(struct gm_market *market, struct gm_market_terms *out,
                                   struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_TERMS_ASK};
    struct gm_reply reply;
    *out = (struct gm_market_terms){.is_private = market->is_private};
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_TERMS, &reply, err));
    const struct gm_msg_terms *said = &reply.message.terms;
    out->price = said->price;
    out->fee_ppm = said->fee_ppm;
    out->partition = (uint32_t)said->partition;
    out->is_open = said->open != 0;
    out->has_held = terms_token_verify(market, said->token, &out->held);
    out->has_next = terms_token_verify(market, said->next, &out->next) &&
                    /* Announcing the current terms again withdraws a planned change. */
                    !(out->has_held && gm_terms_equal(&out->next.terms, &out->held.terms));
    credits_help_write(market, said->help, out->help);
    currency_name_set(market, said->currency);
    gm_plain_copy(out->message, sizeof out->message, said->message);
    gm_plain_copy(out->contact, sizeof out->contact, said->contact);
    gm_plain_copy(out->version, sizeof out->version, said->version);
    gm_plain_copy(out->version_url, sizeof out->version_url, said->version_url);
    gm_reply_fini(&reply);
    return GM_OK;
}

const char *gm_market_currency(struct gm_market *market)
{
    struct gm_market_terms terms;
    if (market->currency[0] == '\0' && gm_market_terms_get(market, &terms, NULL) != GM_OK)
        currency_name_set(market, (struct gm_bytes){NULL, 0});
    return market->currency;
}

enum gm_status gm_market_balance_get(struct gm_market *market, uint64_t *out_nano,
                                     struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_ACCOUNT_ASK,
                                       .account_ask.first = INT64_MAX};
    struct gm_market_tour tour = {0};
    enum gm_status status = GM_OK;
    *out_nano = 0;
    while (status == GM_OK && gm_market_tour_next(market, &tour)) {
        struct gm_reply reply;
        status = gm_market_ask(market, &request, GM_MESSAGE_ACCOUNT, &reply, err);
        if (status != GM_OK)
            break;
        *out_nano += reply.message.account.free_nano;
        gm_reply_fini(&reply);
    }
    if (tour.first != 0)
        gm_client_go(market->client, tour.first);
    return status == GM_OK ? gm_market_tour_end(&tour, err) : status;
}

/* ---- quotes ---- */

static struct gm_estimate_device device_read(const uint8_t row[static GM_SUPPLY_ROW_BYTES])
{
    uint64_t at[GM_SUPPLY_COLUMNS];
    for (size_t i = 0; i < GM_SUPPLY_COLUMNS; i++, row += 8)
        at[i] = gm_load_u64(row);
    struct gm_estimate_device device = {.owner = at[GM_SUPPLY_OWNER],
                                        .trusted = at[GM_SUPPLY_TRUSTED] != 0,
                                        .vouched = at[GM_SUPPLY_VOUCHED] != 0,
                                        .profiles = at[GM_SUPPLY_PROFILES],
                                        .memory_bytes = at[GM_SUPPLY_MEMORY_BYTES],
                                        .host_bytes = at[GM_SUPPLY_HOST_BYTES],
                                        .segment_bytes = at[GM_SUPPLY_SEGMENT_BYTES],
                                        .price_min = at[GM_SUPPLY_PRICE_MIN],
                                        .flops_per_s = at[GM_SUPPLY_FLOPS_PER_S],
                                        .up_bytes_per_s = at[GM_SUPPLY_UP_BYTES_PER_S],
                                        .verified_flops = at[GM_SUPPLY_VERIFIED_FLOPS],
                                        .stays_ms = at[GM_SUPPLY_STAYS_MS]};
    memcpy(device.operations.bytes, row, GM_OPERATIONS_BYTES);
    return device;
}

static enum gm_status supply_get(struct gm_market *market, const struct gm_estimate_job *job,
                                 struct gm_bytes workers, struct gm_estimate_market *supply,
                                 struct gm_market_quote *out, struct gm_error *err)
{
    struct gm_message request = {
        .type = GM_MESSAGE_SUPPLY_ASK,
        .supply_ask = {.profile = out->at_sites ? GM_PROFILE_EXACT : job->recipe.profile,
                       .memory_bytes = job->sizes.memory[GM_TASK_GRADIENT].offloaded_bytes,
                       .disk_bytes = job->sizes.data_bytes,
                       .native_only = out->native_cards != NULL,
                       .workers = workers}};
    struct gm_reply reply;
    memcpy(request.supply_ask.program, job->recipe.gradient_program.bytes, GM_ROOT_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_SUPPLY, &reply, err));
    const struct gm_msg_supply *said = &reply.message.supply;
    supply->replay_first = said->replay_first;
    supply->audit_full_every = said->audit_full_every;
    supply->replica_ppm = said->replica_ppm;
    supply->segments = (enum gm_segments_policy)said->segments;
    supply->segment_ms = said->segment_ms;
    supply->seat_count = said->draws_evenly != 0 ? 0 : supply->seat_count;
    supply->device_count = said->rows.size_bytes / GM_SUPPLY_ROW_BYTES;
    for (size_t i = 0; i < supply->device_count; i++)
        supply->devices[i] = device_read(said->rows.data + i * GM_SUPPLY_ROW_BYTES);
    for (size_t i = 0; i < said->group_devices.size_bytes; i++)
        supply->devices[i].group_devices = said->group_devices.data[i];
    out->price_moves = said->price_moves != 0;
    out->device_count = said->device_count;
    out->small_disk_count = said->small_disk_count;
    out->emulating_count = said->emulating_count;
    out->data_bytes = job->sizes.data_bytes;
    out->base_bytes = job->sizes.frozen_bytes;
    out->jobs_running = said->jobs_running;
    gm_reply_fini(&reply);
    return GM_OK;
}

/* Asks for the devices that the job admits: those of --workers, and the key of --second. */
static enum gm_status admitted_supply_get(struct gm_market *market,
                                          const struct gm_estimate_job *job,
                                          const struct gm_market_budget *budget,
                                          struct gm_estimate_market *supply,
                                          struct gm_market_quote *out, struct gm_error *err)
{
    char second[GM_KEY_HEX_SIZE], both[GM_ADMITTED_BYTES_MAX + 1];
    const struct gm_bytes workers = budget->workers;
    if (workers.size_bytes == 0 || budget->second.size_bytes == 0 ||
        workers.size_bytes + sizeof second >= sizeof both)
        return supply_get(market, job, workers, supply, out, err);
    gm_hex_encode(second, budget->second.data, GM_KEY_BYTES);
    (void)snprintf(both, sizeof both, "%.*s,%s", (int)workers.size_bytes,
                   (const char *)workers.data, second);
    return supply_get(market, job, (struct gm_bytes){(const uint8_t *)both, strlen(both)}, supply,
                      out, err);
}

/* Makes the DiLoCo advice. A step of packed sequences can be split into as many parts as still hold
   its longest sample, so each such part counts as one sample. */
static struct gm_advice advice_make(const struct gm_composed *composed, struct gm_estimate_job job,
                                    const struct gm_estimate_market *supply)
{
    if (composed->job == NULL || !composed->job->data.batched)
        return gm_advice_make(&job, supply);
    const struct gm_packed_shape *shape = &composed->batches.training.shape;
    const uint32_t longest = shape->longest * (shape->pairs > 0 ? 2 : 1);
    const uint32_t parts =
        job.recipe.tokens_per_sample > longest ? job.recipe.tokens_per_sample / longest : 1;
    job.recipe.samples_per_step *= parts;
    job.recipe.tokens_per_sample /= parts;
    struct gm_advice advice = gm_advice_make(&job, supply);
    if (advice.batch != 0)
        advice.batch = (uint32_t)((composed->job->train.batch * advice.batch - 1) /
                                      job.recipe.samples_per_step +
                                  1);
    return advice;
}

/* Adds GRPO's evaluations and early stopping to `job`, since they are not in the recipe. The job
   stops earliest if the first evaluation after an update stays the best. */
static void grpo_schedule_apply(const struct gm_composed *composed, struct gm_estimate_job *job)
{
    const struct gm_recipe view = gm_composed_evaluation_recipe(composed);
    job->full_batches = gm_best_last_step(&view, (struct gm_best){.step = view.evaluate_every});
    job->buyer_stops = view.patience != 0;
}

enum gm_status gm_market_unauditable_share_tell(const struct gm_market *market,
                                                const struct gm_composed *composed,
                                                struct gm_error *err)
{
    struct gm_audit_unreached found;
    char text[GM_ASSURANCE_CHARS] = "";
    if (market->tell == NULL || !gm_profile_is_exact(composed->recipe.profile))
        return GM_OK;
    GM_TRY(gm_audit_job_unreached(&composed->recipe, &composed->programs, &found, err));
    if (found.ppm >= GM_UNREACHED_RESOLUTION_PPM)
        gm_unreached_text_append(
            &(struct gm_unreached){true, found.ppm, gm_audit_owed_ppm(found.ppm)}, text);
    for (char *line = text, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
        *end = '\0';
        market->tell(market->tell_ctx, line);
    }
    return GM_OK;
}

/* Removes the providers' devices that exit within this time, and returns their number. */
static uint64_t leaving_devices_remove(struct gm_estimate_market *supply, double seconds)
{
    const size_t count = supply->device_count;
    supply->device_count = 0;
    for (const struct gm_estimate_device *at = supply->devices; at < supply->devices + count;
         at++) {
        if (at->trusted || at->stays_ms == 0 || (double)at->stays_ms >= 1000 * seconds)
            supply->devices[supply->device_count++] = *at;
    }
    return count - supply->device_count;
}

enum gm_status gm_market_quote_make(struct gm_market *market, const struct gm_composed *composed,
                                    uint32_t first_step, const struct gm_market_budget *budget,
                                    struct gm_market_quote *out, struct gm_error *err)
{
    const uint64_t pairs =
        gm_draw_pairs_max(composed->job != NULL ? composed->job->verify.pairs : 0);
    struct gm_estimate_market supply = {
        .price = out->terms.price, .seat_count = budget->second.size_bytes > 0 ? 0 : 2 * pairs};
    struct gm_estimate_job job;
    const uint64_t samples =
        out->terms.has_held ? out->terms.held.terms.audit_samples : GM_AUDIT_SAMPLES_DEFAULT;
    GM_TRY(gm_estimate_job_make(&composed->recipe, &composed->programs, first_step, samples, &job,
                                err));
    if (job.recipe.fed == GM_FED_ROWS_AND_PROMPTS)
        grpo_schedule_apply(composed, &job);
    out->audit_bytes = job.audit.bytes;
    job.payee_count = budget->payees.size_bytes / GM_KEY_BYTES;
    out->replicated = gm_composed_has_twins(composed);
    if (out->replicated)
        job.recipe.replicate_ppm = GM_PPM;
    out->checkable = gm_profile_is_exact(job.recipe.profile) && job.recipe.site_count == 0;
    out->at_sites = job.recipe.site_count > 0;
    out->native_cards =
        gm_composed_is_native_only(composed) ? gm_fit_native_cards(job.recipe.profile) : NULL;
    GM_TRY(admitted_supply_get(market, &job, budget, &supply, out, err));
    /* The operator's word does not count for a buyer who names a second key. */
    for (size_t i = 0; budget->second.size_bytes > 0 && i < supply.device_count; i++)
        supply.devices[i].vouched = supply.devices[i].trusted;
    if (out->checkable && samples != 0)
        out->unreached = (struct gm_unreached){true, job.audit.unreached.ppm, job.owed_ppm};
    out->leaving_count =
        leaving_devices_remove(&supply, gm_estimate_make(&job, &supply, budget->nano).seconds);
    out->advice = advice_make(composed, job, &supply);
    out->quote = gm_estimate_make(&job, &supply, budget->nano);
    job.recipe.replicate_ppm = out->replicated ? 0 : GM_PPM;
    out->other = gm_estimate_make(&job, &supply, budget->nano);
    return GM_OK;
}
