#include "features/buying/quote.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/buying/job_json.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file.h"
#include "foundations/base/text.h"
#include "roles/client/assurance.h"
#include "roles/client/consent.h"
#include "training/job/cost.h"

enum { NOTES_MAX = 17 };

/* Sentences that accompany a quote, with caveats that its numbers do not show. */
struct notes {
    size_t count;
    char at[NOTES_MAX][GM_WIRE_TEXT_MAX];
};
#define NOTE(notes, ...)                                                                           \
    (void)snprintf((notes)->at[(notes)->count++], GM_WIRE_TEXT_MAX, __VA_ARGS__)

static void left_out_notes_add(const struct gm_market_quote *quoted, struct notes *notes)
{
    char sizes[2][GM_TEXT_SIZE_CHARS];
    if (quoted->native_cards != NULL && quoted->emulating_count > 0)
        NOTE(notes,
             "%llu GPU%s left out, because the job's profile needs %s. --set allow=emulation lets "
             "others emulate it slowly.",
             (unsigned long long)quoted->emulating_count,
             quoted->emulating_count == 1 ? " is" : "s are", quoted->native_cards);
    if (quoted->leaving_count > 0)
        NOTE(notes, "%llu device%s left out for a time limit that comes before the job's end.",
             (unsigned long long)quoted->leaving_count,
             quoted->leaving_count == 1 ? " is" : "s are");
    if (quoted->small_disk_count > 0)
        NOTE(notes,
             "%llu device%s left out for lack of disk (--disk): the job's data needs %s, and "
             "with its base %s.",
             (unsigned long long)quoted->small_disk_count,
             quoted->small_disk_count == 1 ? " is" : "s are",
             gm_text_from_size(sizes[0], quoted->data_bytes),
             gm_text_from_size(sizes[1], quoted->data_bytes + quoted->base_bytes));
}

static void device_notes_add(const struct gm_market_quote *quoted, struct notes *notes)
{
    const struct gm_estimate *quote = &quoted->quote;
    char sizes[3][GM_TEXT_SIZE_CHARS], beside[GM_WIRE_TEXT_MAX / 4] = "";
    if (quote->memory_bytes < quote->alone_bytes)
        (void)snprintf(beside, sizeof beside, ", or a GPU with %s and %s of host memory",
                       gm_text_from_size(sizes[0], quote->memory_bytes),
                       gm_text_from_size(sizes[1], quote->host_bytes));
    if (quote->fed)
        (void)snprintf(beside, sizeof beside,
                       ", and %s of host memory for segments (on a CPU a quarter of --memory)%s",
                       gm_text_from_size(sizes[1], quote->held_bytes),
                       quote->host_bytes > 0 ? ". A GPU with more host memory needs less" : "");
    if (quote->lacks_segments)
        NOTE(notes,
             "The broker would refuse this job, because its operator has turned segments off.");
    else if (quoted->at_sites)
        NOTE(notes, "The sites compute the gradients, and their speed is unknown.");
    else if (quote->device_count == 0 && quoted->terms.is_private)
        NOTE(notes, "No host can run this job, which needs %s.",
             quote->old_count > 0 ? "a newer gradmill there" : "more memory or disk");
    else if (quote->device_count == 0 && quote->old_count > 0)
        NOTE(notes,
             "No connected device can run this job, so it would wait: %u of the broker's %llu need "
             "a newer gradmill for it. The cost assumes established providers.",
             quote->old_count, (unsigned long long)quoted->device_count);
    else if (quote->device_count == 0)
        NOTE(notes,
             "No connected device can run this job (the broker has %llu), so it would wait. It "
             "needs one that accepts the price, with at least %s of memory%s. The cost assumes "
             "established providers.",
             (unsigned long long)quoted->device_count,
             gm_text_from_size(sizes[2], quote->alone_bytes), beside);
    else if (!quote->has_trusted || quote->lacks_trusted)
        NOTE(notes, "No trusted worker %s, so the job would wait for the operator to start one.",
             !quote->has_trusted    ? "is connected"
             : quote->trusted_knows ? "has the memory for this job"
                                    : "is new enough for this job");
    else if (quote->lacks_second)
        NOTE(notes,
             "Only one connected owner can run this job, so it would wait for a second one%s.",
             quoted->replicated ? ": " GM_TWIN_WAYS_OUT : "");
    else if (quote->seconds == 0)
        NOTE(notes, "The broker does not know the speed of all its devices yet.");
    if (gm_market_quote_replicate_note(quoted) != NULL)
        NOTE(notes, "%s", gm_market_quote_replicate_note(quoted));
    left_out_notes_add(quoted, notes);
    if (quote->device_count < quote->rounds.replicas && quote->rounds.slow_count > 0)
        NOTE(notes,
             "%u more device%s could run a replica, but would be too slow beside the fastest.",
             quote->rounds.slow_count, gm_text_s(quote->rounds.slow_count));
    if (quote->device_count > 0 && quote->device_count < quote->rounds.replicas)
        NOTE(notes, "The job has more replicas than suitable devices, so they take turns.");
    if (quote->seconds_high > 1.25 * quote->seconds + 5)
        NOTE(notes,
             "%s have not been measured yet. If they are home connections, the job takes about %s.",
             quoted->terms.is_private ? "The links to your hosts" : "Some providers' links",
             gm_text_from_seconds(sizes[0], quote->seconds_high));
    if (quoted->jobs_running > 0)
        NOTE(notes, "The broker is running %llu job%s. Sharing its devices takes longer.",
             (unsigned long long)quoted->jobs_running, gm_text_s(quoted->jobs_running));
}

static void notes_make(const struct gm_market_quote *quoted, const struct gm_market_budget *budget,
                       const char *currency, struct notes *notes)
{
    const struct gm_estimate *quote = &quoted->quote;
    if (quoted->needs_workers)
        NOTE(notes, "The job would be refused: " GM_CONSENT_TEXT ".");
    device_notes_add(quoted, notes);
    if (quote->group.offered > 1) {
        char *note = notes->at[notes->count];
        NOTE(notes, "The job would use %u of a worker's %u equal devices", quote->group.used,
             quote->group.offered);
        gm_group_advice_append(&quote->group, note);
        gm_text_append(note, GM_WIRE_TEXT_MAX, ".");
    }
    if (quote->stops_early)
        NOTE(notes, "The figures are for all steps. With early stopping they are an upper bound.");
    if (quote->fed)
        NOTE(notes, "The figures are for full feeds, without the time that it takes you to send "
                    "them. Smaller feeds cost less.");
    if (quoted->terms.price == 0)
        return;
    if (quoted->at_sites)
        NOTE(notes, budget->payees.size_bytes == 0
                        ? "The sites are not paid, since --pay names none."
                        : "The cost includes the pay of one site for each key that --pay names.");
    if (quote->cost_high_nano > 1.1 * quote->cost_nano)
        NOTE(notes, "%s, so the cost may reach %s. The suggested budget covers that.",
             quoted->at_sites ? "A trusted worker is paid for standing in for an absent site, and "
                                "a named key for all its datasets"
                              : "Chance decides which work is checked and who gets it",
             GM_MONEY_ROUNDED(quote->cost_high_nano, currency));
    if (quoted->price_moves)
        NOTE(notes, "This broker's price follows demand, between half and twice the day's first "
                    "price, and the cost follows it. --max-price sets a limit.");
    else if (quoted->terms.has_next && quoted->terms.next.terms.price != quoted->terms.price)
        NOTE(notes, "A new price of %s per TFLOPS-hour is announced: see gradmill terms.",
             GM_MONEY(quoted->terms.next.terms.price, currency));
    if (budget->price_max != 0 && budget->price_max < quoted->terms.price)
        NOTE(notes, "The price is above your --max-price, so the job would wait.");
    if (budget->nano != 0 && budget->nano < quote->budget_nano)
        NOTE(notes, "With your --budget of %s, the job %s wait for more before its end.",
             GM_MONEY(budget->nano, currency),
             (double)budget->nano < quote->cost_nano ? "would" : "may");
}

static bool is_upper_bound(const struct gm_estimate *quote)
{
    return quote->stops_early || quote->fed;
}

static uint64_t evidence_bytes(const struct gm_market_quote *quoted)
{
    return (uint64_t)(quoted->quote.rounds.audits * quoted->audit_bytes);
}

static void rounds_write(FILE *out, const struct gm_market_quote *quoted)
{
    const struct gm_estimate *quote = &quoted->quote;
    const struct gm_estimate_rounds *rounds = &quote->rounds;
    char sizes[6][GM_TEXT_SIZE_CHARS];
    (void)fprintf(out,
                  "rounds   %u of %u replicas; each moves %s up and down, and uploads about %s "
                  "of evidence; a new worker fetches %s of weights%s\n"
                  "memory   %s on a device and %s on its host; %s for the trusted worker\n",
                  rounds->count, rounds->replicas,
                  gm_text_from_size(sizes[0], rounds->update_bytes),
                  gm_text_from_size(sizes[5], evidence_bytes(quoted)),
                  gm_text_from_size(sizes[1], rounds->weights_bytes + rounds->base_bytes),
                  rounds->base_bytes != 0 ? ", with the base model" : "",
                  gm_text_from_size(sizes[2], quote->memory_bytes),
                  gm_text_from_size(sizes[3], rounds->host_bytes),
                  gm_text_from_size(sizes[4], rounds->trusted_bytes));
}

static const char *mode_name(const struct gm_estimate *quote)
{
    return quote->rounds.replicas != 0 ? "rounds" : quote->in_segments ? "segments" : "shards";
}

/* Returns the estimate with or without a second worker repeating every step, whichever the job
   itself has chosen. */
static const struct gm_estimate *estimate_for_replication(const struct gm_market_quote *quoted,
                                                          bool twins)
{
    return twins == quoted->replicated ? &quoted->quote : &quoted->other;
}

static void replication_costs_write(FILE *out, const struct gm_market_quote *quoted,
                                    const char *currency)
{
    static const char *const labels[] = {"one key ", "two keys"};
    static const char *const texts[] = {
        "with verify.replicate=0, audits make skipping work unprofitable, but one forged step can "
        "install any weights",
        "with twins, nobody can forge a step without the second key"};
    for (int twins = 0; quoted->checkable && twins <= 1; twins++) {
        const bool priced = quoted->terms.price != 0;
        (void)fprintf(
            out, "%s %s%s%s%s\n", labels[twins],
            priced ? GM_MONEY_ROUNDED(estimate_for_replication(quoted, twins)->cost_nano, currency)
                   : "",
            priced ? ": " : "", texts[twins], twins == quoted->replicated ? " (this job)" : "");
    }
}

static void text_write(FILE *out, const struct gm_market_quote *quoted, uint64_t wanted_nano,
                       const char *currency)
{
    const struct gm_estimate *quote = &quoted->quote;
    const char *about = is_upper_bound(quote) ? "at most about" : "about";
    char text[GM_TEXT_SIZE_CHARS], advice[GM_ADVICE_TEXT_SIZE], unreached[GM_ASSURANCE_CHARS] = "";
    if (quoted->terms.price == 0)
        (void)fprintf(out, "cost     %s\n", gm_market_no_price_text(&quoted->terms));
    else if (quote->cost_low_nano > 0)
        (void)fprintf(out,
                      "cost     from %s, if every answer ends at once, to about %s, if all reach "
                      "the limit, of which %s for verification\nprice    %s per TFLOPS-hour\n",
                      GM_MONEY_ROUNDED(quote->cost_low_nano, currency),
                      GM_MONEY_ROUNDED(quote->cost_nano, currency),
                      GM_MONEY_ROUNDED(quote->checks_nano, currency),
                      GM_MONEY(quoted->terms.price, currency));
    else
        (void)fprintf(
            out, "cost     %s%s%s, of which %s for verification\nprice    %s per TFLOPS-hour\n",
            quote->cost_nano < 1 ? "" : about, quote->cost_nano < 1 ? "" : " ",
            GM_MONEY_ROUNDED(quote->cost_nano, currency),
            GM_MONEY_ROUNDED(quote->checks_nano, currency),
            GM_MONEY(quoted->terms.price, currency));
    if (quote->seconds > 0)
        (void)fprintf(
            out, "time     %s %s, in %s with %u suitable device%s, plus the upload of the job\n",
            about, gm_text_from_seconds(text, fmax(1, quote->seconds)), mode_name(quote),
            quote->device_count, gm_text_s(quote->device_count));
    else
        (void)fprintf(out, "time     unknown\n");
    if (quote->rounds.replicas != 0)
        rounds_write(out, quoted);
    replication_costs_write(out, quoted, currency);
    gm_unreached_text_append(&quoted->unreached, unreached);
    gm_assurance_print(out, "audits   ", unreached);
    (void)fputs(gm_advice_text(&quoted->advice, advice), out);
    if (quoted->terms.price == 0)
        return;
    (void)fprintf(out,
                  "budget   --budget %s is suggested; what the job does not spend is refunded\n"
                  "balance  %s\n",
                  gm_text_from_credits(text, quote->budget_nano),
                  GM_MONEY(quoted->balance_nano, currency));
    if (quoted->balance_nano < wanted_nano)
        (void)fprintf(out, "You need %s more for that budget. To get credits: %s\n",
                      GM_MONEY(wanted_nano - quoted->balance_nano, currency), quoted->terms.help);
}

static json_t *amount_json(double nano)
{
    return gm_credits_json((uint64_t)ceil(fmin(nano, (double)GM_COST_NANO_MAX)));
}

static json_t *rounds_json(const struct gm_market_quote *quoted)
{
    const struct gm_estimate *quote = &quoted->quote;
    const struct gm_estimate_rounds *rounds = &quote->rounds;
    if (rounds->replicas == 0)
        return json_null();
    return json_pack(
        "{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "rounds", (json_int_t)rounds->count,
        "replicas", (json_int_t)rounds->replicas, "update_bytes", (json_int_t)rounds->update_bytes,
        "weights_bytes", (json_int_t)rounds->weights_bytes, "base_bytes",
        (json_int_t)rounds->base_bytes, "evidence_bytes", (json_int_t)evidence_bytes(quoted),
        "slow_devices", (json_int_t)rounds->slow_count, "device_memory_bytes",
        (json_int_t)quote->memory_bytes, "host_memory_bytes", (json_int_t)rounds->host_bytes,
        "trusted_memory_bytes", (json_int_t)rounds->trusted_bytes);
}

static json_t *quote_json(const struct gm_market_quote *quoted, const char *currency,
                          const struct notes *notes, const char *text)
{
    const struct gm_estimate *quote = &quoted->quote;
    char price[GM_TEXT_CREDITS_CHARS], budget[GM_TEXT_CREDITS_CHARS], has[GM_TEXT_CREDITS_CHARS];
    json_t *list = json_array();
    for (size_t i = 0; i < notes->count; i++)
        (void)json_array_append_new(list, gm_json_text(notes->at[i], strlen(notes->at[i])));
    return json_pack(
        "{s:s, s:o, s:o, s:o, s:s, s:s, s:s, s:s, s:b, s:b, s:o, s:o, s:s, s:I, s:s, s:o, s:o,"
        " s:o, s:o, s:o, s:o, s:I, s:o}",
        "event", "quote", "cost", amount_json(quote->cost_nano), "cost_high",
        amount_json(quote->cost_high_nano), "verification", amount_json(quote->checks_nano),
        "budget", gm_text_from_credits(budget, quote->budget_nano), "balance",
        gm_text_from_credits(has, quoted->balance_nano), "currency", currency, "price",
        gm_text_from_credits(price, quoted->terms.price), "price_moves", quoted->price_moves,
        "upper_bound", is_upper_bound(quote), "seconds",
        quote->seconds > 0 ? json_real(quote->seconds) : json_null(), "seconds_high",
        quote->seconds > 0 ? json_real(quote->seconds_high) : json_null(), "mode", mode_name(quote),
        "devices", (json_int_t)quote->device_count, "credits_help", quoted->terms.help, "notes",
        list, "text", gm_text_json(text), "diloco", rounds_json(quoted), "advice",
        gm_advice_json(&quoted->advice), "cost_one_key",
        quoted->checkable ? amount_json(estimate_for_replication(quoted, false)->cost_nano)
                          : json_null(),
        "cost_two_keys",
        quoted->checkable ? amount_json(estimate_for_replication(quoted, true)->cost_nano)
                          : json_null(),
        "group_devices", (json_int_t)(quote->group.used > 1 ? quote->group.used : 1), "cost_low",
        quote->cost_low_nano > 0 ? amount_json(quote->cost_low_nano) : json_null());
}

json_t *gm_market_quote_json(const struct gm_market_quote *quoted,
                             const struct gm_market_budget *budget, const char *currency)
{
    struct notes notes = {.count = 0};
    struct gm_memory_stream memory;
    FILE *out = gm_memory_stream_open(&memory);
    if (out == NULL)
        return NULL;
    notes_make(quoted, budget, currency, &notes);
    text_write(out, quoted, budget->nano != 0 ? budget->nano : quoted->quote.budget_nano, currency);
    for (size_t i = 0; i < notes.count; i++)
        (void)fprintf(out, "%s\n", notes.at[i]);
    char *text = gm_memory_stream_close(&memory);
    json_t *quote = text != NULL ? quote_json(quoted, currency, &notes, text) : NULL;
    gm_mem_free(text);
    (void)json_object_set_new(quote, "needs_workers", json_boolean(quoted->needs_workers));
    return gm_unreached_json_add(quote, &quoted->unreached);
}
