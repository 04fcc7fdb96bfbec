/* A program with products of more than 1024 terms, with and without a bias, whose weights are
   carried from iteration to iteration, and whose two small vectors change places each time. */
#ifndef GM_TESTS_PROOF_LONG_PROGRAM_H
#define GM_TESTS_PROOF_LONG_PROGRAM_H

#include "foundations/tensors/program.h"
#include "foundations/tensors/tensor.h"

enum { LONG_ROWS = 40, LONG_TERMS = 2500, LONG_COLS = 33, LONG_INPUTS = 4 };

struct gm_program *long_program(void);
/* Node whose output is the long product with a bias. */
uint32_t long_product(const struct gm_program *program);
/* Tensors for its inputs; free with gm_host_tensors_fini. */
void long_inputs(const struct gm_program *program, struct gm_tensor inputs[static LONG_INPUTS]);

#endif
