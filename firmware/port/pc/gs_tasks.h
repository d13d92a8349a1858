/* Tasks in virtual time: they take turns as rtos/gs_turns.h describes. So a board does the same
   whenever it runs, however fast this PC is. */
#ifndef GS_TASKS_H
#define GS_TASKS_H

#include <stdbool.h>
#include <stdint.h>

#define GS_TASKS_MAX 32u

/* Begin at a time later than 0. */
void gs_tasks_begin_at_us(uint64_t us);

/* Start a task of the firmware; it runs when the caller sleeps. */
void gs_tasks_start(void (*run)(void *arg), void *arg, const char *name);

uint64_t gs_tasks_now_us(void);

/* Sleep. For a time that is not in the future, only give way to the other tasks. */
void gs_tasks_sleep_until_us(uint64_t us);

/* Sleep likewise; returns false if gs_tasks_interrupt has ended the sleep. */
bool gs_tasks_doze_until_us(uint64_t us);

/* Wake all tasks that doze. Call it only in gs_tasks_on_pause. */
void gs_tasks_interrupt(void);

/* Note that the application reads the clock or a pin. If it goes on doing so, time passes, as it would on a chip. */
void gs_tasks_poll(void);

/* End the calling task. */
_Noreturn void gs_tasks_end(void);

/* Called when all tasks sleep until after `us`; returns until when they may go on. */
extern uint64_t gs_tasks_on_pause(uint64_t us);

#endif
