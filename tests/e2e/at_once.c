/* Whether a report's devices proved their rates at the same time:

     at_once REPORT COUNT

   ends with 0 when there are so many of them, and each had its nonce before any had its receipt. A
   device's first proof is that of its rate. */
#include <stdio.h>
#include <stdlib.h>

#include "foundations/base/file.h"
#include "foundations/trust/token/token_receipt.h"
#include "training/hw/report.h"

static bool at_once(const struct gm_report *report, unsigned long count)
{
    uint64_t last_start_ns = 0, first_end_ns = UINT64_MAX;
    unsigned long found = 0;
    for (uint32_t i = 0; i < report->proof_count; i++) {
        const struct gm_report_proof *proof = &report->proofs[i];
        struct gm_receipt_token receipt;
        if (i > 0 && proof->device == proof[-1].device)
            continue;
        found++;
        if (gm_receipt_token_open(&receipt,
                                  (struct gm_bytes){proof->tokens[GM_REPORT_RECEIPT],
                                                    proof->token_sizes[GM_REPORT_RECEIPT]},
                                  NULL) != GM_OK)
            return false;
        last_start_ns = receipt.t0_ns > last_start_ns ? receipt.t0_ns : last_start_ns;
        first_end_ns = receipt.t1_ns < first_end_ns ? receipt.t1_ns : first_end_ns;
    }
    return found == count && last_start_ns < first_end_ns;
}

int main(int count, char **arguments)
{
    struct gm_buf bytes;
    struct gm_report *report = NULL;
    if (count != 3)
        return 2;
    gm_buf_init(&bytes, GM_REPORT_BYTES_MAX);
    bool right = gm_file_read(arguments[1], &bytes, NULL) == GM_OK &&
                 gm_report_open(gm_buf_view(&bytes), &report, NULL) == GM_OK &&
                 at_once(report, strtoul(arguments[2], NULL, 10));
    gm_buf_fini(&bytes);
    gm_report_free(report);
    return right ? 0 : 1;
}
