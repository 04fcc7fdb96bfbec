#include "roles/federated/dataset/appended.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

/* The file's header has the dataset's commitment and an offset in the source table. A record's
   header has such an offset and its person's number; its inputs and its target follow. */
enum { HEAD_BYTES = GM_HASH_SIZE + 8, ROW_HEAD_BYTES = 8 + 4, NUMBER_BYTES = 4 };

static uint64_t row_bytes_of(uint64_t inputs)
{
    return ROW_HEAD_BYTES + NUMBER_BYTES * (inputs + 1);
}

/* ---- creating and removing the files ---- */

static enum gm_status file_put(const char *folder, const char *name, struct gm_bytes bytes,
                               struct gm_error *err)
{
    char *path = gm_path_join(folder, name);
    const enum gm_status status =
        path != NULL ? gm_file_write(path, 0600, bytes, err) : gm_error_no_memory_for(err, folder);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_site_appended_files_create(const char *folder, const struct gm_hash *commitment,
                                             uint64_t at_bytes, struct gm_bytes header,
                                             struct gm_bytes who, struct gm_error *err)
{
    uint8_t head[HEAD_BYTES];
    memcpy(head, commitment->bytes, GM_HASH_SIZE);
    gm_store_u64(head + GM_HASH_SIZE, at_bytes);
    GM_TRY(file_put(folder, "names", who, err));
    GM_TRY(file_put(folder, "header", header, err));
    return file_put(folder, "joined", (struct gm_bytes){head, sizeof head}, err);
}

/* ---- reading ---- */

static const uint8_t *row_at(const struct gm_site_appended *joined, uint64_t row)
{
    return joined->file.data + HEAD_BYTES + row * joined->row_bytes;
}

const uint8_t *gm_site_appended_row(const struct gm_site_appended *joined, uint32_t row)
{
    return row_at(joined, row) + ROW_HEAD_BYTES;
}

/* Groups the appended records by person. A partly written last record is ignored. */
static enum gm_status rows_order(struct gm_site_appended *joined, uint32_t people, uint64_t most,
                                 struct gm_error *err)
{
    const uint64_t there = (joined->file.size_bytes - HEAD_BYTES) / joined->row_bytes;
    joined->count = there < most ? there : most;
    joined->file.size_bytes = HEAD_BYTES + joined->count * joined->row_bytes;
    uint32_t *who = gm_mem_new(joined->count, sizeof *who);
    bool sound = true;
    for (uint64_t i = 0; i < joined->count && who != NULL; i++) {
        who[i] = gm_load_u32(row_at(joined, i) + 8);
        sound = sound && who[i] < people;
    }
    enum gm_status status = GM_OK;
    if (!sound)
        status = gm_error_set(err, GM_INVALID, "its later records are damaged: add it again");
    else if (who == NULL ||
             !gm_people_rows_group(who, joined->count, people, &joined->first, &joined->order))
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(who);
    return status;
}

enum gm_status gm_site_appended_read(const char *folder, const struct gm_hash *commitment,
                                     uint32_t people, uint64_t inputs, uint64_t most,
                                     struct gm_site_appended *out, struct gm_error *err)
{
    char *path = gm_path_join(folder, "joined");
    *out = (struct gm_site_appended){.row_bytes = row_bytes_of(inputs)};
    gm_buf_init(&out->file, SIZE_MAX);
    enum gm_status status =
        path != NULL ? gm_file_read(path, &out->file, err) : gm_error_no_memory_for(err, folder);
    gm_mem_free(path);
    /* Ignore records that belong to an earlier dataset of the same name. */
    const bool own = status == GM_OK && out->file.size_bytes >= HEAD_BYTES &&
                     memcmp(out->file.data, commitment->bytes, GM_HASH_SIZE) == 0;
    if (own)
        status = rows_order(out, people, most, err);
    if (!own || status != GM_OK)
        gm_site_appended_fini(out);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

void gm_site_appended_fini(struct gm_site_appended *joined)
{
    gm_buf_fini(&joined->file);
    gm_mem_free(joined->first);
    gm_mem_free(joined->order);
    *joined = (struct gm_site_appended){0};
}

/* ---- writing ---- */

/* Truncates the file after its last whole record, and positions it there for appending. */
static enum gm_status file_truncate_to_last_record(struct gm_site_appender *joiner,
                                                   struct gm_error *err)
{
    const uint64_t row_bytes = row_bytes_of(joiner->input_count);
    uint8_t place[8];
    struct gm_file_info info;
    if (gm_file_info(joiner->file, &info, NULL) != GM_OK || info.size_bytes < HEAD_BYTES)
        return gm_error_set(err, GM_INVALID, "%s: is damaged: add the dataset again", joiner->path);
    const uint64_t count = (info.size_bytes - HEAD_BYTES) / row_bytes;
    const uint64_t end = HEAD_BYTES + count * row_bytes;
    const uint64_t at = count == 0 ? GM_HASH_SIZE : end - row_bytes;
    size_t got;
    enum gm_status status = gm_file_read_at(joiner->file, at, place, sizeof place, &got, err);
    if (status == GM_OK && got != sizeof place)
        return gm_error_set(err, GM_IO, "%s: cannot append: the file became shorter", joiner->path);
    if (status == GM_OK)
        status = gm_file_resize(joiner->file, end, err);
    if (status == GM_OK)
        status = gm_file_seek(joiner->file, end, err);
    GM_TRY(gm_error_reword(err, status, joiner->path, "cannot append"));
    joiner->at_bytes = gm_load_u64(place);
    return GM_OK;
}

enum gm_status gm_site_appender_open(const char *folder, uint32_t input_count,
                                     struct gm_site_appender *out, struct gm_error *err)
{
    *out = (struct gm_site_appender){.path = gm_path_join(folder, "joined"),
                                     .input_count = input_count};
    gm_buf_init(&out->rows, SIZE_MAX);
    if (out->path == NULL)
        return gm_error_no_memory_for(err, folder);
    enum gm_status status = GM_OK;
    if (gm_file_open(out->path, GM_FILE_READ | GM_FILE_WRITE, &out->file, NULL) != GM_OK)
        status = gm_error_set(err, GM_NOT_FOUND,
                              "%s: only a table, added from a CSV or JSON-lines file, can be "
                              "followed",
                              folder);
    if (status == GM_OK)
        status = gm_file_lock(out->path, &out->lock, err);
    if (status == GM_OK)
        status = file_truncate_to_last_record(out, err);
    if (status != GM_OK)
        gm_site_appender_close(out);
    return status;
}

void gm_site_appender_close(struct gm_site_appender *joiner)
{
    gm_file_close(&joiner->file);
    gm_file_close(&joiner->lock);
    gm_buf_fini(&joiner->rows);
    gm_mem_free(joiner->path);
    *joiner = (struct gm_site_appender){0};
}

void gm_site_appender_add(struct gm_site_appender *joiner, uint32_t person,
                          const struct gm_site_table *record)
{
    uint8_t *row = gm_buf_extend(&joiner->rows, row_bytes_of(joiner->input_count));
    if (row == NULL)
        return; /* gm_site_appender_write reports the failed allocation. */
    gm_store_u64(row, joiner->at_bytes);
    gm_store_u32(row + 8, person);
    memcpy(row + ROW_HEAD_BYTES, record->inputs, NUMBER_BYTES * joiner->input_count);
    memcpy(row + ROW_HEAD_BYTES + NUMBER_BYTES * joiner->input_count, &record->target,
           NUMBER_BYTES);
}

enum gm_status gm_site_appender_write(struct gm_site_appender *joiner, struct gm_error *err)
{
    struct gm_file_info info;
    if (gm_file_info(joiner->file, &info, NULL) != GM_OK || info.name_count == 0)
        return gm_error_set(err, GM_STALE, "%s: the dataset was added again, or removed",
                            joiner->path);
    if (joiner->rows.status != GM_OK)
        return gm_error_no_memory_for(err, joiner->path);
    GM_TRY(gm_file_write_all(joiner->file, joiner->rows.data, joiner->rows.size_bytes, err));
    if (joiner->rows.size_bytes > 0)
        GM_TRY(gm_error_reword(err, gm_file_sync(joiner->file, err), joiner->path, "cannot write"));
    joiner->rows.size_bytes = 0;
    return GM_OK;
}
