#include "foundations/tlog/entries.h"

#include <stdlib.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/sha256.h"
#include "foundations/trust/token/token_folder.h"

struct reading {
    struct gm_tlog_entries *entries;
    const char *path;
};

static enum gm_status token_hash_append(void *ctx, const char *file, struct gm_bytes token,
                                        struct gm_error *err)
{
    const struct reading *reading = ctx;
    struct gm_tlog_entries *entries = reading->entries;
    if (entries->count == entries->capacity) {
        size_t capacity = 2 * entries->capacity + 64;
        struct gm_tlog_held *list = gm_mem_resize(entries->list, capacity, sizeof *list);
        if (list == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", file);
        entries->list = list;
        entries->capacity = capacity;
    }
    entries->list[entries->count++] =
        (struct gm_tlog_held){gm_sha256(&token, 1), reading->path, false};
    return GM_OK;
}

static int entry_hash_compare(const void *a, const void *b)
{
    return gm_hash_compare(&((const struct gm_tlog_held *)a)->entry,
                           &((const struct gm_tlog_held *)b)->entry);
}

static enum gm_status path_read(struct reading *reading, struct gm_error *err)
{
    struct gm_buf token;
    if (gm_path_is_folder(reading->path))
        return gm_token_folder_read(reading->path, token_hash_append, reading, err);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_file_read(reading->path, &token, err);
    if (status == GM_LIMIT)
        status = gm_error_set(err, GM_INVALID, "%s: too long for a token", reading->path);
    if (status == GM_OK)
        status = token_hash_append(reading, reading->path, gm_buf_view(&token), err);
    gm_buf_fini(&token);
    return status;
}

enum gm_status gm_tlog_entries_read(struct gm_tlog_entries *entries, const char *const *paths,
                                    size_t path_count, struct gm_error *err)
{
    size_t kept = 0;
    for (size_t i = 0; i < path_count; i++)
        GM_TRY(path_read(&(struct reading){entries, paths[i]}, err));
    if (entries->count == 0)
        return gm_error_set(err, GM_USAGE, "--entries: there are no tokens");
    qsort(entries->list, entries->count, sizeof *entries->list, entry_hash_compare);
    for (size_t i = 1; i < entries->count; i++) { /* Removes duplicate tokens. */
        if (entry_hash_compare(&entries->list[kept], &entries->list[i]) != 0)
            entries->list[++kept] = entries->list[i];
    }
    entries->count = kept + 1;
    return GM_OK;
}

void gm_tlog_entries_fini(struct gm_tlog_entries *entries)
{
    gm_mem_free(entries->list);
    *entries = (struct gm_tlog_entries){.list = NULL};
}

bool gm_tlog_entries_mark_found(struct gm_tlog_entries *entries, const struct gm_hash *entry)
{
    const struct gm_tlog_held wanted = {.entry = *entry};
    struct gm_tlog_held *found =
        entries->count > 0
            ? bsearch(&wanted, entries->list, entries->count, sizeof wanted, entry_hash_compare)
            : NULL;
    if (found != NULL)
        found->found = true;
    return found != NULL;
}

enum gm_status gm_tlog_entries_inclusion_check(const struct gm_tlog_entries *entries,
                                               struct gm_error *err)
{
    size_t missing = 0;
    const struct gm_tlog_held *first = NULL;
    char hex[GM_HASH_HEX_SIZE];
    for (size_t i = entries->count; i-- > 0;) {
        if (entries->list[i].found)
            continue;
        first = &entries->list[i];
        missing++;
    }
    if (first == NULL)
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED, "%s: token %s is not in the log (%zu of %zu are not)",
                        first->path, gm_hash_hex(hex, &first->entry), missing, entries->count);
}
