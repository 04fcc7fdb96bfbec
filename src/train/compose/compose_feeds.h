/* What a buyer hears of a job that samples answers, before it goes to a broker. */
#ifndef GM_TRAIN_COMPOSE_FEEDS_H
#define GM_TRAIN_COMPOSE_FEEDS_H

#include "train/compose/compose.h"

/* Sets the recipe's steps. GM_LIMIT: they are too many, and the message has settings that fit. */
enum gm_status gm_compose_feed_count(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* Warns if a few long prompts double the price. */
enum gm_status gm_compose_price_warn(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;

#endif
