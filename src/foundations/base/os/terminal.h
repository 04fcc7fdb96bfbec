/* What a display that fills a terminal needs to know about it. */
#ifndef GM_BASE_OS_TERMINAL_H
#define GM_BASE_OS_TERMINAL_H

#include <stdint.h>

/* Returns the height of the terminal on standard output, or 0 if it is unknown. */
unsigned gm_terminal_rows(void);
/* Waits up to `wait_ms` for a key, and returns its character or 0. The terminal's settings are as
   before when this returns. */
int gm_terminal_key_await(uint32_t wait_ms);

#endif
