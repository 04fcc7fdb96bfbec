/* The devices that buyers can rent at a broker. */
#include "roles/client/offers.h"

#include <stdio.h>
#include <string.h>

#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "foundations/base/text.h"
#include "roles/client/terms.h"
#include "training/job/card.h"
#include "verification/pricing/fine_tuning.h"

/* ---- private datasets (federated/site.h) ---- */

/* One line "CARD POLICY" of a worker's list of private datasets: the dataset's description and its
   privacy policy. A list that was too long has been truncated. */
struct told {
    struct gm_bytes card, policy;
};

static struct told dataset_line_next(struct gm_bytes *rest)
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
                     (json_int_t)gm_card_people_count(&card), "policy", policy);
}

static json_t *sites_json(struct gm_bytes sites)
{
    json_t *list = json_array();
    while (sites.size_bytes > 0) {
        const struct told told = dataset_line_next(&sites);
        json_t *site = site_json(&told);
        if (site != NULL) /* A line without a valid dataset card is skipped. */
            (void)json_array_append_new(list, site);
    }
    return list;
}

/* ---- devices ---- */

static struct gm_fine_tuning fine_tuning_of(const struct gm_msg_offer *offer)
{
    return (struct gm_fine_tuning){
        .tokens_per_s = {gm_lora_tokens_per_s(GM_LORA, offer->lora_step_us),
                         gm_lora_tokens_per_s(GM_QLORA, offer->qlora_step_us)},
        .memory_bytes = offer->memory_bytes,
        .host_bytes = offer->host_memory_bytes};
}

static json_t *offer_json(const struct gm_msg_offer *offer, const char *currency)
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
    if (object != NULL) {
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
    if (object != NULL && offer->group_devices > 1)
        (void)json_object_set_new(object, "group_devices",
                                  json_integer((json_int_t)offer->group_devices));
    if (object != NULL && offer->activity != GM_ACTIVITY_UNKNOWN)
        (void)json_object_set_new(object, "activity",
                                  json_string(gm_activity_name((enum gm_activity)offer->activity)));
    if (object != NULL && offer->native != 0)
        (void)json_object_set_new(object, "native",
                                  json_string(gm_profile_name((enum gm_profile)offer->native)));
    if (object != NULL && offer->sites.size_bytes > 0)
        (void)json_object_set_new(object, "data_sets", sites_json(offer->sites));
    if (object != NULL && currency != NULL)
        (void)json_object_set_new(object, "currency", gm_text_json(currency));
    return object;
}

static enum gm_status partition_offers_list(struct gm_market *market, json_t *list,
                                            struct gm_error *err)
{
    struct gm_msg_offer_ask last = {.slot = 0};
    for (bool more = true; more;) {
        struct gm_reply reply;
        GM_TRY(gm_offer_next(market, &last, &reply, &more, err));
        const struct gm_msg_offer *offer = &reply.message.offer;
        const char *currency = more && offer->price_min != 0 ? gm_market_currency(market) : NULL;
        const enum gm_status status =
            more ? gm_json_append(list, offer_json(offer, currency), err) : GM_OK;
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

enum gm_status gm_buyer_offers_list(struct gm_buyer *buyer, struct gm_error *err)
{
    return gm_buyer_partitions_collect(buyer, "offers", partition_offers_list, err);
}
