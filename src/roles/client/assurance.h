/* Describes in words how well a job's weights are verified: how many steps only one worker's key
   vouches for, and which are disputed. */
#ifndef GM_CLIENT_ASSURANCE_H
#define GM_CLIENT_ASSURANCE_H

#include <stdio.h>

#include "networking/message/assurance.h"
#include "roles/client/market.h"

/* Describes how well the job is verified, in one sentence per line. If the job's profile cannot be
   verified, the text only reports rounds that federated sites have missed. */
const char *gm_assurance_text(const struct gm_job_view *view, char out[static GM_ASSURANCE_CHARS]);
/* Returns how the second worker that repeats the job's steps is chosen: "weighted", "even" or
   "named". Returns NULL if the job has none. */
const char *gm_assurance_replica_choice_name(const struct gm_job_view *view);
/* Prints the lines of gm_assurance_text, aligned in a column to the right of `label`. */
void gm_assurance_print(FILE *stream, const char *label, const char *lines);

#endif
