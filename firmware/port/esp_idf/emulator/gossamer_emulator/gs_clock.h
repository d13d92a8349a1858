/* Virtual time for the tasks of the application and the firmware.

   They are FreeRTOS tasks with their own stacks and cores, but they take turns as port/pc/rtos/gs_turns.h describes.
   Computing takes no virtual time, so a board gives the same answers as on the PC.
   ESP-IDF's own tasks, its interrupts and its watchdogs run by the emulator's clock. */
#ifndef GS_CLOCK_H
#define GS_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

#define GS_CLOCK_TASKS 32u
#define GS_CLOCK_NEVER UINT64_MAX

/* Make the calling task the first, and return when the time runs. */
void gs_clock_begin(uint32_t ms);

/* Start a task that runs when its turn comes. `stack` and `control` are NULL unless it is static. NULL: no memory. */
TaskHandle_t gs_clock_start(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                            BaseType_t core, StackType_t *stack, StaticTask_t *control);

/* Take a task out of the turns, before it is deleted. */
void gs_clock_end(TaskHandle_t task);

/* Whether the caller is one of these tasks. Only they may call the functions that wait. */
bool gs_clock_has_caller(void);

uint64_t gs_clock_now_us(void);

static inline uint32_t gs_clock_now_ms(void)
{
    return (uint32_t)(gs_clock_now_us() / 1000);
}

/* Note that a task looks at the time or at a pin. If it keeps doing so, the time creeps on, so that a busy wait ends. */
void gs_clock_poll(void);

void gs_clock_sleep_until_us(uint64_t us);

/* Sleep, but return false as soon as another trace begins. */
bool gs_clock_doze_until_us(uint64_t us);

/* Called before the board tells that it has reached the time that it was given. */
extern void gs_clock_on_pause(void);

#endif
