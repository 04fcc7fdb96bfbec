/* Tells whether a base model on this machine is the one that a job at a broker was trained on,
   where nothing but the job's recipe says which one that was. */
#ifndef GM_TRAIN_RESULT_FROZEN_CHECK_H
#define GM_TRAIN_RESULT_FROZEN_CHECK_H

#include "job/recipe.h"
#include "model/pretrained.h"

/* Compares a sample of the base's tensors with the recipe's frozen ones. It changes the element
   types of the base's parameters. */
bool gm_frozen_tensors_match(const struct gm_recipe *recipe, struct gm_pretrained *base);

#endif
