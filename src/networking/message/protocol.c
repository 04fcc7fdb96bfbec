/* The number has this file to itself, so that tests can link the program with another one. */
#include "networking/message/protocol.h"

const uint32_t gm_protocol = 3;
