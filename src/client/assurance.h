/* What is known of a job's weights, in words: how many steps rest on one key, and what is disputed.
 */
#ifndef GM_CLIENT_ASSURANCE_H
#define GM_CLIENT_ASSURANCE_H

#include <stdio.h>

#include "client/market.h"
#include "message/assurance.h"

/* One sentence on each line. A job whose profile allows no checks has one only for missed rounds.
 */
const char *gm_assurance_text(const struct gm_job_view *view, char out[static GM_ASSURANCE_CHARS]);
/* "weighted", "even" or "named"; NULL: the job has no second key. */
const char *gm_assurance_second_name(const struct gm_job_view *view);
/* The lines of gm_assurance_text, in a column beside the label. */
void gm_assurance_print(FILE *stream, const char *label, const char *lines);

#endif
