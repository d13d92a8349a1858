#ifndef _DEFAULT_SOURCE
#define _DEFAULT_SOURCE /* clock_gettime */
#endif

#include "../gs_watchdog.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#ifndef _WIN32
#include <sys/resource.h>
#endif

#include "../gs_line.h"
#include "../gs_tasks.h"

#define LIMIT_VARIABLE "GOSSAMER_WATCHDOG_S"
#define LIMIT_S 4.0            /* A chip is many times slower, so its own watchdog would have fired long before. */
#define SLOW_S 0.2             /* From then on, the other boards leave the processors to this one. */
#define CHIP_LIMIT_US 5000000u /* This is the default of ESP-IDF's task watchdog. */
#define CALLBACK_MINUTES 10u   /* A callback may wait, as for a pump, but one that takes longer counts as stuck. */
#define YIELD_GROWTH 1000u     /* Each yield adds a thousandth to a task's time, so the limit takes few of them. */
#define OUTPUT_MB 16u
#define MESSAGE_BYTES 64u /* The receiver needs about this much memory for a message, besides its content. */
#define MEMORY_MB 512
#define SAMPLE_NS 20000000L
#define SAMPLE_S (SAMPLE_NS / 1e9)
#define BLOCKED_SHARE 0.05 /* A task that gets less of a sample's time than this counts as blocked. */
#define WAIT_FIX "a loop must wait, for example with vTaskDelay(pdMS_TO_TICKS(10))"

/* The counts begin again when the task waits. */
typedef struct {
    char name[32];
    const char *_Atomic callback;
    uint64_t entered_us; /* This is the time at which the callback was called. */
    bool has_warned;
    atomic_uint waits;
    uint32_t yielded_us;
    size_t output_bytes;
    unsigned sampled_waits; /* Only the watchdog's thread uses this field and those below. */
    double computed_s;
    double blocked_s;
} watched_t;

static watched_t watched[GS_TASKS_MAX];
static _Atomic uint32_t running = GS_WATCHDOG_NO_TASK;
static atomic_uint pending_io;
static double limit_s = LIMIT_S;

static _Noreturn void accuse(const watched_t *task, const char *evidence)
{
    char text[320];
    const char *const callback = task->callback;
    snprintf(text, sizeof text, "task '%s' never waits%s%s: %s; %s", task->name, callback ? " in " : "",
             callback ? callback : "", evidence, callback ? "a callback must return soon" : WAIT_FIX);
    gs_line_fail(text);
}

static void name_task(const watched_t *task, char name[GS_WATCHDOG_NAME_BYTES])
{
    const char *const callback = task->callback;
    snprintf(name, GS_WATCHDOG_NAME_BYTES, "%s%stask '%s'", callback ? callback : "", callback ? " in " : "",
             task->name);
}

static double processor_s(void)
{
    struct timespec used = {0};
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
    return (double)used.tv_sec + 1e-9 * (double)used.tv_nsec;
}

static long peak_memory_mb(void)
{
#ifdef _WIN32
    return 0;
#else
    struct rusage usage = {0};
    getrusage(RUSAGE_SELF, &usage);
#ifdef __APPLE__
    return usage.ru_maxrss >> 20;
#else
    return usage.ru_maxrss >> 10;
#endif
#endif
}

/* Charge the time since the last sample to a task, unless it has waited since its own last sample. */
static void charge(watched_t *task, double used_s)
{
    char evidence[96];
    const unsigned waits = task->waits;
    const bool is_blocked = waits == task->sampled_waits && used_s < BLOCKED_SHARE * SAMPLE_S && pending_io == 0;
    const double before_s = task->computed_s;
    task->computed_s = waits == task->sampled_waits ? before_s + used_s : 0;
    task->blocked_s = is_blocked ? task->blocked_s + SAMPLE_S : 0; /* Samples do not count a suspension. */
    task->sampled_waits = waits;
    if (task->blocked_s >= 2 * limit_s) {
        char text[256];
        char name[GS_WATCHDOG_NAME_BYTES];
        name_task(task, name);
        snprintf(text, sizeof text,
                 "%s has been blocked for %g s outside FreeRTOS, which stops virtual time; look for a lock that is "
                 "never released, or wait with vTaskDelay",
                 name, 2 * limit_s);
        gs_line_fail(text);
    }
    if (task->computed_s >= limit_s) {
        snprintf(evidence, sizeof evidence, "it has run for %g s of processor time", limit_s);
        accuse(task, evidence);
    }
    if (before_s < SLOW_S && task->computed_s >= SLOW_S) {
        gs_line_tell_slow();
    }
}

static void *watch(void *arg)
{
    const long inherited_mb = peak_memory_mb(); /* Linux includes the peak of the process that started this one. */
    const long most_mb = inherited_mb + MEMORY_MB / 4 > MEMORY_MB ? inherited_mb + MEMORY_MB / 4 : MEMORY_MB;
    double sampled_s = processor_s();
    (void)arg;
    for (;;) {
        nanosleep(&(struct timespec){.tv_nsec = SAMPLE_NS}, NULL);
        const double used_s = processor_s() - sampled_s;
        const uint32_t task = running;
        sampled_s += used_s;
        if (task == GS_WATCHDOG_NO_TASK) {
            continue;
        }
        charge(&watched[task], used_s);
        if (peak_memory_mb() > most_mb) {
            char text[160];
            snprintf(text, sizeof text,
                     "has taken over %d MB of memory, while task '%s' ran; look for a loop that allocates", MEMORY_MB,
                     watched[task].name);
            gs_line_fail(text);
        }
    }
    return NULL;
}

void gs_watchdog_start(void)
{
    pthread_t thread;
    const char *const given = getenv(LIMIT_VARIABLE);
    if (given && *given) {
        char *end;
        limit_s = strtod(given, &end);
        if (*end || !(limit_s > 0)) {
            gs_line_fail(LIMIT_VARIABLE " is not a positive number; give the seconds that a task may compute");
        }
    }
    if (pthread_create(&thread, NULL, watch, NULL)) {
        gs_line_fail("cannot create another thread");
    }
    pthread_detach(thread);
}

void gs_watchdog_add(uint32_t task, const char *name)
{
    snprintf(watched[task].name, sizeof watched[task].name, "%s", name ? name : "");
    watched[task].callback = NULL; /* A deleted task may have had this place. */
}

void gs_watchdog_switch(uint32_t task)
{
    atomic_store_explicit(&running, task, memory_order_release);
}

void gs_watchdog_enter(const char *callback)
{
    watched[running].callback = callback;
    watched[running].entered_us = gs_tasks_now_us();
}

void gs_watchdog_leave(void)
{
    atomic_store_explicit(&watched[running].callback, NULL, memory_order_relaxed);
}

void gs_watchdog_check_callbacks(uint32_t tasks, uint64_t paused_us)
{
    for (watched_t *task = watched; task < watched + tasks; ++task) {
        if (!task->callback) {
            continue;
        }
        char text[192];
        const uint64_t waited_us = paused_us - task->entered_us;
        if (waited_us > CALLBACK_MINUTES * UINT64_C(60000000)) {
            snprintf(text, sizeof text,
                     "%s, called at %.2f s, does not return within %u minutes, which stops task '%s'; move its loop "
                     "or wait into a task of its own",
                     task->callback, (double)task->entered_us / 1e6, CALLBACK_MINUTES, task->name);
            gs_line_fail(text);
        }
        gs_line_send_waits((uint32_t)(task->entered_us / 1000));
        if (!task->has_warned && waited_us > CHIP_LIMIT_US) {
            const int len = snprintf(text, sizeof text,
                                     "W gossamer: %s has not returned for 5 s, and holds up task '%s'; a callback "
                                     "must return soon",
                                     task->callback, task->name);
            task->has_warned = true;
            gs_line_tell(GS_LINE_TEXT, text, (size_t)len);
        }
    }
}

void gs_watchdog_begin_io(void)
{
    ++pending_io;
}

void gs_watchdog_end_io(void)
{
    --pending_io;
}

void gs_watchdog_name_running(char name[GS_WATCHDOG_NAME_BYTES])
{
    const uint32_t task = running;
    if (task == GS_WATCHDOG_NO_TASK) {
        snprintf(name, GS_WATCHDOG_NAME_BYTES, "the firmware");
    } else {
        name_task(&watched[task], name);
    }
}

void gs_watchdog_feed(void)
{
    watched_t *const task = &watched[running];
    atomic_store_explicit(&task->waits, task->waits + 1, memory_order_relaxed);
    task->yielded_us = 0;
    task->output_bytes = 0;
}

uint32_t gs_watchdog_yield_us(void)
{
    watched_t *const task = &watched[running];
    const uint32_t us = 1 + task->yielded_us / YIELD_GROWTH;
    task->yielded_us += us;
    if (task->yielded_us > CHIP_LIMIT_US) {
        accuse(task, "for 5 s of the board's time, it has only polled or delayed by 0 ticks");
    }
    return us;
}

size_t gs_watchdog_count_output(size_t bytes)
{
    if (running == GS_WATCHDOG_NO_TASK) {
        return 0;
    }
    watched_t *const task = &watched[running];
    task->output_bytes += MESSAGE_BYTES + bytes;
    if (task->output_bytes > OUTPUT_MB << 20) {
        accuse(task, "it floods its log or its pins");
    }
    return task->output_bytes;
}
