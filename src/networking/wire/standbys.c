#include "networking/wire/standbys.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

enum { NAME_DIGITS = 32 };

/* Parses a list of standby addresses and drops the ws:// ones. Without TLS, a broker could make its
   clients send requests to any web server on their network. */
static bool list_read(struct gm_bytes text, char out[static GM_ADDRESSES_CHARS])
{
    char all[GM_ADDRESSES_CHARS];
    if (text.size_bytes == 0)
        return false;
    (void)snprintf(all, sizeof all, "%.*s", (int)text.size_bytes, (const char *)text.data);
    gm_address_list_without(all, "ws://", out, GM_ADDRESSES_CHARS);
    return gm_address_list_check(out, NULL) == GM_OK;
}

void gm_standbys_load(struct gm_standbys *standbys, const char *folder,
                      const struct gm_key_public *broker, const char *address)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_blake3 hasher;
    struct gm_buf text;
    standbys->path[0] = standbys->list[0] = '\0';
    if (folder == NULL)
        return;
    gm_blake3_init(&hasher);
    gm_blake3_update(&hasher, broker->bytes, sizeof broker->bytes);
    gm_blake3_update(&hasher, address, strlen(address));
    const struct gm_hash name = gm_blake3_final(&hasher);
    (void)snprintf(standbys->path, sizeof standbys->path, "%s/standbys/%.*s", folder, NAME_DIGITS,
                   gm_hash_hex(hex, &name));
    gm_buf_init(&text, GM_ADDRESSES_CHARS);
    if (gm_file_read(standbys->path, &text, NULL) != GM_OK ||
        !list_read(gm_buf_view(&text), standbys->list))
        standbys->list[0] = '\0';
    gm_buf_fini(&text);
}

bool gm_standbys_learn(struct gm_standbys *standbys, struct gm_bytes list, const char *here)
{
    char learned[GM_ADDRESSES_CHARS];
    if (!list_read(list, learned))
        return false;
    if (here != NULL)
        gm_address_add(learned, sizeof learned, here);
    const bool changed = strcmp(learned, standbys->list) != 0;
    memcpy(standbys->list, learned, sizeof learned);
    char *folder = changed && standbys->path[0] != '\0' ? gm_path_folder(standbys->path) : NULL;
    if (folder != NULL && gm_dir_make(folder, 0700, NULL) == GM_OK)
        (void)!gm_file_write(standbys->path, 0600,
                             (struct gm_bytes){(const uint8_t *)learned, strlen(learned)}, NULL);
    gm_mem_free(folder);
    return true;
}
