/* How much of each task's stack and of the internal heap has never been used. A margin that is too small is a fault. */
#ifndef GS_MARGINS_H
#define GS_MARGINS_H

#include <stdint.h>

#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

void gs_margins_add(TaskHandle_t task, uint32_t stack_bytes);
void gs_margins_remove(TaskHandle_t task);

/* Note whether the heap ran low in the turn that a task is ending. */
void gs_margins_end_turn(TaskHandle_t task);

/* On a board, the task that calls gossamer_feed computes the answers; here the task that plays the trace does. The
   second's use of its stack is therefore charged to the first. Each of the two names itself. */
void gs_margins_note_feeder(void);
void gs_margins_note_player(void);

/* Tell the margins that have shrunk, and fail if one is too small. */
void gs_margins_check(void);

#endif
