#include "cli/local/convert.h"

#include "cli/local/companion.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"

enum gm_status gm_cli_dataset_convert(const struct gm_split_choice *choice, const char *data,
                                      const char *beside, char out[static GM_PATH_MAX],
                                      struct gm_error *err)
{
    char *folder = gm_path_folder(beside);
    const char *const options[][2] = {{"--config", choice->config}, {"--split", choice->split}};
    const char *words[10] = {"gradmill-convert", "--json"}, **word = words + 2;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (options[i][1] != NULL) {
            *word++ = options[i][0];
            *word++ = options[i][1];
        }
    }
    *word++ = "--";
    *word++ = data;
    *word = folder;
    const enum gm_status status =
        folder != NULL ? gm_companion_program_run(words, data, out, err) : gm_error_no_memory(err);
    gm_mem_free(folder);
    return status;
}
