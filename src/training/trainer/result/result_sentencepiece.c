#include "training/trainer/result/result_sentencepiece.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/memory.h"
#include "foundations/hub/hub.h"

const char gm_sentencepiece_file[] = "tokenizer.model";

enum { FILE_MAX = 256 << 20 };

static bool file_read(const char *folder, const char *name, struct gm_buf *out)
{
    char path[GM_PATH_MAX];
    out->size_bytes = 0;
    return folder != NULL && snprintf(path, sizeof path, "%s/%s", folder, name) < GM_PATH_MAX &&
           gm_file_read(path, out, NULL) == GM_OK;
}

static bool cache_search(struct gm_bytes tokenizer, struct gm_buf *out)
{
    char pattern[GM_PATH_MAX], *cache = gm_hub_cache_folder();
    struct gm_names files = {0};
    bool found = false;
    if (cache != NULL && snprintf(pattern, sizeof pattern, "%s/models--*/snapshots/*/%s", cache,
                                  gm_sentencepiece_file) < GM_PATH_MAX)
        (void)gm_pattern_find(pattern, &files);
    for (size_t i = 0; i < files.count && !found; i++) {
        char *folder = gm_path_folder(files.names[i]);
        found = file_read(folder, "tokenizer.json", out) &&
                gm_bytes_equal(gm_buf_view(out), tokenizer) &&
                file_read(folder, gm_sentencepiece_file, out);
        gm_mem_free(folder);
    }
    gm_names_fini(&files);
    gm_mem_free(cache);
    return found;
}

/* Looks for the result's tokenizer.model among the pulled models. Only SentencePiece tokenizers
   need one, and among those that we read, only they have tokens for single bytes. */
static bool pulled_tokenizer_find(const char *folder, struct gm_buf *out,
                                  struct gm_warnings *warnings)
{
    static const char byte_token[] = "\"<0x0A>\"";
    struct gm_buf tokenizer;
    gm_buf_init(&tokenizer, FILE_MAX);
    const bool wanted =
        file_read(folder, "tokenizer.json", &tokenizer) && tokenizer.size_bytes > 0 &&
        gm_mem_find(tokenizer.data, tokenizer.size_bytes, byte_token, strlen(byte_token)) != NULL;
    const bool found = wanted && cache_search(gm_buf_view(&tokenizer), out);
    if (wanted && !found && !file_read(folder, gm_sentencepiece_file, out))
        gm_warn(warnings,
                "%s lacks the base model's %s, which is not on this machine; copy it there before "
                "you convert the model to GGUF",
                folder, gm_sentencepiece_file);
    gm_buf_fini(&tokenizer);
    return found;
}

enum gm_status gm_sentencepiece_copy(const char *folder, const char *adapter, const char *base,
                                     struct gm_warnings *warnings, struct gm_error *err)
{
    struct gm_buf bytes;
    char *path = gm_path_join(folder, gm_sentencepiece_file);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_buf_init(&bytes, FILE_MAX);
    const bool found = file_read(adapter, gm_sentencepiece_file, &bytes) ||
                       (base != NULL ? file_read(base, gm_sentencepiece_file, &bytes)
                                     : pulled_tokenizer_find(folder, &bytes, warnings));
    const enum gm_status status =
        found ? gm_file_write(path, 0644, gm_buf_view(&bytes), err) : GM_OK;
    gm_buf_fini(&bytes);
    gm_mem_free(path);
    return status;
}
