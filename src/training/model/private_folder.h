/* A result's folder gets published, so whatever quotes the data goes into a private folder beside
   it: NAME.private, where NAME is the result's real path. The job of a sweep has a subfolder in the
   sweep's private folder instead, since its neighbours are published with the sweep.

   Both folders hold the same random id. They can thus be renamed together, and a run never takes
   up the data that another has left under that name. */
#ifndef GM_MODEL_PRIVATE_FOLDER_H
#define GM_MODEL_PRIVATE_FOLDER_H

#include "foundations/base/os/path.h"

/* Returns whether `folder` has a private folder, whose absolute path is then in `out`. */
bool gm_private_folder_find(const char *folder, char out[static GM_PATH_MAX]);
/* Returns the private folder, in `room`, if only that has the file, and otherwise `folder`, where
   the results of earlier releases have their data. */
const char *gm_private_file_locate(const char *folder, const char *name,
                                   char room[static GM_PATH_MAX]);
/* Returns the path of that file on the heap, or NULL if memory runs out. */
char *gm_private_file_path(const char *folder, const char *name) GM_MUST_USE;
/* Returns GM_NOT_FOUND if `folder` had a private folder that is not beside it. */
enum gm_status gm_private_folder_check(const char *folder, struct gm_error *err) GM_MUST_USE;

/* Makes both folders if need be. Returns GM_EXISTS if something else has the private one's name. */
enum gm_status gm_private_folder_make(const char *folder, char out[static GM_PATH_MAX],
                                      struct gm_error *err) GM_MUST_USE;
/* Removes the private folder if it holds no data. */
void gm_private_folder_tidy(const char *folder);

#endif
