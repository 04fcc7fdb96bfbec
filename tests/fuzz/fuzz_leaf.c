/* Fuzzes the leaves of the transparency log. A leaf that parses must encode back to the same
   bytes. */
#include <stdint.h>
#include <string.h>

#include "again.h"
#include "foundations/tlog/leaf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    static struct gm_leaf leaf;
    struct gm_bytes input = {data, size_bytes};
    struct gm_error err = {.text = ""};
    struct gm_buf again;
    enum gm_status status = gm_leaf_read(&leaf, input, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return 0;
    }
    gm_buf_init(&again, size_bytes + 16);
    if (leaf.kind == GM_LEAF_ENTRY)
        gm_leaf_put_entry(&again, &leaf.entry);
    else if (leaf.kind == GM_LEAF_TERMS)
        gm_leaf_put_terms(&again, leaf.token);
    else if (leaf.kind == GM_LEAF_PAYOUT)
        gm_leaf_put_payout(&again, leaf.token);
    else if (leaf.kind == GM_LEAF_OTHER)
        gm_leaf_put_other_checkpoint(&again, leaf.token);
    else if (leaf.parts == 1) /* A day of several leaves cannot be re-encoded from one. */
        gm_leaf_put_day(&again, leaf.day, leaf.rows, leaf.row_count, 0);
    else
        return 0;
    fuzz_same(again.status, &again, input);
    return 0;
}
