/* ESP-IDF's heaps are the PC's. Applications often log how much is free, so they get a nominal figure and a warning. */
#include "esp_heap_caps.h"
#include "esp_log.h"
#include "gs_kernel.h"

#define NOMINAL_FREE_BYTES 200000u

static uint32_t unmeasured(uint32_t bytes)
{
    static bool has_warned;
    if (!has_warned) {
        has_warned = true;
        ESP_LOGW("gossamer", "free heap and stack are not measured on the PC; use --on chip for the real figures");
    }
    return bytes;
}

UBaseType_t uxTaskGetStackHighWaterMark(TaskHandle_t task)
{
    return unmeasured(gs_kernel_task(task)->stack_bytes);
}

uint32_t esp_get_free_heap_size(void)
{
    return unmeasured(NOMINAL_FREE_BYTES);
}

size_t heap_caps_get_free_size(uint32_t caps)
{
    (void)caps;
    return esp_get_free_heap_size();
}

size_t heap_caps_get_largest_free_block(uint32_t caps)
{
    return heap_caps_get_free_size(caps);
}

void *heap_caps_malloc(size_t size, uint32_t caps)
{
    (void)caps;
    return malloc(size);
}

void *heap_caps_calloc(size_t count, size_t size, uint32_t caps)
{
    (void)caps;
    return calloc(count, size);
}

void heap_caps_free(void *memory)
{
    free(memory);
}
