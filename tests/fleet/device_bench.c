/* Runs the board's and the starters' drivers against the simulated devices, without a fleet: device_bench FILL ABSENT STEP...

   The linker passes the calls that a board would notice through this file, which prints each as a line. The registers of
   the board's chips begin as FILL, and the chip at the address ABSENT answers only after the step `plug`. */
#include <stdio.h>

#include "driver/i2c_master.h"
#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "freertos/task.h"
#include "gossamer_board.h"
#include "gs_board_pins.h"
#include "gs_codec.h"
#include "gs_models.h"
#include "gs_strip.h"
#include "microphone.h"
#ifdef HAS_ALL_DRIVERS
#include "camera.h"
#include "clamp.h"
#include "mpu6050.h"
#include "sensing/gs_interest.h"
#endif

#define AXP2101 0x34
#define AXP2101_KEY_FLAGS 0x49
#define SPY(name, ...) \
    esp_err_t __real_##name(__VA_ARGS__); \
    esp_err_t __wrap_##name(__VA_ARGS__)

static uint64_t now_us;
static int fill;
static int absent;
static int pressed_pin = -1;
static bool is_on_board; /* The bus is the board's own. */
static struct {
    i2c_master_dev_handle_t handle;
    uint16_t address;
} attached[64];

/* --- the port: there is one task ---------------------------------------------------------------------------------- */

uint64_t gs_tasks_now_us(void)
{
    return now_us;
}

int64_t esp_timer_get_time(void)
{
    return (int64_t)now_us;
}

void gs_tasks_sleep_until_us(uint64_t us)
{
    now_us = us;
}

void gs_port_run_ahead_to_us(uint64_t us)
{
    now_us = us;
}

void gs_port_let_others_catch_up(void)
{
}

void gs_tasks_poll(void)
{
}

void gs_line_tell(char kind, const void *data, size_t len)
{
}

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
    return gs_board_gpio_config(config);
}

esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level)
{
    printf("level %d %u\n", pin, (unsigned)level);
    return gs_board_gpio_set_level(pin, level);
}

int gpio_get_level(gpio_num_t pin)
{
    gs_trace_hold(0, pin == pressed_pin, false);
    return gs_board_gpio_get_level(pin);
}

#ifdef BOARD_STRIP_PIN
SPY(gs_strip_open, int pin, uint32_t count)
{
    printf("strip %d %u\n", pin, (unsigned)count);
    return __real_gs_strip_open(pin, count);
}

SPY(gs_strip_fill, uint8_t red, uint8_t green, uint8_t blue)
{
    printf("colour %d %d %d\n", red, green, blue);
    return __real_gs_strip_fill(red, green, blue);
}
#endif

/* --- I2C ---------------------------------------------------------------------------------------------------------- */

static uint8_t *registers_of(uint16_t address)
{
    static bool is_filled[128];
    if (fill != 0 && !is_filled[address]) {
        is_filled[address] = true;
        memset(gs_board_registers(address), fill, GS_DEVICE_REGISTERS);
    }
    return gs_board_registers(address);
}

static size_t place_of(i2c_master_dev_handle_t handle)
{
    size_t place = 0;
    while (attached[place].handle && attached[place].handle != handle) {
        ++place;
    }
    return place;
}

SPY(i2c_new_master_bus, const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    printf("bus %d %d\n", config->sda_io_num, config->scl_io_num);
    is_on_board = gs_board_has_bus_at(config->sda_io_num, config->scl_io_num);
    return __real_i2c_new_master_bus(config, bus);
}

SPY(i2c_master_bus_add_device, i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
    i2c_master_dev_handle_t *device)
{
    printf("attach %d\n", config->device_address);
    (void)registers_of(config->device_address);
    const esp_err_t err = __real_i2c_master_bus_add_device(bus, config, device);
    attached[place_of(*device)].address = config->device_address;
    attached[place_of(*device)].handle = *device;
    return err;
}

SPY(i2c_master_transmit, i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    const uint16_t address = attached[place_of(device)].address;
    const esp_err_t err =
        address == absent ? ESP_ERR_INVALID_STATE : __real_i2c_master_transmit(device, data, len, timeout_ms);
    if (err == ESP_OK && is_on_board && len == 4) {
        printf("message %d %d %d %d %d\n", address, data[0], data[1], data[2], data[3]);
    } else if (err == ESP_OK && is_on_board) {
        printf("register %d %d %d\n", address, data[0], registers_of(address)[data[0]]);
    }
    return err;
}

#ifndef GS_HAS_ESP_CODEC_DEV
SPY(gs_codec_start_es7210, i2c_master_bus_handle_t bus, uint32_t rate_hz)
{
    printf("es7210 %u\n", (unsigned)rate_hz);
    return absent == GS_ES7210_ADDRESS ? ESP_ERR_NOT_FOUND : __real_gs_codec_start_es7210(bus, rate_hz);
}

SPY(gs_codec_start_es8311, i2c_master_bus_handle_t bus, uint32_t rate_hz)
{
    printf("es8311 %u\n", (unsigned)rate_hz);
    return absent == GS_ES8311_ADDRESS ? ESP_ERR_NOT_FOUND : __real_gs_codec_start_es8311(bus, rate_hz);
}
#endif

/* --- I2S ---------------------------------------------------------------------------------------------------------- */

static bool shifts_wrongly;
static bool fails_to_enable;

SPY(i2s_new_channel, const i2s_chan_config_t *config, i2s_chan_handle_t *sending, i2s_chan_handle_t *receiving)
{
    printf("channel %s\n", config->role == I2S_ROLE_MASTER ? "primary" : "secondary");
    return __real_i2s_new_channel(config, sending, receiving);
}

SPY(i2s_channel_init_pdm_rx_mode, i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    printf("pdm %u Hz clock %d data %d\n", (unsigned)config->clk_cfg.sample_rate_hz, config->gpio_cfg.clk,
           config->gpio_cfg.din);
    return __real_i2s_channel_init_pdm_rx_mode(channel, config);
}

SPY(i2s_channel_init_std_mode, i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    printf("i2s %u Hz %d bits %s mclk %d bclk %d ws %d data %d\n", (unsigned)config->clk_cfg.sample_rate_hz,
           config->slot_cfg.data_bit_width, config->slot_cfg.slot_mask == I2S_STD_SLOT_LEFT ? "left" : "right",
           config->gpio_cfg.mclk, config->gpio_cfg.bclk, config->gpio_cfg.ws, config->gpio_cfg.din);
    i2s_std_config_t changed = *config;
    changed.slot_cfg.bit_shift ^= shifts_wrongly;
    return __real_i2s_channel_init_std_mode(channel, &changed);
}

SPY(i2s_channel_enable, i2s_chan_handle_t channel)
{
    puts("clocks on");
    return fails_to_enable ? ESP_ERR_NO_MEM : __real_i2s_channel_enable(channel);
}

SPY(i2s_channel_disable, i2s_chan_handle_t channel)
{
    puts("clocks off");
    return __real_i2s_channel_disable(channel);
}

SPY(i2s_del_channel, i2s_chan_handle_t channel)
{
    puts("channel deleted");
    return __real_i2s_del_channel(channel);
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

static void print_values(bool is_read, const int16_t *values, size_t count)
{
    for (size_t i = 0; is_read && i < count; ++i) {
        printf("%d ", values[i]);
    }
    puts(is_read ? "" : "failed");
}

#ifdef HAS_ALL_DRIVERS
gossamer_err_t gossamer_region(uint16_t frame_width, uint16_t frame_height, uint32_t region[4])
{
    gs_interest_pixels(gs_device.region, frame_width, frame_height, region);
    return gs_device.region[2] ? GOSSAMER_OK : GOSSAMER_NO_USE;
}

/* Write the bytes that follow the count in `text`, and read so many. */
static void transfer(char *text)
{
    static i2c_master_dev_handle_t sensor;
    uint8_t bytes[64];
    size_t len = 0;
    const size_t count = strtoul(text, &text, 10);
    if (!sensor) {
        const i2c_device_config_t config = {.device_address = (uint16_t)gs_device.address, .scl_speed_hz = 400000};
        i2c_master_bus_handle_t bus;
        const i2c_master_bus_config_t pins = {.sda_io_num = 5, .scl_io_num = 6, .flags.enable_internal_pullup = true};
        __real_i2c_new_master_bus(&pins, &bus);
        __real_i2c_master_bus_add_device(bus, &config, &sensor);
    }
    while (*text) {
        bytes[len++] = (uint8_t)strtoul(text, &text, 16);
    }
    const esp_err_t err = count ? i2c_master_transmit_receive(sensor, bytes, len, bytes, count, 20)
                                : __real_i2c_master_transmit(sensor, bytes, len, 20);
    for (size_t i = 0; err == ESP_OK && i < count; ++i) {
        printf("%02x", bytes[i]);
    }
    puts(err == ESP_OK ? "" : err == ESP_ERR_TIMEOUT ? "timeout" : "failed");
}

static void use_sensor(char *step)
{
    static int16_t values[3 * 96 * 96];
    static uint8_t pixels[3 * 96 * 96];
    if (strcmp(step, "start") == 0) {
        const bool is_open = gs_device.kind == GS_DEVICE_CAMERA    ? camera_open() == ESP_OK
                             : gs_device.kind == GS_DEVICE_ADS1115 ? clamp_open(NULL)
                                                                   : mpu6050_open(NULL);
        puts(is_open ? "ok" : "failed");
    } else if (strcmp(step, "look") == 0) {
        const bool is_taken = camera_take(pixels, 96);
        for (size_t i = 0; i < sizeof pixels; ++i) {
            values[i] = pixels[i];
        }
        print_values(is_taken, values, sizeof pixels);
    } else if (strcmp(step, "measure") == 0) {
        print_values(clamp_read(NULL, values), values, 1);
    } else if (strcmp(step, "drain") == 0) {
        size_t total = 0;
        int count;
        while ((count = mpu6050_read(NULL, values + total, 7)) > 0) {
            total += 3 * (size_t)count;
        }
        print_values(count == 0, values, total);
    } else if (strncmp(step, "i2c ", 4) == 0) {
        transfer(step + 4);
    } else {
        abort();
    }
}
#else
#define use_sensor(step) abort()
#endif

static void take(char *step)
{
    int16_t samples[MICROPHONE_BLOCK];
    unsigned address, number, value;
    if (strcmp(step, "open") == 0) {
        puts(board_open() == ESP_OK ? "ok" : "failed");
    } else if (strcmp(step, "listen") == 0) {
        puts(microphone_open() == ESP_OK ? "ok" : "failed");
    } else if (strcmp(step, "hear") == 0) {
        print_values(microphone_read(samples) == ESP_OK, samples, MICROPHONE_BLOCK);
    } else if (strcmp(step, "blue") == 0) {
        board_light(0, 0, 200);
    } else if (strcmp(step, "dark") == 0) {
        board_light(0, 0, 0);
    } else if (strcmp(step, "poll") == 0) {
        puts(board_is_pressed() ? "down" : "up");
    } else if (strcmp(step, "key") == 0) {
        registers_of(AXP2101)[AXP2101_KEY_FLAGS] |= 0x08;
    } else if (strcmp(step, "plug") == 0 || strcmp(step, "unplug") == 0 || strcmp(step, "stall") == 0) {
        absent = -1;
        gs_devices_set_state(step[0] == 'u', step[0] == 's');
    } else if (strcmp(step, "msb") == 0) {
        shifts_wrongly = true;
    } else if (strcmp(step, "toggle enabling") == 0) {
        fails_to_enable = !fails_to_enable;
    } else if (sscanf(step, "wait %u", &value) == 1) {
        now_us += 1000 * value;
    } else if (sscanf(step, "chip %x[%x]=%x", &address, &number, &value) == 3) {
        registers_of((uint16_t)address)[number] = (uint8_t)value;
    } else if (sscanf(step, "%d", &pressed_pin) != 1) {
        use_sensor(step);
    }
}

int main(int count, char **words)
{
    fill = atoi(words[1]);
    absent = atoi(words[2]);
    gs_trace_open("trace.bin");
    if (fread(&gs_device, sizeof gs_device, 1, stdin) != 1 || getchar() != EOF) {
        return 1; /* The setup has another size in Python. */
    }
    for (int i = 3; i < count; ++i) {
        printf("> %s\n", words[i]);
        take(words[i]);
    }
    return 0;
}
