/* Tests what is specific to files on Windows: the spelling of paths, files that other programs hold
   open, and ACLs. The tests of tests/foundations/base run on Windows too. */
#include "foundations/base/os_fixture.h"

#include <pthread.h>

#include "foundations/base/os/channel.h"
#include "foundations/base/os/windows/native.h"

#include <aclapi.h>
#include <sddl.h>

#define WIDE(path) wide_of(path, (wchar_t[GM_WIDE_PATH_MAX]){0})

static wchar_t *wide_of(const char *path, wchar_t out[static GM_WIDE_PATH_MAX])
{
    cr_assert_eq(gm_wide_from_path(path, out), ERROR_SUCCESS, "%s", path);
    return out;
}

/* ---- the spelling of paths ---- */

Test(paths, each_kind_has_its_root_its_name_and_its_folder)
{
    static const struct {
        const char *typed, *ours, *root, *name, *folder;
    } rows[] = {
        {"a", "a", "", "a", "."},
        {"..\\a b\\c", "../a b/c", "", "c", "../a b"},
        {"C:\\a\\b", "C:/a/b", "C:/", "b", "C:/a"},
        {"c:/a", "c:/a", "c:/", "a", "c:/"},
        {"C:a", "C:a", "C:", "a", "C:"},
        {"\\a", "/a", "/", "a", "/"},
        {"\\\\nas\\share\\a", "//nas/share/a", "//nas/share/", "a", "//nas/share/"},
        {"\\\\?\\C:\\a\\b", "C:/a/b", "C:/", "b", "C:/a"},
        {"\\\\?\\UNC\\nas\\share\\a\\b", "//nas/share/a/b", "//nas/share/", "b", "//nas/share/a"},
    };
    for (size_t i = 0; i < ARRAYSIZE(rows); i++) {
        char path[64];
        (void)snprintf(path, sizeof path, "%s", rows[i].typed);
        cr_assert_str_eq(gm_path_name(path), rows[i].name, "%s", path);
        gm_path_import(path);
        cr_assert_str_eq(path, rows[i].ours, "%s", path);
        cr_assert_eq(gm_path_root_length(path), strlen(rows[i].root), "%s", path);
        cr_assert_eq(gm_path_is_absolute(rows[i].typed), rows[i].root[0] != '\0', "%s", path);
        char *folder = gm_path_folder(path), *joined = gm_path_join(folder, rows[i].name);
        cr_assert_str_eq(folder, rows[i].folder, "%s", folder);
        cr_assert_str_eq(joined, i == 0 ? "./a" : path, "%s", joined);
        gm_mem_free(joined);
        gm_mem_free(folder);
    }
    cr_assert_eq(wcscmp(WIDE("C:/a/./b"), L"\\\\?\\C:\\a\\b"), 0);
    cr_assert_eq(wcscmp(WIDE("//nas/share/a"), L"\\\\?\\UNC\\nas\\share\\a"), 0);
}

Test(paths, backslashes_work_and_no_name_reaches_a_stream_or_linuxs_folders)
{
    char *folder = folder_new(), here[GM_PATH_MAX];
    struct gm_file *file;
    OK(gm_dir_make(IN(folder, "a\\b\\c"), 0755, &err));
    text_write(IN(folder, "a\\b\\c\\d"), "text");
    cr_assert(SetCurrentDirectoryW(WIDE(IN(folder, "a")) + 4));
    path_text_expect("b\\..\\b/c\\d", "text");
    OK(gm_path_current(here, &err));
    cr_assert(strchr(here, '\\') == NULL && gm_path_is_same(here, IN(folder, "a")), "%s", here);
    cr_assert_eq(gm_file_open("b/c/d:hidden", GM_FILE_WRITE | GM_FILE_CREATE, &file, &err),
                 GM_NOT_FOUND);
    cr_assert(SetCurrentDirectoryA(gm_user_temporary()));
    (void)SetCurrentDirectoryA("Z:\\"); /* Under Wine, this drive does have a /proc. */
    cr_assert(!gm_path_exists("/proc/meminfo") && !gm_path_exists("/sys"));
    gm_scratch_remove(folder);
}

/* ---- files that other programs hold open ---- */

static void *scanner_main(void *handle)
{
    Sleep(300);
    cr_assert(CloseHandle(handle));
    return NULL;
}

/* Opens the file as a virus scanner does, with nothing shared, and lets go a moment later. */
static pthread_t scanner_start(const char *path)
{
    pthread_t thread;
    HANDLE handle = CreateFileW(WIDE(path), GENERIC_READ, 0, NULL, OPEN_EXISTING, 0, NULL);
    cr_assert_neq(handle, INVALID_HANDLE_VALUE);
    cr_assert(!DeleteFileW(WIDE(path)), "the hold does not hold");
    cr_assert_eq(pthread_create(&thread, NULL, scanner_main, handle), 0);
    return thread;
}

Test(holds, a_scanner_is_waited_for_by_whatever_needs_its_file)
{
    char *folder = folder_new();
    const char *a = IN(folder, "a"), *b = IN(folder, "b");
    text_write(a, "old");
    pthread_t scanner = scanner_start(a);
    path_text_expect(a, "old");
    (void)pthread_join(scanner, NULL);
    scanner = scanner_start(a);
    text_write(a, "new");
    (void)pthread_join(scanner, NULL);
    scanner = scanner_start(a);
    OK(gm_path_rename(a, b, &err));
    (void)pthread_join(scanner, NULL);
    path_text_expect(b, "new");
    scanner = scanner_start(b);
    OK(gm_path_remove(b, &err));
    (void)pthread_join(scanner, NULL);
    cr_assert(!gm_path_is_taken(a) && !gm_path_is_taken(b));
    gm_scratch_remove(folder);
}

/* Wine can move a folder with open files in it, so call the fallback that real Windows needs
   directly. */
Test(holds, a_folder_moves_by_its_entries_or_stays_whole)
{
    char *folder = folder_new();
    struct gm_file *open;
    OK(gm_dir_make(IN(folder, "best/sub"), 0755, &err));
    text_write(IN(folder, "best/a"), "a");
    text_write(IN(folder, "best/sub/b"), "b");
    text_write(IN(folder, "best/z"), "z");
    OK(gm_file_open(IN(folder, "best/a"), GM_FILE_READ, &open, &err));
    HANDLE held =
        CreateFileW(WIDE(IN(folder, "best/z")), GENERIC_READ, 0, NULL, OPEN_EXISTING, 0, NULL);
    cr_assert_eq(gm_folder_move_by_entries(IN(folder, "best"), IN(folder, "old")),
                 ERROR_SHARING_VIOLATION); /* The call uses up its whole retry time. */
    cr_assert(gm_path_is_file(IN(folder, "best/a")) && gm_path_is_file(IN(folder, "best/sub/b")));
    cr_assert(!gm_path_is_taken(IN(folder, "old")) && CloseHandle(held));
    cr_assert_eq(gm_folder_move_by_entries(IN(folder, "best"), IN(folder, "old")), ERROR_SUCCESS);
    cr_assert(!gm_path_is_taken(IN(folder, "best")));
    path_text_expect(IN(folder, "old/sub/b"), "b");
    path_text_expect(IN(folder, "old/z"), "z");
    file_text_expect(open, "a");
    gm_file_close(&open);
    gm_scratch_remove(folder);
}

struct watch {
    HANDLE held;
    const char *first;
    bool stayed;
};

static void *watch_main(void *arg)
{
    struct watch *watch = arg;
    Sleep(500);
    watch->stayed = gm_path_is_file(watch->first);
    cr_assert(CloseHandle(watch->held));
    return NULL;
}

/* No entry may move while one is still held, since the user may kill a program that seems to
   hang. */
Test(holds, a_folder_is_whole_while_it_waits_for_a_file)
{
    char *folder = folder_new();
    pthread_t thread;
    struct watch watch = {.first = IN(folder, "best/a")};
    OK(gm_dir_make(IN(folder, "best"), 0755, &err));
    text_write(watch.first, "a");
    text_write(IN(folder, "best/z"), "z");
    watch.held =
        CreateFileW(WIDE(IN(folder, "best/z")), GENERIC_READ, 0, NULL, OPEN_EXISTING, 0, NULL);
    cr_assert_eq(pthread_create(&thread, NULL, watch_main, &watch), 0);
    cr_assert_eq(gm_folder_move_by_entries(IN(folder, "best"), IN(folder, "old")), ERROR_SUCCESS);
    (void)pthread_join(thread, NULL);
    cr_assert(watch.stayed);
    path_text_expect(IN(folder, "old/a"), "a");
    gm_scratch_remove(folder);
}

/* ---- access control lists ---- */

/* Checks through the Windows API, and not our own wrappers, that the ACL has a single entry, for
   the owner. */
static void owner_only_acl_check(HANDLE handle)
{
    PSECURITY_DESCRIPTOR descriptor;
    PSID owner;
    ACL *list;
    ACCESS_ALLOWED_ACE *entry;
    cr_assert_eq(GetSecurityInfo(handle, SE_KERNEL_OBJECT,
                                 OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION, &owner,
                                 NULL, &list, NULL, &descriptor),
                 ERROR_SUCCESS);
    cr_assert(list != NULL && list->AceCount == 1 && GetAce(list, 0, (void **)&entry));
    cr_assert(entry->Header.AceType == ACCESS_ALLOWED_ACE_TYPE &&
              EqualSid(&entry->SidStart, owner));
    cr_assert(!IsWellKnownSid(owner, WinBuiltinAdministratorsSid));
    (void)LocalFree(descriptor);
}

/* Returns security attributes for an SDDL string. They are freed only when the test's process
   ends. */
static SECURITY_ATTRIBUTES security_attributes_parse(const char *text)
{
    SECURITY_ATTRIBUTES rights = {.nLength = sizeof rights};
    cr_assert(ConvertStringSecurityDescriptorToSecurityDescriptorA(
        text, SDDL_REVISION_1, &rights.lpSecurityDescriptor, NULL));
    return rights;
}

Test(rights, a_key_in_a_folder_that_everybody_may_read_is_private_and_other_files_are_not)
{
    char *scratch = folder_new();
    const char *folder = IN(scratch, "public");
    SECURITY_ATTRIBUTES everybody = security_attributes_parse("D:P(A;OICI;FA;;;WD)");
    struct gm_file_info info;
    cr_assert(CreateDirectoryW(WIDE(folder), &everybody));
    OK(gm_file_write(IN(folder, "key"), 0600, (struct gm_bytes){(const uint8_t *)"x", 1}, &err));
    OK(gm_path_info(IN(folder, "key"), &info, &err));
    cr_assert(info.is_ours && info.is_private && !info.others_write);
    text_write(IN(folder, "model"), "x");
    OK(gm_path_info(IN(folder, "model"), &info, &err));
    cr_assert(info.is_ours && !info.is_private);
    OK(gm_dir_create(IN(folder, "keys"), 0700, &err));
    OK(gm_path_info(IN(folder, "keys"), &info, &err));
    cr_assert(info.is_private);
    gm_scratch_remove(scratch);
}

/* Wine turns a file's ACL into a Unix mode, so test with an event object, whose ACL it keeps. */
Test(rights, a_list_is_private_unless_a_stranger_may_read_write_or_change_it)
{
    static const struct {
        const char *list;
        bool is_private, others_write;
    } rows[] = {
        {"D:(A;;FA;;;SY)(A;;FA;;;BA)", true, false},
        {"D:(A;;FA;;;SY)(A;;0x20000;;;WD)(D;;FA;;;AN)", true, false},
        {"D:(A;;FA;;;SY)(A;;0x1;;;BU)", false, false},
        {"D:(A;;FA;;;SY)(A;;0x2;;;AU)", false, true},
        {"D:(A;;FA;;;SY)(A;;WD;;;WD)", false, true},
    };
    for (size_t i = 0; i < ARRAYSIZE(rows); i++) {
        SECURITY_ATTRIBUTES rights = security_attributes_parse(rows[i].list);
        struct gm_file_info info;
        HANDLE event = CreateEventA(&rights, FALSE, FALSE, "gradmill-test-rights");
        gm_security_access_read(event, &info);
        cr_assert(info.is_private == rows[i].is_private &&
                      info.others_write == rows[i].others_write,
                  "%s", rows[i].list);
        cr_assert(CloseHandle(event));
    }
}

Test(rights, a_control_pipe_is_its_users_alone_and_an_impostors_is_refused)
{
    char *folder = folder_new(), letters[32] = "", name[64];
    struct gm_channel_server *server;
    struct gm_channel *channel;
    struct gm_file *file;
    size_t got;
    OK(gm_channel_listen(folder, "control", true, &server, &err));
    OK(gm_file_open(IN(folder, "control"), GM_FILE_READ, &file, &err));
    OK(gm_file_read_at(file, 0, letters, sizeof letters - 1, &got, &err));
    gm_file_close(&file);
    (void)snprintf(name, sizeof name, "\\\\.\\pipe\\gradmill-%s", letters);
    HANDLE pipe = CreateFileA(name, GENERIC_READ, 0, NULL, OPEN_EXISTING, 0, NULL);
    owner_only_acl_check(pipe);
    cr_assert(CloseHandle(pipe));
    gm_channel_server_free(server); /* The server leaves its file behind, as a killed one would. */

    /* Wine lets any process give a pipe another owner, but Windows allows that only with
       privileges. */
    SECURITY_ATTRIBUTES guests = security_attributes_parse("O:BGD:(A;;FA;;;WD)");
    pipe = CreateNamedPipeA(name, PIPE_ACCESS_DUPLEX, 0, 1, 0, 0, 0, &guests);
    const bool has_impostor = pipe != INVALID_HANDLE_VALUE;
    cr_assert(has_impostor ||
              GetProcAddress(GetModuleHandleA("ntdll"), "wine_get_version") == NULL);
    cr_assert_eq(gm_channel_connect(folder, "control", 60, &channel, &err),
                 has_impostor ? GM_IO : GM_UNAVAILABLE, "%s", err.text);
    gm_scratch_remove(folder);
}
