/* Runs the system's own tools, such as systemctl, and writes small files for them. */
#ifndef GM_LENDING_SERVICE_COMMAND_H
#define GM_LENDING_SERVICE_COMMAND_H

#include "foundations/base/bytes.h"

enum { GM_SERVICE_FILE_BYTES = 64 << 10 };

#define GM_WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Runs the program `words` and waits for it. Unless it exits with 0, the error has what it
   printed. */
enum gm_status gm_service_command(const char *const *words, struct gm_error *err) GM_MUST_USE;
/* Runs the program, and returns whether it exits with 0. */
bool gm_service_command_succeeds(const char *const *words);

/* Reads worker.env into an empty buffer, without the byte order mark and the carriage returns that
   Notepad may add. It refuses UTF-16. */
enum gm_status gm_service_env_read(const char *path, struct gm_buf *out,
                                   struct gm_error *err) GM_MUST_USE;
/* Writes the buffer to a file whose folder is made if need be, and frees the buffer. */
enum gm_status gm_service_file_write(const char *path, unsigned mode, struct gm_buf *text,
                                     struct gm_error *err) GM_MUST_USE;
/* Returns the buffer as a C string, whose terminating zero a later append overwrites. Returns "" if
   the buffer has failed. */
const char *gm_service_buf_string(struct gm_buf *text);

#endif
