#include "training/job/card.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "foundations/trust/blake3/blake3.h"

#define CONTEXT "gradmill 2026-12-24 data set that stays at its site 1"

bool gm_card_name_valid(const char *name)
{
    const size_t length = strlen(name);
    for (size_t i = 0; i < length; i++) {
        if (!isalnum((unsigned char)name[i]) && name[i] != '-' && name[i] != '_')
            return false;
    }
    return length > 0 && length < GM_CARD_NAME_SIZE && name[0] != '-';
}

uint64_t gm_card_people_round_up(uint64_t people)
{
    /* Without rounding to tens, a small site's card would reveal each person who is added. */
    uint64_t unit = 10;
    while (people / unit >= 100)
        unit *= 10;
    return (people + unit - 1) / unit * unit;
}

uint64_t gm_card_people_count(const struct gm_card *card)
{
    return card->x.dims[0];
}

/* Writes a tensor's type and shape without the first dimension, for example "u8[1,28,28]". */
static void dtype_and_shape_format(char *out, size_t size, const struct gm_tensor_desc *desc)
{
    size_t length = (size_t)snprintf(out, size, "%s[", gm_dtype_name(desc->dtype));
    for (uint32_t i = 1; i < desc->rank && length < size; i++)
        length += (size_t)snprintf(out + length, size - length, "%s%" PRIu64, i > 1 ? "," : "",
                                   desc->dims[i]);
    if (length < size)
        (void)snprintf(out + length, size - length, "]");
}

static const char text_type[] = "text";
static const char version_mark[] = ":v2";

static char *unmarked_text(char out[GM_CARD_TEXT_SIZE], const struct gm_card *card)
{
    char x[GM_TENSOR_TEXT_CHARS], y[GM_TENSOR_TEXT_CHARS], hex[GM_HASH_HEX_SIZE];
    dtype_and_shape_format(x, sizeof x, &card->x);
    if (card->classes > 0)
        (void)snprintf(y, sizeof y, "%" PRIu64, card->classes);
    else
        dtype_and_shape_format(y, sizeof y, &card->y);
    if (card->text) {
        (void)snprintf(x, sizeof x, "%s", text_type);
        (void)snprintf(y, sizeof y, "%s", text_type);
    }
    (void)snprintf(out, GM_CARD_TEXT_SIZE, "%s:%.100s:%.100s:%" PRIu64 ":%s", card->name, x, y,
                   gm_card_people_count(card), gm_hash_hex(hex, &card->commitment));
    if (card->hides)
        gm_text_append(out, GM_CARD_TEXT_SIZE, ":%s", gm_key_public_hex(hex, &card->key));
    return out;
}

char *gm_card_text(char out[GM_CARD_TEXT_SIZE], const struct gm_card *card)
{
    (void)unmarked_text(out, card);
    if (card->hides)
        gm_text_append(out, GM_CARD_TEXT_SIZE, "%s", version_mark);
    if (card->form[0] != '\0')
        gm_text_append(out, GM_CARD_TEXT_SIZE, "+%s", card->form);
    return out;
}

char *gm_card_schema(char out[GM_CARD_TEXT_SIZE], const struct gm_card *card)
{
    char x[GM_TENSOR_TEXT_CHARS], y[GM_TENSOR_TEXT_CHARS];
    dtype_and_shape_format(x, sizeof x, &card->x);
    dtype_and_shape_format(y, sizeof y, &card->y);
    if (card->text)
        (void)snprintf(out, GM_CARD_TEXT_SIZE, "%s", text_type);
    else if (card->classes > 0)
        (void)snprintf(out, GM_CARD_TEXT_SIZE, "%s, %" PRIu64 " classes", x, card->classes);
    else
        (void)snprintf(out, GM_CARD_TEXT_SIZE, "%.100s, targets %.100s", x, y);
    return out;
}

/* Parses a type and shape leniently. The caller validates the result by printing the card again and
   comparing the texts. */
static void desc_read(const char *text, uint64_t people, struct gm_tensor_desc *out)
{
    static const enum gm_dtype types[] = {GM_DTYPE_F32, GM_DTYPE_U32, GM_DTYPE_U8};
    uint64_t dims[GM_RANK_MAX] = {people};
    uint32_t rank = 1;
    const char *at = strchr(text, '[');
    *out = (struct gm_tensor_desc){.rank = 0};
    while (at != NULL && rank < GM_RANK_MAX && isdigit((unsigned char)at[1])) {
        char *end;
        dims[rank++] = strtoull(at + 1, &end, 10);
        at = *end == ',' ? end : NULL;
    }
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        const char *name = gm_dtype_name(types[i]);
        if (strncmp(text, name, strlen(name)) == 0)
            *out = gm_tensor_desc_make(types[i], rank, dims);
    }
}

enum { PARTS = 5, PARTS_MAX = 7, PART_SIZE = 128 };

/* Splits a card at its colons. Returns the number of fields, or 0 if the text cannot be a card. */
static int parts_split(const char *text, char parts[PARTS_MAX][PART_SIZE])
{
    for (int i = 0; i < PARTS_MAX; i++) {
        const size_t length = strcspn(text, ":");
        if (length == 0 || length >= PART_SIZE)
            return 0;
        memcpy(parts[i], text, length);
        parts[i][length] = '\0';
        if (text[length] == '\0')
            return i + 1 < PARTS ? 0 : i + 1;
        text += length + 1;
    }
    return 0;
}

static bool key_read(const char *hex, struct gm_key_public *out)
{
    return gm_hex_decode(out->bytes, GM_KEY_SIZE, hex) && gm_key_public_valid(out);
}

static bool card_read(const char *text, struct gm_card *card)
{
    char parts[PARTS_MAX][PART_SIZE], again[GM_CARD_TEXT_SIZE];
    uint64_t people;
    const int count = parts_split(text, parts);
    *card = (struct gm_card){.hides = count > PARTS};
    if (count == 0 || (card->hides && !key_read(parts[PARTS], &card->key)) ||
        !gm_card_name_valid(parts[0]) || !gm_hash_from_hex(&card->commitment, parts[4]) ||
        gm_text_u64("people", parts[3], 1, UINT32_MAX, &people, NULL) != GM_OK)
        return false;
    memcpy(card->name, parts[0], strlen(parts[0]) + 1);
    desc_read(parts[1], people, &card->x);
    card->text = strcmp(parts[1], text_type) == 0 && strcmp(parts[2], text_type) == 0;
    if (card->text)
        card->x = card->y = gm_tensor_desc_make(GM_DTYPE_U32, 1, &people);
    else if (gm_text_u64("classes", parts[2], 1, UINT32_MAX, &card->classes, NULL) == GM_OK)
        card->y = gm_tensor_desc_make(GM_DTYPE_U32, 1, &people);
    else
        desc_read(parts[2], people, &card->y);
    return gm_tensor_desc_valid(&card->x) && gm_tensor_desc_valid(&card->y) &&
           strcmp(count == PARTS_MAX ? gm_card_text(again, card) : unmarked_text(again, card),
                  text) == 0;
}

static bool form_read(const char *form, struct gm_card *card)
{
    uint8_t digest[GM_CARD_FORM_SIZE / 2];
    (void)snprintf(card->form, sizeof card->form, "%s", form);
    return card->text
               ? strcmp(form, GM_CARD_FORM_CHAT) == 0 || strcmp(form, GM_CARD_FORM_PLAIN) == 0
               : gm_hex_decode(digest, sizeof digest, form);
}

enum gm_status gm_card_parse(struct gm_card *out, const char *text, struct gm_error *err)
{
    char head[GM_CARD_TEXT_SIZE];
    const size_t length = strcspn(text, "+");
    (void)snprintf(head, sizeof head, "%.*s", (int)length, text);
    if (length < sizeof head && card_read(head, out) &&
        (text[length] == '\0' || form_read(text + length + 1, out)))
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "\"%.60s\": expected the line that \"gradmill data show\" prints at the "
                        "site",
                        text);
}

bool gm_card_has_version_mark(const char *text)
{
    const char *last = strrchr(text, ':');
    return last != NULL && gm_text_starts_with(last, version_mark);
}

bool gm_card_is_chat(const struct gm_card *card)
{
    return strcmp(card->form, GM_CARD_FORM_CHAT) == 0;
}

struct gm_hash gm_card_root(const struct gm_card *card)
{
    char text[GM_CARD_TEXT_SIZE];
    (void)unmarked_text(text, card);
    return gm_blake3_derive(CONTEXT, text, strlen(text));
}
