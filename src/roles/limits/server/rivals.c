#include "roles/limits/server/rivals.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/os/path.h"
#include "foundations/base/plain_text.h"
#include "roles/limits/server/programs.h"

/* These programs are open on a desktop all day, so they get the desktop's higher GPU limits.
   Chromium and the programs built on it are also recognized by a command-line argument. */
static const char ALWAYS_OPEN[] =
    "steam,steamwebhelper,firefox,firefox-bin,firefox-esr,librewolf,zen,zen-bin,thunderbird,"
    "GPU Process,RDD Process,WebKitWebProcess,WebKitGPUProcess,chrome,chromium,brave,msedge,opera,"
    "vivaldi,vivaldi-bin";

/* ---- a process's names ---- */

const char *gm_program_file_name(const char *path)
{
    const char *name = gm_path_name(path), *backslash = strrchr(name, '\\');
    return backslash != NULL ? backslash + 1 : name;
}

static bool letters_match(const char *a, const char *b, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if (tolower((unsigned char)a[i]) != tolower((unsigned char)b[i]))
            return false;
    }
    return true;
}

/* Returns the length of a name without the ending ".exe". */
static size_t stem_length(const char *name)
{
    const size_t length = strlen(name);
    return length > 4 && letters_match(name + length - 4, ".exe", 4) ? length - 4 : length;
}

static bool names_match(const char *a, const char *b)
{
    return stem_length(a) == stem_length(b) && letters_match(a, b, stem_length(a));
}

/* Takes the next name from a list, without the blanks around it. A name that does not fit is
   returned empty. After the last name, `*rest` is NULL. */
static void next_list_name_read(const char **rest, char out[static GM_LIMITS_NAME_SIZE])
{
    const char *start = *rest + strspn(*rest, " ");
    size_t length = strcspn(start, ",");
    *rest = start[length] == ',' ? start + length + 1 : NULL;
    while (length > 0 && start[length - 1] == ' ')
        length--;
    length = length < GM_LIMITS_NAME_SIZE ? length : 0;
    memcpy(out, start, length);
    out[length] = '\0';
}

/* Finds the first of `names` by which the process is known. */
static bool process_is_among(const struct gm_program_names *process, const char *names,
                             char name[static GM_LIMITS_NAME_SIZE])
{
    while (names != NULL) {
        next_list_name_read(&names, name);
        if (name[0] != '\0' &&
            (names_match(name, process->comm) || names_match(name, process->file) ||
             (process->cut && letters_match(name, process->comm, GM_PROGRAM_COMM_MAX))))
            return true;
    }
    name[0] = '\0';
    return false;
}

/* ---- --yield-to ---- */

enum gm_status gm_rival_names_check(const char *names, struct gm_error *err)
{
    char name[GM_LIMITS_NAME_SIZE];
    while (names != NULL) {
        next_list_name_read(&names, name);
        if (name[0] == '\0' || gm_program_file_name(name) != name)
            return gm_error_set(err, GM_USAGE,
                                "--yield-to takes names of programs, without folders and of at "
                                "most %d bytes each, such as blender,Game.exe",
                                GM_LIMITS_NAME_SIZE - 1);
    }
    return GM_OK;
}

struct wanted {
    const char *names;
    char *found;
};

static bool is_wanted(void *ctx, const struct gm_program_names *process)
{
    const struct wanted *wanted = ctx;
    return process_is_among(process, wanted->names, wanted->found);
}

enum gm_limits_answer gm_rival_find_by_name(const char *root, const char *names,
                                            char name[static GM_LIMITS_NAME_SIZE])
{
    name[0] = '\0';
    const enum gm_limits_answer answer =
        gm_programs_search(root, is_wanted, &(struct wanted){names, name});
    gm_plain_text(name);
    return answer;
}

/* ---- --yield ---- */

/* Returns whether a process is a Gradmill worker. Workers do not yield to each other, or neither
   would ever work, but they do yield to the owner's `gradmill train`. */
static bool is_worker(const struct gm_program_names *process)
{
    return names_match(process->file, "gradmill") &&
           (strcmp(process->second, "worker") == 0 || strcmp(process->second, "join") == 0);
}

static bool is_desktop(const struct gm_program_names *process)
{
    static const char mark[] = "--type=gpu-process";
    char name[GM_LIMITS_NAME_SIZE];
    return process_is_among(process, gm_programs_of_desktop, name) ||
           process_is_among(process, ALWAYS_OPEN, name) ||
           strstr(process->arguments, mark) != NULL || strcmp(process->second, mark) == 0;
}

/* Describes another program's use of the GPU in `out`. Returns false if the program is a worker. */
static bool use_describe(const char *proc, const struct gm_sensors_program *program,
                         struct gm_yield_use *out)
{
    struct gm_program_names process;
    *out = (struct gm_yield_use){GM_YIELD_UNNAMED, program->memory_bytes, program->percent, ""};
    if (program->own || proc == NULL || !gm_program_names_read(proc, program->pid, &process))
        return !program->own;
    /* Prefer the name of an .exe file, since games for Windows often rename their first thread, and
       thereby their process. */
    const char *name =
        process.file[stem_length(process.file)] != '\0' ? process.file : process.comm;
    gm_plain_copy(out->name, sizeof out->name,
                  (struct gm_bytes){(const uint8_t *)name, strlen(name)});
    out->kind = is_desktop(&process) ? GM_YIELD_DESKTOP : GM_YIELD_PROGRAM;
    return !is_worker(&process);
}

enum gm_limits_answer gm_rival_find_on_gpu(struct gm_rival_watch *watch,
                                           const struct gm_sensors_reading *reading,
                                           uint64_t now_ms, char name[static GM_LIMITS_NAME_SIZE])
{
    struct gm_sensors_programs programs;
    struct gm_yield_use uses[GM_SENSORS_PROGRAMS_MAX + 1];
    gm_sensors_programs_read(reading, now_ms * 1000000, &programs);
    struct gm_yield_look look = {now_ms, !programs.known, uses, 1};
    uses[0] = (struct gm_yield_use){GM_YIELD_UNNAMED, programs.unseen_memory_bytes,
                                    programs.unseen_percent, ""};
    for (uint32_t i = 0; i < programs.count; i++)
        look.count += use_describe(programs.proc, &programs.list[i], &uses[look.count]);
    const enum gm_limits_answer answer = gm_yield_decision_update(&watch->state, &look);
    (void)snprintf(name, GM_LIMITS_NAME_SIZE, "%s",
                   answer == GM_LIMITS_YES ? watch->state.name : "");
    return answer;
}
