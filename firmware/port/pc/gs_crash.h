/* Says which task has crashed, why and where, before the signal ends the program. On Windows it does nothing. */
#ifndef GS_CRASH_H
#define GS_CRASH_H

#include <stdint.h>

/* Catch the signals of a crash, except those that a sanitizer handles already. */
void gs_crash_catch(void);

/* Give the calling thread, which runs this task, a second stack, so that an overflow of its own can be reported. */
void gs_crash_add_stack(uint32_t task);

#endif
