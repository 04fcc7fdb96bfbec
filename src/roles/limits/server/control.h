/* Lets commands such as `gradmill pause` reach a running worker.

   The worker listens on the Unix socket "control" in its folder. A connection carries one request
   line and one reply line. File permissions are the only access control, and are set before the
   socket listens. One thread serves the clients in turn, and drops one that stalls for ten
   seconds. */
#ifndef GM_LIMITS_SERVER_CONTROL_H
#define GM_LIMITS_SERVER_CONTROL_H

#include "foundations/base/bytes.h"

enum { GM_CONTROL_ASK_SIZE = 128, GM_CONTROL_ANSWER_BYTES = 64 << 10 };

struct gm_control;

/* Starts the server, whose thread calls `answer` to append each reply without a newline. With
   `group`, the socket's group may connect too. No other process may use the folder, because an
   existing socket is replaced. */
enum gm_status gm_control_open(const char *folder, bool group,
                               void (*answer)(void *ctx, const char *ask, struct gm_buf *out),
                               void *ctx, struct gm_control **out,
                               struct gm_error *err) GM_MUST_USE;
void gm_control_close(struct gm_control *control); /* `control` may be NULL. */

/* Sends the request `ask`, and appends the reply to `answer`. Neither includes its newline. Returns
   GM_NOT_FOUND if no worker listens in the folder. */
enum gm_status gm_control_ask(const char *folder, const char *ask, struct gm_buf *answer,
                              struct gm_error *err) GM_MUST_USE;

#endif
