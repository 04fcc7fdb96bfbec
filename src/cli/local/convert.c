#include "cli/local/convert.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <jansson.h>

#include "base/file.h"
#include "base/mem.h"

extern char **environ;

static const char converter[] = "gradmill-convert";

/* pip puts both programs into one folder, which need not be on the PATH. */
static void converter_find(char out[static PATH_MAX])
{
    char own[PATH_MAX];
    char *slash = realpath("/proc/self/exe", own) != NULL ? strrchr(own, '/') : NULL;
    if (slash != NULL)
        *slash = '\0';
    if (slash == NULL || snprintf(out, PATH_MAX, "%s/%s", own, converter) >= PATH_MAX ||
        access(out, X_OK) != 0)
        (void)snprintf(out, PATH_MAX, "%s", converter);
}

/* Returns an errno. *answer stays NULL unless the converter prints JSON. */
static int converter_run(const char *data, const char *folder, json_t **answer)
{
    char program[PATH_MAX], json[] = "--json", operands[] = "--";
    /* posix_spawnp takes char *, and changes nothing. */
    char *const words[] = {program, json, operands, (char *)(size_t)data, (char *)(size_t)folder,
                           NULL};
    posix_spawn_file_actions_t actions;
    int ends[2];
    pid_t child;
    converter_find(program);
    if (pipe(ends) != 0)
        return errno;
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_addclose(&actions, ends[0]);
    (void)posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    const int error = posix_spawnp(&child, program, &actions, NULL, words, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(ends[1]);
    if (error == 0)
        *answer = json_loadfd(ends[0], 0, NULL);
    (void)close(ends[0]);
    while (error == 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR)
        continue;
    return error;
}

static enum gm_status answer_read(const json_t *answer, const char *data, char out[static PATH_MAX],
                                  struct gm_error *err)
{
    static const enum gm_status known[] = {GM_USAGE, GM_INVALID, GM_UNSUPPORTED, GM_NOT_FOUND,
                                           GM_UNAVAILABLE};
    const char *path, *name = "", *message = NULL;
    enum gm_status status = GM_IO;
    if (json_unpack((json_t *)answer, "{s:s}", "path", &path) == 0 &&
        snprintf(out, PATH_MAX, "%s", path) < PATH_MAX)
        return GM_OK;
    if (json_unpack((json_t *)answer, "{s:s, s:s}", "status", &name, "message", &message) != 0)
        return gm_error_set(err, status, "%s has failed on %s", converter, data);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        status = strcmp(name, gm_status_name(known[i])) == 0 ? known[i] : status;
    return gm_error_set(err, status, "%s", message);
}

enum gm_status gm_cli_convert(const char *data, const char *beside, char out[static PATH_MAX],
                              struct gm_error *err)
{
    char *folder = gm_path_folder(beside);
    json_t *answer = NULL;
    const int error = folder != NULL ? converter_run(data, folder, &answer) : ENOMEM;
    gm_mem_free(folder);
    const enum gm_status status = error == ENOENT ? GM_UNSUPPORTED
                                  : error != 0 ? gm_error_errno(err, error, converter, "cannot run")
                                               : answer_read(answer, data, out, err);
    json_decref(answer);
    return status;
}
