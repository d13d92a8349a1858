#ifndef _DEFAULT_SOURCE
#define _DEFAULT_SOURCE /* sigaltstack */
#endif

#include "../gs_crash.h"

#ifdef _WIN32
void gs_crash_catch(void)
{
}

void gs_crash_add_stack(uint32_t task)
{
    (void)task;
}
#else

#include <signal.h>
#include <stdio.h>
#include <string.h>
#ifdef __GLIBC__
#include <execinfo.h>
#endif

#include "../gs_line.h"
#include "../gs_tasks.h"
#include "../gs_watchdog.h"
#include "gs_bytes.h"

#define FRAMES_MAX 64
#define CRASH_TEXT_BYTES 160
#define SIGNAL_STACK_BYTES 0x20000u
#define NULL_PAGE_BYTES 4096u

static const char *cause_of(int number, const siginfo_t *info, int depth)
{
    switch (number) {
    case SIGABRT:
        return "aborted, as after a failed assert or ESP_ERROR_CHECK";
    case SIGFPE:
        return "divided by zero";
    case SIGILL:
    case SIGTRAP:
        return "reached code whose behaviour is undefined";
    default:
        return (uintptr_t)info->si_addr < NULL_PAGE_BYTES ? "used a null pointer"
               : depth == FRAMES_MAX                      ? "overflowed its stack, probably by endless recursion"
                                                          : "used an invalid address";
    }
}

/* Return the address at which this program was loaded, relative to the addresses in its file. */
static uintptr_t load_address(void)
{
#if defined __GLIBC__ && defined __PIE__
    extern const char __executable_start[];
    return (uintptr_t)__executable_start;
#else
    return 0;
#endif
}

static void on_crash(int number, siginfo_t *info, void *context)
{
    enum { FAULTING_FRAME = 2 }; /* This handler and the kernel's return code come before it. */
    uint8_t message[CRASH_TEXT_BYTES + 4 * FRAMES_MAX];
    void *frames[FRAMES_MAX];
#ifdef __GLIBC__
    const int depth = backtrace(frames, FRAMES_MAX);
#else
    const int depth = 0;
#endif
    char task[GS_WATCHDOG_NAME_BYTES];
    (void)context;
    gs_watchdog_name_running(task);
    snprintf((char *)message, CRASH_TEXT_BYTES, "%s %s", task, cause_of(number, info, depth));
    size_t len = strlen((char *)message) + 1;
    for (int i = FAULTING_FRAME; i < depth; ++i) {
        /* A return address may belong to the line after the call. */
        const uint64_t address = (uintptr_t)frames[i] - load_address() - (i > FAULTING_FRAME ? 1 : 0);
        if (address <= UINT32_MAX) { /* The others lie in the C library. */
            gs_store_u32(message + len, (uint32_t)address);
            len += 4;
        }
    }
    gs_line_tell_crash(message, len);
    raise(number); /* SA_RESETHAND has restored the default action. */
}

void gs_crash_catch(void)
{
    static const int numbers[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT};
    const struct sigaction action = {.sa_sigaction = on_crash,
                                     .sa_flags = (int)(SA_SIGINFO | SA_ONSTACK | SA_RESETHAND)};
#ifdef __GLIBC__
    void *frame;
    (void)backtrace(&frame, 1); /* The first call loads a library, which a handler must not do. */
#endif
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; ++i) {
        struct sigaction before;
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL) {
            (void)sigaction(numbers[i], &action, NULL);
        }
    }
}

void gs_crash_add_stack(uint32_t task)
{
    static uint8_t stacks[GS_TASKS_MAX][SIGNAL_STACK_BYTES];
    stack_t before;
    if (sigaltstack(NULL, &before) == 0 && (before.ss_flags & SS_DISABLE)) {
        (void)sigaltstack(&(stack_t){.ss_sp = stacks[task], .ss_size = sizeof stacks[task]}, NULL);
    }
}

#endif
