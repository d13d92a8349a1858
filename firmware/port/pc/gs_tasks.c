#include "gs_tasks.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "gs_line.h"

#define GS_PARTS
#include "gs_crash.c"
#include "gs_watchdog.c"

#define FREE_POLLS 10000u /* So many take no time, between two waits of a task. */

typedef struct {
    void (*run)(void *arg);
    void *arg;
    uint64_t due_us; /* UINT64_MAX: it has ended */
    uint32_t polls;
    bool dozes;
    pthread_cond_t turn;
} task_t;

static task_t tasks[GS_TASKS_MAX];
static uint32_t count;
static uint32_t current;
static uint64_t now_us;
static uint64_t until_us; /* nobody goes on beyond it */
static pthread_mutex_t processor = PTHREAD_MUTEX_INITIALIZER;

uint64_t gs_tasks_now_us(void)
{
    return now_us;
}

void gs_tasks_begin_at_us(uint64_t us)
{
    now_us = us;
    until_us = us;
}

/* The task that is due first; of several the one that was started first. */
static uint32_t first_due(void)
{
    uint32_t first = 0;
    for (uint32_t i = 1; i < count; ++i) {
        first = tasks[i].due_us < tasks[first].due_us ? i : first;
    }
    return first;
}

/* Give the processor to who is due, and wait for it. */
static void hand_over(uint32_t own)
{
    uint32_t next = first_due();
    gs_line_pass_on();
    while (tasks[next].due_us > until_us) {
        gs_watchdog_switch(GS_WATCHDOG_NO_TASK);
        gs_watchdog_check_callbacks(count, until_us);
        until_us = gs_tasks_on_pause(until_us);
        next = first_due();
    }
    now_us = tasks[next].due_us > now_us ? tasks[next].due_us : now_us;
    current = next;
    gs_watchdog_switch(next);
    if (next != own) {
        pthread_cond_signal(&tasks[next].turn);
    }
    while (current != own) {
        pthread_cond_wait(&tasks[own].turn, &processor);
    }
}

void gs_tasks_sleep_until_us(uint64_t us)
{
    const uint32_t own = current;
    if (us > now_us) {
        tasks[own].due_us = us;
        tasks[own].polls = 0;
        gs_watchdog_feed();
    } else {
        tasks[own].due_us = now_us + gs_watchdog_yield_us();
    }
    hand_over(own);
}

bool gs_tasks_doze_until_us(uint64_t us)
{
    task_t *const task = &tasks[current];
    task->dozes = true;
    gs_tasks_sleep_until_us(us);
    const bool has_slept = task->dozes;
    task->dozes = false;
    return has_slept;
}

void gs_tasks_interrupt(void)
{
    for (uint32_t i = 0; i < count; ++i) {
        if (tasks[i].dozes) {
            tasks[i].dozes = false;
            tasks[i].due_us = until_us;
        }
    }
}

void gs_tasks_poll(void)
{
    if (++tasks[current].polls > FREE_POLLS) {
        gs_tasks_sleep_until_us(now_us);
    }
}

_Noreturn void gs_tasks_end(void)
{
    const uint32_t own = current;
    tasks[own].due_us = UINT64_MAX;
    hand_over(own); /* never comes back */
    abort();
}

static void *begin(void *arg)
{
    task_t *task = arg;
    gs_crash_add_stack((uint32_t)(task - tasks));
    pthread_mutex_lock(&processor);
    while (&tasks[current] != task) {
        pthread_cond_wait(&task->turn, &processor);
    }
    task->run(task->arg);
    gs_tasks_end();
}

void gs_tasks_start(void (*run)(void *arg), void *arg, const char *name)
{
    pthread_t thread;
    if (count == 0) { /* whoever calls first is a task, too, and has the processor */
        pthread_mutex_lock(&processor);
        pthread_cond_init(&tasks[count++].turn, NULL);
        gs_watchdog_start();
        gs_crash_catch();
    }
    if (count == GS_TASKS_MAX) {
        gs_line_fail("has created more than 31 tasks; look for a loop around xTaskCreate");
    }
    gs_watchdog_add(count, name);
    tasks[count] = (task_t){.run = run, .arg = arg, .due_us = now_us};
    pthread_cond_init(&tasks[count].turn, NULL);
    if (pthread_create(&thread, NULL, begin, &tasks[count++])) {
        fputs("cannot create another thread\n", stderr);
        exit(2);
    }
    pthread_detach(thread);
}
