/* Facts about this machine, its user's folders and its terminals. */
#ifndef GM_BASE_OS_MACHINE_H
#define GM_BASE_OS_MACHINE_H

#include "foundations/base/os/path.h"

enum { GM_MACHINE_TEXT_SIZE = 256 };

/* Names that describe this machine. A name that is unknown is empty. */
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
/* Returns the clock ticks per second, in which Linux's /proc/stat counts time. */
uint32_t gm_machine_tick_rate(void);
/* Whether an Arm CPU has the dot product instructions. Only the operating system may query that. */
bool gm_machine_has_arm_dot(void);

/* ---- facts that Linux provides in /proc and /sys ---- */

/* These are fallbacks for systems without /proc and /sys, so callers try those files first. On
   Linux, all of them return false. */
bool gm_machine_cpu_name(char out[static GM_MACHINE_TEXT_SIZE]);
/* Gets how much memory can be allocated without causing swapping. */
bool gm_machine_memory_available(uint64_t *out_bytes);
/* Gets the total time of all CPUs since boot, and how much of it was idle. */
bool gm_machine_cpu_times(double *all_s, double *idle_s);
bool gm_machine_has_gpu(unsigned pci_vendor);

/* ---- the user's folders ---- */

enum gm_user_folder { GM_USER_CONFIG, GM_USER_CACHE, GM_USER_STATE };

/* Gets the user's folder for config, cache or state files, such as "/home/ada/.cache". The folder
   may not exist. Returns GM_NOT_FOUND if the user has no home, and GM_LIMIT if the path is too
   long. */
enum gm_status gm_user_folder(enum gm_user_folder which, char out[static GM_PATH_MAX]) GM_MUST_USE;
/* Returns the folder that "~" stands for, or NULL. */
const char *gm_user_home(void);
/* Returns the folder for temporary files. */
const char *gm_user_temporary(void);

/* ---- terminals ---- */

/* Whether `stream`, which is stdin, stdout or stderr, is a terminal. */
bool gm_terminal_is(FILE *stream);
/* Returns 0 if the stream is no terminal, or its width is unknown. */
unsigned gm_terminal_columns(FILE *stream);

#endif
