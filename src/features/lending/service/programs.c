#include "features/lending/service/programs.h"

#include <string.h>

#include "features/lending/service/command.h"
#include "features/lending/service/place.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/library.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"

#define FILE_BYTES_MAX ((size_t)2 << 30)

/* These files are copied, in this order. All DLLs are among them, since the programs load any that
   the user has put beside them. BUILD.txt is last, so an interrupted upgrade is repeated. */
static const char *const patterns[] = {"*.dll", "gradmill.exe", GM_TRAY_PROGRAM, "BUILD.txt"};
enum { PATTERNS = sizeof patterns / sizeof *patterns };

/* A program is alone if it was opened inside the zip, since Windows then extracts only that file.
 */
enum gm_status gm_programs_check(struct gm_error *err)
{
    char path[GM_PATH_MAX];
    for (const char *const *name = GM_WORDS("gradmill.exe", GM_TRAY_PROGRAM); *name; name++) {
        GM_TRY(gm_service_sibling_path(*name, path, err));
        if (!gm_path_is_file(path))
            return gm_error_set(err, GM_NOT_FOUND,
                                "%s is missing, so extract the whole zip first: right-click it, "
                                "and choose \"Extract All\"",
                                *name);
    }
    return GM_OK;
}

enum gm_status gm_programs_spawn(struct gm_child *child, const struct gm_names *arguments,
                                 const char *log, struct gm_error *err)
{
    char program[GM_PATH_MAX];
    GM_TRY(gm_service_sibling_path("gradmill.exe", program, err));
    const char **words = gm_mem_new(arguments->count + 2, sizeof *words);
    if (words == NULL)
        return gm_error_no_memory(err);
    words[0] = program;
    memcpy(words + 1, arguments->names, arguments->count * sizeof *words);
    const struct gm_child_setup setup = {.program = program,
                                         .words = words,
                                         .output = log ? GM_CHILD_TO_LOG : GM_CHILD_ALL_TO_PIPE,
                                         .log = log};
    const enum gm_status status = gm_child_spawn(child, &setup, err);
    gm_mem_free(words);
    return status;
}

enum gm_status gm_programs_path(const char *name, char out[static GM_PATH_MAX],
                                struct gm_error *err)
{
    if (gm_user_folder(GM_USER_STATE, out) != GM_OK)
        return gm_error_set(err, GM_NOT_FOUND, "LOCALAPPDATA does not name this user's folder");
    gm_text_append(out, GM_PATH_MAX, "/Programs/Gradmill%s%s", name[0] != '\0' ? "/" : "", name);
    return GM_OK;
}

bool gm_programs_are_installed(void)
{
    char path[GM_PATH_MAX];
    return gm_programs_path(GM_TRAY_PROGRAM, path, NULL) == GM_OK && gm_path_is_file(path);
}

bool gm_programs_run_installed(void)
{
    char own[GM_PATH_MAX], installed[GM_PATH_MAX];
    return gm_service_sibling_path(GM_TRAY_PROGRAM, own, NULL) == GM_OK &&
           gm_programs_path(GM_TRAY_PROGRAM, installed, NULL) == GM_OK &&
           gm_path_is_same(own, installed);
}

static const char *build_read(bool installed, struct gm_buf *out)
{
    char path[GM_PATH_MAX];
    gm_buf_init(out, GM_SERVICE_FILE_BYTES);
    if ((installed ? gm_programs_path : gm_service_sibling_path)("BUILD.txt", path, NULL) == GM_OK)
        (void)!gm_file_read(path, out, NULL);
    return gm_service_buf_string(out);
}

enum gm_setup_installed gm_programs_compare(void)
{
    struct gm_buf own, installed;
    const enum gm_setup_installed found =
        gm_setup_builds_compare(build_read(false, &own), build_read(true, &installed));
    gm_buf_fini(&own);
    gm_buf_fini(&installed);
    return gm_programs_are_installed() ? found : GM_SETUP_OLDER;
}

static enum gm_status file_copy(const char *from, const char *to, struct gm_error *err)
{
    struct gm_buf content;
    gm_buf_init(&content, FILE_BYTES_MAX);
    enum gm_status status = gm_file_read(from, &content, err);
    if (status == GM_OK)
        status = gm_file_write(to, 0755, gm_buf_view(&content), err);
    gm_buf_fini(&content);
    return status;
}

enum gm_status gm_programs_install(struct gm_error *err)
{
    char own[GM_PATH_MAX], folder[GM_PATH_MAX], from[GM_PATH_MAX], to[GM_PATH_MAX];
    struct gm_names names;
    if (gm_programs_run_installed())
        return GM_OK;
    GM_TRY(gm_service_sibling_path(".", own, err));
    GM_TRY(gm_programs_path("", folder, err));
    GM_TRY(gm_dir_make(folder, 0755, err));
    enum gm_status status = gm_dir_list(own, &names, err);
    for (size_t kind = 0; kind < PATTERNS; kind++) {
        for (size_t i = 0; status == GM_OK && i < names.count; i++) {
            if (gm_pattern_matches(patterns[kind], names.names[i]))
                status = file_copy(gm_path_make(from, own, names.names[i]),
                                   gm_path_make(to, folder, names.names[i]), err);
        }
    }
    gm_names_fini(&names);
    return status;
}

/* Windows cannot delete a running program, but can move it among the temporary files. ".gone-"
   marks a program that was running when an upgrade replaced it. */
void gm_programs_remove(void)
{
    char folder[GM_PATH_MAX], from[GM_PATH_MAX], to[GM_PATH_MAX], *scratch = NULL;
    struct gm_names names;
    if (gm_programs_path("", folder, NULL) != GM_OK || gm_dir_list(folder, &names, NULL) != GM_OK)
        return;
    /* This process may still need libcurl, to ask the broker for the open pay. */
    (void)gm_library_open("libcurl.dll");
    (void)!gm_scratch_make(&scratch, NULL);
    for (size_t i = 0; i < names.count; i++) {
        bool is_ours = gm_pattern_matches(".gone-*", names.names[i]);
        for (size_t kind = 0; kind < PATTERNS; kind++)
            is_ours = is_ours || gm_pattern_matches(patterns[kind], names.names[i]);
        gm_path_make(from, folder, names.names[i]);
        if (is_ours &&
            (scratch == NULL ||
             gm_path_rename(from, gm_path_make(to, scratch, names.names[i]), NULL) != GM_OK))
            gm_path_discard(from);
    }
    gm_names_fini(&names);
    gm_scratch_remove(scratch);
    (void)gm_dir_remove(folder, NULL);
}
