/* The names of FreeRTOS, as ESP-IDF 5.x has it, that applications use, for this PC. */
#pragma once
#include "freertos/FreeRTOS.h"

typedef void *TaskHandle_t;
typedef void (*TaskFunction_t)(void *);

BaseType_t xTaskCreate(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                       TaskHandle_t *task);
BaseType_t xTaskCreatePinnedToCore(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg,
                                   UBaseType_t priority, TaskHandle_t *task, BaseType_t core);
void vTaskDelete(TaskHandle_t task); /* of NULL: the one that calls; others go on */
void vTaskDelay(TickType_t ticks);
#define taskYIELD() vTaskDelay(0)
BaseType_t xTaskDelayUntil(TickType_t *last, TickType_t ticks);
#define vTaskDelayUntil(last, ticks) ((void)xTaskDelayUntil(last, ticks))
TickType_t xTaskGetTickCount(void);
