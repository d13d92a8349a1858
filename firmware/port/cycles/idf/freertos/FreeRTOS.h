/* FreeRTOS for a machine with one core. Normally no task can be created, so a model computes both halves of its layers.

   To estimate the time on two cores, GS_HAS_SECOND_CORE pretends that the task exists. The second halves, which are never
   the longer ones, are then left out: the time is that of the first core, and the outputs are meaningless. */
#ifndef GS_FREERTOS_H
#define GS_FREERTOS_H

#include "sdkconfig.h"

typedef int BaseType_t, portMUX_TYPE, StaticSemaphore_t;
typedef unsigned UBaseType_t;
typedef void *TaskHandle_t, *SemaphoreHandle_t;

#define pdTRUE 1
#define pdPASS 1
#define portMAX_DELAY 0
#define portMUX_INITIALIZER_UNLOCKED 0
#define portENTER_CRITICAL(lock) (void)(lock)
#define portEXIT_CRITICAL(lock) (void)(lock)
#define portENTER_CRITICAL_SAFE(lock) (void)(lock)
#define portEXIT_CRITICAL_SAFE(lock) (void)(lock)
#define xPortGetCoreID() 0
#define uxTaskPriorityGet(task) 1u
#define vTaskPrioritySet(task, priority) (void)(priority)
#define xTaskCreatePinnedToCore(run, name, stack, argument, priority, task, core) \
    ((void)(run), *(task) = (argument), (BaseType_t)GS_HAS_SECOND_CORE)
#define xSemaphoreCreateBinaryStatic(memory) (memory)
#define xSemaphoreGive(semaphore) gs_signal_other_core()
#define xSemaphoreTake(semaphore, ticks) gs_signal_other_core()

/* Assumption: a signal takes 10 microseconds to wake a task on the other core. */
#define GS_SIGNAL_CYCLES 2400u

static inline BaseType_t gs_signal_other_core(void)
{
    uint32_t began, now;
    __asm__ volatile("rsr %0, ccount" : "=a"(began));
    do {
        __asm__ volatile("rsr %0, ccount" : "=a"(now));
    } while (now - began < GS_SIGNAL_CYCLES);
    return pdTRUE;
}

#endif
