#include "features/pool/executable.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/os/process.h"

/* Returns the path of libgradmill, or NULL if this code is linked into the program itself. */
static const char *library_path(void)
{
    const char *module = gm_process_module_path();
    if (module == NULL)
        return NULL;
    const char *name = gm_path_name(module);
    return name != module && strstr(name, "libgradmill.") == name ? module : NULL;
}

/* PATH is not searched, since a program of another build may be first there. */
enum gm_status gm_executable_find(char out[static GM_PATH_MAX], struct gm_error *err)
{
    /* The program's folder relative to the library's, in an installation, a multiarch one, a build
       tree and a wheel. */
    static const char *const places[] = {"../bin", "../../bin", "../cli", "../../../../bin"};
    char path[GM_PATH_MAX];
    const char *library = library_path();
    if (library == NULL)
        return gm_process_program(out, err);
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        (void)snprintf(path, sizeof path, "%.*s%s/gradmill", (int)(gm_path_name(library) - library),
                       library, places[i]);
        if (gm_path_is_program(path) && gm_path_resolve(path, out, NULL) == GM_OK)
            return GM_OK;
    }
    return gm_error_set(err, GM_NOT_FOUND, "the program gradmill is not installed beside %s",
                        library);
}

enum gm_status gm_executable_start(struct gm_child *child, const char *const *args,
                                   const char *const *environment, const char *log,
                                   struct gm_error *err)
{
    const char *words[GM_EXECUTABLE_ARGS_MAX + 2] = {"gradmill"};
    char path[GM_PATH_MAX];
    for (size_t i = 0; args[i] != NULL; i++) {
        assert(i < GM_EXECUTABLE_ARGS_MAX);
        words[i + 1] = args[i];
    }
    const bool is_self = library_path() == NULL;
    if (!is_self)
        GM_TRY(gm_executable_find(path, err));
    const struct gm_child_setup setup = {.program = is_self ? gm_process_reexec_path() : path,
                                         .words = words,
                                         .environment = environment,
                                         .output = GM_CHILD_TO_LOG,
                                         .log = log};
    return gm_child_spawn(child, &setup, err);
}
