/* Somebody who makes a stopped broker lie to a buyer, by what it has stored:

     doctor BROKER-FOLDER repeat   the last but one result that it keeps stands for the last, too
     doctor BROKER-FOLDER swap     the two stand for each other
     doctor BROKER-FOLDER stale    its job's weights are those before the last step
     doctor BROKER-FOLDER lose     it does not have what the kept results were computed from */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "roles/broker/server/store/store.h"

enum { VALUE_BYTES_MAX = 1 << 16 };

/* The last two entries of a kind: earlier ones are of checkpoints that are kept for rechecks. */
struct surgery {
    enum gm_entry_kind kind;
    struct gm_entry entries[2];
    uint8_t values[2][VALUE_BYTES_MAX];
    size_t count;
};

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct surgery *surgery = ctx;
    if (entry->key.kind != surgery->kind)
        return GM_OK;
    if (entry->value.size_bytes > VALUE_BYTES_MAX)
        return gm_error_set(err, GM_LIMIT, "an entry is too large");
    const size_t at = surgery->count++ % 2;
    memcpy(surgery->values[at], entry->value.data, entry->value.size_bytes);
    surgery->entries[at] = *entry;
    surgery->entries[at].value.data = surgery->values[at];
    return GM_OK;
}

static enum gm_status operate(struct gm_store *store, struct surgery *surgery, const char *what,
                              struct gm_error *err)
{
    enum { ROOT_AT = 8 }; /* within the first root of a state's list */
    const size_t older = surgery->count % 2;
    struct gm_entry *first = &surgery->entries[older];
    struct gm_entry *second = &surgery->entries[1 - older];
    struct gm_bytes value = first->value;
    if (surgery->count < 2 || value.size_bytes <= ROOT_AT)
        return gm_error_set(err, GM_NOT_FOUND, "nothing to operate on");
    if (strcmp(what, "swap") == 0)
        first->value = second->value;
    if (strcmp(what, "lose") == 0)
        surgery->values[older][ROOT_AT] ^= 1;
    else
        second->value = value;
    return gm_store_apply(store, surgery->entries, 2, err);
}

int main(int argc, char **argv)
{
    static struct surgery surgery = {.kind = GM_ENTRY_PAST};
    struct gm_store *store = NULL;
    struct gm_error err = {.text = ""};
    if (argc != 3)
        return 2;
    if (strcmp(argv[2], "stale") == 0 || strcmp(argv[2], "lose") == 0)
        surgery.kind = GM_ENTRY_STATE; /* before the last step, and after it */
    char *path = gm_path_join(argv[1], "state.db");
    enum gm_status status = gm_store_sqlite_open(path, &store, &err);
    if (status == GM_OK)
        status = gm_store_scan(store, entry_copy, &surgery, &err);
    if (status == GM_OK)
        status = operate(store, &surgery, argv[2], &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "doctor: %s\n", err.text);
    gm_store_close(store);
    gm_mem_free(path);
    return status == GM_OK ? 0 : 1;
}
