/* The real component gossamer_board on the PC, with stand-ins for the two libraries that it downloads on a chip. */
#include "../../devices/gs_board_pins.h"
#include "../../devices/gs_models.h"

#ifdef BOARD_NAME

#include "../include/gossamer_board.h"

#define GS_HAS_CODEC
#undef board_light
#define board_light gs_pc_drive_light
#define gpio_config gs_board_gpio_config
#define gpio_set_level gs_board_gpio_set_level
#define gpio_get_level gs_board_gpio_get_level
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-parameter" /* ESP-IDF compiles it so. */
#include "../../esp_idf/board/gossamer_board/gossamer_board.c"
#pragma GCC diagnostic pop

void gs_pc_board_light(uint8_t red, uint8_t green, uint8_t blue)
{
    gs_pc_drive_light(red, green, blue);
    gs_board_log_light(red, green, blue);
}

#ifdef BOARD_STRIP_PIN

static bool has_strip;

esp_err_t gs_strip_open(int pin, uint32_t count)
{
    has_strip = pin == BOARD_STRIP_PIN && count == BOARD_STRIP_COUNT;
    return ESP_OK;
}

esp_err_t gs_strip_fill(uint8_t red, uint8_t green, uint8_t blue)
{
    gs_board_set_strip(has_strip && (red || green || blue));
    return has_strip ? ESP_OK : ESP_ERR_INVALID_STATE;
}

#endif

#ifndef GS_HAS_ESP_CODEC_DEV /* A test that has this library links gs_codec.c instead. */

/* Leave a codec as gs_codec.c does. Its dividers are the same at every rate, since MCLK follows the rate. */
static esp_err_t set_codec(i2c_master_bus_handle_t handle, uint16_t address, const uint8_t (*values)[2], size_t count)
{
    bool answers = handle != NULL;
    for (size_t i = 0; answers && i < count; ++i) {
        answers = gs_board_transfer(address, values[i], sizeof values[i], NULL, 0);
    }
    return answers ? ESP_OK : ESP_ERR_NOT_FOUND;
}

esp_err_t gs_codec_start_es7210(i2c_master_bus_handle_t handle, uint32_t rate_hz)
{
    static const uint8_t values[][2] = {{0x00, 0x41}, {0x02, 0xc1}, {0x07, 0x20},
                                        {0x11, 0x60}, {0x43, 0x1a}, {0x44, 0x1a}};
    (void)rate_hz;
    return set_codec(handle, GS_ES7210_ADDRESS, values, sizeof values / sizeof *values);
}

esp_err_t gs_codec_start_es8311(i2c_master_bus_handle_t handle, uint32_t rate_hz)
{
    static const uint8_t values[][2] = {{0x00, 0x80}, {0x01, 0x3f}, {0x03, 0x10}, {0x0a, 0x0c},
                                        {0x14, 0x1a}, {0x16, 0x04}, {0x17, 0xbf}};
    (void)rate_hz;
    return set_codec(handle, GS_ES8311_ADDRESS, values, sizeof values / sizeof *values);
}

#endif

#endif
