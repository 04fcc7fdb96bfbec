/* The part of composing a federated job: its datasets stay at their sites. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_SITES_H
#define GM_TRAINER_COMPOSE_COMPOSE_SITES_H

#include "training/trainer/compose/compose.h"

/* Puts the sites into the recipe, and imports the buyer's own validation data. */
enum gm_status gm_compose_sites(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* Refuses a job whose sites' cards disagree, or whose model cannot read their conversations. This
   is not part of composing, since the results of stored jobs must still be fetched and verified. */
enum gm_status gm_compose_sites_check(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
/* Sets a federated round's local steps, and how the sites' results are combined. */
void gm_compose_rounds(struct gm_composed *out);

#endif
