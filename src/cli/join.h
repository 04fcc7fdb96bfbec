/* Reads the join line, which gives a broker's key and address, from the operands of `join` and
   `service install`. */
#ifndef GM_CLI_JOIN_H
#define GM_CLI_JOIN_H

#include "features/call/args.h"

enum { GM_JOIN_LINE_SIZE = 4096 };

/* Joins the operands from `first` on, since a line that was pasted without its quotation marks
   arrives as several. For "-", it reads standard input. It returns `line`. */
const char *gm_join_line_read(const struct gm_args *args, size_t first,
                              char line[static GM_JOIN_LINE_SIZE]);

#endif
