/* The interval between a worker's heartbeats, unless its broker names another in HELLO_OK. */
#ifndef GM_MESSAGE_HEARTBEAT_H
#define GM_MESSAGE_HEARTBEAT_H

#define GM_DEFAULT_HEARTBEAT_S 2

/* After a broker's outage, workers get up to this long to reconnect. They retry less often the
   longer it has lasted, and a laptop first has to find its network. */
enum { GM_BROKER_RETURN_MS = 60000 };

#endif
