/* Figures of a run, in its closing lines and in lines of JSON that are written field by field. */
#ifndef GM_CLI_FIGURE_H
#define GM_CLI_FIGURE_H

#include <stdint.h>

#include "features/call/record.h"

/* ,"name":1.25 on standard output; NaN, which JSON lacks, is null. */
void gm_figure_print(const char *name, float value);
/* ,"best_step":20,"best_loss_validation":1.25; both are null for step 0. */
void gm_figure_print_best(uint32_t step, float loss);
/* ,"name":"text", with what JSON wants escaped. */
void gm_figure_print_text(const char *name, const char *text);

/* The closing lines that say what a result of train, fetch or merge has lost, if anything. */
void gm_figure_print_losses(const gradmill_record *result);

#endif
