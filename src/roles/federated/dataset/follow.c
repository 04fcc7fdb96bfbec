#include "roles/federated/dataset/follow.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/federated/dataset/appended.h"
#include "roles/federated/dataset/dataset.h"

enum { NAP_MS = 200, PIECE_BYTES = 1 << 16, QUOTED_BYTES_MAX = 1 << 16, LINE_BYTES_MAX = 1 << 20 };

struct follower {
    const char *path;
    struct gm_file *file;
    bool grows;  /* The source is a regular file, so more data may appear after its end. */
    bool midway; /* Reading resumes inside a line that was already imported; its rest is skipped. */
    struct gm_site_dataset set;
    struct gm_site_table table;
    struct gm_site_appender joiner;
    uint64_t people_count;
    struct gm_person_row *people; /* Sorted by name hash; here `row` holds the person's number. */
    struct gm_buf text;           /* Bytes that were read but not yet parsed. */
    gm_site_tell *tell;
    void *ctx;
    struct gm_site_followed *out;
};

/* ---- people ---- */

static int person_hashes_compare(const void *a, const void *b)
{
    const struct gm_person_row *first = a, *second = b;
    return gm_hash_compare(&first->who, &second->who);
}

static enum gm_status people_read(struct follower *f, const char *folder, struct gm_error *err)
{
    struct gm_buf names;
    char *path = gm_path_join(folder, "names");
    gm_buf_init(&names, SIZE_MAX);
    enum gm_status status = path != NULL ? gm_file_read(path, &names, err) : GM_NO_MEMORY;
    gm_mem_free(path);
    f->people_count = names.size_bytes / GM_HASH_SIZE;
    f->people = gm_mem_new(f->people_count, sizeof *f->people);
    if (f->people == NULL) {
        gm_buf_fini(&names);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    for (uint32_t i = 0; i < f->people_count && status == GM_OK; i++) {
        memcpy(f->people[i].who.bytes, names.data + (size_t)i * GM_HASH_SIZE, GM_HASH_SIZE);
        f->people[i].row = i;
    }
    gm_buf_fini(&names);
    if (status == GM_OK)
        qsort(f->people, f->people_count, sizeof *f->people, person_hashes_compare);
    return status;
}

/* ---- lines ---- */

static void user_notify(struct follower *f, const char *what)
{
    char text[1024];
    (void)snprintf(text, sizeof text, "%s: %s", f->path, what);
    f->tell(f->ctx, text);
}

static void line_parse_and_append(struct follower *f, struct gm_bytes line)
{
    struct gm_error err = {.text = ""};
    bool found;
    const enum gm_status status = gm_site_table_line_parse(&f->table, line, &found, &err);
    if (status != GM_OK) {
        if (f->out->wrong++ == 0)
            user_notify(f, err.text);
        return;
    }
    if (!found)
        return;
    const struct gm_person_row wanted = {.who = f->table.who};
    const struct gm_person_row *person =
        bsearch(&wanted, f->people, f->people_count, sizeof wanted, person_hashes_compare);
    if (person == NULL) {
        if (f->out->strange++ == 0)
            user_notify(
                f, "has records of somebody who is not in the dataset: they wait until it is added "
                   "again");
        return;
    }
    gm_site_appender_add(&f->joiner, person->row, &f->table);
    f->out->joined++;
}

/* Takes the next complete line; at the end of a pipe, the last one may lack its line ending. A
   quote that stays open for QUOTED_BYTES_MAX is treated as a mistake, so that it does not hold up
   the lines after it. */
static bool line_next(const struct follower *f, struct gm_bytes *rest, bool ended,
                      struct gm_bytes *line)
{
    struct gm_bytes after = *rest;
    if (gm_site_table_next(&f->table, rest, ended, line))
        return true;
    if (rest->size_bytes < QUOTED_BYTES_MAX || !gm_site_table_next(&f->table, &after, true, line) ||
        after.size_bytes == 0)
        return false;
    *rest = after;
    return true;
}

static void buffered_lines_consume(struct follower *f, bool ended)
{
    struct gm_bytes rest = gm_buf_view(&f->text), line;
    for (size_t before = rest.size_bytes; line_next(f, &rest, ended, &line);
         before = rest.size_bytes) {
        f->joiner.at_bytes += f->grows ? before - rest.size_bytes : 0;
        if (!f->midway)
            line_parse_and_append(f, line);
        f->midway = false;
    }
    if (rest.size_bytes > 0)
        memmove(f->text.data, rest.data, rest.size_bytes);
    f->text.size_bytes = rest.size_bytes;
}

/* ---- reading ---- */

/* Reads the next chunk of the source. *more says whether any bytes arrived. */
static enum gm_status source_chunk_read(struct follower *f, bool *more, struct gm_error *err)
{
    uint8_t *room = gm_buf_extend(&f->text, PIECE_BYTES);
    if (room == NULL)
        return gm_error_set(err, f->text.status, "%s: a line of more than %d bytes", f->path,
                            LINE_BYTES_MAX);
    size_t got;
    const enum gm_status status = gm_file_read_some(f->file, room, PIECE_BYTES, &got, err);
    f->text.size_bytes -= PIECE_BYTES - got;
    *more = got > 0;
    return status;
}

/* Starts again from the beginning if the file has shrunk, as a rotated log does. */
static enum gm_status truncation_check(struct follower *f, struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_file_info(f->file, &info, err));
    if (info.size_bytes >= f->joiner.at_bytes + f->text.size_bytes)
        return GM_OK;
    f->joiner.at_bytes = f->text.size_bytes = 0;
    f->table.begun = false;
    return gm_file_seek(f->file, 0, err);
}

static enum gm_status lines_follow(struct follower *f, struct gm_error *err)
{
    bool more = false;
    for (;;) {
        GM_TRY(source_chunk_read(f, &more, err));
        buffered_lines_consume(f, !more && !f->grows);
        GM_TRY(gm_site_appender_write(&f->joiner, err));
        if (!more && !f->grows)
            return GM_OK;
        if (!more) {
            gm_clock_wait_ms(NAP_MS);
            GM_TRY(truncation_check(f, err));
        }
    }
}

/* ---- opening ---- */

static enum gm_status source_open(struct follower *f, struct gm_error *err)
{
    struct gm_file_info info;
    uint8_t before = '\n';
    GM_TRY(strcmp(f->path, "-") == 0 ? gm_file_open_stdin(f->path, &f->file, err)
                                     : gm_file_open(f->path, GM_FILE_READ, &f->file, err));
    GM_TRY(gm_error_reword(err, gm_file_info(f->file, &info, err), f->path, "cannot open"));
    f->grows = info.kind == GM_KIND_FILE;
    if (!f->grows)
        return GM_OK;
    GM_TRY(truncation_check(f, err));
    const uint64_t at = f->joiner.at_bytes;
    if (at > 0) {
        size_t got;
        GM_TRY(gm_file_read_at(f->file, at - 1, &before, 1, &got, err));
        if (got == 0)
            return gm_error_set(err, GM_IO, "%s: cannot read: the file became shorter", f->path);
    }
    GM_TRY(gm_file_seek(f->file, at, err));
    f->midway = before != '\n' && before != '\r';
    return GM_OK;
}

/* Loads the header that was saved with the dataset, since the new lines may come without one. */
static enum gm_status header_read(struct follower *f, const char *folder, struct gm_error *err)
{
    struct gm_buf header;
    char *path = gm_path_join(folder, "header");
    bool found;
    gm_buf_init(&header, LINE_BYTES_MAX);
    enum gm_status status = path != NULL ? gm_file_read(path, &header, err) : GM_NO_MEMORY;
    gm_mem_free(path);
    struct gm_bytes rest = gm_buf_view(&header), line;
    while (status == GM_OK && gm_site_table_next(&f->table, &rest, true, &line))
        status = gm_site_table_line_parse(&f->table, line, &found, err);
    gm_buf_fini(&header);
    f->table.begun = false;
    return status;
}

static enum gm_status follower_open(struct follower *f, const char *private_dir, const char *name,
                                    const char *folder, struct gm_error *err)
{
    GM_TRY(gm_site_dataset_open(private_dir, name, NULL, &f->set, err));
    const struct gm_site_columns *columns = &f->set.policy.columns;
    GM_TRY(gm_site_appender_open(folder, (uint32_t)columns->count, &f->joiner, err));
    GM_TRY(gm_site_table_open(&f->table, columns, err));
    GM_TRY(people_read(f, folder, err));
    GM_TRY(header_read(f, folder, err));
    return source_open(f, err);
}

enum gm_status gm_site_table_follow(const char *private_dir, const char *name, const char *path,
                                    gm_site_tell *tell, void *ctx, struct gm_site_followed *out,
                                    struct gm_error *err)
{
    struct follower follower = {.path = path, .tell = tell, .ctx = ctx, .out = out};
    char *folder = gm_site_path(private_dir, "sets", name);
    *out = (struct gm_site_followed){0};
    gm_buf_init(&follower.text, LINE_BYTES_MAX);
    enum gm_status status = folder != NULL
                                ? follower_open(&follower, private_dir, name, folder, err)
                                : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK)
        status = lines_follow(&follower, err);
    gm_file_close(&follower.file);
    gm_site_appender_close(&follower.joiner);
    gm_site_table_close(&follower.table);
    gm_site_dataset_close(&follower.set);
    gm_buf_fini(&follower.text);
    gm_mem_free(follower.people);
    gm_mem_free(folder);
    return status;
}
