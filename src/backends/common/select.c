#include "backends/common/select.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/share.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"

enum { PREFIX_CHARS_MIN = 4 };

static char lower(char c)
{
    return (char)tolower((unsigned char)c);
}

static bool starts_with(const char *text, const char *start)
{
    while (*start != '\0' && lower(*text) == lower(*start)) {
        text++;
        start++;
    }
    return *start == '\0';
}

/* An id without the word that NVIDIA's tools put before it, before a part of a GPU as well. */
static const char *bare(const char *id)
{
    return starts_with(id, "GPU-") || starts_with(id, "MIG-") ? id + 4 : id;
}

/* A device's id without that word, and without its backend: "opencl:GPU-8f1f..." */
static const char *bare_id(const struct gm_device_info *device)
{
    size_t length = strlen(device->backend);
    bool named = starts_with(device->id, device->backend) && device->id[length] == ':';
    return bare(named ? device->id + length + 1 : device->id);
}

static bool texts_equal(const char *a, const char *b)
{
    return strlen(a) == strlen(b) && starts_with(a, b);
}

/* But for "@1", which tells the same device through two drivers apart. */
static bool ids_of_one(const struct gm_device_info *a, const struct gm_device_info *b)
{
    size_t length = strcspn(bare_id(a), "@");
    return length > 0 && length == strcspn(bare_id(b), "@") &&
           strncmp(bare_id(a), bare_id(b), length) == 0;
}

/* ---- PCI addresses ---- */

struct pci {
    unsigned long part[4]; /* domain, bus, device, function */
};

/* Hexadecimal digits and then the one character that ends them. */
static const char *read_hex(const char *text, char end, unsigned long *out)
{
    char *after;
    if (!isxdigit((unsigned char)*text))
        return NULL;
    *out = strtoul(text, &after, 16);
    if (*after != end)
        return NULL;
    return end == '\0' ? after : after + 1;
}

/* "0000:65:00.0", in which nvidia-smi writes the domain with eight digits, or "65:00.0". */
static bool pci_read(const char *text, struct pci *out)
{
    const char *colon = strchr(text, ':');
    bool domain = colon != NULL && strchr(colon + 1, ':') != NULL;
    const char *at = text;
    out->part[0] = 0;
    if (domain)
        at = read_hex(at, ':', &out->part[0]);
    if (at != NULL)
        at = read_hex(at, ':', &out->part[1]);
    if (at != NULL)
        at = read_hex(at, '.', &out->part[2]);
    return at != NULL && read_hex(at, '\0', &out->part[3]) != NULL;
}

static bool pci_equal(const char *a, const char *b)
{
    struct pci x;
    struct pci y;
    return pci_read(a, &x) && pci_read(b, &y) && memcmp(x.part, y.part, sizeof x.part) == 0;
}

/* ---- the ways to name a device ---- */

static bool by_id(const struct gm_device_info *device, const char *text)
{
    return *text != '\0' &&
           (texts_equal(device->id, text) || texts_equal(bare_id(device), bare(text)));
}

static bool by_pci(const struct gm_device_info *device, const char *text)
{
    return pci_equal(device->pci, text);
}

static bool by_prefix(const struct gm_device_info *device, const char *text)
{
    return strlen(bare(text)) >= PREFIX_CHARS_MIN && starts_with(bare_id(device), bare(text));
}

static uint32_t number_in_backend(const struct gm_device_list *list,
                                  const struct gm_device_info *device)
{
    uint32_t number = 0;
    for (const struct gm_device_info *other = list->devices; other != device; other++)
        number += strcmp(other->backend, device->backend) == 0;
    return number;
}

/* "cuda", or "cuda:1" */
static const struct gm_device_info *by_backend(const struct gm_device_list *list, const char *text)
{
    const char *colon = strchr(text, ':');
    size_t length = colon != NULL ? (size_t)(colon - text) : strlen(text);
    const struct gm_device_info *found = NULL;
    uint64_t number = 0;
    if (colon != NULL &&
        gm_text_u64("number", colon + 1, 0, GM_DEVICES_MAX - 1, &number, NULL) != GM_OK)
        return NULL;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct gm_device_info *device = &list->devices[i];
        if (strlen(device->backend) != length || strncmp(device->backend, text, length) != 0)
            continue;
        if (colon != NULL && number_in_backend(list, device) == number)
            return device;
        /* Without a number the processor is meant only where the backend has nothing else. */
        if (colon == NULL && (found == NULL || (found->cpu_again && !device->cpu_again)))
            found = device;
    }
    return found;
}

/* "cpu, cuda:0 (GPU-8f1f..., 0000:65:00.0)" */
static void list_text(const struct gm_device_list *list, char *out, size_t size)
{
    size_t at = 0;
    snprintf(out, size, "none");
    for (uint32_t i = 0; i < list->count && at < size; i++) {
        const struct gm_device_info *device = &list->devices[i];
        char label[GM_DEVICE_LABEL_CHARS];
        gm_device_label(label, list, device);
        bool more = strcmp(label, device->id) != 0;
        at += (size_t)snprintf(out + at, size - at, "%s%s%s%s%s%s%s", i > 0 ? ", " : "", label,
                               more ? " (" : "", more ? device->id : "",
                               more && device->pci[0] != '\0' ? ", " : "", more ? device->pci : "",
                               more ? ")" : "");
    }
}

static enum gm_status not_one(const struct gm_device_list *list, const char *text, bool several,
                              struct gm_error *err)
{
    char there[GM_ERROR_TEXT_SIZE - 128];
    list_text(list, there, sizeof there);
    if (several)
        return gm_error_set(err, GM_USAGE, "more than one device begins with \"%.64s\": %s", text,
                            there);
    return gm_error_set(err, GM_NOT_FOUND, "there is no device \"%.64s\", expected one of: %s",
                        text, there);
}

/* The first device that fits, unless one that is another piece of hardware fits as well. */
static const struct gm_device_info *first_fit(const struct gm_device_list *list, const char *text,
                                              bool (*fits)(const struct gm_device_info *,
                                                           const char *),
                                              bool *several)
{
    const struct gm_device_info *first = NULL;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct gm_device_info *device = &list->devices[i];
        if (!fits(device, text))
            continue;
        if (first == NULL)
            first = device;
        else if (!gm_device_same(first, device))
            *several = true;
    }
    return first;
}

enum gm_status gm_device_select(const struct gm_device_list *list, const char *text,
                                const struct gm_device_info **out, struct gm_error *err)
{
    bool several = false;
    *out = first_fit(list, text, by_id, &several);
    if (*out == NULL)
        *out = by_backend(list, text);
    if (*out == NULL)
        *out = first_fit(list, text, by_pci, &several);
    if (*out == NULL)
        *out = first_fit(list, text, by_prefix, &several);
    if (*out == NULL || several)
        return not_one(list, text, several, err);
    return GM_OK;
}

/* ---- every device once ---- */

bool gm_device_same(const struct gm_device_info *a, const struct gm_device_info *b)
{
    if (gm_device_is_processor(a) || gm_device_is_processor(b))
        return gm_device_is_processor(a) && gm_device_is_processor(b);
    return ids_of_one(a, b) || pci_equal(a->pci, b->pci);
}

uint32_t gm_device_select_all(const struct gm_device_list *list,
                              const struct gm_device_info *out[GM_DEVICES_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct gm_device_info *device = &list->devices[i];
        bool known = false;
        for (uint32_t j = 0; j < count; j++)
            known = known || gm_device_same(out[j], device);
        if (!known)
            out[count++] = device;
    }
    return count;
}

char *gm_device_label(char out[GM_DEVICE_LABEL_CHARS], const struct gm_device_list *list,
                      const struct gm_device_info *device)
{
    if (strcmp(device->backend, device->id) == 0)
        snprintf(out, GM_DEVICE_LABEL_CHARS, "%.15s", device->backend);
    else
        snprintf(out, GM_DEVICE_LABEL_CHARS, "%.15s:%" PRIu32, device->backend,
                 number_in_backend(list, device));
    return out;
}

void gm_device_mark(const struct gm_device_info *info, uint8_t out[static GM_DEVICE_MARK_BYTES])
{
    char text[sizeof info->backend + sizeof info->id + 16];
    int length =
        snprintf(text, sizeof text, "%s %s %" PRIu32, info->backend, info->id, info->thread_count);
    struct gm_hash hash =
        gm_blake3_derive("gradmill 2026-11-22 device mark 1", text, (size_t)length);
    memcpy(out, hash.bytes, GM_DEVICE_MARK_BYTES);
}
