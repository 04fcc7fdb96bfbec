/* The linker prefers this number to the one in the library. */
#include "networking/message/protocol.h"

const uint32_t gm_protocol = 1000;
