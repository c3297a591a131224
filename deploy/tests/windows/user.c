/* Does what a user's programs do, through the Windows API. wine.py runs it under Wine.
 *
 *   write FILE       write standard input to the file, and create its folders
 *   move FROM TO     rename a file or folder
 *   remove FILE      delete a file
 *   hold FILE        open the file without sharing, print "open", and close it when standard input ends
 *   run COMMAND      run a command line without a shell, as Explorer does, and wait for its success
 *   login            start the command that Windows runs for Holdfast at login
 */
#include <stdio.h>
#include <windows.h>

static char buffer[1 << 16];

static DWORD read_input(void) {
    DWORD count = 0;
    return ReadFile(GetStdHandle(STD_INPUT_HANDLE), buffer, sizeof buffer, &count, NULL) ? count : 0;
}

static BOOL write_file(wchar_t *path) {
    for (wchar_t *slash = wcschr(path, L'\\'); slash; slash = wcschr(slash + 1, L'\\')) {
        *slash = 0;
        CreateDirectoryW(path, NULL);
        *slash = L'\\';
    }
    HANDLE file = CreateFileW(path, GENERIC_WRITE, FILE_SHARE_READ, NULL, CREATE_ALWAYS, 0, NULL);
    if (file == INVALID_HANDLE_VALUE) return FALSE;
    for (DWORD count, written; (count = read_input());)
        if (!WriteFile(file, buffer, count, &written, NULL)) return FALSE;
    return CloseHandle(file);
}

static BOOL hold(const wchar_t *path) {
    HANDLE file = CreateFileW(path, GENERIC_READ | GENERIC_WRITE, 0, NULL, OPEN_EXISTING, 0, NULL);
    if (file == INVALID_HANDLE_VALUE) return FALSE;
    puts("open");
    fflush(stdout);
    while (read_input()) continue;
    return CloseHandle(file);
}

static BOOL login(void) {
    wchar_t command[1024];
    DWORD size = sizeof command;
    STARTUPINFOW startup = {.cb = sizeof startup};
    PROCESS_INFORMATION process;
    SetLastError(RegGetValueW(HKEY_CURRENT_USER, L"Software\\Microsoft\\Windows\\CurrentVersion\\Run", L"Holdfast",
                              RRF_RT_REG_SZ, NULL, command, &size));
    return GetLastError() == ERROR_SUCCESS &&
           CreateProcessW(NULL, command, NULL, NULL, FALSE, CREATE_NEW_CONSOLE, NULL, NULL, &startup, &process);
}

static BOOL run(wchar_t *command) {
    STARTUPINFOW startup = {.cb = sizeof startup};
    PROCESS_INFORMATION process;
    DWORD code;
    return CreateProcessW(NULL, command, NULL, NULL, TRUE, 0, NULL, NULL, &startup, &process) &&
           WaitForSingleObject(process.hProcess, INFINITE) == WAIT_OBJECT_0 && GetExitCodeProcess(process.hProcess, &code) && !code;
}

int wmain(int count, wchar_t **arguments) {
    BOOL done = FALSE;
    SetLastError(ERROR_BAD_ARGUMENTS);
    if (count == 3 && !wcscmp(arguments[1], L"write")) done = write_file(arguments[2]);
    if (count == 4 && !wcscmp(arguments[1], L"move")) done = MoveFileW(arguments[2], arguments[3]);
    if (count == 3 && !wcscmp(arguments[1], L"remove")) done = DeleteFileW(arguments[2]);
    if (count == 3 && !wcscmp(arguments[1], L"hold")) done = hold(arguments[2]);
    if (count == 3 && !wcscmp(arguments[1], L"run")) done = run(arguments[2]);
    if (count == 2 && !wcscmp(arguments[1], L"login")) done = login();
    if (!done) fprintf(stderr, "Windows error %lu\n", GetLastError());
    return !done;
}
