/* The priority that a server's owner gives to a peer's key. When the server is full, peers of a
   lower rank are dropped first. */
#ifndef GM_WIRE_RANK_H
#define GM_WIRE_RANK_H

enum gm_rank {
    GM_RANK_REFUSED = -1,
    GM_RANK_UNSAID = 0,
    GM_RANK_ANONYMOUS, /* The peer is served, but anybody can generate such a key. */
    GM_RANK_KNOWN,
};

#endif
