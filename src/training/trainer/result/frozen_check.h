/* Tells whether a base model on this machine is the one that a job at a broker was trained on,
   where nothing but the job's recipe says which one that was. */
#ifndef GM_TRAINER_RESULT_FROZEN_CHECK_H
#define GM_TRAINER_RESULT_FROZEN_CHECK_H

#include "training/job/recipe.h"
#include "training/model/pretrained.h"

/* Compares a sample of the base's tensors with the recipe's frozen ones. It changes the element
   types of the base's parameters. */
bool gm_frozen_tensors_match(const struct gm_recipe *recipe, struct gm_pretrained *base);

#endif
