/* Who may use a file: whether this user can still open a device file, such as a GPU's, after
   logging out, and keeping other users out of a folder. */
#ifndef GM_BASE_OS_ACCESS_H
#define GM_BASE_OS_ACCESS_H

#include <stdio.h>

enum { GM_GROUP_NAME_SIZE = 64 };

/* Whether the file's owner, group and mode let this process read and write it. ACLs do not count,
   because the login manager grants those only to whoever sits at the machine. `group` gets the name
   of the group whose members may use the file, or is empty. */
bool gm_access_survives_logout(const char *path, char group[static GM_GROUP_NAME_SIZE]);
/* Takes a folder and all that it holds away from other users, if its file system has rights. */
void gm_access_folder_close(const char *path);
/* Call this before printing a secret. If the stream goes to a file, other users lose their rights
 * to it. */
void gm_access_stream_close(FILE *stream);

#endif
