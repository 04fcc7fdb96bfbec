/* The host memory for a segment's held states, which broker and worker must count alike. */
#ifndef GM_SEGMENT_ROOM_H
#define GM_SEGMENT_ROOM_H

enum {
    /* One being uploaded, a step's input, and its output during an audit. */
    GM_SEGMENT_HELD_STATES = 3,
    /* A device without memory of its own offers a quarter of --memory for them. */
    GM_SEGMENT_SHARED_PART = 4,
};

#endif
