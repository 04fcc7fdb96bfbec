#include "foundations/base/os/link.h"

#include <unistd.h>

bool gm_link_read(const char *path, char *out, size_t size_bytes)
{
    const ssize_t length = readlink(path, out, size_bytes);
    const bool fits = length >= 0 && (size_t)length < size_bytes;
    out[fits ? length : 0] = '\0';
    return fits;
}
