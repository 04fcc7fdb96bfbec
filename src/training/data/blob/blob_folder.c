#include "training/data/blob/blob_folder.h"

#include "foundations/base/file.h"
#include "foundations/base/os/access.h"

enum gm_status gm_blob_folder_make(const char *folder, struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_dir_make(folder, 0755, err));
    GM_TRY(gm_path_info(folder, &info, err));
    if (info.is_ours && !info.is_private)
        gm_access_folder_close(folder);
    return GM_OK;
}
