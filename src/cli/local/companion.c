#include "cli/local/companion.h"

#include <stdio.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/file.h"
#include "foundations/base/os/child.h"
#include "foundations/base/os/process.h"
#include "foundations/base/os/stop.h"

enum { ANSWER_BYTES_MAX = 16 << 20 };

/* Looks for the program beside this executable first, since pip installs both in one folder, which
   need not be on the PATH. */
static void program_find(const char *name, char out[static GM_PATH_MAX])
{
    char own[GM_PATH_MAX];
    if (gm_process_program(own, NULL) != GM_OK ||
        snprintf(out, GM_PATH_MAX, "%.*s%s", (int)(gm_path_name(own) - own), own, name) >=
            GM_PATH_MAX ||
        !gm_path_is_program(out))
        (void)snprintf(out, GM_PATH_MAX, "%s", name);
}

/* *answer stays NULL unless the program prints JSON. */
static enum gm_status program_run(const char **words, const atomic_bool *stop, json_t **answer,
                                  struct gm_error *err)
{
    char program[GM_PATH_MAX];
    const char *name = words[0];
    struct gm_buf output;
    struct gm_error why;
    program_find(name, program);
    gm_buf_init(&output, ANSWER_BYTES_MAX);
    words[0] = program;
    const enum gm_status status = gm_child_capture(words, stop, &output, &why);
    words[0] = name;
    if (status == GM_OK)
        *answer = json_loadb((const char *)output.data, output.size_bytes, 0, NULL);
    gm_buf_fini(&output);
    if (status == GM_NOT_FOUND)
        return GM_UNSUPPORTED;
    if (status != GM_OK && err != NULL)
        *err = why;
    return gm_error_reword(err, status, name, "cannot run");
}

static enum gm_status answer_read(json_t *answer, const char *program, const char *subject,
                                  char out[static GM_PATH_MAX], struct gm_error *err)
{
    static const enum gm_status known[] = {GM_USAGE, GM_INVALID, GM_UNSUPPORTED, GM_NOT_FOUND,
                                           GM_UNAVAILABLE};
    const char *path, *name = "", *message = NULL;
    enum gm_status status = GM_IO;
    if (json_unpack(answer, "{s:s}", "path", &path) == 0 &&
        snprintf(out, GM_PATH_MAX, "%s", path) < GM_PATH_MAX)
        return GM_OK;
    if (json_unpack(answer, "{s:s, s:s}", "status", &name, "message", &message) != 0)
        return gm_error_set(err, status, "%s has failed on %s", program, subject);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        status = strcmp(name, gm_status_name(known[i])) == 0 ? known[i] : status;
    return gm_error_set(err, status, "%s", message);
}

enum gm_status gm_companion_program_run(const char **words, const char *subject,
                                        char out[static GM_PATH_MAX], struct gm_error *err)
{
    json_t *answer = NULL;
    struct gm_stop stop;
    GM_TRY(gm_stop_start(&stop, (struct gm_stop_calls){.heard = NULL}, err));
    enum gm_status status = program_run(words, &stop.asked, &answer, err);
    gm_stop_end(&stop);
    if (atomic_load(&stop.asked))
        status = gm_error_set(err, GM_CANCELLED, "stopped");
    else if (status == GM_OK)
        status = answer_read(answer, words[0], subject, out, err);
    json_decref(answer);
    return status;
}
