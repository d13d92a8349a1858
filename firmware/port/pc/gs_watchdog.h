/* Ends the program, and names the task, if a task never waits. Virtual time passes only while all tasks wait, so such a
   task would stop the whole fleet. Processor time is counted, and not the clock's, so a busy PC causes no false alarm. */
#ifndef GS_WATCHDOG_H
#define GS_WATCHDOG_H

#include <stddef.h>
#include <stdint.h>

#define GS_WATCHDOG_NO_TASK UINT32_MAX

void gs_watchdog_start(void);

/* Copy the name of a new task. */
void gs_watchdog_add(uint32_t task, const char *name);

/* A task has got the processor. */
void gs_watchdog_switch(uint32_t task);

/* The running task calls a callback of the application; the name is kept until the task waits. */
void gs_watchdog_enter(const char *callback);

/* The running task waits for a later time. */
void gs_watchdog_feed(void);

/* The running task gives way without waiting, as with a delay of zero; returns the microseconds that this takes. */
uint32_t gs_watchdog_yield_us(void);

/* The running task sends a message of so many bytes; returns what it has sent since it last waited. */
size_t gs_watchdog_count_output(size_t bytes);

#endif
