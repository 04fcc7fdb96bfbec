/* What Windows knows about the person at the machine and the programs that run there. Linux has no
   single source for this, so only Windows has this file's functions (limits/server/read.h). */
#ifndef GM_BASE_OS_SESSION_H
#define GM_BASE_OS_SESSION_H

#include <stddef.h>
#include <stdint.h>

struct gm_session {
    uint64_t input_ago_ms;  /* The time since this session's keyboard or mouse was last used. */
    bool other_is_active;   /* Somebody uses another session, whose input cannot be seen. */
    bool is_full_screen;    /* A game or another program fills a screen that is not locked. */
    bool display_is_needed; /* A program keeps the display on, as a video player does. */
};

/* Reads the state of the user's desktop session. Returns false if the system does not report it. */
bool gm_session_read(struct gm_session *out);

/* Calls `visit` with the id and the file name of every other process, until it returns true.
   Returns false if the processes cannot be listed. */
bool gm_processes_visit(bool (*visit)(void *ctx, uint32_t pid, const char *file), void *ctx);
/* Writes a process's command line without the program, cut to fit. It is empty for a process of
   another user. */
void gm_process_arguments_read(uint32_t pid, char *out, size_t size_bytes);

#endif
