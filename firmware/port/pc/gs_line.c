#define _GNU_SOURCE /* fopencookie */

#include "gs_line.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#ifdef _WIN32
#include <fcntl.h>
#include <io.h>
#endif

#include "gs_bytes.h"
#include "gs_tasks.h"
#include "gs_watchdog.h"

#define HEAD_BYTES 5u
#define DATA_BYTES 65600u     /* the longest frame */
#define STDERR_BYTES 0x10000u /* So much of a task's standard error is passed on between two of its waits. */

static FILE *in;
static FILE *out;
static pthread_mutex_t writing = PTHREAD_MUTEX_INITIALIZER; /* The watchdog's thread writes too. */

/* Write a message, with `writing` locked. Those that help to explain a crash or a hang are sent at once. */
static void write_message(char kind, const uint8_t *ms, const void *data, size_t len)
{
    uint8_t head[HEAD_BYTES] = {(uint8_t)kind};
    gs_store_u32(head + 1, (uint32_t)(len + (ms ? sizeof(uint32_t) : 0)));
    fwrite(head, 1, sizeof head, out);
    if (ms) {
        fwrite(ms, 1, sizeof(uint32_t), out);
    }
    fwrite(data, 1, len, out);
    if (kind == GS_LINE_TEXT || kind == GS_LINE_SLOW || kind == GS_LINE_ERROR || kind == GS_LINE_CRASH ||
        kind == GS_LINE_SHORTAGE) {
        fflush(out);
    }
}

static void put(char kind, const uint8_t *ms, const void *data, size_t len)
{
    gs_watchdog_begin_io();
    pthread_mutex_lock(&writing);
    write_message(kind, ms, data, len);
    pthread_mutex_unlock(&writing);
    gs_watchdog_end_io();
}

void gs_line_put(char kind, const void *data, size_t len)
{
    gs_line_pass_on();
    put(kind, NULL, data, len);
}

void gs_line_tell(char kind, const void *data, size_t len)
{
    uint8_t ms[4];
    gs_line_pass_on();
    gs_store_u32(ms, (uint32_t)(gs_tasks_now_us() / 1000));
    if (kind != GS_LINE_NOTE && kind != GS_LINE_SENDS && kind != GS_LINE_BUSY) { /* These grow with the model. */
        (void)gs_watchdog_count_output(len);
    }
    put(kind, ms, data, len);
}

void gs_line_tell_slow(void)
{
    put(GS_LINE_SLOW, NULL, "", 0);
}

_Noreturn void gs_line_fail(const char *why)
{
    put(GS_LINE_ERROR, NULL, why, strlen(why));
    _exit(2); /* `exit` could wait for a stream that the running task has locked. */
}

void gs_line_tell_crash(const void *data, size_t len)
{
    if (pthread_mutex_trylock(&writing) == 0) { /* It stays locked, since this message is the last. */
        write_message(GS_LINE_CRASH, NULL, data, len);
    }
}

char gs_line_get(const uint8_t **data, size_t *len)
{
    static uint8_t bytes[DATA_BYTES];
    uint8_t head[HEAD_BYTES];
    gs_watchdog_begin_io();
    fflush(out);
    if (fread(head, 1, sizeof head, in) != sizeof head) {
        exit(0);
    }
    *len = gs_load_u32(head + 1);
    if (*len > sizeof bytes || fread(bytes, 1, *len, in) != *len) {
        exit(0);
    }
    gs_watchdog_end_io();
    *data = bytes;
    return (char)head[0];
}

#ifdef _WIN32
/* Windows has no streams that call a function, so the application prints into a temporary file. */
static void catch_printing(void)
{
    _setmode(fileno(in), _O_BINARY);
    _setmode(fileno(out), _O_BINARY);
    if (!freopen("printed.tmp", "w+bTD", stdout)) {
        perror("printed.tmp");
        exit(2);
    }
    (void)freopen("NUL", "r", stdin);
    setvbuf(stdout, NULL, _IOFBF, 1024);
}

void gs_line_pass_on(void)
{
    const long len = ftell(stdout);
    char *text = len > 0 ? calloc((size_t)len + 1, 1) : NULL;
    if (!text) {
        return;
    }
    rewind(stdout);
    fread(text, 1, (size_t)len, stdout);
    rewind(stdout);
    for (const char *line = text; *(line += strspn(line, "\r\n")); line += strcspn(line, "\r\n")) {
        gs_line_tell(GS_LINE_TEXT, line, strcspn(line, "\r\n"));
    }
    free(text);
}
#else
/* A line of what the application prints. */
static ssize_t on_print(void *cookie, const char *text, size_t len)
{
    const size_t whole = len;
    (void)cookie;
    while (len > 0 && (text[len - 1] == '\n' || text[len - 1] == '\r')) {
        --len;
    }
    if (len > 0) {
        gs_line_tell(GS_LINE_TEXT, text, len);
    }
    return (ssize_t)whole;
}

static ssize_t on_print_error(void *cookie, const char *text, size_t len)
{
    (void)cookie;
    if (gs_watchdog_count_output(len) > STDERR_BYTES) {
        return (ssize_t)len;
    }
    gs_watchdog_begin_io();
    const ssize_t written = write(STDERR_FILENO, text, len);
    gs_watchdog_end_io();
    return written;
}

#ifdef __APPLE__
static int on_print_error_int(void *cookie, const char *text, int len)
{
    return (int)on_print_error(cookie, text, (size_t)len);
}

static int on_print_int(void *cookie, const char *text, int len)
{
    return (int)on_print(cookie, text, (size_t)len);
}
#endif

static void catch_printing(void)
{
#ifdef __APPLE__
    stdout = fwopen(NULL, on_print_int);
    stderr = fwopen(NULL, on_print_error_int);
#else
    stdout = fopencookie(NULL, "w", (cookie_io_functions_t){.write = on_print});
    stderr = fopencookie(NULL, "w", (cookie_io_functions_t){.write = on_print_error});
#endif
    setvbuf(stdout, NULL, _IOLBF, 1024);
    setvbuf(stderr, NULL, _IONBF, 0);
    if (!freopen("/dev/null", "r", stdin)) { /* Otherwise `getchar` would read from the line. */
        gs_line_fail("cannot open /dev/null");
    }
}

void gs_line_pass_on(void)
{
}
#endif

void gs_line_open(void)
{
    in = fdopen(dup(STDIN_FILENO), "rb");
    out = fdopen(dup(STDOUT_FILENO), "wb");
    dup2(STDERR_FILENO, STDOUT_FILENO);
    catch_printing();
}
