/* The order in which tasks take turns in virtual time. The PC and the emulated chip share this folder, so that both run
   an application in the same order.

   One task runs at a time, and computing takes no time. A task keeps its turn until it waits, or until it makes a task
   ready that outranks it. Priorities rank only the application's tasks, and only those that can share a core. The
   firmware's own tasks are unranked: they run in the order of their creation, and are never preempted. */
#ifndef GS_TURNS_H
#define GS_TURNS_H

#include <stdbool.h>
#include <stdint.h>

#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"

#define GS_NEVER UINT64_MAX
#define GS_TICK_US (1000000u / configTICK_RATE_HZ)
#define GS_INTERRUPT_PRIORITY configMAX_PRIORITIES /* Interrupt handlers run in a task that outranks all others. */

/* The scheduler evaluates a condition between turns, in any task. It must not wait or change anything. */
typedef bool (*gs_condition_t)(void *ctx);

typedef struct {
    uint64_t due_us;
    gs_condition_t is_done; /* It ends the wait before `due_us`, unless it is NULL. */
    void *ctx;
    QueueHandle_t mutex; /* The holder of this mutex inherits the waiting task's priority. */
    uint64_t ticket;     /* Among tasks of one priority, the lowest ticket has waited for longest. */
} gs_wait_t;

typedef struct gs_turn {
    struct gs_turn *next;
    TaskHandle_t handle;
    gs_wait_t wait;
    uint64_t ready_us; /* This is valid only while the next task is being chosen. */
    UBaseType_t priority;
    BaseType_t core;
    bool is_ranked;
    bool is_suspended;
} gs_turn_t;

/* Add a task as the youngest, or remove one. The caller owns the memory. */
void gs_turns_add(gs_turn_t *turn);
void gs_turns_remove(gs_turn_t *turn);

/* Return the turn of a task, or NULL if it takes none. */
gs_turn_t *gs_turns_find(TaskHandle_t handle);

void gs_turns_rank(gs_turn_t *turn, UBaseType_t priority, BaseType_t core);

/* Return a task's priority, including what it inherits through mutexes. */
UBaseType_t gs_turns_priority(const gs_turn_t *turn);

/* End the wait of the task that runs next, and advance `*present_us` to its time. NULL: none is ready by `last_us`. */
gs_turn_t *gs_turns_next(uint64_t *present_us, uint64_t last_us);

bool gs_turns_is_ready(const gs_turn_t *turn, uint64_t present_us);

/* Return whether a task is ready that would preempt this one. */
bool gs_turns_is_outranked(const gs_turn_t *turn, uint64_t present_us);

/* Let the interrupts' task look at the pins after a pause, in which a test may have changed them. */
void gs_turns_resume_at(uint64_t us);

/* Suspend every task, as a reset does. */
void gs_turns_halt(void);

/* --- what gs_tasks.c provides on the PC, and gs_clock.c on the chip ------------------------------------------------ */

/* Return the caller's turn. On the chip, ESP-IDF's own tasks and real interrupts have none. */
gs_turn_t *gs_turn_own(void);

/* Return whether the caller is in a critical section, or has suspended the scheduler. */
bool gs_turn_is_held(void);

/* Return the fleet's time, which goes on through a power cut. */
uint64_t gs_turn_now_us(void);

/* Let other tasks run until the wait has ended. */
void gs_turn_wait(gs_wait_t wait);

/* Sleep. For a time that is not in the future, only give way to the other tasks. */
void gs_turn_sleep_until_us(uint64_t us);

/* Let time pass, while no other task runs. */
void gs_turn_spend_us(uint32_t us);

/* Note that the application polls something. If it goes on doing so, time passes. */
void gs_turn_poll(void);

/* Create an unranked task. `stack` and `control` are NULL unless it is static. NULL: there is no memory. */
TaskHandle_t gs_turn_start(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                           BaseType_t core, StackType_t *stack, StaticTask_t *control);

void gs_turn_delete(TaskHandle_t handle);

/* End the run with an error that names the calling task. `what` has the form "does something; the fix". */
_Noreturn void gs_turn_fail(const char *what);

#endif
