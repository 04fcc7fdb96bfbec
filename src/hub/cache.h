/* The layout of the Hugging Face cache. */
#ifndef GM_HUB_CACHE_H
#define GM_HUB_CACHE_H

#include <stdbool.h>

#include "base/status.h"

/* Whether a text from outside can be the name of one file: letters, digits, '-', '_' and '.', the
   first of them no '.'. */
bool gm_hub_is_file_name(const char *text);

/* For a revision that was not found: the end of the message if it looks like an abbreviated commit
   hash, else "". */
const char *gm_hub_short_commit_hint(const char *revision);

/* Where `hf auth login` keeps the token, on the heap; NULL when nothing says where. */
char *gm_hub_token_path(void) GM_MUST_USE;

/* The folder of all that is kept of a model, whether it is there or not; on the heap. */
enum gm_status gm_hub_model_folder(const char *name, char **folder,
                                   struct gm_error *err) GM_MUST_USE;

#endif
