/* The interval between a worker's heartbeats, unless its broker names another in HELLO_OK. */
#ifndef GM_MESSAGE_HEARTBEAT_H
#define GM_MESSAGE_HEARTBEAT_H

#define GM_DEFAULT_HEARTBEAT_S 2

#endif
