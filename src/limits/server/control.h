/* The control socket in a worker's folder, at which the folder's owner sends a line and gets a line
   back. File permissions decide who may. */
#ifndef GM_LIMITS_SERVER_CONTROL_H
#define GM_LIMITS_SERVER_CONTROL_H

#include "base/bytes.h"

enum { GM_CONTROL_ASK_SIZE = 128, GM_CONTROL_ANSWER_BYTES = 64 << 10 };

struct gm_control;

/* `answer` appends a line without its end; it is called in a thread of its own, one at a time.
   With `group` the folder's group may ask, too. The folder must be this process's alone. */
enum gm_status gm_control_open(const char *folder, bool group,
                               void (*answer)(void *ctx, const char *ask, struct gm_buf *out),
                               void *ctx, struct gm_control **out,
                               struct gm_error *err) GM_MUST_USE;
void gm_control_close(struct gm_control *control); /* NULL is allowed */

/* `ask` is a line without its end, and so is what comes. GM_NOT_FOUND: nobody answers there. */
enum gm_status gm_control_ask(const char *folder, const char *ask, struct gm_buf *answer,
                              struct gm_error *err) GM_MUST_USE;

#endif
