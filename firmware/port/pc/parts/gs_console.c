#include "../gs_console.h"

#include "driver/usb_serial_jtag.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

#ifdef ESP_PLATFORM /* There, the linker sends the driver's calls here, and waits have a virtual form. */
#define DRIVER(name) __wrap_##name
#define DELAY gs_virtual_vTaskDelay
void gs_virtual_vTaskDelay(TickType_t ticks);
#else
#include "driver/usb_serial_jtag_vfs.h"
#define DRIVER(name) name
#define DELAY vTaskDelay
#endif

#define BUFFER_KEYS 256u /* This is the driver's default. */
#define POLL_TICKS pdMS_TO_TICKS(100)

static uint8_t keys[BUFFER_KEYS];
static uint32_t typed;
static uint32_t taken;

void gs_console_type(uint8_t key)
{
    if (typed - taken < BUFFER_KEYS) {
        keys[typed++ % BUFFER_KEYS] = key;
    }
}

esp_err_t DRIVER(usb_serial_jtag_driver_install)(usb_serial_jtag_driver_config_t *config)
{
    (void)config;
    return ESP_OK;
}

void DRIVER(usb_serial_jtag_vfs_use_driver)(void)
{
}

int DRIVER(usb_serial_jtag_read_bytes)(void *into, uint32_t length, TickType_t ticks)
{
    while (taken == typed && ticks > 0) {
        const TickType_t step = ticks < POLL_TICKS ? ticks : POLL_TICKS;
        DELAY(step);
        ticks -= step;
    }
    uint32_t count = 0;
    while (count < length && taken != typed) {
        ((uint8_t *)into)[count++] = keys[taken++ % BUFFER_KEYS];
    }
    return (int)count;
}
