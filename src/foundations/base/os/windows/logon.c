#include "foundations/base/os/logon.h"

#include <stdio.h>
#include <string.h>

#define COBJMACROS
#include <windows.h>

#include <objbase.h>
#include <oleauto.h>
#include <sddl.h>
#include <shlobj.h>
#include <taskschd.h>

#include "foundations/base/os/windows/native.h"

static enum gm_status hresult_report(struct gm_error *err, const char *what, HRESULT result)
{
    char reason[GM_ERROR_TEXT_SIZE];
    return gm_error_set(err, GM_IO, "%s: %s (0x%08lx)", what,
                        gm_win32_reason((DWORD)result, reason), (unsigned long)result);
}

static enum gm_status last_error_report(struct gm_error *err, const char *what)
{
    return hresult_report(err, what, HRESULT_FROM_WIN32(GetLastError()));
}

/* Converts UTF-8 to a COM string, which also works as an ordinary wide string, or returns NULL. */
static BSTR text_widen(const char *text)
{
    const int chars = MultiByteToWideChar(CP_UTF8, 0, text, -1, NULL, 0);
    BSTR wide = chars > 0 ? SysAllocStringLen(NULL, (UINT)chars - 1) : NULL;
    if (wide != NULL)
        (void)MultiByteToWideChar(CP_UTF8, 0, text, -1, wide, chars);
    return wide;
}

enum gm_status gm_logon_user_read(char out[static GM_LOGON_USER_SIZE], struct gm_error *err)
{
    union {
        TOKEN_USER user;
        char room[sizeof(TOKEN_USER) + SECURITY_MAX_SID_SIZE];
    } token;
    DWORD size_bytes;
    char *text;
    if (!GetTokenInformation(GetCurrentProcessToken(), TokenUser, &token, sizeof token,
                             &size_bytes) ||
        !ConvertSidToStringSidA(token.user.User.Sid, &text))
        return last_error_report(err, "cannot identify this user");
    (void)snprintf(out, GM_LOGON_USER_SIZE, "%s", text);
    (void)LocalFree(text);
    return GM_OK;
}

/* ---- the Task Scheduler ---- */

static HRESULT folder_open(ITaskFolder **out)
{
    static const CLSID scheduler = {
        0x0f87369f, 0xa4e5, 0x4cfc, {0xbd, 0x3e, 0x73, 0xe6, 0x15, 0x45, 0x72, 0xdd}};
    static const IID service_interface = {
        0x2faba4c7, 0x4da9, 0x4013, {0x96, 0x97, 0x20, 0xcc, 0x3f, 0xd4, 0x0f, 0x85}};
    const VARIANT none = {.vt = VT_EMPTY};
    ITaskService *service;
    HRESULT result = CoCreateInstance(&scheduler, NULL, CLSCTX_INPROC_SERVER, &service_interface,
                                      (void **)&service);
    if (FAILED(result))
        return result;
    BSTR root = text_widen("\\");
    result = ITaskService_Connect(service, none, none, none, none);
    if (SUCCEEDED(result))
        result = ITaskService_GetFolder(service, root, out);
    SysFreeString(root);
    (void)ITaskService_Release(service);
    return result;
}

/* The access list names the user. By default, a task that was registered from an administrator's
   terminal could be changed or removed only from such a terminal. */
static HRESULT task_register(ITaskFolder *folder, BSTR name, const char *xml)
{
    char user[GM_LOGON_USER_SIZE], list[GM_LOGON_USER_SIZE + 64];
    if (gm_logon_user_read(user, NULL) != GM_OK)
        return E_ACCESSDENIED;
    (void)snprintf(list, sizeof list, "D:(A;;FA;;;SY)(A;;FA;;;BA)(A;;FA;;;%s)", user);
    const VARIANT access = {.vt = VT_BSTR, .bstrVal = text_widen(list)};
    const VARIANT none = {.vt = VT_EMPTY};
    IRegisteredTask *task = NULL;
    BSTR definition = text_widen(xml);
    const HRESULT result =
        ITaskFolder_RegisterTask(folder, name, definition, TASK_CREATE_OR_UPDATE, none, none,
                                 TASK_LOGON_INTERACTIVE_TOKEN, access, &task);
    if (task != NULL)
        (void)IRegisteredTask_Release(task);
    SysFreeString(definition);
    SysFreeString(access.bstrVal);
    return result;
}

/* Registers the task that `xml` defines, or removes the task if `xml` is NULL. */
static HRESULT task_register_or_delete(const char *name, const char *xml)
{
    ITaskFolder *folder;
    const HRESULT joined = CoInitializeEx(NULL, COINIT_MULTITHREADED);
    HRESULT result = folder_open(&folder);
    if (SUCCEEDED(result)) {
        BSTR wide = text_widen(name);
        result = xml != NULL ? task_register(folder, wide, xml)
                             : ITaskFolder_DeleteTask(folder, wide, 0);
        SysFreeString(wide);
        (void)ITaskFolder_Release(folder);
    }
    if (SUCCEEDED(joined))
        CoUninitialize();
    return result;
}

enum gm_status gm_logon_task_write(const char *name, const char *xml, struct gm_error *err)
{
    const HRESULT result = task_register_or_delete(name, xml);
    return SUCCEEDED(result) ? GM_OK
                             : hresult_report(err, "the Task Scheduler refuses the task", result);
}

enum gm_status gm_logon_task_remove(const char *name, struct gm_error *err)
{
    const HRESULT result = task_register_or_delete(name, NULL);
    return SUCCEEDED(result) || result == HRESULT_FROM_WIN32(ERROR_FILE_NOT_FOUND)
               ? GM_OK
               : hresult_report(err, "the Task Scheduler does not remove the task", result);
}

/* ---- the Start menu and the list of installed apps ---- */

static const char APP_KEY[] = "Software\\Microsoft\\Windows\\CurrentVersion\\Uninstall\\Gradmill";

static bool shortcut_path(wchar_t out[static MAX_PATH + 16])
{
    return SHGetFolderPathW(NULL, CSIDL_PROGRAMS | CSIDL_FLAG_CREATE, NULL, 0, out) == S_OK &&
           lstrcatW(out, L"\\Gradmill.lnk") != NULL;
}

static void shortcut_write(const char *program)
{
    wchar_t path[MAX_PATH + 16];
    IShellLinkW *link;
    IPersistFile *file;
    if (!shortcut_path(path) ||
        FAILED(CoCreateInstance(&CLSID_ShellLink, NULL, CLSCTX_INPROC_SERVER, &IID_IShellLinkW,
                                (void **)&link)))
        return;
    BSTR target = text_widen(program);
    if (SUCCEEDED(IShellLinkW_SetPath(link, target)) &&
        SUCCEEDED(IShellLinkW_QueryInterface(link, &IID_IPersistFile, (void **)&file))) {
        (void)IPersistFile_Save(file, path, TRUE);
        (void)IPersistFile_Release(file);
    }
    SysFreeString(target);
    (void)IShellLinkW_Release(link);
}

void gm_logon_app_add(const char *program, const char *version, const char *uninstall_argument)
{
    char native[GM_PATH_MAX], command[2 * GM_PATH_MAX];
    (void)snprintf(native, sizeof native, "%s", program);
    for (char *at = native; (at = strchr(at, '/')) != NULL;)
        *at = '\\';
    (void)snprintf(command, sizeof command, "\"%s\" %s", native, uninstall_argument);
    const char *const values[][2] = {
        {"DisplayName", "Gradmill"}, {"DisplayVersion", version}, {"UninstallString", command}};
    for (size_t i = 0; i < ARRAYSIZE(values); i++)
        (void)RegSetKeyValueA(HKEY_CURRENT_USER, APP_KEY, values[i][0], REG_SZ, values[i][1],
                              (DWORD)strlen(values[i][1]) + 1);
    const HRESULT joined = CoInitializeEx(NULL, COINIT_APARTMENTTHREADED);
    shortcut_write(native);
    if (SUCCEEDED(joined))
        CoUninitialize();
}

void gm_logon_app_remove(void)
{
    wchar_t path[MAX_PATH + 16];
    (void)RegDeleteKeyA(HKEY_CURRENT_USER, APP_KEY);
    if (shortcut_path(path))
        (void)DeleteFileW(path);
}

/* ---- starting the program ---- */

/* A terminal may keep its programs in a job object that is killed with it, so the program tries to
   break away from the job. Not every job allows that, hence the second attempt. */
enum gm_status gm_logon_program_start(const char *program, const char *argument, const char *folder,
                                      struct gm_error *err)
{
    char line[2 * GM_PATH_MAX];
    (void)snprintf(line, sizeof line, "\"%s\" %s", program, argument);
    STARTUPINFOW startup = {.cb = sizeof startup};
    PROCESS_INFORMATION process;
    BSTR wide_program = text_widen(program), wide_line = text_widen(line);
    BSTR wide_folder = folder != NULL ? text_widen(folder) : NULL;
    const DWORD flags = DETACHED_PROCESS | CREATE_NEW_PROCESS_GROUP;
    const bool started =
        CreateProcessW(wide_program, wide_line, NULL, NULL, FALSE,
                       flags | CREATE_BREAKAWAY_FROM_JOB, NULL, wide_folder, &startup, &process) ||
        CreateProcessW(wide_program, wide_line, NULL, NULL, FALSE, flags, NULL, wide_folder,
                       &startup, &process);
    const enum gm_status status = started ? GM_OK : last_error_report(err, program);
    if (started) {
        (void)CloseHandle(process.hThread);
        (void)CloseHandle(process.hProcess);
    }
    SysFreeString(wide_program);
    SysFreeString(wide_line);
    SysFreeString(wide_folder);
    return status;
}

enum gm_status gm_logon_variable_set(const char *name, const char *value, struct gm_error *err)
{
    BSTR wide_name = text_widen(name), wide_value = text_widen(value);
    const enum gm_status status =
        SetEnvironmentVariableW(wide_name, wide_value) ? GM_OK : last_error_report(err, name);
    SysFreeString(wide_name);
    SysFreeString(wide_value);
    return status;
}
