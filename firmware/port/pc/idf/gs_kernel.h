/* FreeRTOS's objects on the PC. These functions never wait, whatever ticks they are given: ../rtos has done so before. */
#ifndef GS_KERNEL_H
#define GS_KERNEL_H

#include "../rtos/gs_turns.h"
#include "freertos/event_groups.h"

struct tskTaskControlBlock {
    gs_turn_t turn;
    char name[configMAX_TASK_NAME_LEN];
    uint32_t stack_bytes;
    uint32_t critical_depth;
    uint32_t suspended_depth; /* This counts the calls of vTaskSuspendAll. */
    uint32_t notification;
    bool is_notified;
};

/* Return the task, or the caller for NULL. Ends the run if the task has been deleted. */
TaskHandle_t gs_kernel_task(TaskHandle_t task);

#define GS_KERNEL_DECLARE(name) __typeof__(name) gs_kernel_##name
GS_KERNEL_DECLARE(xTaskResumeAll);
GS_KERNEL_DECLARE(xTaskGenericNotify);
GS_KERNEL_DECLARE(xTaskGenericNotifyWait);
GS_KERNEL_DECLARE(ulTaskGenericNotifyTake);
GS_KERNEL_DECLARE(xQueueGenericSend);
GS_KERNEL_DECLARE(xQueueGenericReset);
GS_KERNEL_DECLARE(xQueueReceive);
GS_KERNEL_DECLARE(xQueuePeek);
GS_KERNEL_DECLARE(xQueueSemaphoreTake);
GS_KERNEL_DECLARE(xQueueTakeMutexRecursive);
GS_KERNEL_DECLARE(xQueueGiveMutexRecursive);
GS_KERNEL_DECLARE(xEventGroupSetBits);
GS_KERNEL_DECLARE(vEventGroupDelete);

#endif
