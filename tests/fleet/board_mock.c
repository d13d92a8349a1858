/* A board's drivers against mocks of its pins and chips. Each call that a board would notice is printed as a line.

   Usage: board_mock FILL ABSENT STEP...
   Every register begins as FILL, and the chip at the address ABSENT answers only after the step `plug`. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/i2c_master.h"
#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "esp_log.h"
#include "freertos/task.h"
#include "gossamer_board.h"
#include "microphone.h"

#define AXP2101 0x34
#define AXP2101_KEY_FLAGS 0x49 /* Writing a 1 clears a flag. */

static uint8_t registers[128][256];
static int absent;
static int pressed_pin = -1;

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    printf("log %c %s\n", level, tag);
}

const char *esp_err_to_name(esp_err_t code)
{
    return "an error";
}

void vTaskDelay(TickType_t ticks)
{
    printf("wait %u\n", (unsigned)(1000 * ticks / configTICK_RATE_HZ));
}

/* --- pins --------------------------------------------------------------------------------------------------------- */

esp_err_t gpio_config(const gpio_config_t *config)
{
    const char *mode = config->mode == GPIO_MODE_OUTPUT_OD ? "open-drain"
                       : config->mode == GPIO_MODE_OUTPUT  ? "output"
                                                           : "input";
    printf("%s %d%s\n", mode, __builtin_ctzll(config->pin_bit_mask), config->pull_up_en ? " pull-up" : "");
    return ESP_OK;
}

esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level)
{
    printf("level %d %u\n", pin, (unsigned)level);
    return ESP_OK;
}

int gpio_get_level(gpio_num_t pin)
{
    return pin != pressed_pin;
}

esp_err_t gs_strip_open(int pin, uint32_t count)
{
    printf("strip %d %u\n", pin, (unsigned)count);
    return ESP_OK;
}

esp_err_t gs_strip_fill(uint8_t red, uint8_t green, uint8_t blue)
{
    printf("colour %d %d %d\n", red, green, blue);
    return ESP_OK;
}

/* --- chips: a handle is the chip's address ------------------------------------------------------------------------ */

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    printf("bus %d %d\n", config->sda_io_num, config->scl_io_num);
    *bus = (void *)registers;
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    printf("attach %d\n", config->device_address);
    *device = (void *)(uintptr_t)config->device_address;
    return bus ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t i2c_master_bus_rm_device(i2c_master_dev_handle_t device)
{
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    const int address = (int)(uintptr_t)device;
    if (address != absent && len == 4) {
        printf("message %d %d %d %d %d\n", address, data[0], data[1], data[2], data[3]);
        return ESP_OK;
    }
    if (address == absent || len != 2) {
        return ESP_ERR_TIMEOUT;
    }
    uint8_t *value = &registers[address][data[0]];
    *value = address == AXP2101 && data[0] == AXP2101_KEY_FLAGS ? (uint8_t)(*value & ~data[1]) : data[1];
    printf("register %d %d %d\n", address, data[0], *value);
    return ESP_OK;
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len, uint8_t *in,
                                      size_t in_len, int timeout_ms)
{
    const int address = (int)(uintptr_t)device;
    *in = registers[address][*out];
    return address == absent ? ESP_ERR_TIMEOUT : ESP_OK;
}

#ifndef HAS_ESP_CODEC_DEV

esp_err_t gs_codec_start_es7210(i2c_master_bus_handle_t bus, uint32_t rate_hz)
{
    printf("es7210 %u\n", (unsigned)rate_hz);
    return bus && absent != 0x40 ? ESP_OK : ESP_ERR_NOT_FOUND;
}

esp_err_t gs_codec_start_es8311(i2c_master_bus_handle_t bus, uint32_t rate_hz)
{
    printf("es8311 %u\n", (unsigned)rate_hz);
    return bus && absent != 0x18 ? ESP_OK : ESP_ERR_NOT_FOUND;
}

#endif

/* --- I2S ---------------------------------------------------------------------------------------------------------- */

esp_err_t i2s_new_channel(const i2s_chan_config_t *config, i2s_chan_handle_t *sending, i2s_chan_handle_t *receiving)
{
    printf("channel %s\n", config->role == I2S_ROLE_MASTER ? "primary" : "secondary");
    return ESP_OK;
}

esp_err_t i2s_channel_init_pdm_rx_mode(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    printf("pdm %u Hz clock %d data %d\n", (unsigned)config->clk_cfg.sample_rate_hz, config->gpio_cfg.clk,
           config->gpio_cfg.din);
    return ESP_OK;
}

esp_err_t i2s_channel_init_std_mode(i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    printf("i2s %u Hz %d bits %s mclk %d bclk %d ws %d data %d\n", (unsigned)config->clk_cfg.sample_rate_hz,
           config->slot_cfg.data_bit_width, config->slot_cfg.slot_mask == I2S_STD_SLOT_LEFT ? "left" : "right",
           config->gpio_cfg.mclk, config->gpio_cfg.bclk, config->gpio_cfg.ws, config->gpio_cfg.din);
    return ESP_OK;
}

esp_err_t i2s_channel_register_event_callback(i2s_chan_handle_t channel, const i2s_event_callbacks_t *all, void *ctx)
{
    return ESP_OK;
}

esp_err_t i2s_channel_enable(i2s_chan_handle_t channel)
{
    puts("clocks on");
    return ESP_OK;
}

esp_err_t i2s_channel_disable(i2s_chan_handle_t channel)
{
    puts("clocks off");
    return ESP_OK;
}

esp_err_t i2s_del_channel(i2s_chan_handle_t channel)
{
    puts("channel deleted");
    return ESP_OK;
}

esp_err_t i2s_channel_read(i2s_chan_handle_t channel, void *into, size_t bytes, size_t *read, uint32_t timeout_ms)
{
    return ESP_FAIL;
}

static void take(const char *step)
{
    if (strcmp(step, "open") == 0) {
        puts(board_open() == ESP_OK ? "ok" : "failed");
    } else if (strcmp(step, "listen") == 0) {
        puts(microphone_open() == ESP_OK ? "ok" : "failed");
    } else if (strcmp(step, "blue") == 0) {
        board_light(0, 0, 200);
    } else if (strcmp(step, "dark") == 0) {
        board_light(0, 0, 0);
    } else if (strcmp(step, "poll") == 0) {
        puts(board_is_pressed() ? "down" : "up");
    } else if (strcmp(step, "key") == 0) {
        registers[AXP2101][AXP2101_KEY_FLAGS] |= 0x08;
    } else if (strcmp(step, "plug") == 0) {
        absent = -1;
    } else {
        pressed_pin = atoi(step);
    }
}

int main(int count, char **words)
{
    memset(registers, atoi(words[1]), sizeof registers);
    absent = atoi(words[2]);
    for (int i = 3; i < count; ++i) {
        printf("> %s\n", words[i]);
        unsigned number, value;
        if (sscanf(words[i], "axp2101[%x]=%x", &number, &value) == 2) {
            registers[AXP2101][number] = (uint8_t)value;
        } else {
            take(words[i]);
        }
    }
    return 0;
}
