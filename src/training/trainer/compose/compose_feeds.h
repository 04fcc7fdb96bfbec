/* Checks the size and the price of a GRPO or generation job before it is submitted to a broker. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_FEEDS_H
#define GM_TRAINER_COMPOSE_COMPOSE_FEEDS_H

#include "training/trainer/compose/compose.h"

/* Sets the recipe's number of steps. Returns GM_LIMIT if a broker cannot run that many, with a
   message that suggests settings which fit. */
enum gm_status gm_compose_feed_count(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* Warns if a few long prompts double the price. */
enum gm_status gm_compose_price_warn(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;

#endif
