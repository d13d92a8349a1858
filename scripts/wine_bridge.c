/* The compiler that scripts/check_systems.py gives to Python under Wine, which lacks the file locks of zig for Windows.
   It asks that script to run zig for Linux. Usage: wine_bridge FOLDER ARGUMENT...

   The request, FOLDER/NAME.request, holds the working directory and the arguments in UTF-16, each followed by a zero.
   The answer, FOLDER/NAME.done, holds a byte with the exit code, the output, a zero, and the error output. NAME is
   never used twice: it has the time beside the process's number, which Wine soon gives to another process. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>
#include <windows.h>

#define PATH_LENGTH 4096
#define NAME_LENGTH 48

static void require(int has_worked, const char *step)
{
    if (!has_worked) {
        fprintf(stderr, "wine_bridge: cannot %s: %s\n", step, strerror(errno));
        exit(1);
    }
}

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
    if (count < 2) {
        fputs("usage: wine_bridge FOLDER ARGUMENT...\n", stderr);
        return 1;
    }
    wchar_t directory[PATH_LENGTH];
    char partial[NAME_LENGTH], request[NAME_LENGTH], answer[NAME_LENGTH];
    const unsigned long long now = GetTickCount64();
    sprintf(partial, "%lu-%llu.new", GetCurrentProcessId(), now);
    sprintf(request, "%lu-%llu.request", GetCurrentProcessId(), now);
    sprintf(answer, "%lu-%llu.done", GetCurrentProcessId(), now);

    require(_wgetcwd(directory, PATH_LENGTH) != NULL, "read the working directory");
    require(_wchdir(words[1]) == 0, "enter the folder of requests");
    FILE *file = fopen(partial, "wb");
    require(file != NULL, "create the request");
    put_word(directory, file);
    for (int i = 2; i < count; ++i) {
        put_word(words[i], file);
    }
    require(fclose(file) == 0, "write the request");
    require(rename(partial, request) == 0, "rename the request");

    while (!(file = fopen(answer, "rb"))) {
        Sleep(50);
    }
    const int status = getc(file);
    copy_text(file, stdout);
    copy_text(file, stderr);
    fclose(file);
    remove(request);
    remove(answer);
    return status;
}
