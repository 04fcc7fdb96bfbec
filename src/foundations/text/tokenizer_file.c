/* Reads tokenizer.json. The format allows far more than the supported models use. Any other feature
   is refused with an error that names it, since ignoring it would silently give wrong ids. */
#include <stdio.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/file.h"
#include "foundations/base/input/lfs_pointer.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/mem.h"
#include "foundations/text/tokenizer_state.h"
#include "foundations/text/unicode.h"

enum { FILE_MAX = 256 << 20, ID_MAX = 1 << 24 };

struct load {
    const char *path;
    struct gm_tokenizer *tokenizer;
    bool by_bytes; /* the vocabulary writes bytes as printable characters */
    uint8_t *text; /* a scratch buffer for decoding one token's name */
    size_t text_bytes;
    struct gm_error *err;
};

static enum gm_status unsupported_error(const struct load *load, const char *what, const char *name)
{
    return gm_error_set(load->err, GM_UNSUPPORTED, "%s: %s \"%.80s\" is not supported", load->path,
                        what, name == NULL ? "?" : name);
}

static enum gm_status invalid_file_error(const struct load *load, const char *what)
{
    return gm_error_set(load->err, GM_INVALID, "%s: %s", load->path, what);
}

static const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static bool text_equals(const char *text, const char *expected)
{
    return text != NULL && strcmp(text, expected) == 0;
}

/* ---- the normalizer, the pre-tokenizer and the BOS token ---- */

static const char space_mark[] = "\xe2\x96\x81"; /* U+2581 */

static bool replaces_spaces(const json_t *object)
{
    return text_equals(text_of(json_object_get(object, "pattern"), "String"), " ") &&
           text_equals(text_of(object, "content"), space_mark);
}

static enum gm_status normalizer_read(struct load *load, const json_t *object)
{
    const char *type = text_of(object, "type");
    const json_t *each;
    size_t i;
    if (object == NULL || json_is_null(object))
        return GM_OK;
    if (text_equals(type, "Sequence")) {
        json_array_foreach(json_object_get(object, "normalizers"), i, each)
            GM_TRY(normalizer_read(load, each));
        return GM_OK;
    }
    if (text_equals(type, "NFC"))
        load->tokenizer->nfc = true;
    else if (text_equals(type, "Prepend") && text_equals(text_of(object, "prepend"), space_mark))
        load->tokenizer->prefix = GM_PREFIX_PIECE;
    else if (text_equals(type, "Replace") && replaces_spaces(object))
        load->tokenizer->spaces = true;
    else
        return unsupported_error(load, "the normalizer", type);
    return GM_OK;
}

static enum gm_status split_read(struct load *load, const json_t *object)
{
    const json_t *pattern = json_object_get(object, "pattern");
    const char *regex = text_of(pattern, "Regex");
    if (text_equals(text_of(pattern, "String"), " ") && load->tokenizer->spaces)
        return GM_OK; /* The normalizer has replaced all spaces, so this split does nothing. */
    /* The known regexes match every part of a text, so an inverted "Removed" equals "Isolated". */
    const char *behavior = gm_json_flag_get(object, "invert") ? "Removed" : "Isolated";
    if (regex == NULL || !text_equals(text_of(object, "behavior"), behavior))
        return unsupported_error(load, "the way to split", text_of(object, "behavior"));
    struct gm_tokenizer *t = load->tokenizer;
    /* This regex matches only digits, and is supported only as the first splitting step. */
    if (text_equals(regex, "\\p{N}{1,3}") && !gm_json_flag_get(object, "invert") &&
        t->digits == 0 && t->cut == GM_PRETOKENIZE_NONE && !t->spaces && !load->by_bytes) {
        t->digits = 3;
        return GM_OK;
    }
    return gm_pretokenize_find(regex, t->digits > 0, &t->cut)
               ? GM_OK
               : unsupported_error(load, "the expression", regex);
}

/* Returns whether no step read so far normalizes or splits the text. */
static bool has_no_steps_yet(const struct gm_tokenizer *t)
{
    return !t->nfc && !t->spaces && t->digits == 0 && t->prefix == GM_PREFIX_NONE &&
           t->cut == GM_PRETOKENIZE_NONE;
}

/* Reads the Metaspace pre-tokenizer. Older files omit "prepend_scheme" and "split", which then
   default to "always" and true. */
static enum gm_status metaspace_read(struct load *load, const json_t *object)
{
    struct gm_tokenizer *t = load->tokenizer;
    const char *scheme = text_of(object, "prepend_scheme");
    const bool always = scheme == NULL || text_equals(scheme, "always");
    if (!always && !text_equals(scheme, "first") && !text_equals(scheme, "never"))
        return unsupported_error(load, "Metaspace's prepend_scheme", scheme);
    t->late = has_no_steps_yet(t);
    if (!text_equals(text_of(object, "replacement"), space_mark) || (always && !t->late) ||
        (always && json_is_false(json_object_get(object, "add_prefix_space"))))
        return unsupported_error(load, "this form of the pre-tokenizer", "Metaspace");
    t->spaces = true;
    if (!json_is_false(json_object_get(object, "split")))
        t->cut = GM_PRETOKENIZE_EVERY_SPACE;
    if (t->prefix == GM_PREFIX_NONE && !text_equals(scheme, "never"))
        t->prefix = always ? GM_PREFIX_EACH : GM_PREFIX_TEXT;
    return GM_OK;
}

static enum gm_status byte_level_read(struct load *load, const json_t *object)
{
    struct gm_tokenizer *t = load->tokenizer;
    if (gm_json_flag_get(object, "add_prefix_space")) {
        if (!has_no_steps_yet(t))
            return unsupported_error(load, "after other steps, ByteLevel's", "add_prefix_space");
        t->prefix = GM_PREFIX_EACH;
        t->late = true;
    }
    load->by_bytes = true;
    if (!json_is_false(json_object_get(object, "use_regex")))
        t->cut = GM_PRETOKENIZE_GPT2;
    return GM_OK;
}

static enum gm_status pre_tokenizer_read(struct load *load, const json_t *object)
{
    const char *type = text_of(object, "type");
    const json_t *each;
    size_t i;
    if (object == NULL || json_is_null(object))
        return GM_OK;
    if (text_equals(type, "Sequence")) {
        json_array_foreach(json_object_get(object, "pretokenizers"), i, each)
            GM_TRY(pre_tokenizer_read(load, each));
        return GM_OK;
    }
    if (text_equals(type, "Split"))
        return split_read(load, object);
    if (text_equals(type, "Metaspace"))
        return metaspace_read(load, object);
    if (text_equals(type, "Digits") && gm_json_flag_get(object, "individual_digits")) {
        load->tokenizer->digits = 1;
        return GM_OK;
    }
    return text_equals(type, "ByteLevel") ? byte_level_read(load, object)
                                          : unsupported_error(load, "the pre-tokenizer", type);
}

/* Reads the BOS token from a post-processor template such as "<s> $A". Any token after the text
   depends on the use, and is left to the caller. */
static void bos_token_read(struct load *load, const json_t *object)
{
    const json_t *each;
    size_t i;
    json_array_foreach(json_object_get(object, "processors"), i, each) bos_token_read(load, each);
    const json_t *special =
        json_object_get(json_array_get(json_object_get(object, "single"), 0), "SpecialToken");
    const char *name = text_of(special, "id");
    const json_t *ids =
        json_object_get(json_object_get(json_object_get(object, "special_tokens"), name), "ids");
    if (name != NULL && json_array_size(ids) == 1)
        load->tokenizer->first = (uint32_t)json_integer_value(json_array_get(ids, 0));
}

/* ---- decoding the names of tokens ---- */

/* Returns the byte that a character of GPT-2's vocabulary stands for, or -1. Bytes that are not
   printable in Latin-1 are written as U+0100 and up. */
static int gpt2_char_to_byte(uint32_t code)
{
    if ((code > 0x20 && code < 0x7f) || (code > 0xa0 && code < 0x100 && code != 0xad))
        return (int)code;
    code -= 0x100;
    return code <= 0x20   ? (int)code
           : code <= 0x42 ? (int)(code - 0x21 + 0x7f)
           : code == 0x43 ? 0xad
                          : -1;
}

/* Decodes a vocabulary entry's name into the bytes that it stands for, using `load->text`. */
static enum gm_status name_read(struct load *load, const char *name, struct gm_bytes *out)
{
    const struct gm_bytes raw = {(const uint8_t *)name, strlen(name)};
    if (raw.size_bytes > load->text_bytes) {
        uint8_t *text = gm_mem_resize(load->text, raw.size_bytes, 2);
        if (text == NULL)
            return invalid_file_error(load, "not enough memory");
        load->text = text;
        load->text_bytes = 2 * raw.size_bytes;
    }
    size_t count = 0;
    uint32_t code;
    for (size_t at = 0, size; at < raw.size_bytes; at += size) {
        size = gm_utf8_read((struct gm_bytes){raw.data + at, raw.size_bytes - at}, &code);
        int byte = load->by_bytes                              ? gpt2_char_to_byte(code)
                   : load->tokenizer->spaces && code == 0x2581 ? ' '
                                                               : -1;
        if (size == 0)
            return invalid_file_error(load, "a name is not valid UTF-8");
        /* No input can produce this name, so keep it undecoded. */
        if (byte < 0 && load->by_bytes) {
            *out = raw;
            return GM_OK;
        }
        if (byte >= 0)
            load->text[count++] = (uint8_t)byte;
        else
            count += gm_utf8_write(load->text + count, code);
    }
    *out = (struct gm_bytes){load->text, count};
    return GM_OK;
}

static enum gm_status id_read(struct load *load, const json_t *value, uint32_t *out)
{
    json_int_t id = json_integer_value(value);
    if (!json_is_integer(value) || id < 0 || id >= ID_MAX)
        return invalid_file_error(load, "a token's id is not an integer below 16,777,216");
    *out = (uint32_t)id;
    if (*out >= load->tokenizer->token_count)
        load->tokenizer->token_count = *out + 1;
    return GM_OK;
}

/* ---- the model ---- */

static enum gm_status vocab_read(struct load *load, json_t *vocab)
{
    struct gm_tokenizer *t = load->tokenizer;
    const char *name;
    json_t *value;
    if (gm_vocab_init(&t->bpe.vocab, json_object_size(vocab)) != GM_OK)
        return invalid_file_error(load, "not enough memory");
    json_object_foreach(vocab, name, value)
    {
        struct gm_bytes text = {NULL, 0};
        uint32_t id = 0;
        GM_TRY(id_read(load, value, &id));
        GM_TRY(name_read(load, name, &text));
        /* The normalizer replaces real spaces, so no input can produce this token. */
        if (t->spaces && strchr(name, ' ') != NULL)
            continue;
        if (gm_vocab_add(&t->bpe.vocab, text, id) != GM_OK)
            return invalid_file_error(load, "not enough memory");
        for (size_t i = 1; i < text.size_bytes; i++)
            t->joins_space[text.data[i - 1]] |=
                t->spaces && text.data[i] == ' ' && text.data[i - 1] != ' ';
    }
    /* Merges cross a space only where `joins_space` says so. Splitting at the other spaces changes
       no token, and keeps words short. */
    if (t->spaces && t->cut == GM_PRETOKENIZE_NONE)
        t->cut = GM_PRETOKENIZE_SPACES;
    if (t->cut != GM_PRETOKENIZE_SPACES)
        memset(t->joins_space, 0, sizeof t->joins_space);
    return GM_OK;
}

static enum gm_status merge_read(struct load *load, const json_t *value, uint32_t rank)
{
    const struct gm_bpe *bpe = &load->tokenizer->bpe;
    const char *sides[2] = {json_string_value(json_array_get(value, 0)),
                            json_string_value(json_array_get(value, 1))};
    struct gm_bytes text;
    struct gm_buf whole;
    char *old = NULL;
    if (json_is_string(value)) { /* The older format writes a merge as one string, "a b". */
        char *space;
        old = gm_mem_copy_text(json_string_value(value));
        sides[0] = old;
        space = old == NULL ? NULL : strchr(old, ' ');
        sides[1] = space == NULL ? NULL : space + 1;
        if (space != NULL)
            *space = '\0';
    }
    uint32_t ids[3] = {GM_VOCAB_ENTRY_NONE, GM_VOCAB_ENTRY_NONE, GM_VOCAB_ENTRY_NONE};
    gm_buf_init(&whole, FILE_MAX);
    for (int i = 0; i < 2 && sides[i] != NULL && name_read(load, sides[i], &text) == GM_OK; i++) {
        ids[i] = gm_vocab_find(&bpe->vocab, text);
        gm_buf_append(&whole, text.data, text.size_bytes);
    }
    if (whole.status == GM_OK)
        ids[2] = gm_vocab_find(&bpe->vocab, gm_buf_view(&whole));
    gm_buf_fini(&whole);
    gm_mem_free(old);
    if (ids[0] == GM_VOCAB_ENTRY_NONE || ids[1] == GM_VOCAB_ENTRY_NONE ||
        ids[2] == GM_VOCAB_ENTRY_NONE)
        return gm_error_set(load->err, GM_INVALID, "%s: merge %u is not of the vocabulary",
                            load->path, rank);
    gm_bpe_merge_set(&load->tokenizer->bpe,
                     (struct gm_merge){(uint64_t)ids[0] << 32 | ids[1], rank, ids[2]});
    return GM_OK;
}

static enum gm_status model_support_check(const struct load *load, const json_t *model)
{
    static const char *const affixes[] = {"continuing_subword_prefix", "end_of_word_suffix"};
    const char *type = text_of(model, "type");
    if ((type != NULL && !text_equals(type, "BPE")) ||
        !json_is_array(json_object_get(model, "merges")))
        return unsupported_error(load, "the kind of tokenizer", type);
    for (int i = 0; i < 2; i++) {
        const char *affix = text_of(model, affixes[i]);
        if (affix != NULL && *affix != '\0')
            return unsupported_error(load, affixes[i], affix);
    }
    return json_is_number(json_object_get(model, "dropout"))
               ? unsupported_error(load, "a model with", "dropout")
               : GM_OK;
}

static enum gm_status model_read(struct load *load, const json_t *model)
{
    struct gm_bpe *bpe = &load->tokenizer->bpe;
    const json_t *merges = json_object_get(model, "merges");
    const char *unknown = text_of(model, "unk_token");
    const json_t *each;
    size_t i;
    GM_TRY(model_support_check(load, model));
    GM_TRY(vocab_read(load, json_object_get(model, "vocab")));
    bpe->characters = !load->by_bytes;
    bpe->whole_first = gm_json_flag_get(model, "ignore_merges");
    bpe->unknown_fused = gm_json_flag_get(model, "fuse_unk");
    bpe->unknown = GM_VOCAB_ENTRY_NONE;
    if (unknown != NULL)
        bpe->unknown = gm_vocab_find(&bpe->vocab,
                                     (struct gm_bytes){(const uint8_t *)unknown, strlen(unknown)});
    for (unsigned byte = 0; byte < 256; byte++) {
        char name[8];
        int size = snprintf(name, sizeof name, "<0x%02X>", byte);
        bpe->bytes[byte] =
            gm_json_flag_get(model, "byte_fallback")
                ? gm_vocab_find(&bpe->vocab, (struct gm_bytes){(const uint8_t *)name, (size_t)size})
                : GM_VOCAB_ENTRY_NONE;
    }
    if (gm_bpe_merges_init(bpe, json_array_size(merges)) != GM_OK)
        return invalid_file_error(load, "not enough memory");
    json_array_foreach(merges, i, each) GM_TRY(merge_read(load, each, (uint32_t)i));
    return GM_OK;
}

/* ---- tokens by id ---- */

/* Checks the size limits after the token `id` has been added to `added`. */
static enum gm_status added_token_limits_check(const struct load *load,
                                               const struct gm_added *added, uint32_t id)
{
    const struct gm_added *both = load->tokenizer->added;
    if (added->size_max > GM_ADDED_BYTES_MAX)
        return gm_error_set(load->err, GM_LIMIT,
                            "%s: added token %u has %zu bytes (the limit is %d)", load->path, id,
                            added->size_max, GM_ADDED_BYTES_MAX);
    if (both[0].names.text.size_bytes + both[1].names.text.size_bytes > GM_ADDED_TOTAL_BYTES_MAX)
        return gm_error_set(load->err, GM_LIMIT,
                            "%s: the added tokens exceed the limit of %d MiB in all", load->path,
                            GM_ADDED_TOTAL_BYTES_MAX >> 20);
    return GM_OK;
}

static enum gm_status added_token_read(struct load *load, const json_t *object)
{
    struct gm_tokenizer *t = load->tokenizer;
    const char *content = text_of(object, "content");
    const bool normalized = gm_json_flag_get(object, "normalized");
    struct gm_added *added = &t->added[normalized];
    struct gm_buf name;
    uint32_t id = 0;
    if (content == NULL || *content == '\0')
        return invalid_file_error(load, "an added token has no content");
    if (gm_json_flag_get(object, "single_word"))
        return unsupported_error(load, "an added token that must be a single word,", content);
    GM_TRY(id_read(load, json_object_get(object, "id"), &id));
    gm_buf_init(&name, FILE_MAX);
    const struct gm_bytes raw = {(const uint8_t *)content, strlen(content)};
    if (normalized && !t->late)
        gm_tokenizer_normalize(t, raw, GM_PLACE_START, &name);
    else
        gm_buf_append(&name, raw.data, raw.size_bytes);
    enum gm_status status = name.status;
    if (status == GM_OK)
        status = gm_vocab_add(&added->names, gm_buf_view(&name), id);
    if (name.size_bytes > added->size_max)
        added->size_max = name.size_bytes;
    gm_buf_fini(&name);
    return status == GM_OK ? added_token_limits_check(load, added, id)
                           : invalid_file_error(load, "not enough memory");
}

static bool is_blank(struct gm_bytes text)
{
    size_t size = 0;
    while (size < text.size_bytes && text.data[size] == ' ')
        size++;
    return size > 0 && size == text.size_bytes;
}

static void token_texts_set(struct gm_tokenizer *t, const struct gm_vocab *names)
{
    for (size_t i = 0; i < names->place_count; i++) {
        const struct gm_vocab_entry *name = &names->places[i];
        if (name->value == GM_VOCAB_ENTRY_NONE)
            continue;
        /* Gemma's added tokens include runs of U+2581 that merges also produce. Keep their text as
           spaces. */
        struct gm_bytes *text = &t->tokens[name->value].text;
        if (!t->spaces || names != &t->added[0].names || !is_blank(*text))
            *text = (struct gm_bytes){names->text.data + name->at, name->size};
    }
}

/* Builds the table of tokens by id. It points into the names' buffers, which no longer move now
   that all names are loaded. */
static enum gm_status token_table_build(struct load *load, const json_t *added)
{
    struct gm_tokenizer *t = load->tokenizer;
    const json_t *each;
    size_t i;
    t->tokens = gm_mem_new(t->token_count, sizeof *t->tokens);
    if (t->tokens == NULL)
        return invalid_file_error(load, "not enough memory");
    token_texts_set(t, &t->bpe.vocab);
    for (unsigned byte = 0; byte < 256; byte++) {
        t->bytes[byte] = (uint8_t)byte;
        if (t->bpe.bytes[byte] != GM_VOCAB_ENTRY_NONE)
            t->tokens[t->bpe.bytes[byte]].text = (struct gm_bytes){&t->bytes[byte], 1};
    }
    token_texts_set(t, &t->added[0].names);
    token_texts_set(t, &t->added[1].names);
    json_array_foreach(added, i, each)
    {
        struct gm_token *token = &t->tokens[json_integer_value(json_object_get(each, "id"))];
        token->added = true;
        token->special = gm_json_flag_get(each, "special");
        token->strips_left = gm_json_flag_get(each, "lstrip");
        token->strips_right = gm_json_flag_get(each, "rstrip");
    }
    if (t->first != GM_TOKEN_NONE && t->first >= t->token_count)
        return invalid_file_error(load, "the first token is not of the vocabulary");
    return GM_OK;
}

static void decoder_read(struct gm_tokenizer *t, const json_t *decoder)
{
    if (text_equals(text_of(decoder, "type"), "Strip") &&
        text_equals(text_of(decoder, "content"), " ") &&
        json_integer_value(json_object_get(decoder, "start")) > 0)
        t->strip = GM_STRIP_SPACE;
    if (text_equals(text_of(decoder, "type"), "Metaspace") &&
        !text_equals(text_of(decoder, "prepend_scheme"), "never") &&
        !json_is_false(json_object_get(decoder, "add_prefix_space")))
        t->strip = GM_STRIP_SPACES;
}

/* Refuses format 2.0, which writes these sections differently, so that a BOS token or a leading
   space would silently be lost. */
static enum gm_status version_check(struct load *load, const json_t *root)
{
    static const char *const parts[] = {"piece_normalizer", "pre_tokenizer", "post_processor"};
    const char *version = text_of(root, "version");
    for (size_t i = 0; text_equals(version, "2.0") && i < sizeof parts / sizeof *parts; i++) {
        if (json_is_object(json_object_get(root, parts[i])))
            return gm_error_set(load->err, GM_UNSUPPORTED,
                                "%s: version 2.0 of this file, which is the format of tokenizers "
                                "1.x, is not supported; use the model's original tokenizer.json",
                                load->path);
    }
    return GM_OK;
}

static enum gm_status root_read(struct load *load, const json_t *root)
{
    struct gm_tokenizer *t = load->tokenizer;
    const json_t *added = json_object_get(root, "added_tokens");
    const json_t *each;
    size_t i;
    t->first = GM_TOKEN_NONE;
    GM_TRY(version_check(load, root));
    GM_TRY(normalizer_read(load, json_object_get(root, "normalizer")));
    GM_TRY(pre_tokenizer_read(load, json_object_get(root, "pre_tokenizer")));
    if (t->spaces &&
        (t->digits > 1 || (t->cut != GM_PRETOKENIZE_NONE && t->cut != GM_PRETOKENIZE_EVERY_SPACE)))
        return unsupported_error(
            load, "beside an expression that splits, a mark for spaces such as", space_mark);
    if (t->nfc && t->spaces)
        return unsupported_error(load, "beside other normalizers,", "NFC");
    bos_token_read(load, json_object_get(root, "post_processor"));
    const json_t *decoder = json_object_get(root, "decoder");
    decoder_read(t, decoder);
    json_array_foreach(json_object_get(decoder, "decoders"), i, each) decoder_read(t, each);
    GM_TRY(model_read(load, json_object_get(root, "model")));
    if (gm_vocab_init(&t->added[0].names, json_array_size(added)) != GM_OK ||
        gm_vocab_init(&t->added[1].names, json_array_size(added)) != GM_OK)
        return invalid_file_error(load, "not enough memory");
    json_array_foreach(added, i, each) GM_TRY(added_token_read(load, each));
    if (gm_matcher_init(&t->added[0].matcher, &t->added[0].names) != GM_OK ||
        gm_matcher_init(&t->added[1].matcher, &t->added[1].names) != GM_OK)
        return invalid_file_error(load, "not enough memory");
    return token_table_build(load, added);
}

enum gm_status gm_tokenizer_open(const char *path, struct gm_tokenizer **out, struct gm_error *err)
{
    struct gm_buf text;
    json_t *root = NULL;
    int line;
    *out = NULL;
    gm_buf_init(&text, FILE_MAX);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK)
        status = gm_lfs_pointer_check(path, gm_buf_view(&text), err);
    if (status == GM_OK) {
        status = gm_json_decode(gm_buf_view(&text), 0, GM_JSON_MEMORY_LARGE, &root, &line, err);
        if (status != GM_OK)
            (void)gm_error_at(err, status, "%s:%d", path, line);
    }
    gm_buf_fini(&text);
    if (status != GM_OK)
        return status;
    if (!json_is_object(root)) {
        json_decref(root);
        return gm_error_set(err, GM_INVALID, "%s:1: not valid JSON: expected an object", path);
    }
    struct load load = {
        .path = path, .tokenizer = gm_mem_new(1, sizeof *load.tokenizer), .err = err};
    status = load.tokenizer == NULL ? invalid_file_error(&load, "not enough memory")
                                    : root_read(&load, root);
    gm_mem_free(load.text);
    json_decref(root);
    if (status != GM_OK) {
        gm_tokenizer_free(load.tokenizer);
        return status;
    }
    *out = load.tokenizer;
    return GM_OK;
}
