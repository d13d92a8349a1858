/* For a board on the PC: cut its power in the middle of the write to flash whose number is in CUT_AT of its folder, counted
   over restarts. FAIL_AT likewise names a write to the partition `experiment` that fails. The program's calls of fwrite end
   here, because a definition in a program comes before the C library's. */
#define _GNU_SOURCE
#undef aligned_alloc /* This file replaces that of the C library, and not the one that counts for an application. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Count a write to a file whose path contains `part`; returns whether it is the one whose number is in the file `name`.
   Lines to the test are pipes, so any regular file is flash. */
static int is_due(FILE *file, const char *part, const char *name)
{
    char link[64], path[1024] = {0};
    struct stat status;
    long left = 0;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fileno(file));
    if (fstat(fileno(file), &status) || !S_ISREG(status.st_mode) || readlink(link, path, sizeof path - 16) < 0 ||
        !strstr(path, part)) {
        return 0;
    }
    strcpy(strrchr(path, '/') + 1, name);
    FILE *counter = fopen(path, "r+");
    if (counter) {
        left = fscanf(counter, "%ld", &left) == 1 ? left : 0;
        rewind(counter);
        fprintf(counter, "%-9ld", left - 1);
        fclose(counter);
    }
    return left == 1;
}

/* The board has 200 kB of RAM, which includes the scratch for this PC's vectors. Blocks of 1 MiB stand for its flash. */
void *aligned_alloc(size_t alignment, size_t bytes)
{
    return bytes > 200000 && bytes != 0x100000 ? NULL : memalign(alignment, bytes);
}

size_t fwrite(const void *data, size_t size, size_t count, FILE *file)
{
    if (is_due(file, "/experiment.bin", "FAIL_AT")) {
        return 0;
    }
    if (is_due(file, "/", "CUT_AT")) {
        fwrite_unlocked(data, size, count / 2, file);
        fflush(file);
        _exit(9);
    }
    return fwrite_unlocked(data, size, count, file);
}
