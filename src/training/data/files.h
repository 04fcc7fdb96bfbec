/* Inside the layer: input files, found by a pattern and read from front to back. */
#ifndef GM_DATA_FILES_H
#define GM_DATA_FILES_H

#include "foundations/base/os/file.h"

struct gm_files {
    size_t count;
    char **paths; /* sorted by bytes, whatever the locale */
};

/* `pattern` is as in data/dataset.h, or several such patterns with line feeds between them. A file
   that several match is listed once. GM_NOT_FOUND names a pattern that matches nothing. */
enum gm_status gm_files_find(const char *pattern, struct gm_files *out,
                             struct gm_error *err) GM_MUST_USE;
/* Refuses a pointer of Git LFS among files whose format would take it for data. */
enum gm_status gm_files_pointer_check(const char *pattern, struct gm_error *err) GM_MUST_USE;
void gm_files_fini(struct gm_files *files);

struct gm_source_file {
    const char *path; /* not owned */
    struct gm_file *opened;
    uint64_t size_bytes;
    uint64_t at_bytes;
};

enum gm_status gm_source_file_open(struct gm_source_file *file, const char *path,
                                   struct gm_error *err) GM_MUST_USE;
void gm_source_file_close(struct gm_source_file *file);
/* The next `size_bytes` bytes, all of them. */
enum gm_status gm_source_file_read(struct gm_source_file *file, void *out, uint64_t size_bytes,
                                   struct gm_error *err) GM_MUST_USE;

#endif
