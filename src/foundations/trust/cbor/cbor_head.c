#include "foundations/trust/cbor/cbor_head.h"

static const char *head_value(struct gm_cbor_head *head, struct gm_bytes at)
{
    unsigned info = at.data[0] & 31u;
    head->value = info;
    head->size_bytes = 1;
    if (info < 24)
        return NULL;
    if (info == 31)
        return "an indefinite length, which is not deterministic";
    if (info > 27)
        return "a reserved head";
    size_t more = (size_t)1 << (info - 24);
    if (at.size_bytes - 1 < more)
        return "the input ends within a head";
    head->value = 0;
    for (size_t i = 1; i <= more; i++)
        head->value = head->value << 8 | at.data[i];
    head->size_bytes = 1 + more;
    /* What would have fitted the next shorter form must use it. */
    uint64_t least = more == 1 ? 24 : (uint64_t)1 << (4 * more);
    return head->value >= least ? NULL : "a head that is longer than needed";
}

const char *gm_cbor_head_parse(struct gm_cbor_head *head, struct gm_bytes at)
{
    *head = (struct gm_cbor_head){.kind = GM_CBOR_NOTHING};
    if (at.size_bytes == 0)
        return "the input ends";
    unsigned major = at.data[0] >> 5;
    unsigned info = at.data[0] & 31u;
    if (major == 7) {
        if (info < 20 || info > 22)
            return info >= 25 && info <= 27 ? "a float, which is not used"
                                            : "a simple value that is not used";
        *head = (struct gm_cbor_head){GM_CBOR_SIMPLE, info, 1};
        return NULL;
    }
    const char *fault = head_value(head, at);
    if (fault == NULL)
        head->kind = (enum gm_cbor_kind)major;
    return fault;
}
