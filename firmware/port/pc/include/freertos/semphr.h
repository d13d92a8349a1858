/* The names of FreeRTOS, as ESP-IDF 5.x has it, that applications use, for this PC. */
#pragma once
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"

typedef QueueHandle_t SemaphoreHandle_t;

SemaphoreHandle_t xQueueCreateCountingSemaphore(UBaseType_t most, UBaseType_t count);
BaseType_t xQueueSemaphoreTake(SemaphoreHandle_t semaphore, TickType_t ticks);
BaseType_t xQueueTakeMutexRecursive(SemaphoreHandle_t mutex, TickType_t ticks);
BaseType_t xQueueGiveMutexRecursive(SemaphoreHandle_t mutex);
TaskHandle_t xQueueGetMutexHolder(SemaphoreHandle_t mutex);

#define xSemaphoreCreateBinary() xQueueCreate(1, 0)
#define xSemaphoreCreateCounting xQueueCreateCountingSemaphore
#define xSemaphoreCreateMutex() xQueueGenericCreate(1, 0, queueQUEUE_TYPE_MUTEX)
#define xSemaphoreCreateRecursiveMutex xSemaphoreCreateMutex
#define xSemaphoreCreateBinaryStatic(memory) ((void)(memory), xSemaphoreCreateBinary())
#define xSemaphoreCreateCountingStatic(most, count, memory) ((void)(memory), xSemaphoreCreateCounting(most, count))
#define xSemaphoreCreateMutexStatic(memory) ((void)(memory), xSemaphoreCreateMutex())
#define xSemaphoreCreateRecursiveMutexStatic xSemaphoreCreateMutexStatic
#define vSemaphoreDelete vQueueDelete
#define xSemaphoreTake xQueueSemaphoreTake
#define xSemaphoreGive(semaphore) xQueueSend(semaphore, NULL, 0)
#define xSemaphoreTakeFromISR(semaphore, woken) xQueueReceiveFromISR(semaphore, NULL, woken)
#define xSemaphoreGiveFromISR(semaphore, woken) xQueueSendFromISR(semaphore, NULL, woken)
#define xSemaphoreTakeRecursive xQueueTakeMutexRecursive
#define xSemaphoreGiveRecursive xQueueGiveMutexRecursive
#define xSemaphoreGetMutexHolder xQueueGetMutexHolder
#define uxSemaphoreGetCount uxQueueMessagesWaiting
