#include "training/trainer/result/card_file.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

enum { SEAL_CHARS = 96 };

static const char readme[] = "README.md";

char *gm_card_file_read(const char *folder)
{
    struct gm_buf text;
    char *path = gm_path_join(folder, readme), *copy = NULL;
    gm_buf_init(&text, GM_CARD_BYTES_MAX);
    if (path != NULL && gm_path_is_file(path) && gm_file_read(path, &text, NULL) == GM_OK)
        gm_buf_append(&text, "", 1);
    if (text.status == GM_OK && text.size_bytes > 0 && text.data[text.size_bytes - 1] == '\0')
        copy = gm_mem_copy_text((const char *)text.data);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return copy;
}

static size_t seal_make(char seal[SEAL_CHARS], const void *text, size_t size_bytes)
{
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_hash hash = gm_blake3(text, size_bytes);
    (void)snprintf(seal, SEAL_CHARS, "\n<!-- Written by Gradmill: %.16s -->\n",
                   gm_hash_hex(hex, &hash));
    return strlen(seal);
}

bool gm_card_seal_strip(char *text)
{
    char seal[SEAL_CHARS];
    const size_t seal_size = seal_make(seal, "", 0), size = text == NULL ? 0 : strlen(text);
    if (text == NULL || size < seal_size)
        return false;
    seal_make(seal, text, size - seal_size);
    if (strcmp(text + size - seal_size, seal) != 0)
        return false;
    text[size - seal_size] = '\0';
    return true;
}

enum gm_status gm_card_file_write(const char *folder, struct gm_buf *text, struct gm_error *err)
{
    char seal[SEAL_CHARS], *path = gm_path_join(folder, readme), *there = gm_card_file_read(folder);
    enum gm_status status = GM_OK;
    gm_buf_append(text, seal, seal_make(seal, text->data, text->size_bytes));
    if (path == NULL || text->status != GM_OK)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory for a model card");
    else if (!gm_path_exists(path) || gm_card_seal_strip(there))
        status = gm_file_write(path, 0644, gm_buf_view(text), err);
    gm_mem_free(there);
    gm_mem_free(path);
    return status;
}
