/* Has the Python package convert Parquet, Arrow or a dataset of the Hub to JSON Lines. */
#ifndef GM_CLI_LOCAL_CONVERT_H
#define GM_CLI_LOCAL_CONVERT_H

#include "base/os/path.h"
#include "data/split_survey.h"

/* For a call that has failed with "needs_conversion". `out` gets the data to call it with, which
   lies beside the file `beside`. Without the package, that call's error stays in `err`. */
enum gm_status gm_cli_convert(const struct gm_split_choice *choice, const char *data,
                              const char *beside, char out[static GM_PATH_MAX],
                              struct gm_error *err) GM_MUST_USE;

#endif
