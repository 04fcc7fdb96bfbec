/* A keyed pseudo-random generator based on ChaCha20: the same key always gives the same numbers. A
   stream must be used by one thread at a time. */
#ifndef GM_TRUST_STREAM_H
#define GM_TRUST_STREAM_H

#include <stddef.h>
#include <stdint.h>

enum { GM_STREAM_KEY_BYTES = 32, GM_STREAM_WORDS = 512 };

struct gm_stream {
    uint8_t key[GM_STREAM_KEY_BYTES];
    uint64_t block; /* ChaCha20's next block counter */
    size_t left;    /* how many of `words` have not been returned yet */
    uint64_t words[GM_STREAM_WORDS];
};

void gm_stream_init(struct gm_stream *stream, const uint8_t key[static GM_STREAM_KEY_BYTES]);
uint64_t gm_stream_u64(struct gm_stream *stream);
void gm_stream_wipe(struct gm_stream *stream);

#endif
