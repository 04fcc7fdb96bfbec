#include "foundations/trust/stream.h"

#include <string.h>

#include <sodium.h>

#include "foundations/base/bytes.h"

enum { BLOCK_BYTES = 64 };

void gm_stream_init(struct gm_stream *stream, const uint8_t key[static GM_STREAM_KEY_BYTES])
{
    *stream = (struct gm_stream){.left = 0};
    memcpy(stream->key, key, GM_STREAM_KEY_BYTES);
}

static void refill(struct gm_stream *stream)
{
    static const uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];
    unsigned char *bytes = (unsigned char *)stream->words;
    memset(bytes, 0, sizeof stream->words);
    (void)crypto_stream_chacha20_xor_ic(bytes, bytes, sizeof stream->words, nonce, stream->block,
                                        stream->key);
    stream->block += sizeof stream->words / BLOCK_BYTES;
    stream->left = GM_STREAM_WORDS;
}

uint64_t gm_stream_u64(struct gm_stream *stream)
{
    if (stream->left == 0)
        refill(stream);
    return gm_load_u64((const uint8_t *)&stream->words[--stream->left]);
}

void gm_stream_wipe(struct gm_stream *stream)
{
    sodium_memzero(stream, sizeof *stream);
}
