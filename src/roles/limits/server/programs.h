/* The names by which other programs on this machine are known. Each system has its own source, in
   programs_linux.c and programs_windows.c. */
#ifndef GM_LIMITS_SERVER_PROGRAMS_H
#define GM_LIMITS_SERVER_PROGRAMS_H

#include "roles/limits/limits.h"

enum { GM_PROGRAM_ARGUMENTS_SIZE = 1024, GM_PROGRAM_COMM_MAX = 15 };

struct gm_program_names {
    /* NUL bytes separate the command-line arguments, and at least two follow the last. */
    char arguments[GM_PROGRAM_ARGUMENTS_SIZE];
    const char *file;               /* This is argv[0] without its folders. */
    const char *second;             /* This is argv[1], or is empty. */
    char comm[GM_LIMITS_NAME_SIZE]; /* This is the kernel's name for the process. */
    bool cut; /* Linux may have truncated `comm` to GM_PROGRAM_COMM_MAX characters. */
};

/* This lists the programs that draw the system's desktop, with commas between them. */
extern const char gm_programs_of_desktop[];

/* Reads a process's names. `proc` is the path of Linux's /proc. Returns false for a process that
   has ended, and for a kernel thread. */
bool gm_program_names_read(const char *proc, uint32_t pid, struct gm_program_names *out);
/* Answers whether `matches` returns true for any other process. Linux's paths begin with `root`. */
enum gm_limits_answer gm_programs_search(
    const char *root, bool (*matches)(void *ctx, const struct gm_program_names *), void *ctx);

/* Returns a path's last part. Programs under Wine and Proton have Windows paths on Linux too. */
const char *gm_program_file_name(const char *path);

#endif
