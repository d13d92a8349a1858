/* A panic, and the RTC memory that outlasts it. SIGUSR1 makes the board panic and restart.

   STUB_PANIC: the ELF file's hash, and in hexadecimal the faulting address, the PC and the return address.
   STUB_RTC: the file that holds the RTC memory. */
#include "../../../../firmware/port/esp_idf/main/last_panic.c"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "stub.h"

#define RESTARTED 42
#define STACK 0x3FCED7C0

bool g_panic_abort;
static char elf_hash[10];
static XtExcFrame at_panic = {.a1 = STACK};
static int rtc_file;

char *esp_app_get_elf_sha256_str(void)
{
    return elf_hash;
}

bool esp_stack_ptr_is_sane(uint32_t sp)
{
    return sp == STACK;
}

bool esp_backtrace_get_next_frame(esp_backtrace_frame_t *frame)
{
    frame->pc = frame->next_pc;
    frame->next_pc = 0;
    return true;
}

void __real_esp_panic_handler(panic_info_t *info)
{
    (void)info;
    _exit(pwrite(rtc_file, &kept, sizeof kept, 0) > 0 ? RESTARTED : EXIT_FAILURE);
}

static void panic(int number)
{
    (void)number;
    __wrap_esp_panic_handler(&(panic_info_t){.reason = "LoadProhibited", .frame = &at_panic});
}

__attribute__((constructor)) static void prepare_panic(void)
{
    const char *words = getenv("STUB_PANIC");
    unsigned address, pc, a0;
    if (!words) {
        return;
    }
    rtc_file = open(stub_environment("STUB_RTC"), O_RDWR | O_CREAT, 0600);
    if (sscanf(words, "%9s %x %x %x", elf_hash, &address, &pc, &a0) != 4 || read(rtc_file, &kept, sizeof kept) < 0) {
        stub_fail("STUB_PANIC or STUB_RTC is wrong");
    }
    at_panic.excvaddr = (long)address;
    at_panic.pc = (long)pc;
    at_panic.a0 = (long)a0;
    signal(SIGUSR1, panic);
}
