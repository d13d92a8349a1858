/* The fleet's guard in a sketch. FreeRTOS does not hand a mutex to a waiting task, but only wakes that task. A loop() that
   predicts without a pause would take the mutex again first, and the learning task on the other core would hardly run. */
#ifndef GS_SKETCH_GUARD_H
#define GS_SKETCH_GUARD_H

#include <stdatomic.h>

#include "freertos/FreeRTOS.h"
#include "freertos/semphr.h"
#include "freertos/task.h"

#define GS_SKETCH_LOOP_PRIORITY 1u

/* Take the mutex. The sketch's loop first lets the tasks that are waiting have it; a sensor's task must keep its pace. */
static inline void gs_sketch_take(SemaphoreHandle_t mutex)
{
    static atomic_uint waiting;
    while (waiting > 0 && uxTaskPriorityGet(NULL) == GS_SKETCH_LOOP_PRIORITY) {
        vTaskDelay(1);
    }
    ++waiting;
    (void)xSemaphoreTake(mutex, portMAX_DELAY);
    --waiting;
}

#endif
