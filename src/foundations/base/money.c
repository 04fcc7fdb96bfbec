#include "foundations/base/money.h"

#include <stdio.h>

#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static const uint64_t CENT_NANO = 10000000;
static const double NANO_MAX = 9e18;

static char *amount_write(char out[static GM_MONEY_CHARS], const char *before, uint64_t nano,
                          const char *currency)
{
    char number[GM_TEXT_CREDITS_CHARS];
    (void)snprintf(out, GM_MONEY_CHARS, "%s%s %.*s", before, gm_text_from_credits(number, nano),
                   GM_CURRENCY_CHARS - 1,
                   currency == NULL || currency[0] == '\0' ? "credits" : currency);
    gm_plain_text(out);
    return out;
}

char *gm_money_text(char out[static GM_MONEY_CHARS], uint64_t nano, const char *currency)
{
    return amount_write(out, "", nano, currency);
}

char *gm_money_rounded(char out[static GM_MONEY_CHARS], double nano, const char *currency)
{
    if (nano > 0 && nano < 1)
        return amount_write(out, "less than ", 1, currency);
    if (nano > NANO_MAX)
        return amount_write(out, "more than ", (uint64_t)NANO_MAX, currency);
    const uint64_t whole = nano > 0 ? (uint64_t)(nano + 0.5) : 0;
    uint64_t unit = 1;
    while (unit < CENT_NANO && whole / unit >= 1000)
        unit *= 10;
    return amount_write(out, "", (whole + unit / 2) / unit * unit, currency);
}
