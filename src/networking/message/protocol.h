/* The number of the protocol. Programs work together only if their numbers are equal. */
#ifndef GM_MESSAGE_PROTOCOL_H
#define GM_MESSAGE_PROTOCOL_H

#include <stdint.h>

/* Raise it in every release that changes a message or its meaning. A new operation or profile needs
   no new number, since workers announce theirs. */
extern const uint32_t gm_protocol;

enum { GM_PROTOCOL_UNNUMBERED = 1 }; /* This stands for a session or store that names no number. */

#endif
