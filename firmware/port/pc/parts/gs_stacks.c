#ifndef _DEFAULT_SOURCE
#define _DEFAULT_SOURCE /* MAP_ANONYMOUS */
#endif

#include "../gs_stacks.h"

#include <errno.h>
#include <pthread.h>

#include "../gs_crash.h"
#include "../gs_line.h"
#include "../gs_tasks.h"

#if defined __SANITIZE_ADDRESS__ || defined __SANITIZE_THREAD__
#define IS_SANITIZED
#elif defined __has_feature
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define IS_SANITIZED
#endif
#endif

static uint32_t running_stack;

__attribute__((weak)) bool gs_stacks_must_be_threads(void)
{
    return false;
}

/* --- a thread for each stack -------------------------------------------------------------------------------------- */

typedef struct {
    pthread_cond_t go;
    void (*begin)(void);
} stack_thread_t;

static stack_thread_t threads[GS_TASKS_MAX];
static pthread_mutex_t processor = PTHREAD_MUTEX_INITIALIZER;

static void wait_for_processor(uint32_t stack)
{
    while (running_stack != stack) {
        pthread_cond_wait(&threads[stack].go, &processor);
    }
}

static void *run_thread(void *arg)
{
    const uint32_t stack = (uint32_t)((stack_thread_t *)arg - threads);
    gs_crash_add_stack(stack);
    pthread_mutex_lock(&processor);
    wait_for_processor(stack);
    threads[stack].begin();
    return NULL;
}

static void add_thread(uint32_t stack, void (*begin)(void))
{
    pthread_t thread;
    threads[stack].begin = begin;
    pthread_cond_init(&threads[stack].go, NULL);
    if (pthread_create(&thread, NULL, run_thread, &threads[stack])) {
        gs_line_fail("cannot create another thread");
    }
    pthread_detach(thread);
}

static void switch_threads(uint32_t from, uint32_t to)
{
    pthread_cond_signal(&threads[to].go);
    wait_for_processor(from);
}

static void (*add_stack)(uint32_t stack, void (*begin)(void)) = add_thread;
static void (*switch_stacks)(uint32_t from, uint32_t to) = switch_threads;

/* --- all stacks in one thread ------------------------------------------------------------------------------------- */

#if defined __GLIBC__ && !defined IS_SANITIZED
#include <setjmp.h>
#include <sys/mman.h>
#include <ucontext.h>

#define STACK_BYTES 0x800000u /* A thread usually has as much. Only the pages that are used take memory. */
#define GUARD_BYTES 0x100000u /* A task that overflows its stack crashes here. */

/* A context only begins a stack. Later switches are jumps, which need no call of the kernel to set the signal mask. */
static ucontext_t contexts[GS_TASKS_MAX];
static sigjmp_buf left_at[GS_TASKS_MAX];
static bool was_left[GS_TASKS_MAX];

static void add_context(uint32_t stack, void (*begin)(void))
{
    uint8_t *const guard = mmap(NULL, GUARD_BYTES + STACK_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (guard == MAP_FAILED || mprotect(guard + GUARD_BYTES, STACK_BYTES, PROT_READ | PROT_WRITE) ||
        getcontext(&contexts[stack])) {
        gs_line_fail("has no memory for another task's stack");
    }
    contexts[stack].uc_stack = (stack_t){.ss_sp = guard + GUARD_BYTES, .ss_size = STACK_BYTES};
    makecontext(&contexts[stack], begin, 0);
}

static void switch_contexts(uint32_t from, uint32_t to)
{
    const volatile int error = errno; /* On a board, each task has its own. */
    if (sigsetjmp(left_at[from], 0) == 0) {
        was_left[from] = true;
        if (was_left[to]) {
            siglongjmp(left_at[to], 1);
        }
        setcontext(&contexts[to]);
    }
    errno = error;
}

static void share_one_thread(void)
{
    gs_crash_add_stack(0);
    add_stack = add_context;
    switch_stacks = switch_contexts;
}
#else
static void share_one_thread(void)
{
}
#endif

/* --- gs_stacks.h -------------------------------------------------------------------------------------------------- */

void gs_stacks_open(void)
{
    pthread_mutex_lock(&processor);
    pthread_cond_init(&threads[0].go, NULL);
    if (!gs_stacks_must_be_threads()) {
        share_one_thread();
    }
}

void gs_stacks_add(uint32_t stack, void (*begin)(void))
{
    add_stack(stack, begin);
}

void gs_stacks_switch(uint32_t stack)
{
    const uint32_t from = running_stack;
    if (stack != from) {
        running_stack = stack;
        switch_stacks(from, stack);
    }
}
