/* The names of FreeRTOS, as ESP-IDF 5.x has it, that applications use, for this PC. */
#pragma once
#include <assert.h>
#include <sdkconfig.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "esp_attr.h"
#include "esp_bit_defs.h"
#include "esp_heap_caps.h"
#include "esp_rom_sys.h"
#include "esp_system.h"

typedef int BaseType_t;
typedef unsigned int UBaseType_t;
typedef uint32_t TickType_t;
typedef uint8_t StackType_t;
typedef struct tskTaskControlBlock *TaskHandle_t;
typedef struct QueueDefinition *QueueHandle_t;

/* Static objects are on the heap here, so the memory that is given for them stays unused. */
typedef struct {
    void *unused;
} StaticTask_t, StaticQueue_t, StaticSemaphore_t, StaticEventGroup_t, StaticTimer_t;

typedef struct {
    uint32_t owner;
} portMUX_TYPE;

#define pdFALSE ((BaseType_t)0)
#define pdTRUE ((BaseType_t)1)
#define pdFAIL pdFALSE
#define pdPASS pdTRUE
#define portMAX_DELAY ((TickType_t)0xffffffffUL)
#define configTICK_RATE_HZ CONFIG_FREERTOS_HZ
#define portTICK_PERIOD_MS ((TickType_t)1000 / configTICK_RATE_HZ)
#define pdMS_TO_TICKS(ms) ((TickType_t)(((uint64_t)(ms) * configTICK_RATE_HZ) / 1000U))
#define pdTICKS_TO_MS(ticks) ((uint32_t)(((uint64_t)(ticks) * 1000U) / configTICK_RATE_HZ))
#define tskIDLE_PRIORITY ((UBaseType_t)0U)
#define tskNO_AFFINITY ((BaseType_t)0x7fffffff)
#define errQUEUE_EMPTY pdFALSE
#define errQUEUE_FULL pdFALSE
#define errCOULD_NOT_ALLOCATE_REQUIRED_MEMORY (-1)
#define configMAX_PRIORITIES 25
#define configMAX_TASK_NAME_LEN 16
#define configMINIMAL_STACK_SIZE 1536
#define configASSERT(condition) assert(condition)
#define portBASE_TYPE int
#define portNUM_PROCESSORS 2
#define PRO_CPU_NUM 0
#define APP_CPU_NUM 1
#define pvPortMalloc malloc
#define vPortFree free

BaseType_t xPortGetCoreID(void);
BaseType_t xPortInIsrContext(void);
void vPortYield(void);
#define portYIELD() vPortYield()
#define portYIELD_FROM_ISR(...) ((void)(__VA_ARGS__ + 0))

void vPortEnterCritical(portMUX_TYPE *lock);
void vPortExitCritical(portMUX_TYPE *lock);
#define portMUX_INITIALIZER_UNLOCKED {0}
#define portMUX_INITIALIZE(lock) ((lock)->owner = 0)
#define portENTER_CRITICAL(lock) vPortEnterCritical(lock)
#define portEXIT_CRITICAL(lock) vPortExitCritical(lock)
#define portENTER_CRITICAL_ISR(lock) vPortEnterCritical(lock)
#define portEXIT_CRITICAL_ISR(lock) vPortExitCritical(lock)
#define portENTER_CRITICAL_SAFE(lock) vPortEnterCritical(lock)
#define portEXIT_CRITICAL_SAFE(lock) vPortExitCritical(lock)
#define taskENTER_CRITICAL(lock) vPortEnterCritical(lock)
#define taskEXIT_CRITICAL(lock) vPortExitCritical(lock)
#define taskENTER_CRITICAL_ISR(lock) vPortEnterCritical(lock)
#define taskEXIT_CRITICAL_ISR(lock) vPortExitCritical(lock)

/* As in ESP-IDF, this header brings the others with it. */
#include "freertos/event_groups.h"
#include "freertos/semphr.h"
#include "freertos/task.h"
