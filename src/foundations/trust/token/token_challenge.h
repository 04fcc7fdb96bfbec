/* The challenge: a broker asks a worker, under its signature and before it counts the time, to open
   pieces of an attested result. Which pieces follows from the nonce, to which the lease committed,
   and from the attestation: anybody can derive them again (trust/audit_seed.h). */
#ifndef GM_TRUST_TOKEN_CHALLENGE_H
#define GM_TRUST_TOKEN_CHALLENGE_H

#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

enum gm_challenge_kind {
    GM_CHALLENGE_TILES = 1,     /* samples tiles, by cost */
    GM_CHALLENGE_FULL_SET = 2,  /* also at least one tile of every record of the trace */
    GM_CHALLENGE_OPERATION = 3, /* one operation, wholly */
    GM_CHALLENGE_ELEMENTS = 4,  /* as TILES, but one element of each */
    GM_CHALLENGE_CHUNK = 5,     /* one named chunk, with all its strips: for disputes */
};

/* How tiles are drawn. */
enum gm_challenge_draw {
    GM_CHALLENGE_BY_COST = 1,
    GM_CHALLENGE_BY_TRAIL =
        2, /* also what the first of them hangs on (proof/audit/audit_trail.h) */
    GM_CHALLENGE_BY_OUTPUTS = 3, /* also tiles of the outputs, and all that these depend on */
    /* Is added to one of the three, and limits the work of planning (proof/effort.h). */
    GM_CHALLENGE_BOUNDED = 4,
    GM_CHALLENGE_NEWEST = GM_CHALLENGE_BY_OUTPUTS + GM_CHALLENGE_BOUNDED,
};

static inline bool gm_challenge_draw_is_bounded(enum gm_challenge_draw draw)
{
    return (draw & GM_CHALLENGE_BOUNDED) != 0;
}

/* Returns which of the three it is. */
static inline enum gm_challenge_draw gm_challenge_draw_tiles(enum gm_challenge_draw draw)
{
    return (enum gm_challenge_draw)(draw % GM_CHALLENGE_BOUNDED);
}

static inline enum gm_challenge_draw gm_challenge_draw_make(enum gm_challenge_draw tiles,
                                                            bool bounded)
{
    return (enum gm_challenge_draw)(tiles + (bounded ? GM_CHALLENGE_BOUNDED : 0));
}

/* "tiles", "full set", "operation", "elements", "chunk"; "?" for no kind. */
const char *gm_challenge_kind_name(enum gm_challenge_kind kind);

struct gm_challenge_token {
    struct gm_key_public broker; /* who signs */
    struct gm_hash worker;       /* thumbprint */
    uint64_t issued_s;           /* Unix time */
    struct gm_hash attestation;  /* gm_token_hash of it */
    uint8_t lease[GM_TOKEN_ID_BYTES];
    uint8_t nonce[GM_TOKEN_NONCE_BYTES]; /* gm_audit_commitment of it is the lease's `audit` */
    uint64_t samples;
    enum gm_challenge_kind kind;
    enum gm_challenge_draw draw; /* 0 is BY_COST */
    uint64_t deadline_unix_ms;   /* the answer must be there by then */
    /* CHUNK alone: the chunk of that output of that operation, in the last iteration. */
    uint32_t node, output;
    uint64_t chunk;
};

/* Signs and appends the token to `out`; the broker is `key`, whatever the struct says. */
enum gm_status gm_challenge_token_sign(const struct gm_challenge_token *challenge,
                                       const struct gm_key *key, struct gm_buf *out,
                                       struct gm_error *err) GM_MUST_USE;
/* Valid, that is strictly encoded and signed by `broker`; GM_INVALID or GM_UNTRUSTED otherwise. */
enum gm_status gm_challenge_token_open(struct gm_challenge_token *challenge, struct gm_bytes token,
                                       struct gm_error *err) GM_MUST_USE;

#endif
