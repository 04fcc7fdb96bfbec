/* The CSV file of a month's payments, which the operator lists, pays through a bank, and books. A
   spreadsheet may save it in between, so its amounts have only cents, and each row has the
   reference that makes its booking unique. See docs/reference/payments.md. */
#ifndef GM_BILLING_PAYMENT_FILE_H
#define GM_BILLING_PAYMENT_FILE_H

#include <jansson.h>

#include "foundations/trust/key.h"

#define GM_PAYMENT_REFERENCE_BEGINS "pay-"
enum { GM_PAYMENT_CENT_NANO = 10000000, GM_PAYMENT_REFERENCE_SIZE = 48 };

struct gm_payment {
    uint64_t line;
    char reference[GM_PAYMENT_REFERENCE_SIZE];
    struct gm_key_public key;
    uint64_t nano;
};

/* Appends the file for the result of gm_billing_balances_list. */
void gm_payment_file_write(const json_t *balances, struct gm_buf *out);
/* Appends a struct gm_payment to `out` for each row with an amount. It returns GM_INVALID, and
   names the line, if any row is in doubt. */
enum gm_status gm_payment_file_read(const char *path, const char *currency, struct gm_buf *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
