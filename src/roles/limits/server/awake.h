/* Keeps the machine from sleeping while a worker needs it, and detects when it is about to sleep
   anyway. No function here blocks, and any thread may call them. */
#ifndef GM_LIMITS_SERVER_AWAKE_H
#define GM_LIMITS_SERVER_AWAKE_H

#include "foundations/base/log.h"

enum { GM_AWAKE_GAP_SIZE = 256 };

/* `systemd-inhibit --list` shows a worker's inhibitors under this name. */
#define GM_AWAKE_WHO "Gradmill"

struct gm_awake;

/* `may_block` says whether the owner lets the worker prevent sleep. Returns NULL if out of
   memory. */
struct gm_awake *gm_awake_open(bool may_block, const struct gm_log *log);
void gm_awake_close(struct gm_awake *awake); /* `awake` may be NULL. */

/* With `block`, the machine is kept from sleeping. With `delay`, a sleep that is forced waits for
   as long as the system allows, or until `delay` is false. */
void gm_awake_inhibitors_set(struct gm_awake *awake, bool block, bool delay);
/* Whether the system has announced a sleep, and has not yet woken from it. */
bool gm_awake_sleep_is_announced(struct gm_awake *awake);
/* Writes why the worker cannot block sleep on a machine that may sleep, or else an empty text. */
void gm_awake_failure_text(struct gm_awake *awake, char out[static GM_AWAKE_GAP_SIZE]);

#endif
