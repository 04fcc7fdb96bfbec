#include "roles/client/offers.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "training/job/memory.h"
#include "training/trainer/compose/compose.h"
#include "training/trainer/compose/compose_words.h"

/* Only this many devices are fetched, since each takes a round trip. */
enum { DEVICES_ASKED = 64 };

enum gm_status gm_offer_next(struct gm_market *market, struct gm_msg_offer_ask *last,
                             struct gm_reply *reply, bool *more, struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_OFFER_ASK, .offer_ask = *last};
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_OFFER, reply, err));
    const struct gm_msg_offer *offer = &reply->message.offer;
    const int order = memcmp(offer->key, last->key, GM_KEY_BYTES);
    /* Offers must come in increasing order, so that a faulty broker cannot make the listing loop
       forever. */
    *more = order > 0 || (order == 0 && offer->slot > last->slot);
    memcpy(last->key, offer->key, GM_KEY_BYTES);
    last->slot = offer->slot;
    return GM_OK;
}

static struct gm_market_natives tensor_cores_count(struct gm_market *market)
{
    struct gm_market_natives natives = {0};
    struct gm_msg_offer_ask last = {.slot = 0};
    struct gm_reply reply;
    bool more = true;
    while (more && natives.device_count < DEVICES_ASKED &&
           gm_offer_next(market, &last, &reply, &more, NULL) == GM_OK) {
        natives.device_count += more;
        natives.of[reply.message.offer.native] += more;
        gm_reply_fini(&reply);
    }
    return natives;
}

/* Adds the trusted workers' devices to the counts. They are not listed as offers, but compute the
   job too. */
static void trusted_tensor_cores_count(struct gm_market *market, struct gm_market_natives *natives)
{
    const struct gm_message request = {.type = GM_MESSAGE_SUPPLY_ASK,
                                       .supply_ask.memory_bytes = UINT64_MAX};
    struct gm_reply reply;
    if (gm_market_ask(market, &request, GM_MESSAGE_SUPPLY, &reply, NULL) != GM_OK)
        return;
    const struct gm_bytes rows = reply.message.supply.rows;
    for (size_t at = 0; at < rows.size_bytes; at += GM_SUPPLY_ROW_BYTES) {
        const uint8_t *row = rows.data + at;
        const uint64_t native =
            (gm_load_u64(row + 8 * GM_SUPPLY_PROFILES) >> GM_SUPPLY_NATIVE_SHIFT) - 1;
        if (gm_load_u64(row + 8 * GM_SUPPLY_TRUSTED) != 0 && native < GM_PROFILE_END)
            natives->of[native]++;
    }
    gm_reply_fini(&reply);
}

/* Devices without tensor cores get a warning only if no device supports the job's profile
   natively. */
struct gm_market_natives gm_offer_tensor_cores_check(struct gm_market *market,
                                                     const struct gm_recipe *recipe)
{
    if (!gm_profile_is_tensor(recipe->profile))
        return (struct gm_market_natives){0};
    const struct gm_market_natives listed = tensor_cores_count(market);
    struct gm_market_natives natives = listed;
    trusted_tensor_cores_count(market, &natives);
    for (enum gm_profile p = 0; market->tell != NULL && p < GM_PROFILE_END; p++) {
        char devices[64];
        const uint32_t count = natives.of[p];
        (void)snprintf(devices, sizeof devices, "warning: %u device%s at the broker", count,
                       gm_text_s(count));
        if (count > 0 && (gm_profile_is_tensor(p) || natives.of[recipe->profile] == 0))
            gm_composed_emulation_warn(recipe, recipe->fed, p, devices, market->tell,
                                       market->tell_ctx);
    }
    return listed;
}

static void memory_shortage_warn(const struct gm_market *market,
                                 const struct gm_task_memory *memory)
{
    char text[GM_WIRE_TEXT_MAX], beside[GM_WIRE_TEXT_MAX / 4] = "";
    char size[GM_TEXT_SIZE_CHARS], other[GM_TEXT_SIZE_CHARS];
    if (memory->offloaded_bytes < memory->least_bytes)
        (void)snprintf(beside, sizeof beside, ", or %s with %s of host memory",
                       gm_text_from_size(size, memory->offloaded_bytes),
                       gm_text_from_size(other, memory->host_bytes));
    (void)snprintf(text, sizeof text,
                   "no device that the broker lists has enough memory, so the job may wait: a "
                   "gradient task needs %s%s",
                   gm_text_from_size(size, memory->least_bytes), beside);
    market->tell(market->tell_ctx, text);
}

void gm_offer_memory_warn(struct gm_market *market, const struct gm_composed *composed)
{
    const struct gm_program *program = composed->programs.gradient;
    const enum gm_profile profile = gm_graph_profile(&composed->recipe, GM_TASK_GRADIENT);
    struct gm_task_memory memory;
    struct gm_msg_offer_ask last = {.slot = 0};
    struct gm_reply reply;
    bool more = true, fits = false;
    uint32_t count = 0;
    if (market->tell == NULL || gm_task_memory_estimate_plain(program, &memory, NULL) != GM_OK ||
        gm_task_memory_estimate_least(program, profile, &memory, NULL) != GM_OK)
        return;
    while (more && !fits && count < DEVICES_ASKED &&
           gm_offer_next(market, &last, &reply, &more, NULL) == GM_OK) {
        const struct gm_msg_offer *offer = &reply.message.offer;
        fits =
            more && gm_task_memory_needed(&memory, offer->host_memory_bytes) <= offer->memory_bytes;
        count += more;
        gm_reply_fini(&reply);
    }
    if (count > 0 && !more)
        memory_shortage_warn(market, &memory);
}
