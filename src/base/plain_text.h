/* Text from peers and files, made safe to show: a terminal must not obey it, and it must not forge
   or reorder a line. */
#ifndef GM_BASE_PLAIN_TEXT_H
#define GM_BASE_PLAIN_TEXT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/bytes.h"

/* C0 and C1 controls, DEL, line and paragraph separators, and bidirectional controls. */
bool gm_char_is_control(uint32_t code);
/* Replaces, in place, each such character and each byte that is not UTF-8 by '?'. */
void gm_plain_text(char *text);
/* Copies as many whole characters as fit, and makes them plain. */
void gm_plain_copy(char *out, size_t size, struct gm_bytes text);
/* fprintf through gm_plain_text, for up to 4 KiB. The only line feeds that stay are those with
   which `format` begins and ends. */
void gm_plain_print(FILE *stream, const char *format, ...) GM_PRINTF(2, 3);
/* The same for each line of a text that may have several. */
void gm_plain_print_lines(FILE *stream, struct gm_bytes text);

#endif
