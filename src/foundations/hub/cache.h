/* The layout of the Hugging Face cache. */
#ifndef GM_HUB_CACHE_H
#define GM_HUB_CACHE_H

#include "foundations/base/status.h"

/* Returns whether an untrusted text is safe as a file name: only letters, digits, '-', '_' and '.',
   and no leading '.'. */
bool gm_hub_is_file_name(const char *text);

/* Returns a hint to append to the error for a missing revision, if that looks like an abbreviated
   commit hash, and otherwise "". */
const char *gm_hub_short_commit_hint(const char *revision);

/* Returns the allocated path of the token file of `hf auth login`, or NULL if the environment names
   no home folder. */
char *gm_hub_token_path(void) GM_MUST_USE;

/* Sets *folder to the allocated path of a model's folder in the cache, which need not exist. */
enum gm_status gm_hub_model_folder(const char *name, char **folder,
                                   struct gm_error *err) GM_MUST_USE;

#endif
