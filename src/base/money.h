/* Amounts as people read them, in the operator's currency. Each function writes into the caller's
   buffer and returns it. The currency may come from a peer, and is made safe to show; NULL and ""
   stand for "credits". JSON has bare numbers instead (gm_text_from_credits). */
#ifndef GM_BASE_MONEY_H
#define GM_BASE_MONEY_H

#include <stdint.h>

enum { GM_CURRENCY_CHARS = 64, GM_MONEY_CHARS = 104 };

/* Exactly: "12.5 euros", "0.000000156 euros". */
char *gm_money_text(char out[static GM_MONEY_CHARS], uint64_t nano, const char *currency);
/* For estimates and rates: three digits, and at least the cents. Only nothing is written as 0:
   "1234.57 euros", "0.0000156 euros", "less than 0.000000001 euros". */
char *gm_money_rounded(char out[static GM_MONEY_CHARS], double nano, const char *currency);

/* The same in a buffer that lasts until the end of the block, as an argument of printf. */
#define GM_MONEY(nano, currency)         gm_money_text((char[GM_MONEY_CHARS]){0}, nano, currency)
#define GM_MONEY_ROUNDED(nano, currency) gm_money_rounded((char[GM_MONEY_CHARS]){0}, nano, currency)

#endif
