#include "gs_strip.h"

#include "led_strip.h"

#define DMA_SYMBOLS 1024 /* An LED takes 24. */

static led_strip_handle_t strip;
static uint32_t leds;

/* At full brightness an LED dazzles, and a ring of twelve draws more than a USB port gives. */
static uint32_t dimmed(uint8_t value)
{
    return (value + 3u) / 4;
}

esp_err_t gs_strip_open(int pin, uint32_t count)
{
    const led_strip_config_t config = {.strip_gpio_num = pin,
                                       .max_leds = count,
                                       .led_model = LED_MODEL_WS2812,
                                       .color_component_format = LED_STRIP_COLOR_COMPONENT_FMT_GRB};
    /* The peripheral holds two LEDs. For more, Wi-Fi could delay its refills and garble the colours, so DMA feeds it. */
    const led_strip_rmt_config_t rmt = {.mem_block_symbols = count > 1 ? DMA_SYMBOLS : 0, .flags.with_dma = count > 1};
    leds = count;
    return strip ? ESP_OK : led_strip_new_rmt_device(&config, &rmt, &strip);
}

esp_err_t gs_strip_fill(uint8_t red, uint8_t green, uint8_t blue)
{
    if (!strip) {
        return ESP_ERR_INVALID_STATE;
    }
    for (uint32_t i = 0; i < leds; ++i) {
        (void)led_strip_set_pixel(strip, i, dimmed(red), dimmed(green), dimmed(blue));
    }
    return led_strip_refresh(strip);
}
