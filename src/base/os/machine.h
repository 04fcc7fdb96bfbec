/* Facts about this machine, its user's folders and its terminals. */
#ifndef GM_BASE_OS_MACHINE_H
#define GM_BASE_OS_MACHINE_H

#include "base/os/path.h"

enum { GM_MACHINE_TEXT_SIZE = 256 };

/* A text that is unknown is empty. */
struct gm_machine_names {
    char system[GM_MACHINE_TEXT_SIZE];       /* "Linux" */
    char release[GM_MACHINE_TEXT_SIZE];      /* "6.1.0-18-amd64" */
    char architecture[GM_MACHINE_TEXT_SIZE]; /* "x86_64" */
    char host[GM_MACHINE_TEXT_SIZE];
};
void gm_machine_names_read(struct gm_machine_names *out);

/* These ignore the limits of a container, and return 0 if the system does not say. */
uint64_t gm_machine_memory_bytes(void);
uint32_t gm_machine_cpu_count(void);
/* The unit of the times in Linux's /proc/stat, per second. */
uint32_t gm_machine_tick_rate(void);
/* Whether an Arm CPU has the dot product instructions. Only the system may ask the CPU. */
bool gm_machine_has_arm_dot(void);

/* ---- what Linux tells in /proc and /sys ---- */

/* Callers read those files first, and ask here if they are missing. On Linux all return false. */
bool gm_machine_cpu_name(char out[static GM_MACHINE_TEXT_SIZE]);
/* Finds how much can be had without pushing anybody's memory to the disk. */
bool gm_machine_memory_available(uint64_t *out_bytes);
/* Finds the time of all CPUs together since the boot, and the part of it that was idle. */
bool gm_machine_cpu_times(double *all_s, double *idle_s);
bool gm_machine_has_gpu(unsigned pci_vendor);

/* ---- the user's folders ---- */

enum gm_user_folder { GM_USER_CONFIG, GM_USER_CACHE, GM_USER_STATE };

/* Finds where programs keep such files, as in "/home/ada/.cache". The folder may not exist. Returns
   GM_NOT_FOUND if the user has no home, and GM_LIMIT if the path is too long. */
enum gm_status gm_user_folder(enum gm_user_folder which, char out[static GM_PATH_MAX]) GM_MUST_USE;
/* Returns the folder that "~" stands for, or NULL. */
const char *gm_user_home(void);
/* Returns the folder for temporary files. */
const char *gm_user_temporary(void);

/* ---- terminals ---- */

/* `stream` is stdin, stdout or stderr. */
bool gm_terminal_is(FILE *stream);
/* Returns 0 if the stream is no terminal, or its width is unknown. */
unsigned gm_terminal_columns(FILE *stream);

#endif
