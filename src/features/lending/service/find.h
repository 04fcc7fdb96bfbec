/* Finds the worker that a provider's command means, with its broker and its key. A running worker
   comes first: that in ./gradmill-worker, this user's service, or the system's. If none runs, it is
   the service, or else the worker that has run in ./gradmill-worker. */
#ifndef GM_LENDING_SERVICE_FIND_H
#define GM_LENDING_SERVICE_FIND_H

#include "features/lending/service/place.h"
#include "roles/client/config.h"

#define GM_WORKER_DEFAULT_FOLDER "gradmill-worker"

/* Returns false if there is no such worker. This user may be unable to read the folder. */
bool gm_service_worker_find(char folder[static GM_PATH_MAX]);
/* Sends a request to the worker in `folder`, or with NULL to the one that is found, as
   gm_control_ask does. Returns GM_NOT_FOUND, and why it has ended, if it does not run. */
enum gm_status gm_service_control_request(const char *folder, const char *ask,
                                          struct gm_buf *answer, struct gm_error *err) GM_MUST_USE;
/* Reads the broker and the key's path from a worker's worker.json (lending/folder.h). */
enum gm_status gm_service_worker_read(const char *folder, struct gm_config *out,
                                      struct gm_error *err) GM_MUST_USE;

/* Leaves a line in a worker's folder that says when and why it has ended. With NULL, the line is
   removed. A folder in which no worker has run is left alone. */
void gm_service_end_note(const char *folder, const char *why, uint64_t now_s);
/* Reads that line, and returns false if there is none. */
bool gm_service_end_read(const char *folder, char out[static GM_ERROR_TEXT_SIZE]);

#endif
