#include "cli/local/convert.h"

#include "base/file.h"
#include "base/mem.h"
#include "cli/local/companion.h"

enum gm_status gm_cli_convert(const char *data, const char *beside, char out[static GM_PATH_MAX],
                              struct gm_error *err)
{
    char *folder = gm_path_folder(beside);
    const char *words[] = {"gradmill-convert", "--json", "--", data, folder, NULL};
    const enum gm_status status =
        folder != NULL ? gm_companion_run(words, data, out, err) : gm_error_no_memory(err);
    gm_mem_free(folder);
    return status;
}
