#undef _FORTIFY_SOURCE /* Its `longjmp` takes a jump to another task's stack for a fault. */

#include "gs_tasks.h"

#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>

#include "../devices/gs_devices.h"
#include "gs_line.h"
#include "idf/gs_kernel.h"

#include "parts/gs_crash.c"
#include "parts/gs_stacks.c"
#include "parts/gs_watchdog.c"
#include "rtos/gs_turns.c"

#define FREE_POLLS 10000u /* So many take no time, between two waits of a task. */

/* A stack outlives its task, and runs a later one in the same place. Place 0 is that of `main`. */
typedef struct {
    struct tskTaskControlBlock control; /* It is the first field, so a handle or a turn points to the whole. */
    void (*run)(void *arg);
    void *arg;
    uint32_t polls;
    bool dozes;
    bool is_new;
    jmp_buf beginning;
} task_t;

static task_t tasks[GS_TASKS_MAX];
static uint32_t count; /* This many places have a stack. */
static task_t *current = tasks;
static uint64_t now_us;
static uint64_t ahead_us; /* The running task is so far ahead of the others. */
static uint64_t until_us; /* No task that is due later gets a turn. */

uint64_t gs_tasks_now_us(void)
{
    return now_us;
}

void gs_tasks_begin_at_us(uint64_t us)
{
    now_us = us;
    until_us = us;
}

/* --- waiting ------------------------------------------------------------------------------------------------------ */

/* Give the processor to the next task, and return when the caller has it again. */
static void hand_over(gs_wait_t wait)
{
    task_t *const caller = current;
    gs_turn_t *next;
    caller->control.turn.wait = wait;
    ahead_us = 0;
    gs_line_pass_on();
    while (!(next = gs_turns_next(&now_us, until_us))) {
        gs_watchdog_switch(GS_WATCHDOG_NO_TASK);
        gs_watchdog_check_callbacks(count, now_us > until_us ? now_us : until_us);
        gs_turns_resume_at(until_us);
        until_us = gs_tasks_on_pause(until_us);
    }
    current = (task_t *)next;
    gs_watchdog_switch((uint32_t)(current - tasks));
    gs_stacks_switch((uint32_t)(current - tasks));
    if (caller->is_new) {
        longjmp(caller->beginning, 1);
    }
}

static void note_wait(void)
{
    current->polls = 0;
    gs_watchdog_feed();
}

/* Two tasks that only wake each other stop the time, so a wait of no length does not feed the watchdog. */
void gs_turn_wait(gs_wait_t wait)
{
    const uint64_t began_us = now_us;
    hand_over(wait);
    if (now_us > began_us) {
        note_wait();
    }
}

void gs_tasks_sleep_until_us(uint64_t us)
{
    if (us > now_us) {
        note_wait();
    } else {
        us = now_us + gs_watchdog_yield_us();
    }
    hand_over((gs_wait_t){.due_us = us});
}

void gs_port_run_ahead_to_us(uint64_t us)
{
    ahead_us += us - now_us;
    now_us = us;
}

void gs_port_let_others_catch_up(void)
{
    if (ahead_us > 0) {
        now_us -= ahead_us;
        gs_tasks_sleep_until_us(now_us + ahead_us);
    }
}

bool gs_tasks_doze_until_us(uint64_t us)
{
    current->dozes = true;
    gs_tasks_sleep_until_us(us);
    const bool has_slept = current->dozes;
    current->dozes = false;
    return has_slept;
}

void gs_tasks_interrupt(void)
{
    for (uint32_t i = 0; i < count; ++i) {
        if (tasks[i].dozes) {
            tasks[i].dozes = false;
            tasks[i].control.turn.wait.due_us = until_us;
        }
    }
}

void gs_tasks_poll(void)
{
    if (++current->polls <= FREE_POLLS) {
        return;
    }
    if (gs_turn_is_held() || gs_turn_own()->priority == GS_INTERRUPT_PRIORITY) {
        now_us += gs_watchdog_yield_us();
    } else {
        gs_tasks_sleep_until_us(now_us);
    }
}

/* --- starting and ending ------------------------------------------------------------------------------------------ */

_Noreturn void gs_tasks_end(void)
{
    gs_turn_delete(&current->control);
    abort();
}

void gs_turn_delete(TaskHandle_t handle)
{
    task_t *const task = (task_t *)handle;
    if (task != tasks) {
        gs_turns_remove(&gs_kernel_task(handle)->turn);
    }
    if (task == current) {
        hand_over((gs_wait_t){.due_us = GS_NEVER});
    }
}

static void begin(void)
{
    (void)setjmp(current->beginning);
    current->is_new = false;
    note_wait();
    current->run(current->arg);
    if (current->control.turn.is_ranked) {
        gs_turn_fail("returns from its function, which crashes a board; end it with vTaskDelete(NULL)");
    }
    gs_tasks_end();
}

/* A place is used again as late as possible, so that the handle of a deleted task is recognized. */
static task_t *free_place(void)
{
    if (count < GS_TASKS_MAX) {
        gs_stacks_add(count, begin);
        return &tasks[count++];
    }
    for (task_t *task = tasks + 1; task < tasks + count; ++task) {
        if (!task->control.turn.handle) {
            return task;
        }
    }
    gs_line_fail("has more than 31 tasks at once; look for a loop around xTaskCreate");
}

TaskHandle_t gs_turn_start(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                           BaseType_t core, StackType_t *stack, StaticTask_t *control)
{
    (void)stack;
    (void)control;
    if (count == 0) {
        gs_stacks_open();
        count = 1;
        gs_watchdog_start();
        gs_crash_catch();
    }
    task_t *const task = free_place();
    const gs_turn_t turn = {.handle = &task->control, .wait.due_us = now_us, .priority = priority, .core = core};
    task->control = (struct tskTaskControlBlock){.turn = turn, .stack_bytes = stack_bytes};
    snprintf(task->control.name, sizeof task->control.name, "%s", name ? name : "");
    task->run = run;
    task->arg = arg;
    task->dozes = false;
    task->is_new = true;
    gs_watchdog_add((uint32_t)(task - tasks), name);
    gs_turns_add(&task->control.turn);
    return &task->control;
}

void gs_tasks_start(void (*run)(void *arg), void *arg, const char *name)
{
    (void)gs_turn_start(run, name, CONFIG_ESP_MAIN_TASK_STACK_SIZE, arg, 1, 0, NULL, NULL);
}

/* --- the rest of rtos/gs_turns.h ---------------------------------------------------------------------------------- */

TaskHandle_t xTaskGetCurrentTaskHandle(void)
{
    return &current->control;
}

gs_turn_t *gs_turn_own(void)
{
    return &current->control.turn;
}

bool gs_turn_is_held(void)
{
    return current->control.critical_depth > 0 || current->control.suspended_depth > 0;
}

uint64_t gs_turn_now_us(void)
{
    return now_us;
}

void gs_turn_sleep_until_us(uint64_t us)
{
    gs_tasks_sleep_until_us(us);
}

void gs_turn_spend_us(uint32_t us)
{
    now_us += us;
}

void gs_turn_poll(void)
{
    gs_tasks_poll();
}

_Noreturn void gs_turn_fail(const char *what)
{
    char name[GS_WATCHDOG_NAME_BYTES];
    char text[320];
    gs_watchdog_name_running(name);
    snprintf(text, sizeof text, "%s %s", name, what);
    gs_line_fail(text);
}
