/* File owners and access control lists on Windows. This file also has the stubs of access.h, link.h
   and posted.h, which work only on Linux. */
#include <assert.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/access.h"
#include "foundations/base/os/link.h"
#include "foundations/base/os/posted.h"
#include "foundations/base/os/windows/native.h"

#include <aclapi.h>

enum {
    WRITE_RIGHTS = FILE_WRITE_DATA | FILE_APPEND_DATA | FILE_DELETE_CHILD | DELETE | WRITE_DAC |
                   WRITE_OWNER | GENERIC_WRITE | GENERIC_ALL,
    USUAL_DESCRIPTOR_BYTES = 1024,
};

/* ---- this user ---- */

static struct {
    union {
        TOKEN_USER token;
        uint8_t room[sizeof(TOKEN_USER) + SECURITY_MAX_SID_SIZE];
    } user;
    /* The files of an elevated process belong to the administrators' group. */
    union {
        TOKEN_OWNER token;
        uint8_t room[sizeof(TOKEN_OWNER) + SECURITY_MAX_SID_SIZE];
    } owner;
    union {
        ACL list;
        DWORD room[(sizeof(ACL) + sizeof(ACCESS_ALLOWED_ACE) + SECURITY_MAX_SID_SIZE) / 4];
    } rights;
    SECURITY_DESCRIPTOR descriptor;
    SECURITY_ATTRIBUTES attributes;
} us;

/* This cannot fail, since a process may always read its own token, and nothing here allocates. */
static BOOL CALLBACK current_user_init(INIT_ONCE *once, void *parameter, void **context)
{
    HANDLE token = NULL;
    DWORD size;
    (void)once, (void)parameter, (void)context;
    const bool found =
        OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &token) &&
        GetTokenInformation(token, TokenUser, &us.user, sizeof us.user, &size) &&
        GetTokenInformation(token, TokenOwner, &us.owner, sizeof us.owner, &size) &&
        InitializeAcl(&us.rights.list, sizeof us.rights, ACL_REVISION) &&
        AddAccessAllowedAceEx(&us.rights.list, ACL_REVISION,
                              OBJECT_INHERIT_ACE | CONTAINER_INHERIT_ACE, FILE_ALL_ACCESS,
                              us.user.token.User.Sid) &&
        InitializeSecurityDescriptor(&us.descriptor, SECURITY_DESCRIPTOR_REVISION) &&
        SetSecurityDescriptorOwner(&us.descriptor, us.user.token.User.Sid, FALSE) &&
        SetSecurityDescriptorDacl(&us.descriptor, TRUE, &us.rights.list, FALSE) &&
        SetSecurityDescriptorControl(&us.descriptor, SE_DACL_PROTECTED, SE_DACL_PROTECTED);
    assert(found);
    us.attributes = (SECURITY_ATTRIBUTES){sizeof us.attributes, &us.descriptor, FALSE};
    (void)CloseHandle(token);
    return found;
}

SECURITY_ATTRIBUTES *gm_security_private_attributes(void)
{
    static INIT_ONCE once = INIT_ONCE_STATIC_INIT;
    (void)InitOnceExecuteOnce(&once, current_user_init, NULL, NULL);
    return &us.attributes;
}

/* ---- the rights of files and pipes ---- */

/* Windows fills an empty, unprotected ACL with the entries inherited from the folder. */
void gm_security_inherit(wchar_t *path)
{
    ACL empty;
    if (InitializeAcl(&empty, sizeof empty, ACL_REVISION))
        (void)SetNamedSecurityInfoW(
            path, SE_FILE_OBJECT, DACL_SECURITY_INFORMATION | UNPROTECTED_DACL_SECURITY_INFORMATION,
            NULL, NULL, &empty, NULL);
}

/* Windows passes the new ACL on to the files that inherit their rights from the folder. */
void gm_access_folder_close(const char *path)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    (void)gm_security_private_attributes();
    if (gm_wide_from_path(path, wide) == ERROR_SUCCESS)
        (void)SetNamedSecurityInfoW(wide, SE_FILE_OBJECT,
                                    DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION,
                                    NULL, NULL, &us.rights.list, NULL);
}

/* A new file has its folder's rights, and a user's folders are closed to others. */
void gm_access_stream_close(FILE *stream)
{
    (void)stream;
}

/* Whether a SID is somebody other than this user, the system or the administrators. The OWNER
   RIGHTS SID does not count, because the owner is checked separately. */
static bool is_other_user(PSID sid)
{
    return !EqualSid(sid, us.user.token.User.Sid) && !IsWellKnownSid(sid, WinLocalSystemSid) &&
           !IsWellKnownSid(sid, WinBuiltinAdministratorsSid) &&
           !IsWellKnownSid(sid, WinCreatorOwnerRightsSid);
}

/* Returns the rights that the ACL grants to other users. Deny entries are ignored, so the result
   can only overstate those rights. */
static ACCESS_MASK other_users_rights(ACL *list)
{
    ACCESS_MASK rights = 0;
    ACCESS_ALLOWED_ACE *entry;
    for (DWORD i = 0; i < list->AceCount && GetAce(list, i, (void **)&entry); i++) {
        const BYTE type = entry->Header.AceType;
        if (type != ACCESS_DENIED_ACE_TYPE && (entry->Header.AceFlags & INHERIT_ONLY_ACE) == 0 &&
            (type != ACCESS_ALLOWED_ACE_TYPE || is_other_user(&entry->SidStart)))
            rights |= entry->Mask;
    }
    return rights;
}

/* A file is not private if another user owns it, since an owner may change the ACL, or if it has no
   ACL, which lets everybody in. */
static void descriptor_access_read(PSECURITY_DESCRIPTOR descriptor, struct gm_file_info *info)
{
    PSID owner;
    ACL *list;
    BOOL has_list, defaulted;
    if (!GetSecurityDescriptorOwner(descriptor, &owner, &defaulted) || owner == NULL)
        return;
    info->is_ours =
        EqualSid(owner, us.user.token.User.Sid) || EqualSid(owner, us.owner.token.Owner);
    if ((!info->is_ours && is_other_user(owner)) ||
        !GetSecurityDescriptorDacl(descriptor, &has_list, &list, &defaulted) || !has_list ||
        list == NULL)
        return;
    const ACCESS_MASK rights = other_users_rights(list);
    info->others_write = (rights & WRITE_RIGHTS) != 0;
    info->is_private = !info->others_write && (rights & (FILE_READ_DATA | GENERIC_READ)) == 0;
}

void gm_security_access_read(HANDLE handle, struct gm_file_info *info)
{
    const SECURITY_INFORMATION parts = OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION;
    DWORD code = ERROR_INSUFFICIENT_BUFFER, size = USUAL_DESCRIPTOR_BYTES;
    (void)gm_security_private_attributes();
    info->is_ours = info->is_private = false;
    info->others_write = true;
    for (int try = 0; try < 2 && code == ERROR_INSUFFICIENT_BUFFER; try++) {
        void *descriptor = gm_mem_new(size, 1);
        if (descriptor == NULL)
            return;
        code = gm_win32_error_code(GetKernelObjectSecurity(handle, parts, descriptor, size, &size));
        if (code == ERROR_SUCCESS)
            descriptor_access_read(descriptor, info);
        gm_mem_free(descriptor);
    }
}

/* ---- stubs for what only Linux has ---- */

bool gm_access_survives_logout(const char *path, char group[static GM_GROUP_NAME_SIZE])
{
    (void)path;
    group[0] = '\0';
    return false;
}

bool gm_link_read(const char *path, char *out, size_t size_bytes)
{
    (void)path, (void)size_bytes;
    out[0] = '\0';
    return false;
}

bool gm_posted_file_read(const char *path, void *out, size_t size_bytes, struct gm_poster *poster)
{
    (void)path, (void)out, (void)size_bytes, (void)poster;
    return false;
}
