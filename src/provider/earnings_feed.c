#include "provider/earnings_feed.h"

#include <stdio.h>

#include "base/os/clock.h"

enum { FRESH_MS = 2000, WAIT_MS = 1000, PATIENCE_MS = 3000 };
enum { TERMS_FRESH_MS = 300000, TERMS_RETRY_MS = 10000 };

static bool broker_price_ask(struct gm_market *market, uint64_t *price)
{
    const struct gm_message request = {.type = GM_MESSAGE_TERMS_ASK};
    struct gm_reply reply;
    struct gm_error err;
    if (gm_market_ask(market, &request, GM_MESSAGE_TERMS, &reply, &err) != GM_OK)
        return false;
    *price = reply.message.terms.price;
    gm_reply_fini(&reply);
    return true;
}

static void *feed_main(void *arg)
{
    struct gm_earnings_feed *feed = arg;
    (void)pthread_mutex_lock(&feed->lock);
    while (!feed->closing) {
        if (!feed->wanted) {
            (void)pthread_cond_wait(&feed->wake, &feed->lock);
            continue;
        }
        struct gm_earned earned;
        struct gm_error err;
        (void)pthread_mutex_unlock(&feed->lock);
        const bool answered = gm_market_earnings_get(&feed->market, &feed->market.key.public_key,
                                                     &earned, &err) == GM_OK;
        uint64_t price = 0;
        const bool has_price = answered && broker_price_ask(&feed->market, &price);
        (void)pthread_mutex_lock(&feed->lock);
        if (answered) {
            feed->earned = earned;
            feed->unpaid = has_price && price == 0 && earned.total_nano == 0;
            feed->earned.unix_s = earned.unix_s != 0 ? earned.unix_s : gm_clock_unix_s();
        }
        (void)snprintf(feed->trouble, sizeof feed->trouble, "%s", answered ? "" : err.text);
        feed->price = has_price ? price : feed->price;
        feed->has_price = feed->has_price || has_price;
        feed->known = feed->known || answered;
        feed->wanted = false;
        feed->answered_ms = gm_clock_monotonic_ms();
        (void)pthread_cond_broadcast(&feed->wake);
    }
    (void)pthread_mutex_unlock(&feed->lock);
    return NULL;
}

enum gm_status gm_earnings_feed_start(struct gm_earnings_feed *feed, const struct gm_market *keys,
                                      struct gm_error *err)
{
    feed->market = (struct gm_market){.key = keys->key,
                                      .broker = keys->broker,
                                      .address = keys->address,
                                      .proxy = keys->proxy,
                                      .folder = keys->folder};
    GM_TRY(gm_market_dial(&feed->market, err));
    feed->market.transfer.patience_ms = PATIENCE_MS;
    feed->started = gm_clock_locks_init(&feed->lock, &feed->wake) &&
                    pthread_create(&feed->thread, NULL, feed_main, feed) == 0;
    return feed->started ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "no thread for the earnings");
}

/* Wakes the feed's thread if the earnings are older than `fresh_ms`. The lock must be held. With
   `wait`, all callers share one deadline, which is WAIT_MS after the request began. */
static void earnings_refresh(struct gm_earnings_feed *feed, uint64_t fresh_ms, bool wait)
{
    if (!feed->wanted &&
        (feed->answered_ms == 0 || gm_clock_monotonic_ms() - feed->answered_ms >= fresh_ms)) {
        feed->wanted = true;
        feed->wanted_ms = gm_clock_monotonic_ms();
        (void)pthread_cond_broadcast(&feed->wake);
    }
    for (uint64_t passed_ms = gm_clock_monotonic_ms() - feed->wanted_ms;
         wait && feed->wanted && passed_ms < WAIT_MS;
         passed_ms = gm_clock_monotonic_ms() - feed->wanted_ms) {
        struct timespec until;
        gm_clock_deadline(&until, WAIT_MS - passed_ms);
        (void)pthread_cond_timedwait(&feed->wake, &feed->lock, &until);
    }
}

static json_t *feed_json(struct gm_earnings_feed *feed, uint64_t fresh_ms, bool wait)
{
    (void)pthread_mutex_lock(&feed->lock);
    earnings_refresh(feed, fresh_ms, wait);
    const bool late = feed->wanted && feed->trouble[0] == '\0';
    json_t *json = gm_earnings_json(feed->known ? &feed->earned : NULL,
                                    late ? "it has not answered yet" : feed->trouble);
    if (feed->unpaid)
        (void)json_object_set_new(json, "free", json_true());
    (void)pthread_mutex_unlock(&feed->lock);
    return json;
}

json_t *gm_earnings_feed_json(struct gm_earnings_feed *feed, bool fresh)
{
    return feed_json(feed, FRESH_MS, fresh);
}

json_t *gm_earnings_feed_cached_json(struct gm_earnings_feed *feed)
{
    return feed_json(feed, TERMS_FRESH_MS, false);
}

bool gm_earnings_feed_price_and_fee(struct gm_earnings_feed *feed, uint64_t *price,
                                    uint64_t *fee_ppm)
{
    (void)pthread_mutex_lock(&feed->lock);
    const bool known = feed->has_price;
    earnings_refresh(feed, known ? TERMS_FRESH_MS : TERMS_RETRY_MS, false);
    *price = feed->price;
    *fee_ppm = feed->earned.fee_ppm;
    (void)pthread_mutex_unlock(&feed->lock);
    return known;
}

void gm_earnings_feed_stop(struct gm_earnings_feed *feed)
{
    if (feed->started) {
        (void)pthread_mutex_lock(&feed->lock);
        feed->closing = true;
        (void)pthread_cond_broadcast(&feed->wake);
        (void)pthread_mutex_unlock(&feed->lock);
        gm_client_stop(feed->market.client);
        (void)pthread_join(feed->thread, NULL);
        (void)pthread_cond_destroy(&feed->wake);
        (void)pthread_mutex_destroy(&feed->lock);
    }
    feed->started = false;
    gm_market_close(&feed->market);
}
