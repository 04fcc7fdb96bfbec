/* Names of files, sorted. */
#ifndef GM_BROKER_SERVER_BACKUP_FILE_NAMES_H
#define GM_BROKER_SERVER_BACKUP_FILE_NAMES_H

#include <stddef.h>

#include "foundations/base/status.h"

enum { GM_FILE_NAME_SIZE = 80 };

struct gm_file_name {
    char text[GM_FILE_NAME_SIZE];
};

struct gm_file_names {
    struct gm_file_name *all; /* The owner releases this with gm_mem_free. */
    size_t count, capacity;
};

/* Appends a name to the list, without sorting it. */
enum gm_status gm_file_names_add(struct gm_file_names *names, const char *text) GM_MUST_USE;
void gm_file_names_sort(struct gm_file_names *names);
/* Whether the list, which must be sorted, contains the name. */
bool gm_file_names_have(const struct gm_file_names *names, const char *text);

#endif
