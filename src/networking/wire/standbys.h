/* The addresses of standby brokers that a client has learned, saved in a file for its next run. The
   file is only a hint, so I/O errors are ignored. */
#ifndef GM_WIRE_STANDBYS_H
#define GM_WIRE_STANDBYS_H

#include "foundations/base/os/path.h"
#include "foundations/trust/key.h"
#include "networking/wire/address.h"

struct gm_standbys {
    char path[GM_PATH_MAX]; /* empty if the list is not saved to a file */
    char list[GM_ADDRESSES_CHARS];
};

/* Loads the saved list. There is one file for each pair of a broker's key and the address dialled.
   `folder` may be NULL. */
void gm_standbys_load(struct gm_standbys *standbys, const char *folder,
                      const struct gm_key_public *broker, const char *address);
/* Replaces the list with one that a broker sent, and returns false if that is not valid. A standby
   need not list itself, so `here`, unless NULL, adds the address at which it answered. */
bool gm_standbys_learn(struct gm_standbys *standbys, struct gm_bytes list, const char *here);

#endif
