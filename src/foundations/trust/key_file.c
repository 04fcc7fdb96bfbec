#include "foundations/trust/key_file.h"

#include <stdio.h>
#include <string.h>

#include <sodium.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

enum gm_status gm_key_text_parse(const char *path, const char *magic, struct gm_bytes text,
                                 uint8_t out[static GM_KEY_SIZE], struct gm_error *err)
{
    size_t magic_bytes = strlen(magic);
    size_t wanted_bytes = magic_bytes + 1 + 2 * GM_KEY_SIZE + 1;
    char hex[GM_KEY_HEX_SIZE];
    if (text.size_bytes < magic_bytes + 1 || memcmp(text.data, magic, magic_bytes) != 0 ||
        text.data[magic_bytes] != '\n')
        return gm_error_set(err, GM_INVALID, "%s: not a key file: the first line is not \"%s\"",
                            path, magic);
    if (text.size_bytes != wanted_bytes || text.data[wanted_bytes - 1] != '\n')
        return gm_error_set(err, GM_INVALID,
                            "%s: a key file has %zu bytes, this one %zu: it was cut or changed",
                            path, wanted_bytes, text.size_bytes);
    memcpy(hex, text.data + magic_bytes + 1, 2 * GM_KEY_SIZE);
    hex[2 * GM_KEY_SIZE] = '\0';
    bool decoded = gm_hex_decode(out, GM_KEY_SIZE, hex);
    sodium_memzero(hex, sizeof hex);
    if (!decoded)
        return gm_error_set(err, GM_INVALID, "%s: the second line is not 64 hex digits", path);
    return GM_OK;
}

static bool holds_public_key(struct gm_file *file)
{
    char magic[sizeof GM_KEY_PUBLIC_MAGIC - 1];
    size_t got;
    return gm_file_read_at(file, 0, magic, sizeof magic, &got, NULL) == GM_OK &&
           got == sizeof magic && memcmp(magic, GM_KEY_PUBLIC_MAGIC, sizeof magic) == 0;
}

static enum gm_status check_mode(struct gm_file *file, const char *path, struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_file_info(file, &info, err));
    if (info.kind != GM_KIND_FILE)
        return gm_error_set(err, GM_INVALID, "%s: not a regular file", path);
    if (info.is_private)
        return GM_OK;
    if (holds_public_key(file))
        return gm_error_set(err, GM_REFUSED, "%s: this is a public key; give the secret one", path);
    return gm_error_not_private(err, path, info.mode, "secret key");
}

enum gm_status gm_key_load(struct gm_key *key, const char *path, struct gm_error *err)
{
    uint8_t text[GM_KEY_FILE_BYTES_MAX], seed[GM_KEY_SIZE];
    size_t size_bytes = 0;
    gm_key_wipe(key);
    /* Not gm_file_read: the mode must be that of the very file that is read, and no copy of the
       secret may stay on the heap. */
    struct gm_file *file;
    GM_TRY(gm_file_open(path, GM_FILE_READ | GM_FILE_NO_WAIT, &file, err));
    enum gm_status status = check_mode(file, path, err);
    if (status == GM_OK)
        status = gm_file_read_at(file, 0, text, sizeof text, &size_bytes, err);
    gm_file_close(&file);
    if (status == GM_OK)
        status = gm_key_text_parse(path, GM_KEY_SECRET_MAGIC, (struct gm_bytes){text, size_bytes},
                                   seed, err);
    if (status == GM_OK)
        gm_key_from_seed(key, seed);
    sodium_memzero(text, sizeof text);
    sodium_memzero(seed, sizeof seed);
    return status;
}

/* Readable by its owner alone before the secret is in it. */
static enum gm_status secret_write(struct gm_file *file, const char *path, struct gm_bytes text,
                                   struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_file_info(file, &info, err));
    if (!info.is_private)
        return gm_error_set(
            err, GM_REFUSED,
            "%s: this file system lets other users read every file: keep the key on another", path);
    GM_TRY(gm_file_write_all(file, text.data, text.size_bytes, err));
    return gm_file_sync(file, err);
}

/* Under its final name at once: a key that is there is never replaced, and wherever this ends no
   secret lies under a name that nobody knows. */
static enum gm_status write_new(const char *path, struct gm_bytes text, struct gm_error *err)
{
    struct gm_file *file;
    enum gm_status status =
        gm_file_open(path, GM_FILE_WRITE | GM_FILE_NEW | GM_FILE_PRIVATE, &file, err);
    GM_TRY(gm_error_reword(err, status, path, "cannot create the key file"));
    status = secret_write(file, path, text, err);
    gm_file_close(&file);
    if (status != GM_OK)
        gm_path_discard(path);
    return status;
}

enum gm_status gm_key_save(const struct gm_key *key, const char *path, struct gm_error *err)
{
    char text[GM_KEY_FILE_BYTES_MAX], hex[GM_KEY_HEX_SIZE];
    gm_hex_encode(hex, key->secret, GM_KEY_SIZE);
    int size = snprintf(text, sizeof text, "%s\n%s\n", GM_KEY_SECRET_MAGIC, hex);
    enum gm_status status =
        write_new(path, (struct gm_bytes){(const uint8_t *)text, (size_t)size}, err);
    sodium_memzero(text, sizeof text);
    sodium_memzero(hex, sizeof hex);
    return status;
}

enum gm_status gm_key_public_save(const struct gm_key_public *key, const char *path,
                                  struct gm_error *err)
{
    char text[GM_KEY_FILE_BYTES_MAX], hex[GM_KEY_HEX_SIZE];
    int size =
        snprintf(text, sizeof text, "%s\n%s\n", GM_KEY_PUBLIC_MAGIC, gm_key_public_hex(hex, key));
    return gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)text, (size_t)size}, err);
}

enum gm_status gm_key_public_load(struct gm_key_public *key, const char *hex_or_path,
                                  struct gm_error *err)
{
    if (!gm_hex_decode(key->bytes, GM_KEY_SIZE, hex_or_path)) {
        struct gm_buf text;
        gm_buf_init(&text, GM_KEY_FILE_BYTES_MAX);
        enum gm_status status = gm_file_read(hex_or_path, &text, err);
        if (status == GM_NOT_FOUND)
            status = gm_error_set(err, GM_NOT_FOUND, "%s: neither 64 hex digits nor a file",
                                  hex_or_path);
        if (status == GM_OK)
            status = gm_key_text_parse(hex_or_path, GM_KEY_PUBLIC_MAGIC, gm_buf_view(&text),
                                       key->bytes, err);
        gm_buf_fini(&text);
        GM_TRY(status);
    }
    if (!gm_key_public_valid(key))
        return gm_error_set(err, GM_INVALID, "%s: these bytes are no Ed25519 public key",
                            hex_or_path);
    return GM_OK;
}
