/* gradmill offers: lists the devices that buyers can rent at a broker. */
#include <stdio.h>
#include <string.h>

#include "base/money.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/hardware/bench_print.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/offers.h"
#include "client/terms.h"
#include "hw/figure.h"
#include "job/card.h"

/* ---- private datasets (federated/site.h) ---- */

/* "CARD POLICY": the next line's two parts. What workers say is cut where it does not fit. */
struct told {
    struct gm_bytes card, policy;
};

static struct told told_next(struct gm_bytes *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->size_bytes);
    const size_t length = end == NULL ? rest->size_bytes : (size_t)(end - rest->data);
    const uint8_t *blank = memchr(rest->data, ' ', length);
    const size_t card = blank == NULL ? length : (size_t)(blank - rest->data);
    const size_t policy = card + (blank != NULL);
    const struct told told = {{rest->data, card}, {rest->data + policy, length - policy}};
    const size_t taken = length + (end != NULL);
    *rest = (struct gm_bytes){rest->data + taken, rest->size_bytes - taken};
    return told;
}

static void sites_print(struct gm_bytes sites)
{
    while (sites.size_bytes > 0) {
        const struct told told = told_next(&sites);
        gm_plain_print(stdout, "  %.*s\n", (int)told.card.size_bytes, (const char *)told.card.data);
        gm_plain_print(stdout, "    %.*s\n", (int)told.policy.size_bytes,
                       (const char *)told.policy.data);
    }
}

static json_t *site_json(const struct told *told)
{
    char text[GM_CARD_TEXT_SIZE], again[GM_CARD_TEXT_SIZE];
    struct gm_card card;
    json_t *policy = gm_json_text((const char *)told->policy.data, told->policy.size_bytes);
    (void)snprintf(text, sizeof text, "%.*s", (int)told->card.size_bytes,
                   (const char *)told->card.data);
    if (gm_card_parse(&card, text, NULL) != GM_OK) {
        json_decref(policy);
        return NULL;
    }
    return json_pack("{s:s, s:s, s:s, s:I, s:o}", "card", gm_card_text(again, &card), "name",
                     card.name, "schema", gm_card_schema(text, &card), "people",
                     (json_int_t)gm_card_people(&card), "policy", policy);
}

static json_t *sites_json(struct gm_bytes sites)
{
    json_t *list = json_array();
    while (sites.size_bytes > 0) {
        const struct told told = told_next(&sites);
        json_t *site = site_json(&told);
        if (site != NULL) /* else it is no card */
            (void)json_array_append_new(list, site);
    }
    return list;
}

/* ---- devices ---- */

/* Only for a worker that recomputes: an older one may not know adapters or NF4 at all. */
static struct gm_fine_tuning fine_tuning_of(const struct gm_msg_offer *offer)
{
    return (struct gm_fine_tuning){
        .tokens_per_s = {gm_lora_tokens_per_s(GM_LORA, offer->lora_step_us),
                         gm_lora_tokens_per_s(GM_QLORA, offer->qlora_step_us)},
        .memory_bytes = offer->memory_bytes,
        .host_bytes = offer->host_memory_bytes};
}

static void offer_print(const struct gm_msg_offer *offer, const char *currency)
{
    char memory[GM_TEXT_SIZE_CHARS], rate[GM_FIGURE_TEXT_SIZE];
    char hex[GM_KEY_HEX_SIZE], when[GM_TEXT_TIME_CHARS];
    const bool proven = offer->proven_flops_per_s != 0;
    const uint64_t flops_per_s = proven ? offer->proven_flops_per_s : offer->flops_per_s;
    const uint64_t leases = offer->accepted + offer->dropped;
    gm_hex_encode(hex, offer->key, GM_KEY_BYTES);
    (void)printf("%s  ", hex);
    if (offer->member.size_bytes > 0)
        gm_plain_print(stdout, "%.*s: ", (int)offer->member.size_bytes,
                       (const char *)offer->member.data);
    gm_plain_print(stdout, "%.*s, %s, %s %s", (int)offer->name.size_bytes,
                   (const char *)offer->name.data, gm_text_from_size(memory, offer->memory_bytes),
                   gm_figure_text(rate, GM_FIGURE_MATMUL, (double)flops_per_s),
                   proven ? "proven " : "claimed");
    if (proven)
        (void)printf("%s", gm_text_from_time(when, offer->proven_unix_ms / 1000));
    if (offer->host_memory_bytes != 0)
        (void)printf("; %s of host memory", gm_text_from_size(memory, offer->host_memory_bytes));
    if (offer->native != 0)
        (void)printf("; %s natively", gm_profile_name((enum gm_profile)offer->native));
    if (offer->price_min != 0)
        (void)printf("; minimum price %s per TFLOPS-hour", GM_MONEY(offer->price_min, currency));
    if (leases != 0)
        (void)printf("; completed %.1f %% of %llu tasks",
                     100.0 * (double)offer->accepted / (double)leases, (unsigned long long)leases);
    (void)putchar('\n');
    const struct gm_fine_tuning tuning = fine_tuning_of(offer);
    if (offer->recomputes != 0)
        gm_fine_tuning_print(&tuning, "claimed for ");
    sites_print(offer->sites);
}

static enum gm_status offer_json(const struct gm_msg_offer *offer, struct gm_error *err)
{
    char price[GM_TEXT_CREDITS_CHARS], when[GM_TEXT_TIME_CHARS];
    json_t *proven = offer->proven_unix_ms == 0
                         ? json_null()
                         : json_string(gm_text_from_time(when, offer->proven_unix_ms / 1000));
    json_t *object =
        json_pack("{s:o, s:I, s:o, s:b, s:b, s:I, s:I, s:I, s:I, s:o, s:s, s:I, s:I}", "worker",
                  gm_json_hex(offer->key, GM_KEY_BYTES), "slot", (json_int_t)offer->slot, "device",
                  gm_json_text((const char *)offer->name.data, offer->name.size_bytes), "exact",
                  (int)(offer->profiles >> GM_PROFILE_EXACT & 1), "fast",
                  (int)(offer->profiles >> GM_PROFILE_FAST & 1), "memory_bytes",
                  (json_int_t)offer->memory_bytes, "flops_per_s", (json_int_t)offer->flops_per_s,
                  "proven_memory_bytes", (json_int_t)offer->proven_memory_bytes,
                  "proven_flops_per_s", (json_int_t)offer->proven_flops_per_s, "proven_at", proven,
                  "price_min", gm_text_from_credits(price, offer->price_min), "tasks_done",
                  (json_int_t)offer->accepted, "tasks_dropped", (json_int_t)offer->dropped);
    if (object != NULL && offer->recomputes != 0) {
        const struct gm_fine_tuning tuning = fine_tuning_of(offer);
        (void)json_object_set_new(object, "fine_tuning", gm_fine_tuning_json(&tuning));
        (void)json_object_set_new(object, "recomputes", json_true());
        (void)json_object_set_new(object, "host_memory_bytes",
                                  json_integer((json_int_t)offer->host_memory_bytes));
    }
    if (object != NULL && offer->member.size_bytes > 0)
        (void)json_object_set_new(
            object, "member",
            gm_json_text((const char *)offer->member.data, offer->member.size_bytes));
    if (object != NULL && offer->native != 0)
        (void)json_object_set_new(object, "native",
                                  json_string(gm_profile_name((enum gm_profile)offer->native)));
    if (object != NULL && offer->sites.size_bytes > 0)
        (void)json_object_set_new(object, "data_sets", sites_json(offer->sites));
    return gm_json_print(object, err);
}

static enum gm_status offers_show(struct gm_market *market, bool json, uint64_t *count,
                                  struct gm_error *err)
{
    struct gm_msg_offer_ask last = {.slot = 0};
    for (bool more = true; more; *count += more) {
        struct gm_reply reply;
        GM_TRY(gm_offer_next(market, &last, &reply, &more, err));
        const struct gm_msg_offer *offer = &reply.message.offer;
        enum gm_status status = GM_OK;
        if (more && json)
            status = offer_json(offer, err);
        else if (more)
            offer_print(offer, offer->price_min != 0 ? gm_market_currency(market) : NULL);
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status offers_run(const struct gm_args *args, struct gm_error *err)
{
    const bool json = gm_args_has(args, "--json");
    struct gm_market market;
    uint64_t count = 0;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = GM_OK;
    struct gm_market_tour tour = {0};
    while (status == GM_OK && gm_market_tour_next(&market, &tour))
        status = offers_show(&market, json, &count, err);
    if (status == GM_OK)
        status = gm_market_tour_end(&tour, err);
    if (status == GM_OK && count == 0 && !json)
        (void)printf("no devices\n");
    gm_market_close(&market);
    return status;
}

static const struct gm_option offers_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print one JSON object per device", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_offers = {
    .text =
        {.name = "offers",
         .usage = "[options]",
         .summary = "list the devices on offer at a broker, and their reliability",
         .details =
             "Proven numbers were measured by the broker (gradmill bench --prove); the others "
             "are reported by the worker, including its tokens per second and the memory by which "
             "models fit (docs/reference/bench.md). The operator's trusted workers are not listed.",
         .options = offers_options},
    .run = offers_run,
};
