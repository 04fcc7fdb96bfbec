/* The interval between a worker's heartbeats, unless its broker names another in HELLO_OK. */
#ifndef GM_MESSAGE_HEARTBEAT_H
#define GM_MESSAGE_HEARTBEAT_H

#define GM_DEFAULT_HEARTBEAT_S 2

/* After an outage, workers get up to so long to connect again. They retry less often the longer it
   has lasted, and a laptop has to find its network. */
enum { GM_BROKER_RETURN_MS = 60000 };

#endif
