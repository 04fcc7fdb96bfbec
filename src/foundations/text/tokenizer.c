#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/text/tokenizer_state.h"
#include "foundations/text/unicode.h"

static const char image_token[] = "<image_soft_token>";

/* The state of gm_tokenizer_offsets_map, which maps offsets in a text to offsets in its tokens'
   texts. */
struct places {
    const uint8_t *text;
    size_t *offsets;
    size_t count, next; /* the number of offsets, and the first one not mapped yet */
    size_t size;        /* the total length of the tokens' texts so far */
    struct gm_buf normal;
};

/* The context that all stages of encoding one text share. */
struct encode {
    const struct gm_tokenizer *tokenizer;
    struct gm_bpe_room room;
    struct gm_buf *ids;
    struct places *places; /* If not NULL, offsets are mapped and no ids are produced. */
};

static struct gm_bytes bytes_slice(struct gm_bytes text, size_t from, size_t to)
{
    return (struct gm_bytes){text.data + from, to - from};
}

/* ---- words ---- */

static enum gm_status words_encode(struct encode *encode, struct gm_bytes text)
{
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        struct gm_bytes rest = bytes_slice(text, at, text.size_bytes);
        size = gm_pretokenize_word_size(encode->tokenizer->cut, rest);
        while (size < rest.size_bytes && encode->tokenizer->joins_space[rest.data[size - 1]])
            size += gm_pretokenize_word_size(encode->tokenizer->cut,
                                             bytes_slice(rest, size, rest.size_bytes));
        GM_TRY(gm_bpe_word_encode(&encode->tokenizer->bpe, &encode->room,
                                  bytes_slice(rest, 0, size), encode->ids));
    }
    return GM_OK;
}

/* Splits off groups of digits, and encodes each group and the text between groups independently. */
static enum gm_status digits_encode(struct encode *encode, struct gm_bytes text)
{
    size_t from = 0;
    uint32_t code;
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        size = gm_utf8_read(bytes_slice(text, at, text.size_bytes), &code);
        if (size == 0)
            return GM_INVALID;
        if (gm_char_class(code) != GM_CHAR_NUMBER)
            continue;
        for (uint8_t count = 1; count < encode->tokenizer->digits; count++) {
            const size_t next = gm_utf8_read(bytes_slice(text, at + size, text.size_bytes), &code);
            if (next == 0 || gm_char_class(code) != GM_CHAR_NUMBER)
                break;
            size += next;
        }
        GM_TRY(words_encode(encode, bytes_slice(text, from, at)));
        GM_TRY(words_encode(encode, bytes_slice(text, at, at + size)));
        from = at + size;
    }
    return words_encode(encode, bytes_slice(text, from, text.size_bytes));
}

/* ---- added tokens ---- */

/* Caches the added-token matcher's states for a stretch of the text. The stretch is longer than any
   token's name, so no byte is read more than twice. */
struct window {
    size_t from, to;
    uint32_t states[2 * GM_ADDED_BYTES_MAX];
};

/* Returns the node of the longest added token that begins at `at`, which must not decrease between
   calls. */
static const struct gm_matcher_node *added_token_at(const struct gm_added *added,
                                                    struct window *window, struct gm_bytes text,
                                                    size_t at)
{
    if (at >= window->to) {
        const size_t to = at + sizeof window->states / sizeof *window->states;
        const size_t end = to + added->size_max;
        uint32_t state = 0;
        window->from = at;
        window->to = to;
        for (size_t i = end < text.size_bytes ? end : text.size_bytes; i-- > at;) {
            state = gm_matcher_step(&added->matcher, state, text.data[i]);
            if (i < to)
                window->states[i - at] = state;
        }
    }
    /* NOLINTNEXTLINE(clang-analyzer-core.uninitialized.ArraySubscript): `at` is in the text */
    return &added->matcher.nodes[window->states[at - window->from]];
}

static bool is_space_at(struct gm_bytes text, size_t at, size_t *size)
{
    uint32_t code;
    *size = gm_utf8_read(bytes_slice(text, at, text.size_bytes), &code);
    return *size > 0 && gm_char_class(code) == GM_CHAR_SPACE;
}

static size_t spaces_after(struct gm_bytes text, size_t at)
{
    size_t size;
    while (is_space_at(text, at, &size))
        at += size;
    return at;
}

/* Returns the start of the white space that ends at `to`, looking back no further than `from`. */
static size_t spaces_before(struct gm_bytes text, size_t from, size_t to)
{
    size_t found = to, size;
    for (size_t at = to; at > from;) {
        at--;
        if ((text.data[at] & 0xc0) == 0x80)
            continue;
        if (!is_space_at(text, at, &size))
            break;
        found = at;
    }
    return found;
}

/* Maps all remaining offsets up to `end` to the current end of the tokens' texts. */
static void offsets_map_until(struct places *places, size_t end)
{
    for (; places->next < places->count && places->offsets[places->next] <= end; places->next++)
        places->offsets[places->next] = places->size;
}

/* Emits the added token `id`, which was matched at the slice `name` of the text. */
static enum gm_status added_token_emit(struct encode *encode, uint32_t id, struct gm_bytes name)
{
    struct places *places = encode->places;
    if (places != NULL) {
        const size_t start = (size_t)(name.data - places->text);
        offsets_map_until(places, start);
        places->size += gm_tokenizer_token_text(encode->tokenizer, id).size_bytes;
        offsets_map_until(places, start + name.size_bytes);
        return GM_OK;
    }
    if (id >= encode->tokenizer->token_count)
        return GM_UNSUPPORTED;
    uint8_t *out = gm_buf_extend(encode->ids, sizeof id);
    if (out == NULL)
        return encode->ids->status;
    gm_store_u32(out, id);
    return GM_OK;
}

typedef enum gm_status piece_encode(struct encode *encode, struct gm_bytes text,
                                    enum gm_place place);

/* Emits the added tokens in `text`, and calls `next` for the text between them. */
static enum gm_status added_tokens_split(struct encode *encode, uint32_t normalized,
                                         struct gm_bytes text, enum gm_place place,
                                         piece_encode *next)
{
    const struct gm_added *added = &encode->tokenizer->added[normalized];
    /* Left uninitialized for speed, since the text may be far shorter than it. */
    struct window window;
    size_t from = 0;
    window.from = window.to = 0;
    for (size_t at = 0; added->size_max > 0 && at < text.size_bytes; at++) {
        const struct gm_matcher_node *found = added_token_at(added, &window, text, at);
        const uint32_t id = found->id, size = found->size;
        if (size == 0)
            continue;
        const struct gm_token *token = &encode->tokenizer->tokens[id];
        size_t to = token->strips_left ? spaces_before(text, from, at) : at;
        if (to > from)
            GM_TRY(next(encode, bytes_slice(text, from, to), place));
        GM_TRY(added_token_emit(encode, id, bytes_slice(text, at, at + size)));
        place = GM_PLACE_AFTER_TOKEN;
        from = at + size;
        if (token->strips_right)
            from = spaces_after(text, from);
        at = from - 1;
    }
    if (from == text.size_bytes)
        return GM_OK;
    return next(encode, bytes_slice(text, from, text.size_bytes), place);
}

/* ---- normalization ---- */

static const uint8_t space_mark[] = {0xe2, 0x96, 0x81}; /* U+2581 */

static bool wants_space(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                        enum gm_place place)
{
    if (tokenizer->prefix == GM_PREFIX_PIECE)
        return place != GM_PLACE_INSIDE;
    if (text.data[0] == ' ' || (tokenizer->spaces && text.size_bytes >= sizeof space_mark &&
                                memcmp(text.data, space_mark, sizeof space_mark) == 0))
        return false;
    if (tokenizer->prefix == GM_PREFIX_EACH)
        return place != GM_PLACE_INSIDE;
    return tokenizer->prefix == GM_PREFIX_TEXT && place == GM_PLACE_START;
}

void gm_tokenizer_normalize(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                            enum gm_place place, struct gm_buf *out)
{
    if (text.size_bytes == 0)
        return;
    if (wants_space(tokenizer, text, place))
        gm_buf_append(out, " ", 1);
    if (tokenizer->nfc) {
        gm_text_nfc(text, out);
        return;
    }
    size_t from = 0;
    for (size_t at = 0; tokenizer->spaces && at + sizeof space_mark <= text.size_bytes; at++) {
        if (text.data[at] != space_mark[0] ||
            memcmp(text.data + at, space_mark, sizeof space_mark) != 0)
            continue;
        gm_buf_append(out, text.data + from, at - from);
        gm_buf_append(out, " ", 1);
        from = at + sizeof space_mark;
    }
    gm_buf_append(out, text.data + from, text.size_bytes - from);
}

static enum gm_status normalized_text_encode(struct encode *encode, struct gm_bytes text,
                                             enum gm_place place)
{
    (void)place;
    return encode->tokenizer->digits > 0 ? digits_encode(encode, text) : words_encode(encode, text);
}

static enum gm_status piece_normalize_encode(struct encode *encode, struct gm_bytes text,
                                             enum gm_place place)
{
    struct gm_buf normal;
    gm_buf_init(&normal, SIZE_MAX);
    gm_tokenizer_normalize(encode->tokenizer, text, place, &normal);
    enum gm_status status = normal.status;
    if (status == GM_OK)
        status = encode->tokenizer->late
                     ? normalized_text_encode(encode, gm_buf_view(&normal), place)
                     : added_tokens_split(encode, 1, gm_buf_view(&normal), place,
                                          normalized_text_encode);
    gm_buf_fini(&normal);
    return status;
}

static enum gm_status raw_text_encode(struct encode *encode, struct gm_bytes text,
                                      enum gm_place place)
{
    const struct gm_tokenizer *t = encode->tokenizer;
    if (!t->nfc && !t->spaces && t->prefix == GM_PREFIX_NONE)
        return added_tokens_split(encode, 1, text, place, normalized_text_encode);
    return t->late ? added_tokens_split(encode, 1, text, place, piece_normalize_encode)
                   : piece_normalize_encode(encode, text, place);
}

enum gm_status gm_tokenizer_encode(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                   bool begins, struct gm_buf *ids, struct gm_error *err)
{
    struct encode encode = {.tokenizer = tokenizer, .ids = ids};
    enum gm_status status =
        gm_utf8_valid_prefix_bytes(text) == text.size_bytes ? GM_OK : GM_INVALID;
    if (status == GM_OK)
        status = added_tokens_split(&encode, 0, text, begins ? GM_PLACE_START : GM_PLACE_INSIDE,
                                    raw_text_encode);
    gm_bpe_scratch_fini(&encode.room);
    if (status == GM_INVALID)
        return gm_error_set(err, status, "not valid UTF-8");
    if (status == GM_UNSUPPORTED)
        return gm_error_set(err, status, "has %s, but the model has no such token", image_token);
    return status == GM_OK
               ? GM_OK
               : gm_error_set(err, status, "%zu bytes of text need more memory", text.size_bytes);
}

/* ---- mapping offsets ---- */

/* Maps the offsets in one piece by normalizing each stretch between two offsets separately. That
   equals normalizing the whole piece, except for the characters at the cuts. */
static enum gm_status piece_offsets_map(struct encode *encode, struct gm_bytes text,
                                        enum gm_place place)
{
    struct places *places = encode->places;
    const size_t start = (size_t)(text.data - places->text);
    for (size_t from = 0, to; from < text.size_bytes; from = to, place = GM_PLACE_INSIDE) {
        offsets_map_until(places, start + from);
        to = text.size_bytes;
        if (places->next < places->count && places->offsets[places->next] < start + to)
            to = places->offsets[places->next] - start;
        places->normal.size_bytes = 0;
        gm_tokenizer_normalize(encode->tokenizer, bytes_slice(text, from, to), place,
                               &places->normal);
        places->size += places->normal.size_bytes;
    }
    return places->normal.status;
}

static enum gm_status raw_offsets_map(struct encode *encode, struct gm_bytes text,
                                      enum gm_place place)
{
    return encode->tokenizer->late ? added_tokens_split(encode, 1, text, place, piece_offsets_map)
                                   : piece_offsets_map(encode, text, place);
}

enum gm_status gm_tokenizer_offsets_map(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                        size_t *offsets, size_t count, size_t *size,
                                        struct gm_error *err)
{
    struct places places = {.text = text.data, .count = count};
    places.offsets = offsets;
    struct encode encode = {.tokenizer = tokenizer, .places = &places};
    gm_buf_init(&places.normal, SIZE_MAX);
    enum gm_status status = added_tokens_split(&encode, 0, text, GM_PLACE_START, raw_offsets_map);
    offsets_map_until(&places, text.size_bytes);
    gm_buf_fini(&places.normal);
    *size = places.size;
    return status == GM_OK
               ? GM_OK
               : gm_error_set(err, status, "%zu bytes of text need more memory", text.size_bytes);
}

/* ---- finding safe split points ---- */

/* Returns the code point that ends at `at`, or 0 at the start of the text. */
static uint32_t code_point_before(struct gm_bytes text, size_t at)
{
    uint32_t code = 0;
    size_t from = at;
    while (from > 0 && (text.data[--from] & 0xc0) == 0x80)
        continue;
    return gm_utf8_read(bytes_slice(text, from, at), &code) == 0 ? 0 : code;
}

/* Returns whether a word must end at `at`. A word of letters ends where no letter follows, unless a
   contraction may follow or a token spans the space. No pre-tokenizer rule looks backwards. */
static bool is_word_boundary(const struct gm_tokenizer *tokenizer, struct gm_bytes text, size_t at)
{
    uint32_t code;
    if (gm_utf8_read(bytes_slice(text, at, text.size_bytes), &code) == 0 ||
        ((tokenizer->cut == GM_PRETOKENIZE_SPACES ||
          tokenizer->cut == GM_PRETOKENIZE_EVERY_SPACE) &&
         code != ' '))
        return false;
    if (tokenizer->joins_space[text.data[at - 1]] ||
        (tokenizer->cut == GM_PRETOKENIZE_O200K && code == '\''))
        return false;
    enum gm_char_class next = gm_char_class(code);
    return (next == GM_CHAR_SPACE || next == GM_CHAR_OTHER) &&
           gm_char_class(code_point_before(text, at)) == GM_CHAR_LETTER;
}

/* Returns the last certain word boundary at or before `at`, or 0. */
static size_t word_boundary_before(const struct gm_tokenizer *tokenizer, struct gm_bytes text,
                                   size_t at)
{
    while (at > 0 && !is_word_boundary(tokenizer, text, at))
        at--;
    return at;
}

/* No added token may start before the split point and reach it, because the text after an added
   token is normalized as a new piece. */
size_t gm_tokenizer_split_point(const struct gm_tokenizer *tokenizer, struct gm_bytes text)
{
    uint32_t states[2] = {0, 0};
    if (tokenizer->cut == GM_PRETOKENIZE_NONE)
        return 0;
    size_t at = word_boundary_before(tokenizer, text, text.size_bytes);
    for (size_t from = text.size_bytes; at > 0 && from-- > 0 && from + GM_ADDED_BYTES_MAX >= at;) {
        for (size_t i = 0; i < 2; i++) {
            const struct gm_matcher *matcher = &tokenizer->added[i].matcher;
            states[i] = gm_matcher_step(matcher, states[i], text.data[from]);
            if (from < at && from + matcher->nodes[states[i]].size >= at)
                at = word_boundary_before(tokenizer, text, from);
        }
    }
    return at;
}

/* ---- tokens ---- */

uint32_t gm_tokenizer_vocab_size(const struct gm_tokenizer *tokenizer)
{
    return tokenizer->token_count;
}

void gm_tokenizer_vocab_fit(struct gm_tokenizer *tokenizer, uint32_t rows)
{
    if (tokenizer->token_count == rows + 1 &&
        gm_tokenizer_added_token_find(tokenizer, image_token) == rows)
        tokenizer->token_count = rows;
}

struct gm_bytes gm_tokenizer_token_text(const struct gm_tokenizer *tokenizer, uint32_t id)
{
    return id < tokenizer->token_count ? tokenizer->tokens[id].text : (struct gm_bytes){NULL, 0};
}

bool gm_tokenizer_is_special(const struct gm_tokenizer *tokenizer, uint32_t id)
{
    return id < tokenizer->token_count && tokenizer->tokens[id].special;
}

bool gm_tokenizer_is_added(const struct gm_tokenizer *tokenizer, uint32_t id)
{
    return id < tokenizer->token_count && tokenizer->tokens[id].added;
}

uint32_t gm_tokenizer_added_token_find(const struct gm_tokenizer *tokenizer, const char *name)
{
    struct gm_bytes bytes = {(const uint8_t *)name, strlen(name)};
    uint32_t id = gm_vocab_find(&tokenizer->added[0].names, bytes);
    return id != GM_VOCAB_ENTRY_NONE ? id : gm_vocab_find(&tokenizer->added[1].names, bytes);
}

uint32_t gm_tokenizer_bos_token(const struct gm_tokenizer *tokenizer)
{
    return tokenizer->first;
}

bool gm_tokenizer_is_legacy(const struct gm_tokenizer *tokenizer)
{
    return tokenizer->prefix == GM_PREFIX_PIECE;
}

enum gm_token_strip gm_tokenizer_strip_mode(const struct gm_tokenizer *tokenizer)
{
    return tokenizer->strip;
}

bool gm_tokenizer_is_fallback(const struct gm_tokenizer *tokenizer, uint32_t id)
{
    const struct gm_bytes text = gm_tokenizer_token_text(tokenizer, id);
    return tokenizer->spaces && text.size_bytes == 1 &&
           text.data == &tokenizer->bytes[text.data[0]];
}

bool gm_tokenizer_equal(const struct gm_tokenizer *a, const struct gm_tokenizer *b)
{
    bool equal = a->token_count == b->token_count && a->first == b->first && a->nfc == b->nfc &&
                 a->spaces == b->spaces && a->prefix == b->prefix && a->digits == b->digits &&
                 a->cut == b->cut;
    for (uint32_t id = 0; equal && id < a->token_count; id++)
        equal = gm_bytes_equal(a->tokens[id].text, b->tokens[id].text) &&
                a->tokens[id].added == b->tokens[id].added;
    return equal;
}

void gm_tokenizer_free(struct gm_tokenizer *tokenizer)
{
    if (tokenizer == NULL)
        return;
    gm_bpe_fini(&tokenizer->bpe);
    for (size_t i = 0; i < 2; i++) {
        gm_vocab_fini(&tokenizer->added[i].names);
        gm_matcher_fini(&tokenizer->added[i].matcher);
    }
    gm_mem_free(tokenizer->tokens);
    gm_mem_free(tokenizer);
}
