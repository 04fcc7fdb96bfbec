#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>

#include "base/file.h"
#include "base/text.h"

/* posix_fadvise would do it too, and forget the pages that are read next. */
void gm_file_write_ahead(int fd)
{
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
}

int gm_file_reserve(int fd, uint64_t offset_bytes, uint64_t size_bytes)
{
    if (fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)offset_bytes, (off_t)size_bytes) == 0 ||
        (errno != ENOSPC && errno != EDQUOT))
        return 0;
    return -1;
}

enum gm_status gm_file_room_check(int fd, const char *path, uint64_t size_bytes,
                                  struct gm_error *err)
{
    char size[GM_TEXT_SIZE_CHARS];
    struct statvfs disk;
    if (fstatvfs(fd, &disk) != 0 || disk.f_blocks == 0 ||
        (uint64_t)disk.f_bfree * disk.f_frsize >= size_bytes)
        return GM_OK;
    const bool could_fit = (uint64_t)disk.f_blocks * disk.f_frsize > size_bytes;
    return gm_error_because(err, could_fit ? GM_REASON_DISK_FULL : GM_REASON_NONE,
                            gm_error_set(err, GM_NO_SPACE,
                                         "%s: the disk has no room for another %s", path,
                                         gm_text_from_size(size, size_bytes)));
}
