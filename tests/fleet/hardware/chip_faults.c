/* An addition to a starter for test_chip_real.py. Holding one of the pins 1 to 8 low causes a fault. */
#ifdef ESP_PLATFORM
#include <stdlib.h>

#include "driver/gpio.h"
#include "esp_heap_caps.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

#define STACK_BYTES 4096
#define MIRROR_PIN 10 /* This output follows pin 11. */
#define SEPARATE __attribute__((noinline))

static int *volatile nowhere;
static void *volatile kept;
static volatile bool goes_on = true;

SEPARATE static void write_to_null(void)
{
    *nowhere = 1;
}

SEPARATE static void check_a_result(void)
{
    ESP_ERROR_CHECK(goes_on ? ESP_ERR_NOT_FOUND : ESP_OK);
}

SEPARATE static void spin(void)
{
    while (goes_on) {
    }
}

SEPARATE static void spin_without_interrupts(void)
{
    static portMUX_TYPE lock = portMUX_INITIALIZER_UNLOCKED;
    portENTER_CRITICAL(&lock);
    spin();
    portEXIT_CRITICAL(&lock);
}

SEPARATE static void use_stack(size_t bytes)
{
    volatile uint8_t buffer[bytes];
    for (size_t i = 0; i < bytes; ++i) {
        buffer[i] = 0;
    }
}

static void watch_pins(void *arg)
{
    gpio_set_direction(MIRROR_PIN, GPIO_MODE_OUTPUT);
    for (;;) {
        vTaskDelay(pdMS_TO_TICKS(100));
        gpio_set_level(MIRROR_PIN, gpio_get_level(11));
        if (!gpio_get_level(1)) {
            write_to_null();
        } else if (!gpio_get_level(2)) {
            check_a_result();
        } else if (!gpio_get_level(3)) {
            spin();
        } else if (!gpio_get_level(4)) {
            spin_without_interrupts();
        } else if (!gpio_get_level(5)) {
            use_stack(STACK_BYTES - 700);
        } else if (!gpio_get_level(6)) {
            use_stack(STACK_BYTES);
        } else if (!gpio_get_level(7)) {
            kept = heap_caps_malloc(4000, MALLOC_CAP_INTERNAL);
        } else if (!gpio_get_level(8)) {
            while (!gpio_get_level(8)) {
                vTaskDelay(0);
            }
        }
    }
}

void start_faults(void)
{
    xTaskCreatePinnedToCore(watch_pins, "faulty", STACK_BYTES, NULL, 2, NULL, 0);
}
#else
void start_faults(void)
{
}
#endif
