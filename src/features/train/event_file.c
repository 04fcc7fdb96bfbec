#include "features/train/event_file.h"

#include <assert.h>
#include <math.h>
#include <string.h>
#include <time.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

/* Keys of protocol buffers: a field's number times 8, plus its wire type. */
enum {
    EVENT_WALL_TIME = 1 * 8 + 1,
    EVENT_STEP = 2 * 8 + 0,
    EVENT_FILE_VERSION = 3 * 8 + 2,
    EVENT_SUMMARY = 5 * 8 + 2,
    EVENT_SESSION_LOG = 7 * 8 + 2,
    SUMMARY_VALUE = 1 * 8 + 2,
    VALUE_TAG = 1 * 8 + 2,
    VALUE_SIMPLE = 2 * 8 + 5,
    SESSION_STATUS = 1 * 8 + 0,
};
enum { SESSION_START = 1 };
enum { MESSAGE_BYTES_MAX = 127 }; /* A protobuf length below 128 takes one byte. */

static const char ending[] = ".gradmill";

struct message {
    uint8_t data[MESSAGE_BYTES_MAX];
    size_t size_bytes;
};

static uint8_t *field_add(struct message *message, uint8_t key, size_t size_bytes)
{
    assert(message->size_bytes + 1 + size_bytes <= MESSAGE_BYTES_MAX);
    uint8_t *at = message->data + message->size_bytes;
    message->size_bytes += 1 + size_bytes;
    *at = key;
    return at + 1;
}

static void number_add(struct message *message, uint8_t key, uint64_t value)
{
    uint8_t bytes[10];
    size_t count = 0;
    for (; value >= 0x80; value >>= 7)
        bytes[count++] = (uint8_t)(value | 0x80);
    bytes[count++] = (uint8_t)value;
    memcpy(field_add(message, key, count), bytes, count);
}

static void bytes_add(struct message *message, uint8_t key, const void *data, size_t size_bytes)
{
    uint8_t *at = field_add(message, key, 1 + size_bytes);
    *at = (uint8_t)size_bytes;
    memcpy(at + 1, data, size_bytes);
}

/* Returns the masked CRC-32C that TFRecords use: rotated, and offset by a constant. */
static uint32_t checksum(const uint8_t *data, size_t size_bytes)
{
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < size_bytes; i++) {
        crc ^= data[i];
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x82f63b78u : 0);
    }
    crc = ~crc;
    return (crc >> 15 | crc << 17) + 0xa282ead8u;
}

static void checksummed_write(FILE *file, const uint8_t *data, size_t size_bytes)
{
    uint8_t sum[4];
    gm_store_u32(sum, checksum(data, size_bytes));
    (void)fwrite(data, 1, size_bytes, file);
    (void)fwrite(sum, 1, sizeof sum, file);
}

static double now_unix_s(void)
{
    struct timespec now = {0};
    (void)timespec_get(&now, TIME_UTC);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9;
}

static void event_write(struct gm_file *file, uint32_t step, uint8_t key, const void *data,
                        size_t size_bytes)
{
    struct message event = {.size_bytes = 0};
    const double now = now_unix_s();
    uint64_t bits;
    uint8_t length[8];
    memcpy(&bits, &now, sizeof bits);
    gm_store_u64(field_add(&event, EVENT_WALL_TIME, sizeof bits), bits);
    number_add(&event, EVENT_STEP, step);
    bytes_add(&event, key, data, size_bytes);
    gm_store_u64(length, event.size_bytes);
    checksummed_write(gm_file_stdio(file), length, sizeof length);
    checksummed_write(gm_file_stdio(file), event.data, event.size_bytes);
}

static void old_event_files_remove(const char *runs)
{
    struct gm_names names;
    (void)gm_dir_list(runs, &names, NULL);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.names[i];
        if (strncmp(name, "events.", strlen("events.")) != 0 ||
            strcmp(strrchr(name, '.'), ending) != 0)
            continue;
        char *path = gm_path_join(runs, name);
        if (path != NULL)
            gm_path_discard(path);
        gm_mem_free(path);
    }
    gm_names_fini(&names);
}

struct gm_file *gm_event_file_open(const char *folder, uint32_t step)
{
    static const char version[] = "brain.Event:2";
    static const uint8_t start[] = {SESSION_STATUS, SESSION_START};
    char name[64];
    char *runs = gm_path_join(folder, "runs");
    if (runs != NULL && step == 0)
        old_event_files_remove(runs);
    /* The name has the time, since TensorBoard reads the files in the order of their names. */
    (void)snprintf(name, sizeof name, "events.out.tfevents.%.6f%s", now_unix_s(), ending);
    char *path =
        runs != NULL && gm_dir_make(runs, 0755, NULL) == GM_OK ? gm_path_join(runs, name) : NULL;
    const unsigned flags = GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_TRUNCATE | GM_FILE_STDIO;
    struct gm_file *file = NULL;
    if (path != NULL && gm_file_open(path, flags, &file, NULL) == GM_OK) {
        event_write(file, 0, EVENT_FILE_VERSION, version, strlen(version));
        event_write(file, step == 0 ? 0 : step + 1, EVENT_SESSION_LOG, start, sizeof start);
    }
    gm_mem_free(runs);
    gm_mem_free(path);
    return file;
}

void gm_event_file_add(struct gm_file *file, uint32_t step, const char *tag, float value)
{
    struct message scalar = {.size_bytes = 0}, summary = {.size_bytes = 0};
    uint32_t bits;
    if (file == NULL || !isfinite(value))
        return;
    memcpy(&bits, &value, sizeof bits);
    bytes_add(&scalar, VALUE_TAG, tag, strlen(tag));
    gm_store_u32(field_add(&scalar, VALUE_SIMPLE, sizeof bits), bits);
    bytes_add(&summary, SUMMARY_VALUE, scalar.data, scalar.size_bytes);
    event_write(file, step, EVENT_SUMMARY, summary.data, summary.size_bytes);
}
