#include "features/lending/earnings_feed.h"

#include <stdio.h>

#include "features/billing/notices.h"
#include "features/buying/job_json.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"

enum { FRESH_MS = 2000, WAIT_MS = 1000, PATIENCE_MS = 3000 };
enum { TERMS_FRESH_MS = 300000, TERMS_RETRY_MS = 10000 };

static void new_notices_log(const struct gm_earnings_feed *feed, const json_t *notices)
{
    for (size_t i = 0; i < json_array_size(notices); i++) {
        const json_t *notice = json_array_get(notices, i);
        bool told = false;
        for (size_t j = 0; j < json_array_size(feed->notices); j++)
            told = told || json_equal(notice, json_array_get(feed->notices, j));
        if (!told)
            gm_log(feed->log, GM_LOG_WARN, "%s", gm_json_text_get(notice, "text"));
    }
}

/* This function and the next are called with the lock, and release it while they ask. */
static void terms_fetch(struct gm_earnings_feed *feed, struct gm_market *market)
{
    struct gm_market_terms terms;
    struct gm_error err;
    (void)pthread_mutex_unlock(&feed->lock);
    const bool answered = gm_market_terms_get(market, &terms, &err) == GM_OK;
    (void)pthread_mutex_lock(&feed->lock);
    feed->terms_wanted = false;
    feed->terms_due_ms = gm_clock_monotonic_ms() + (answered ? TERMS_FRESH_MS : TERMS_RETRY_MS);
    if (!answered)
        return;
    json_t *notices = gm_notices_json(&terms, market->currency);
    new_notices_log(feed, notices);
    json_decref(feed->notices);
    feed->notices = notices;
    feed->price = terms.price;
    feed->has_price = true;
}

static void earnings_fetch(struct gm_earnings_feed *feed)
{
    struct gm_market *market = &feed->market;
    struct gm_earned earned;
    struct gm_error err;
    uint64_t available_nano;
    (void)pthread_mutex_unlock(&feed->lock);
    const bool answered =
        gm_market_earnings_get(market, &market->key.public_key, &earned, &err) == GM_OK &&
        gm_market_balance_get(market, &available_nano, &err) == GM_OK;
    (void)pthread_mutex_lock(&feed->lock);
    if (answered) {
        terms_fetch(feed, market);
        feed->earned = earned;
        feed->available_nano = available_nano;
        feed->unpaid = feed->has_price && feed->price == 0 && earned.total_nano == 0;
        feed->earned.unix_s = earned.unix_s != 0 ? earned.unix_s : gm_clock_unix_s();
    }
    (void)snprintf(feed->trouble, sizeof feed->trouble, "%s", answered ? "" : err.text);
    feed->known = feed->known || answered;
    feed->wanted = false;
    feed->answered_ms = gm_clock_monotonic_ms();
    (void)pthread_cond_broadcast(&feed->wake);
}

static void *feed_main(void *arg)
{
    struct gm_earnings_feed *feed = arg;
    (void)pthread_mutex_lock(&feed->lock);
    while (!feed->closing) {
        if (feed->wanted)
            earnings_fetch(feed);
        else if (feed->terms_wanted)
            terms_fetch(feed, &feed->shared);
        else
            (void)pthread_cond_wait(&feed->wake, &feed->lock);
    }
    (void)pthread_mutex_unlock(&feed->lock);
    return NULL;
}

enum gm_status gm_earnings_feed_start(struct gm_earnings_feed *feed, const struct gm_market *keys,
                                      const struct gm_log *log, struct gm_error *err)
{
    feed->log = log;
    feed->shared =
        (struct gm_market){.broker = keys->broker,
                           .client = keys->client,
                           .transfer = {.client = keys->client, .patience_ms = PATIENCE_MS}};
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
    if (feed->known)
        (void)json_object_set_new(json, "available", gm_credits_json(feed->available_nano));
    if (feed->known && feed->has_price)
        (void)json_object_set_new(json, "price", gm_credits_json(feed->price));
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
    const bool known = feed->known && feed->has_price;
    earnings_refresh(feed, known ? TERMS_FRESH_MS : TERMS_RETRY_MS, false);
    *price = feed->price;
    *fee_ppm = feed->earned.fee_ppm;
    (void)pthread_mutex_unlock(&feed->lock);
    return known;
}

bool gm_earnings_feed_price_get(struct gm_earnings_feed *feed, uint64_t *price)
{
    (void)pthread_mutex_lock(&feed->lock);
    const bool known = feed->has_price;
    *price = feed->price;
    (void)pthread_mutex_unlock(&feed->lock);
    return known;
}

void gm_earnings_feed_terms_watch(struct gm_earnings_feed *feed, bool reachable)
{
    (void)pthread_mutex_lock(&feed->lock);
    if (!reachable) {
        feed->terms_due_ms = 0;
    } else if (gm_clock_monotonic_ms() >= feed->terms_due_ms) {
        feed->terms_wanted = true;
        (void)pthread_cond_broadcast(&feed->wake);
    }
    (void)pthread_mutex_unlock(&feed->lock);
}

json_t *gm_earnings_feed_notices_json(struct gm_earnings_feed *feed)
{
    (void)pthread_mutex_lock(&feed->lock);
    json_t *notices = feed->notices != NULL ? json_deep_copy(feed->notices) : json_array();
    (void)pthread_mutex_unlock(&feed->lock);
    return notices;
}

void gm_earnings_feed_rows_emit(const json_t *earnings,
                                void (*row)(void *ctx, const char *name, const char *text),
                                void *ctx)
{
    static const char *const rows[][3] = {{"available", "balance", "available"},
                                          {"price", "price", "per TFLOPS-hour, before the fee"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows && !gm_json_flag_get(earnings, "free"); i++) {
        char text[2 * GM_MONEY_CHARS];
        uint64_t nano;
        if (gm_text_credits("", gm_json_text_get(earnings, rows[i][0]), &nano, NULL) != GM_OK)
            continue;
        (void)snprintf(text, sizeof text, "%s %s",
                       GM_MONEY(nano, gm_json_text_get(earnings, "currency")), rows[i][2]);
        row(ctx, rows[i][1], text);
    }
    gm_earnings_rows_emit(earnings, row, ctx);
}

void gm_earnings_feed_stop(struct gm_earnings_feed *feed)
{
    if (feed->started) {
        (void)pthread_mutex_lock(&feed->lock);
        feed->closing = true;
        (void)pthread_cond_broadcast(&feed->wake);
        (void)pthread_mutex_unlock(&feed->lock);
        gm_client_stop(feed->market.client);
        gm_client_stop(feed->shared.client);
        (void)pthread_join(feed->thread, NULL);
        json_decref(feed->notices);
        (void)pthread_cond_destroy(&feed->wake);
        (void)pthread_mutex_destroy(&feed->lock);
    }
    feed->started = false;
    gm_market_close(&feed->market);
}
