/* What the tests of base/os/ share on all systems. */
#ifndef GM_TESTS_BASE_OS_FIXTURE_H
#define GM_TESTS_BASE_OS_FIXTURE_H

#include "gm_test.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"

#define OK(call) cr_assert_eq(call, GM_OK, "%s", err.text)

static struct gm_error err;

static inline char *folder_new(void)
{
    char *folder = NULL;
    OK(gm_scratch_make(&folder, &err));
    return folder;
}

#define IN(folder, name) path_in((char[GM_PATH_MAX]){0}, folder, name)

static inline char *path_in(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    cr_assert_lt(snprintf(out, GM_PATH_MAX, "%s/%s", folder, name), GM_PATH_MAX);
    return out;
}

static inline void text_write(const char *path, const char *text)
{
    OK(gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, &err));
}

static inline void file_text_expect(struct gm_file *file, const char *expected)
{
    char text[64] = "";
    size_t got;
    OK(gm_file_read_at(file, 0, text, sizeof text - 1, &got, &err));
    cr_assert_eq(got, strlen(expected));
    cr_assert_str_eq(text, expected);
}

/* Checks the paths' last components against `expected`, in which each is followed by a space. Frees
   the list. */
static inline void names_expect(struct gm_names *names, const char *expected)
{
    char text[256] = "";
    for (size_t i = 0; i < names->count; i++)
        gm_text_append(text, sizeof text, "%s ", gm_path_name(names->names[i]));
    cr_assert_str_eq(text, expected);
    gm_names_fini(names);
}

static inline void path_text_expect(const char *path, const char *expected)
{
    struct gm_file *file;
    OK(gm_file_open(path, GM_FILE_READ, &file, &err));
    file_text_expect(file, expected);
    gm_file_close(&file);
}

static inline bool is_windows(void)
{
    struct gm_machine_names names;
    gm_machine_names_read(&names);
    return strcmp(names.system, "Windows") == 0;
}

#endif
