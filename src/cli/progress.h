/* What a person sees while something runs, at the width of the terminal, which may change: a line
   that redraws itself there, plain lines now and then elsewhere, one JSON object per line with
   --json. All of it goes to standard error, except JSON, so that standard output holds results. */
#ifndef GM_CLI_PROGRESS_H
#define GM_CLI_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "foundations/base/status.h"

/* ---- any text ---- */

/* How wide lines may be: as the stream's terminal, else as COLUMNS says, else 80. */
size_t gm_screen_columns(FILE *stream);
/* Prints words in lines that fit. The cursor is in column `indent`, where further lines begin, too;
   an empty line in the text stays one, other ends of lines are blanks. */
void gm_screen_words(FILE *stream, size_t indent, const char *text);
/* A sentence so, from the start of a line to the end of one. */
void gm_screen_say(FILE *stream, size_t indent, const char *format, ...) GM_PRINTF(3, 4);
/* Redraws the line of a terminal at standard error; what does not fit is cut. */
void gm_screen_line(const char *format, ...) GM_PRINTF(1, 2);
/* Ends that: other text can follow. */
void gm_screen_clear(void);

/* ---- a job ---- */

struct gm_progress {
    bool json;
    bool terminal;
    uint32_t step_count;
    uint32_t replicas, inner_steps; /* of a DiLoCo job, whose steps are rounds; set after _init */
    const char *unit;               /* what a plain line counts; "step " unless set after _init */
    uint64_t shown_ns;              /* 0: nothing was shown */
    uint32_t shown_step;
    /* For the time that is left: */
    uint32_t step;       /* seen last */
    uint64_t moved_ns;   /* when it was new */
    uint32_t first_step; /* the first that was seen to end: what came before was no work */
    uint64_t first_ns;
};

struct gm_progress_figures {
    uint32_t step; /* done */
    float loss;    /* NaN: not known */
    float loss_validation;
    double tokens_per_s;
    bool padded;                 /* that rate counts padding too */
    float reward, answer_tokens; /* of GRPO, shown in place of the loss; else a length of 0 */
    uint32_t workers;            /* 0: not a market */
    const char *note;            /* NULL: none */
    const char *setback; /* for JSON: why `step` is lower than it was; NULL or empty: it is not */
    bool stopped;        /* before its last step, for good */
    const char *cost, *currency; /* for JSON; NULL: none */
};

void gm_progress_init(struct gm_progress *progress, uint32_t step_count, bool json);
/* Draws when it is time to; `last` always does. */
void gm_progress_show(struct gm_progress *progress, const struct gm_progress_figures *figures,
                      bool last);
/* Clears the bar, so that other text can follow. */
void gm_progress_break(struct gm_progress *progress);

#endif
