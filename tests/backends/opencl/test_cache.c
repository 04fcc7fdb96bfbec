/* Built programs between runs: what was written is found again, what was touched is not trusted. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backends/opencl/cache.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "kit.h"

static const char CONTENT[] = "a program that a driver built";

static struct gm_hash key_of(const char *text)
{
    return gm_blake3(text, strlen(text));
}

static void path_of(const char *folder, const struct gm_hash *key, char out[512])
{
    char hex[GM_HASH_HEX_SIZE];
    (void)snprintf(out, 512, "%s/opencl-%s.bin", folder, gm_hash_hex(hex, key));
}

static bool found(const char *folder, const struct gm_hash *key)
{
    struct gm_buf kept;
    gm_buf_init(&kept, 1 << 20);
    bool good = gm_opencl_cache_get(folder, key, &kept);
    if (good)
        cr_assert(kept.size_bytes == sizeof CONTENT &&
                  memcmp(kept.data, CONTENT, sizeof CONTENT) == 0);
    gm_buf_fini(&kept);
    return good;
}

static void put(const char *folder, const struct gm_hash *key)
{
    gm_opencl_cache_put(folder, key, (struct gm_bytes){(const uint8_t *)CONTENT, sizeof CONTENT});
}

Test(opencl_cache, gives_back_what_was_put_and_only_that)
{
    const char *folder = kit_folder();
    struct gm_hash key = key_of("this"), other = key_of("that");
    cr_assert(!found(folder, &key));
    put(folder, &key);
    cr_assert(found(folder, &key));
    cr_assert(!found(folder, &other));
    char path[512], foreign[512];
    path_of(folder, &key, path);
    path_of(folder, &other, foreign);
    cr_assert_eq(rename(path, foreign), 0);
    cr_assert(!found(folder, &other), "a file under another's name is not what was asked for");
    cr_assert_eq(unlink(foreign), 0);
    cr_assert_eq(rmdir(folder), 0);
}

Test(opencl_cache, trusts_no_file_that_was_touched)
{
    const char *folder = kit_folder();
    struct gm_hash key = key_of("this");
    char path[512];
    path_of(folder, &key, path);
    put(folder, &key);
    struct gm_buf whole;
    gm_buf_init(&whole, 1 << 20);
    cr_assert_eq(gm_file_read(path, &whole, NULL), GM_OK);
    for (size_t at = 0; at < whole.size_bytes; at++) {
        whole.data[at] ^= 0x10;
        cr_assert_eq(gm_file_write(path, 0600, gm_buf_view(&whole), NULL), GM_OK);
        cr_assert(!found(folder, &key), "byte %zu", at);
        whole.data[at] ^= 0x10;
    }
    for (size_t size = 0; size < whole.size_bytes; size += 7) {
        struct gm_bytes part = {whole.data, size};
        cr_assert_eq(gm_file_write(path, 0600, part, NULL), GM_OK);
        cr_assert(!found(folder, &key), "cut to %zu bytes", size);
    }
    put(folder, &key);
    cr_assert(found(folder, &key));
    gm_buf_fini(&whole);
    cr_assert_eq(unlink(path), 0);
    cr_assert_eq(rmdir(folder), 0);
}

Test(opencl_cache, uses_no_folder_that_others_may_write_to)
{
    const char *home = kit_folder();
    char folder[512];
    (void)snprintf(folder, sizeof folder, "%s/gradmill", home);
    cr_assert_eq(setenv("XDG_CACHE_HOME", home, 1), 0);
    char *opened = gm_opencl_cache_open();
    cr_assert_not_null(opened);
    cr_assert_str_eq(opened, folder);
    gm_mem_free(opened);
    struct stat info;
    cr_assert_eq(stat(folder, &info), 0);
    cr_assert_eq(info.st_mode & 0777, 0700);

    cr_assert_eq(chmod(folder, 0770), 0);
    cr_assert_null(gm_opencl_cache_open());
    cr_assert_eq(rmdir(folder), 0);
    cr_assert_eq(symlink("/tmp", folder), 0);
    cr_assert_null(gm_opencl_cache_open());
    cr_assert_eq(unlink(folder), 0);
    cr_assert_eq(rmdir(home), 0);
}

Test(opencl_cache, is_done_without_where_there_is_no_folder)
{
    struct gm_hash key = key_of("this");
    cr_assert_eq(setenv("XDG_CACHE_HOME", "/dev/null/no", 1), 0);
    cr_assert_null(gm_opencl_cache_open());
    cr_assert_eq(unsetenv("XDG_CACHE_HOME"), 0);
    cr_assert_eq(unsetenv("HOME"), 0);
    cr_assert_null(gm_opencl_cache_open());
    put(NULL, &key);
    cr_assert(!found(NULL, &key));
    put("/dev/null/no", &key);
    cr_assert(!found("/dev/null/no", &key));
}

/* What a device builds, the next one that is opened takes; and builds again what was damaged. */
static void scale_by_two(const char *folder)
{
    struct gm_device *device = kit_open(NULL);
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    gm_mem_free(d->cache_folder);
    d->cache_folder = gm_mem_copy_text(folder);
    for (uint32_t i = 0; i < GM_OPENCL_TEXTS_MAX; i++) { /* as if nothing was needed before */
        if (d->programs[i] != NULL)
            cr_assert_eq(d->api.clReleaseProgram(d->programs[i]), 0);
        d->programs[i] = NULL;
    }
    float x[3] = {1, 2, 3}, y[3] = {0};
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){3});
    struct kit_program p;
    kit_program_init(&p, device, GM_PROFILE_EXACT, GM_OP_SCALE, 1, &desc,
                     (uint64_t[]){gm_attr_from_f32(2.0f)});
    struct gm_buffer *in = kit_buffer(device, sizeof x, x);
    struct gm_buffer *out = kit_buffer(device, sizeof y, NULL);
    cr_assert_eq(device->ops->run(p.prepared, &in, &out, NULL), GM_OK);
    kit_read(out, y);
    cr_assert(y[0] == 2 && y[1] == 4 && y[2] == 6);
    device->ops->buffer_free(in);
    device->ops->buffer_free(out);
    kit_program_fini(&p);
    device->ops->close(device);
}

/* The one file in the folder. */
static void only_file(const char *folder, char out[512])
{
    char command[600];
    (void)snprintf(command, sizeof command, "ls %s", folder);
    FILE *names = popen(command, "r");
    char name[200] = "", more[8];
    cr_assert_not_null(fgets(name, sizeof name, names));
    cr_assert_null(fgets(more, sizeof more, names), "one program was needed");
    (void)pclose(names);
    name[strcspn(name, "\n")] = '\0';
    (void)snprintf(out, 512, "%s/%s", folder, name);
}

Test(opencl_cache, serves_the_next_device_and_heals)
{
    const char *folder = kit_folder();
    char path[512];
    struct gm_buf first, second;
    struct stat before, after;
    gm_buf_init(&first, 1 << 26);
    gm_buf_init(&second, 1 << 26);
    scale_by_two(folder);
    only_file(folder, path);
    cr_assert_eq(stat(path, &before), 0);
    scale_by_two(folder);
    cr_assert_eq(stat(path, &after), 0);
    cr_assert_eq(before.st_ino, after.st_ino, "it was not built again");

    cr_assert_eq(gm_file_read(path, &first, NULL), GM_OK);
    first.data[first.size_bytes / 2] ^= 1;
    cr_assert_eq(gm_file_write(path, 0600, gm_buf_view(&first), NULL), GM_OK);
    first.data[first.size_bytes / 2] ^= 1;
    scale_by_two(folder);
    cr_assert_eq(gm_file_read(path, &second, NULL), GM_OK);
    struct gm_hash stored;
    memcpy(stored.bytes, second.data + 40, GM_HASH_SIZE);
    struct gm_hash real = gm_blake3(second.data + 72, second.size_bytes - 72);
    cr_assert(gm_hash_equal(&stored, &real), "the damaged file was replaced by a whole one");
    gm_buf_fini(&first);
    gm_buf_fini(&second);
    cr_assert_eq(unlink(path), 0);
    cr_assert_eq(rmdir(folder), 0);
}
