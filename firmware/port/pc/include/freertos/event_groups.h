/* The names of FreeRTOS, as ESP-IDF 5.x has it, that applications use, for this PC. */
#pragma once
#include "freertos/FreeRTOS.h"
#include "freertos/timers.h"

typedef struct EventGroupDef_t *EventGroupHandle_t;
typedef TickType_t EventBits_t;

EventGroupHandle_t xEventGroupCreate(void);
void vEventGroupDelete(EventGroupHandle_t group);
EventBits_t xEventGroupSetBits(EventGroupHandle_t group, EventBits_t bits);
EventBits_t xEventGroupClearBits(EventGroupHandle_t group, EventBits_t bits);
EventBits_t xEventGroupWaitBits(EventGroupHandle_t group, EventBits_t wanted, BaseType_t clears, BaseType_t needs_all,
                                TickType_t ticks);
EventBits_t xEventGroupSync(EventGroupHandle_t group, EventBits_t bits, EventBits_t wanted, TickType_t ticks);
void vEventGroupSetBitsCallback(void *group, uint32_t bits);
void vEventGroupClearBitsCallback(void *group, uint32_t bits);

#define xEventGroupCreateStatic(memory) ((void)(memory), xEventGroupCreate())
#define xEventGroupGetBits(group) xEventGroupClearBits(group, 0)
#define xEventGroupGetBitsFromISR xEventGroupGetBits
#define xEventGroupSetBitsFromISR(group, bits, woken) \
    xTimerPendFunctionCallFromISR(vEventGroupSetBitsCallback, group, bits, woken)
#define xEventGroupClearBitsFromISR(group, bits) \
    xTimerPendFunctionCallFromISR(vEventGroupClearBitsCallback, group, bits, NULL)
