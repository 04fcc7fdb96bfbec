/* Two small types that all of the broker's state uses: an id, and an owned byte string. */
#ifndef GM_BROKER_STATE_ID_H
#define GM_BROKER_STATE_ID_H

#include "networking/message/message.h"

struct gm_broker_id {
    uint8_t bytes[GM_ID_BYTES];
};

struct gm_broker_text {
    uint8_t *data;
    size_t size_bytes;
};

#endif
