/* Ends the program, and names the task, if a task never waits. Virtual time passes only while all tasks wait, so such a
   task would stop the whole fleet. Processor time is counted, and not the clock's, so a busy PC causes no false alarm. */
#ifndef GS_WATCHDOG_H
#define GS_WATCHDOG_H

#include <stddef.h>
#include <stdint.h>

#define GS_WATCHDOG_NO_TASK UINT32_MAX
#define GS_WATCHDOG_NAME_BYTES 64

void gs_watchdog_start(void);

/* Copy the name of a new task. */
void gs_watchdog_add(uint32_t task, const char *name);

/* A task has got the processor. */
void gs_watchdog_switch(uint32_t task);

/* The running task calls a callback of the application, or is back in the firmware's own code. */
void gs_watchdog_enter(const char *callback);
void gs_watchdog_leave(void);

/* Report the callbacks that are waiting at a pause. A long wait gets a warning, and a very long one ends the program. */
void gs_watchdog_check_callbacks(uint32_t tasks, uint64_t paused_us);

/* Between these two calls, the program may block because its reader or writer on the PC is slow. */
void gs_watchdog_begin_io(void);
void gs_watchdog_end_io(void);

/* Write the name of the running task, and of its callback. */
void gs_watchdog_name_running(char name[GS_WATCHDOG_NAME_BYTES]);

/* The running task waits for a later time. */
void gs_watchdog_feed(void);

/* The running task gives way without waiting, as with a delay of zero; returns the microseconds that this takes. */
uint32_t gs_watchdog_yield_us(void);

/* The running task sends a message of so many bytes; returns what it has sent since it last waited. */
size_t gs_watchdog_count_output(size_t bytes);

#endif
