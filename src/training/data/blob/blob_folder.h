/* Folders that may hold a copy of a dataset. */
#ifndef GM_DATA_BLOB_FOLDER_H
#define GM_DATA_BLOB_FOLDER_H

#include "foundations/base/status.h"

/* Makes the folder if need be, and closes it to other users, also if it was open to them. Its
   parents get the usual rights, since they may hold a result that is to be shared. */
enum gm_status gm_blob_folder_make(const char *folder, struct gm_error *err) GM_MUST_USE;

#endif
