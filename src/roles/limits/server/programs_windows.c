#include <stdio.h>
#include <string.h>

#include "foundations/base/os/session.h"
#include "roles/limits/server/programs.h"

const char gm_programs_of_desktop[] =
    "System,csrss,dwm,explorer,LogonUI,LockApp,ShellExperienceHost,ShellHost,"
    "StartMenuExperienceHost,SearchHost,TextInputHost,ApplicationFrameHost,msedgewebview2,"
    "NVIDIA Overlay,NVIDIA Share,RadeonSoftware,wallpaper32,wallpaper64";

static void names_fill(struct gm_program_names *out, const char *file)
{
    *out = (struct gm_program_names){.cut = false};
    (void)snprintf(out->arguments, GM_PROGRAM_ARGUMENTS_SIZE / 2, "%s", file);
    (void)snprintf(out->comm, sizeof out->comm, "%s", file);
    out->file = out->arguments;
    out->second = out->arguments + strlen(out->arguments) + 1;
}

struct lookup {
    uint32_t pid;
    struct gm_program_names *out;
    bool found;
};

static bool lookup_visit(void *ctx, uint32_t pid, const char *file)
{
    struct lookup *lookup = ctx;
    lookup->found = pid == lookup->pid;
    if (lookup->found)
        names_fill(lookup->out, file);
    return lookup->found;
}

bool gm_program_names_read(const char *proc, uint32_t pid, struct gm_program_names *out)
{
    struct lookup lookup = {pid, out, false};
    (void)proc;
    if (!gm_processes_visit(lookup_visit, &lookup) || !lookup.found)
        return false;
    char *second = out->arguments + strlen(out->arguments) + 1;
    gm_process_arguments_read(pid, second, GM_PROGRAM_ARGUMENTS_SIZE / 2 - 1);
    second[strcspn(second, " ")] = '\0';
    return true;
}

struct search {
    bool (*matches)(void *ctx, const struct gm_program_names *names);
    void *ctx;
    bool found;
};

static bool search_visit(void *ctx, uint32_t pid, const char *file)
{
    struct search *search = ctx;
    struct gm_program_names names;
    (void)pid;
    names_fill(&names, file);
    search->found = search->matches(search->ctx, &names);
    return search->found;
}

enum gm_limits_answer gm_programs_search(
    const char *root, bool (*matches)(void *ctx, const struct gm_program_names *), void *ctx)
{
    struct search search = {matches, ctx, false};
    (void)root;
    if (!gm_processes_visit(search_visit, &search))
        return GM_LIMITS_UNKNOWN;
    return search.found ? GM_LIMITS_YES : GM_LIMITS_NO;
}
