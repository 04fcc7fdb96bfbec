#include "features/sweep/total.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/buying/job_json.h"
#include "features/buying/quote.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/job/cost.h"
#include "training/trainer/compose/compose.h"

/* How many training states of a job a broker stores by default, after the job's end and at most
   (docs/reference/broker.md). */
enum { STATES_ENDED = 3, STATES_MOST = 28 };

void gm_sweep_total_fini(struct gm_sweep_total *total)
{
    for (size_t i = 0; i < total->count; i++)
        json_decref(total->parts[i].quote);
    total->count = 0;
}

/* ---- adding up ---- */

/* Identifies the job's base model by the hash of the job file's "model" section, since the weights'
   own hashes are not known when quoting. */
static struct gm_hash base_model_hash(const struct gm_composed *composed)
{
    char *text = json_dumps(json_object_get(composed->job->doc->root, "model"), JSON_SORT_KEYS);
    const struct gm_hash name = gm_blake3(text, text != NULL ? strlen(text) : 0);
    gm_mem_free(text);
    return name;
}

static void disk_usage_add(struct gm_sweep_total *total, const struct gm_composed *composed,
                           const struct gm_market_quote *quoted, const struct gm_hash *model)
{
    const uint64_t weights_bytes = gm_model_size_bytes(composed->model);
    const uint64_t state_bytes = gm_composed_state_bytes(composed);
    const uint64_t states_most =
        gm_u64_min(STATES_MOST, STATES_ENDED + (uint64_t)composed->recipe.step_count);
    uint64_t inputs_bytes = quoted->data_bytes + quoted->base_bytes;
    total->results_bytes += weights_bytes;
    total->scratch_bytes = gm_u64_max(total->scratch_bytes, inputs_bytes + weights_bytes);
    for (size_t i = 0; i < total->count; i++) {
        if (gm_hash_equal(&total->parts[i].model, model))
            inputs_bytes = quoted->data_bytes;
    }
    total->broker_bytes += inputs_bytes + STATES_ENDED * state_bytes;
    total->broker_high_bytes += inputs_bytes + states_most * state_bytes;
}

enum gm_status gm_sweep_total_add(struct gm_sweep_total *total, struct gm_market *market,
                                  json_t *job, const struct gm_composed *composed,
                                  struct gm_market_budget budget, struct gm_error *err)
{
    struct gm_market_quote quoted;
    budget.nano = 0; /* Quote without a budget, since the job's share is derived from the quote. */
    GM_TRY(gm_market_quote_composed(market, composed, 0, &budget, &quoted, err));
    const struct gm_sweep_part part = {
        job, gm_market_quote_json(&quoted, &budget, gm_market_currency(market)),
        quoted.quote.budget_nano, base_model_hash(composed)};
    if (part.quote == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    disk_usage_add(total, composed, &quoted, &part.model);
    total->parts[total->count++] = part;
    total->terms = quoted.terms;
    total->balance_nano = quoted.balance_nano;
    total->budget_nano = gm_u64_min(total->budget_nano + part.budget_nano, GM_COST_NANO_MAX);
    total->cost_nano += quoted.quote.cost_nano;
    total->cost_high_nano += quoted.quote.cost_high_nano;
    total->seconds += quoted.quote.seconds;
    total->lacks_seconds |= quoted.quote.seconds <= 0;
    return GM_OK;
}

/* ---- formatting the quote ---- */

/* Collects the notes of all jobs' quotes without duplicates, since most are the same for every
   job. */
static json_t *notes_make(const struct gm_sweep_total *total)
{
    json_t *notes = json_array(), *seen = json_object();
    for (size_t i = 0; i < total->count; i++) {
        const json_t *own = json_object_get(total->parts[i].quote, "notes");
        for (size_t j = 0; j < json_array_size(own); j++) {
            const char *note = json_string_value(json_array_get(own, j));
            if (json_object_get(seen, note) == NULL)
                (void)json_array_append(notes, json_array_get(own, j));
            (void)json_object_set_new(seen, note, json_true());
        }
    }
    json_decref(seen);
    return notes;
}

static void money_write(FILE *out, const struct gm_sweep_total *total, uint64_t budget_nano,
                        const char *currency)
{
    char credits[GM_TEXT_CREDITS_CHARS];
    const uint64_t wanted_nano = budget_nano != 0 ? budget_nano : total->budget_nano;
    if (total->terms.price == 0) {
        (void)fprintf(out, "cost     %s\n", gm_market_no_price_text(&total->terms));
        return;
    }
    (void)fprintf(out,
                  "cost     about %s in all\n"
                  "budget   --budget %s is suggested; what the jobs do not spend is refunded\n"
                  "balance  %s\n",
                  GM_MONEY_ROUNDED(total->cost_nano, currency),
                  gm_text_from_credits(credits, total->budget_nano),
                  GM_MONEY(total->balance_nano, currency));
    if (wanted_nano < total->budget_nano)
        (void)fprintf(out, "With only %s for them, the jobs %s wait for more before their end.\n",
                      GM_MONEY(wanted_nano, currency),
                      (double)wanted_nano < total->cost_nano ? "would" : "may");
    if (total->balance_nano < wanted_nano)
        (void)fprintf(out, "You need %s more for that budget. To get credits: %s\n",
                      GM_MONEY(wanted_nano - total->balance_nano, currency), total->terms.help);
}

static json_t *text_make(const struct gm_sweep_total *total, const json_t *notes,
                         uint64_t budget_nano, const char *currency)
{
    char sizes[4][GM_TEXT_SIZE_CHARS];
    struct gm_memory_stream memory;
    FILE *out = gm_memory_stream_open(&memory);
    if (out == NULL)
        return NULL;
    (void)fprintf(out, "sweep    %zu job%s\n", total->count, gm_text_s(total->count));
    if (total->lacks_seconds)
        (void)fputs("time     unknown\n", out);
    else
        (void)fprintf(out, "time     about %s if they run one after another, plus their upload\n",
                      gm_text_from_seconds(sizes[0], fmax(1, total->seconds)));
    (void)fprintf(out,
                  "disk     %s for the results, and %s in TMPDIR during an upload\n"
                  "         %s to %s at the broker\n",
                  gm_text_from_size(sizes[0], total->results_bytes),
                  gm_text_from_size(sizes[1], total->scratch_bytes),
                  gm_text_from_size(sizes[2], total->broker_bytes),
                  gm_text_from_size(sizes[3], total->broker_high_bytes));
    money_write(out, total, budget_nano, currency);
    for (size_t i = 0; i < json_array_size(notes); i++)
        (void)fprintf(out, "%s%s\n", i == 0 ? "Notes on single jobs:\n  " : "  ",
                      json_string_value(json_array_get(notes, i)));
    char *text = gm_memory_stream_close(&memory);
    json_t *made = text != NULL ? gm_text_json(text) : NULL;
    gm_mem_free(text);
    return made;
}

static json_t *amount_json(double nano)
{
    return gm_credits_json((uint64_t)ceil(fmin(nano, (double)GM_COST_NANO_MAX)));
}

json_t *gm_sweep_total_json(const struct gm_sweep_total *total, uint64_t budget_nano,
                            const char *currency)
{
    json_t *jobs = json_array(), *notes = notes_make(total);
    for (size_t i = 0; i < total->count; i++) {
        json_t *job = json_copy(total->parts[i].job);
        (void)json_object_update(job, total->parts[i].quote);
        (void)json_object_del(job, "event");
        (void)json_object_del(job, "text");
        (void)json_array_append_new(jobs, job);
    }
    const uint64_t disk_bytes = total->results_bytes + total->scratch_bytes;
    json_t *text = text_make(total, notes, budget_nano, currency);
    return json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:o, s:o, s:o}", "event", "quote",
        "cost", amount_json(total->cost_nano), "cost_high", amount_json(total->cost_high_nano),
        "budget", gm_credits_json(total->budget_nano), "balance",
        gm_credits_json(total->balance_nano), "currency", gm_text_json(currency), "seconds",
        total->lacks_seconds ? json_null() : json_real(total->seconds), "disk_bytes",
        (json_int_t)disk_bytes, "broker_disk_bytes", (json_int_t)total->broker_bytes,
        "broker_disk_bytes_high", (json_int_t)total->broker_high_bytes, "notes", notes, "jobs",
        jobs, "text", text);
}

/* ---- the budget ---- */

static enum gm_status budget_check(const struct gm_sweep_total *total, uint64_t budget_nano,
                                   const char *currency, struct gm_error *err)
{
    char credits[GM_TEXT_CREDITS_CHARS];
    if (total->terms.price == 0 || total->count == 0)
        return GM_OK;
    if (budget_nano < total->count && total->budget_nano != 0)
        return gm_error_set(err, GM_USAGE,
                            "this broker has a price, and --budget leaves nothing for %zu job%s of "
                            "the sweep, for which %s is suggested",
                            total->count, gm_text_s(total->count),
                            gm_text_from_credits(credits, total->budget_nano));
    if (budget_nano <= total->balance_nano)
        return GM_OK;
    (void)gm_error_set(err, GM_REFUSED, "%s are available, not %s; to get credits: %s",
                       GM_MONEY(total->balance_nano, currency), GM_MONEY(budget_nano, currency),
                       total->terms.help);
    return gm_error_because(err, GM_REASON_NEEDS_CREDITS, GM_REFUSED);
}

/* Each job gets its proportion of the remaining budget, so rounding never exceeds the total. */
enum gm_status gm_sweep_budget_divide(const struct gm_sweep_total *total, uint64_t budget_nano,
                                      const char *currency, struct gm_error *err)
{
    GM_TRY(budget_check(total, budget_nano, currency, err));
    for (size_t i = 0; i < total->count; i++) {
        double weights = 0;
        for (size_t j = i; j < total->count; j++)
            weights += (double)total->parts[j].budget_nano + 1;
        const double part = ((double)total->parts[i].budget_nano + 1) / weights;
        const uint64_t share_nano =
            part < 1 ? gm_u64_min(budget_nano, (uint64_t)(part * (double)budget_nano))
                     : budget_nano;
        budget_nano -= share_nano;
        if (json_object_set_new(total->parts[i].job, "budget", gm_credits_json(share_nano)) != 0)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    return GM_OK;
}
