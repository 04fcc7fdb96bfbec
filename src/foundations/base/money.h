/* Formats amounts of money for people, in the broker operator's currency. Each function writes into
   the caller's buffer and returns it. The currency's name may come from a peer, so it is sanitized;
   NULL and "" stand for "credits". JSON has bare numbers instead (gm_text_from_credits). */
#ifndef GM_BASE_MONEY_H
#define GM_BASE_MONEY_H

#include <stdint.h>

enum { GM_CURRENCY_CHARS = 64, GM_MONEY_CHARS = 104 };

/* Formats an amount without rounding, such as "12.5 euros" or "0.000000156 euros". */
char *gm_money_text(char out[static GM_MONEY_CHARS], uint64_t nano, const char *currency);
/* Formats an estimate or a rate with three significant digits, and at least to the cent. Only zero
   is written as 0. Examples are "1234.57 euros", "0.0000156 euros" and "less than 0.000000001
   euros". */
char *gm_money_rounded(char out[static GM_MONEY_CHARS], double nano, const char *currency);

/* These format into a temporary buffer that lasts until the end of the enclosing block, for use as
   an argument of printf. */
#define GM_MONEY(nano, currency)         gm_money_text((char[GM_MONEY_CHARS]){0}, nano, currency)
#define GM_MONEY_ROUNDED(nano, currency) gm_money_rounded((char[GM_MONEY_CHARS]){0}, nano, currency)

#endif
