#include "roles/federated/step_name.h"

#include <string.h>

#include "foundations/trust/blake3/blake3.h"

/* A step's name has three parts: the first 16 bytes of `asked`, 8 bytes of a keyed hash of `asked`
   and the appended records, and the count of those records, XORed with a keyed hash of the first
   two parts. */
enum { TAG_AT = 16, COUNT_AT = 24 };

static void hasher_init(struct gm_blake3 *hasher, const struct gm_site_dataset *set,
                        const char *use)
{
    const struct gm_hash key = gm_blake3_derive(use, set->secret, sizeof set->secret);
    gm_blake3_init_keyed(hasher, key.bytes);
}

static uint64_t record_count_mask(const struct gm_site_dataset *set, const struct gm_hash *name)
{
    struct gm_blake3 hasher;
    hasher_init(&hasher, set, "gradmill 2026-12-25 mask of a step's count 1");
    gm_blake3_update(&hasher, name->bytes, COUNT_AT);
    const struct gm_hash mask = gm_blake3_final(&hasher);
    return gm_load_u64(mask.bytes);
}

struct gm_hash gm_site_step_name(const struct gm_site_dataset *set, const struct gm_hash *asked,
                                 const struct gm_site_appended *joined)
{
    struct gm_blake3 hasher;
    struct gm_hash name = *asked;
    hasher_init(&hasher, set, "gradmill 2026-12-25 data of a step 1");
    gm_blake3_update(&hasher, asked->bytes, GM_HASH_SIZE);
    if (joined->count > 0)
        gm_blake3_update(&hasher, joined->file.data, joined->file.size_bytes);
    const struct gm_hash tag = gm_blake3_final(&hasher);
    memcpy(name.bytes + TAG_AT, tag.bytes, COUNT_AT - TAG_AT);
    gm_store_u64(name.bytes + COUNT_AT, joined->count ^ record_count_mask(set, &name));
    return name;
}

uint64_t gm_site_step_appended_count(const struct gm_site_dataset *set, const struct gm_hash *asked,
                                     const struct gm_budget_log *ledger)
{
    for (size_t i = ledger->count; i-- > 0;) {
        const struct gm_hash *name = &ledger->entries[i].step;
        if (memcmp(name->bytes, asked->bytes, TAG_AT) == 0)
            return gm_load_u64(name->bytes + COUNT_AT) ^ record_count_mask(set, name);
    }
    return UINT64_MAX;
}
