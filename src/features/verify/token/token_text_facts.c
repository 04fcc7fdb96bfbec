#include "features/verify/token/token_text_facts.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "foundations/base/text.h"

static struct gm_token_fact *fact_add(struct gm_token_text *out, const char *name)
{
    assert(out->fact_count < GM_TOKEN_FACTS_MAX);
    struct gm_token_fact *fact = &out->facts[out->fact_count++];
    *fact = (struct gm_token_fact){.name = name};
    return fact;
}

void gm_fact_text_add(struct gm_token_text *out, const char *name, const char *text)
{
    struct gm_token_fact *fact = fact_add(out, name);
    (void)snprintf(fact->text, sizeof fact->text, "%s", text);
    for (char *c = fact->text; *c != '\0'; c++) {
        bool c1 = (uint8_t)c[0] == 0xc2 && (uint8_t)c[1] >= 0x80 && (uint8_t)c[1] < 0xa0;
        if ((uint8_t)*c < 0x20 || *c == 0x7f)
            *c = '?';
        else if (c1)
            c[0] = c[1] = '?';
    }
}

void gm_fact_number_add(struct gm_token_text *out, const char *name, uint64_t number)
{
    struct gm_token_fact *fact = fact_add(out, name);
    fact->is_number = true;
    fact->number = number;
    (void)snprintf(fact->text, sizeof fact->text, "%" PRIu64, number);
}

void gm_fact_bytes_add(struct gm_token_text *out, const char *name, const uint8_t *bytes,
                       size_t size_bytes)
{
    struct gm_token_fact *fact = fact_add(out, name);
    assert(2 * size_bytes < sizeof fact->text);
    gm_hex_encode(fact->text, bytes, size_bytes);
}

void gm_fact_hash_add(struct gm_token_text *out, const char *name, const struct gm_hash *hash)
{
    gm_fact_bytes_add(out, name, hash->bytes, sizeof hash->bytes);
}

void gm_fact_time_add(struct gm_token_text *out, const char *name, uint64_t unix_s)
{
    char text[GM_TEXT_TIME_CHARS];
    gm_fact_text_add(out, name, gm_text_from_time(text, unix_s));
}
