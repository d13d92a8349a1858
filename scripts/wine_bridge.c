/* The compiler that scripts/check_systems.py gives to Python under Wine, which lacks the file locks of zig for Windows.
   It asks that script to run zig for Linux. Usage: wine_bridge FOLDER ARGUMENT...

   The request, FOLDER/PID.request, holds the working directory and the arguments in UTF-16, each followed by a zero.
   The answer, FOLDER/PID.done, holds a byte with the exit code, the output, a zero, and the error output. */
#include <stdio.h>
#include <wchar.h>
#include <windows.h>

#define PATH_LENGTH 4096

static void put_word(const wchar_t *word, FILE *file)
{
    fwrite(word, sizeof *word, wcslen(word) + 1, file);
}

static void copy_text(FILE *from, FILE *to)
{
    for (int byte; (byte = getc(from)) > 0;) {
        putc(byte, to);
    }
}

int wmain(int count, wchar_t **words)
{
    wchar_t directory[PATH_LENGTH];
    char partial[32], request[32], answer[32];
    sprintf(partial, "%lu.new", GetCurrentProcessId());
    sprintf(request, "%lu.request", GetCurrentProcessId());
    sprintf(answer, "%lu.done", GetCurrentProcessId());

    FILE *file;
    if (count < 2 || !_wgetcwd(directory, PATH_LENGTH) || _wchdir(words[1]) || !(file = fopen(partial, "wb"))) {
        perror("wine_bridge");
        return 1;
    }
    put_word(directory, file);
    for (int i = 2; i < count; ++i) {
        put_word(words[i], file);
    }
    if (fclose(file) || rename(partial, request)) {
        perror("wine_bridge");
        return 1;
    }

    while (!(file = fopen(answer, "rb"))) {
        Sleep(50);
    }
    const int status = getc(file);
    copy_text(file, stdout);
    copy_text(file, stderr);
    fclose(file);
    remove(answer); /* Wine soon gives this process's number to another. */
    return status;
}
