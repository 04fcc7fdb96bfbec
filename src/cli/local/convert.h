/* Converts Parquet, Arrow or a Hugging Face dataset to JSON Lines, by running the Python
   package. */
#ifndef GM_CLI_LOCAL_CONVERT_H
#define GM_CLI_LOCAL_CONVERT_H

#include "foundations/base/os/path.h"
#include "training/data/split_survey.h"

/* Converts `data` after a library call has failed with "needs_conversion". `out` receives the path
   to retry with, in the same folder as the file `beside`. If the Python package is missing, the
   original error stays in `err`. */
enum gm_status gm_cli_dataset_convert(const struct gm_split_choice *choice, const char *data,
                                      const char *beside, char out[static GM_PATH_MAX],
                                      struct gm_error *err) GM_MUST_USE;

#endif
