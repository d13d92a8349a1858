/* The linker puts __wrap_esp_panic_handler in front of ESP-IDF's handler (CMakeLists.txt). The line is read by
   gossamer/crashes/reports.py. */
#include "last_panic.h"

#include <inttypes.h>
#include <stdio.h>

#include "esp_app_desc.h"
#include "esp_attr.h"
#include "esp_debug_helpers.h"
#include "esp_memory_utils.h"
#include "esp_private/panic_internal.h"
#include "xtensa_context.h"

#define MAGIC 0x50414E43u
#define CALLS_MAX 12u
#define CALL_BYTES 3u

/* This memory holds noise after the power was off. */
static RTC_NOINIT_ATTR struct {
    uint32_t magic;
    uint32_t is_abort;
    uint32_t address;
    uint32_t count;
    uint32_t calls[CALLS_MAX];
    char reason[32];
    char build[16]; /* The board may have been flashed again by the time that this is read. */
} kept;

void __real_esp_panic_handler(panic_info_t *info);
void __wrap_esp_panic_handler(panic_info_t *info);

static void IRAM_ATTR copy_text(char *to, size_t capacity, const char *from)
{
    size_t len = 0;
    for (; from && from[len] && len + 1 < capacity; ++len) {
        to[len] = from[len];
    }
    to[len] = 0;
}

/* The two highest bits of a return address hold the size of the caller's register window. */
static uint32_t IRAM_ATTR call_before(uint32_t return_address)
{
    return ((return_address & 0x3FFFFFFFu) | 0x40000000u) - CALL_BYTES;
}

void IRAM_ATTR __wrap_esp_panic_handler(panic_info_t *info)
{
    const XtExcFrame *registers = info->frame;
    esp_backtrace_frame_t frame = {
        .pc = (uint32_t)registers->pc, .sp = (uint32_t)registers->a1, .next_pc = (uint32_t)registers->a0};
    kept.is_abort = g_panic_abort;
    kept.address = (uint32_t)registers->excvaddr;
    kept.calls[0] = frame.pc;
    kept.count = 1;
    copy_text(kept.reason, sizeof kept.reason, info->reason);
    copy_text(kept.build, sizeof kept.build, esp_app_get_elf_sha256_str());
    kept.magic = MAGIC;
    bool is_sound = esp_stack_ptr_is_sane(frame.sp);
    while (is_sound && frame.next_pc != 0 && kept.count < CALLS_MAX) {
        is_sound = esp_backtrace_get_next_frame(&frame);
        kept.calls[kept.count++] = call_before(frame.pc);
    }
    __real_esp_panic_handler(info);
}

const char *last_panic_take(void)
{
    static char text[80 + sizeof kept.reason + sizeof kept.build + 9 * CALLS_MAX];
    if (kept.magic != MAGIC || kept.count > CALLS_MAX) {
        return NULL;
    }
    kept.magic = 0;
    int len =
        snprintf(text, sizeof text, "panic before this start (%.31s), address %08" PRIx32 ", build %.15s, backtrace",
                 kept.is_abort ? "abort" : kept.reason, kept.address, kept.build);
    for (uint32_t i = 0; i < kept.count; ++i) {
        len += snprintf(text + len, sizeof text - (size_t)len, " %08" PRIx32, kept.calls[i]);
    }
    return text;
}
