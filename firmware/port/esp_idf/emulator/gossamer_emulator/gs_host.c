#include "gs_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "esp_debug_helpers.h"
#include "esp_rom_sys.h"
#include "freertos/FreeRTOS.h"
#include "gs_clock.h"

#define HEAD_BYTES 5u
#define CHUNK_BYTES 512u
#define BACKTRACE_DEPTH 32
#define TEXT_BYTES 128
#define SPARE_BYTES 1024u

enum { CALL_EXIT = 1, CALL_READ = 3, CALL_WRITE = 4, CALL_OPEN = 5, CALL_CLOSE = 6, CALL_SEEK = 19 };
enum { LINE_IN, LINE_OUT };

static portMUX_TYPE lock = portMUX_INITIALIZER_UNLOCKED;

/* QEMU transfers bytes to and from physical memory, so those of flash and PSRAM pass through this buffer. */
static uint8_t chunk[CHUNK_BYTES];

static void *volatile spare; /* Printing the backtraces needs some heap, even if the fault is that none is left. */

__attribute__((constructor)) static void set_spare_aside(void)
{
    spare = malloc(SPARE_BYTES);
}

static int call_host(int number, intptr_t first, intptr_t second, intptr_t third)
{
    register intptr_t a2 __asm__("a2") = number;
    register intptr_t a3 __asm__("a3") = first;
    register intptr_t a4 __asm__("a4") = second;
    register intptr_t a5 __asm__("a5") = third;
    __asm__ volatile("simcall" : "+r"(a2), "+r"(a3) : "r"(a4), "r"(a5) : "memory");
    return (int)a2;
}

static _Noreturn void end_emulator(int status)
{
    for (;;) {
        (void)call_host(CALL_EXIT, status, 0, 0);
    }
}

static void write_all(const void *data, size_t len)
{
    for (size_t at = 0; at < len;) {
        const size_t count = len - at < CHUNK_BYTES ? len - at : CHUNK_BYTES;
        memcpy(chunk, (const uint8_t *)data + at, count);
        const int written = call_host(CALL_WRITE, LINE_OUT, (intptr_t)chunk, (intptr_t)count);
        at += written > 0 ? (size_t)written : 0;
    }
}

static bool read_all(int file, void *into, size_t len)
{
    for (size_t at = 0; at < len;) {
        const size_t count = len - at < CHUNK_BYTES ? len - at : CHUNK_BYTES;
        const int got = call_host(CALL_READ, file, (intptr_t)chunk, (intptr_t)count);
        if (got == 0) {
            return false;
        }
        if (got > 0) { /* Otherwise a signal has interrupted the emulator. */
            memcpy((uint8_t *)into + at, chunk, (size_t)got);
            at += (size_t)got;
        }
    }
    return true;
}

static void put(char kind, bool has_time, const void *data, size_t len)
{
    uint8_t head[HEAD_BYTES + sizeof(uint32_t)] = {(uint8_t)kind};
    const size_t time_bytes = has_time ? sizeof(uint32_t) : 0;
    gs_store_u32(head + 1, (uint32_t)(time_bytes + len));
    gs_store_u32(head + HEAD_BYTES, gs_clock_now_ms());
    portENTER_CRITICAL_SAFE(&lock);
    write_all(head, HEAD_BYTES + time_bytes);
    write_all(data, len);
    portEXIT_CRITICAL_SAFE(&lock);
}

void gs_line_put(char kind, const void *data, size_t len)
{
    put(kind, false, data, len);
}

void gs_line_tell(char kind, const void *data, size_t len)
{
    put(kind, true, data, len);
}

char gs_host_get(uint8_t data[GS_HOST_MESSAGE_BYTES])
{
    uint8_t head[HEAD_BYTES];
    portENTER_CRITICAL(&lock);
    if (!read_all(LINE_IN, head, sizeof head) || gs_load_u32(head + 1) >= GS_HOST_MESSAGE_BYTES ||
        !read_all(LINE_IN, data, gs_load_u32(head + 1))) {
        end_emulator(0);
    }
    portEXIT_CRITICAL(&lock);
    data[gs_load_u32(head + 1)] = 0;
    return (char)head[0];
}

int gs_host_open(const char *name)
{
    portENTER_CRITICAL(&lock);
    strlcpy((char *)chunk, name, sizeof chunk);
    const int file = call_host(CALL_OPEN, (intptr_t)chunk, 0, 0);
    portEXIT_CRITICAL(&lock);
    if (file < 0) {
        esp_rom_printf("%s cannot be opened\n", name);
        end_emulator(2);
    }
    return file;
}

void gs_host_close(int file)
{
    (void)call_host(CALL_CLOSE, file, 0, 0);
}

bool gs_host_read(int file, uint32_t offset, void *into, size_t len)
{
    portENTER_CRITICAL_SAFE(&lock);
    const bool is_read = call_host(CALL_SEEK, file, (intptr_t)offset, SEEK_SET) >= 0 && read_all(file, into, len);
    portEXIT_CRITICAL_SAFE(&lock);
    return is_read;
}

_Noreturn void gs_host_fail(const char *task, const char *what)
{
    static char text[configMAX_TASK_NAME_LEN + TEXT_BYTES];
    const size_t name_bytes = strlcpy(text, task, configMAX_TASK_NAME_LEN) + 1;
    strlcpy(text + name_bytes, what, TEXT_BYTES);
    free(spare);
    esp_rom_printf("\nThe backtraces of all tasks:\n");
    (void)esp_backtrace_print_all_tasks(BACKTRACE_DEPTH);
    gs_line_put(GS_LINE_FAULT, text, name_bytes + strlen(text + name_bytes));
    for (uint8_t data[GS_HOST_MESSAGE_BYTES];;) {
        (void)gs_host_get(data);
    }
}
