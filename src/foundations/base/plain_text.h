/* Sanitizes text from peers and files for display, so that it cannot send commands to a terminal,
   or forge or reorder a line. */
#ifndef GM_BASE_PLAIN_TEXT_H
#define GM_BASE_PLAIN_TEXT_H

#include <stdint.h>
#include <stdio.h>

#include "foundations/base/bytes.h"

/* C0 and C1 controls, DEL, line and paragraph separators, and bidirectional controls. */
bool gm_char_is_control(uint32_t code);
/* Replaces each control character, and each byte that is not valid UTF-8, with '?' in place. */
void gm_plain_text(char *text);
/* Copies as many whole characters as fit in `out`, and replaces control characters with '?'. */
void gm_plain_copy(char *out, size_t size, struct gm_bytes text);
/* Like fprintf for up to 4 KiB, but replaces control characters with '?'. The only line feeds that
   stay are those with which `format` begins and ends. */
void gm_plain_print(FILE *stream, const char *format, ...) GM_PRINTF(2, 3);
/* Prints a text of several lines, and replaces the control characters within each line with '?'. */
void gm_plain_print_lines(FILE *stream, struct gm_bytes text);

#endif
