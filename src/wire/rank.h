/* What a server's owner thinks of a peer's key. Where room is short, lower ranks give way. */
#ifndef GM_WIRE_RANK_H
#define GM_WIRE_RANK_H

enum gm_rank {
    GM_RANK_REFUSED = -1,
    GM_RANK_UNSAID = 0,
    GM_RANK_ANONYMOUS, /* it is served, but anybody can make such a key */
    GM_RANK_KNOWN,
};

#endif
