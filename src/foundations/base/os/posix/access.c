#include "foundations/base/os/access.h"

#include <grp.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

bool gm_access_survives_logout(const char *path, char group[static GM_GROUP_NAME_SIZE])
{
    struct stat info;
    struct group entry, *found = NULL;
    char room[16 << 10];
    group[0] = '\0';
    if (stat(path, &info) != 0)
        return false;
    const bool to_group = (info.st_mode & 060) == 060;
    if (to_group && getgrgid_r(info.st_gid, &entry, room, sizeof room, &found) == 0 &&
        found != NULL)
        (void)snprintf(group, GM_GROUP_NAME_SIZE, "%s", found->gr_name);
    if (geteuid() == 0 || geteuid() == info.st_uid)
        return true;
    if (getegid() == info.st_gid || group_member(info.st_gid) != 0)
        return to_group;
    return (info.st_mode & 06) == 06;
}

void gm_access_folder_close(const char *path)
{
    struct stat info;
    if (stat(path, &info) == 0)
        (void)chmod(path, info.st_mode & 07700);
}

void gm_access_stream_close(FILE *stream)
{
    struct stat info;
    if (fstat(fileno(stream), &info) == 0 && S_ISREG(info.st_mode))
        (void)fchmod(fileno(stream), info.st_mode & 07700);
}
