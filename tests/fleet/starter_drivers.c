/* The starters' drivers, with mocks in place of ESP-IDF and the sensors: starter_drivers WHAT < input > output. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "camera.h"
#include "controls.h"
#include "driver/i2c_master.h"
#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "driver/usb_serial_jtag.h"
#include "driver/usb_serial_jtag_vfs.h"
#include "esp_camera.h"
#include "esp_log.h"
#include "freertos/task.h"
#include "microphone.h"
#include "mpu6050.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

/* --- a microphone whose samples are the input; its driver overflows before the last block ----------------------- */

static i2s_isr_callback_t on_overflow;
static int channels;
static size_t dma_bytes;
static bool has_failed;

esp_err_t i2s_new_channel(const i2s_chan_config_t *config, i2s_chan_handle_t *sending, i2s_chan_handle_t *receiving)
{
    assert(channels++ == 0 && config->id == I2S_NUM_0);
    dma_bytes = config->dma_frame_num;
    return ESP_OK;
}

esp_err_t i2s_del_channel(i2s_chan_handle_t channel)
{
    --channels;
    return ESP_OK;
}

static esp_err_t set_mode(uint32_t rate_hz, i2s_data_bit_width_t bits)
{
    dma_bytes *= bits / 8;
    assert(rate_hz == 16000 && dma_bytes <= 4092); /* the limit of a DMA descriptor */
    return ESP_OK;
}

esp_err_t i2s_channel_init_pdm_rx_mode(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    return set_mode(config->clk_cfg.sample_rate_hz, config->slot_cfg.data_bit_width);
}

esp_err_t i2s_channel_init_std_mode(i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    return set_mode(config->clk_cfg.sample_rate_hz, config->slot_cfg.data_bit_width);
}

esp_err_t i2s_channel_register_event_callback(i2s_chan_handle_t channel, const i2s_event_callbacks_t *all, void *ctx)
{
    on_overflow = all->on_recv_q_ovf;
    return ESP_OK;
}

esp_err_t i2s_channel_enable(i2s_chan_handle_t channel)
{
    has_failed = !has_failed;
    return has_failed ? ESP_ERR_NO_MEM : ESP_OK;
}

esp_err_t i2s_channel_disable(i2s_chan_handle_t channel)
{
    return ESP_OK;
}

esp_err_t i2s_channel_read(i2s_chan_handle_t channel, void *into, size_t bytes, size_t *read, uint32_t timeout_ms)
{
    assert(bytes == dma_bytes);
    *read = fread(into, 1, bytes, stdin);
    if (ungetc(getchar(), stdin) == EOF) {
        on_overflow(channel, NULL, NULL);
    }
    return ESP_OK;
}

static void listen(void)
{
    int16_t samples[MICROPHONE_BLOCK];
    assert(microphone_open() == ESP_ERR_NO_MEM && microphone_open() == ESP_OK);
    while (microphone_read(samples) == ESP_OK) {
        fwrite(samples, 1, sizeof samples, stdout);
    }
}

/* --- a camera whose frames are the input ------------------------------------------------------------------------ */

static bool is_lent;

esp_err_t esp_camera_init(const camera_config_t *config)
{
    assert(config->pixel_format == PIXFORMAT_RGB565 && config->frame_size == FRAMESIZE_240X240);
    return ESP_OK;
}

sensor_t *esp_camera_sensor_get(void)
{
    return NULL;
}

camera_fb_t *esp_camera_fb_get(void)
{
    static uint8_t bytes[2 * 240 * 240];
    static camera_fb_t frame = {bytes, 0, 240, 240, PIXFORMAT_RGB565};
    assert(!is_lent);
    frame.len = fread(bytes, 1, sizeof bytes, stdin);
    is_lent = frame.len > 0;
    return is_lent ? &frame : NULL;
}

void esp_camera_fb_return(camera_fb_t *frame)
{
    is_lent = false;
}

static void look(void)
{
    static uint8_t pixels[3 * 96 * 96];
    assert(camera_open() == ESP_OK);
    while (camera_take(pixels, 96)) {
        fwrite(pixels, 1, sizeof pixels, stdout);
    }
    assert(!is_lent && !camera_take(pixels, 96));
}

/* --- the registers of an accelerometer, by InvenSense's register map -------------------------------------------- */

static uint8_t registers[128];
static uint8_t fifo[1024];
static size_t fifo_bytes;
static int buses;

static void power_up(uint8_t kind)
{
    memset(registers, 0, sizeof registers);
    registers[107] = 0x40; /* asleep */
    registers[117] = kind;
    fifo_bytes = 0;
}

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    assert(buses++ == 0);
    *bus = (void *)registers;
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    *device = (void *)registers;
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    memcpy(registers + data[0], data + 1, len - 1);
    if (registers[106] & 0x04) {
        registers[106] &= (uint8_t)~0x04;
        fifo_bytes = 0;
    }
    return ESP_OK;
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len, uint8_t *in,
                                      size_t in_len, int timeout_ms)
{
    registers[114] = (uint8_t)(fifo_bytes >> 8);
    registers[115] = (uint8_t)fifo_bytes;
    if (*out == 116) {
        assert(in_len <= fifo_bytes);
        memcpy(in, fifo, in_len);
        fifo_bytes -= in_len;
        memmove(fifo, fifo + in_len, fifo_bytes);
    } else {
        memcpy(in, registers + *out, in_len);
    }
    registers[58] = *out == 58 ? 0 : registers[58];
    return registers[117] ? ESP_OK : ESP_ERR_TIMEOUT;
}

/* Let time pass. The sensor measures the number of the reading, -0.5 g and 1 g. A full FIFO loses its oldest byte. */
static void measure(int ms)
{
    const int base_hz = (registers[26] & 7) == 0 ? 8000 : 1000;
    const int rate_hz = registers[117] != 0x68 && base_hz == 8000 ? base_hz : base_hz / (1 + registers[25]);
    const int one_g = 16384 >> (registers[28] >> 3 & 3);
    const bool runs = !(registers[107] & 0x40) && (registers[106] & 0x40) && registers[35] == 0x08;
    for (int number = 0; runs && number < ms * rate_hz / 1000; ++number) {
        const int xyz[] = {number, -one_g / 2, one_g};
        for (int i = 0; i < 6; ++i) {
            if (fifo_bytes == sizeof fifo) {
                memmove(fifo, fifo + 1, --fifo_bytes);
                registers[58] |= registers[56] & 0x10;
            }
            fifo[fifo_bytes++] = (uint8_t)((unsigned)xyz[i / 2] >> (i % 2 ? 0 : 8));
        }
    }
}

static void expect_readings(int ms)
{
    int16_t xyz[3 * 7];
    int number = 0;
    measure(ms);
    for (int count; (count = mpu6050_read(NULL, xyz, 7)) != 0;) {
        assert(count > 0);
        for (int i = 0; i < count; ++i) {
            assert(xyz[3 * i] == number++ && xyz[3 * i + 1] == -1024 && xyz[3 * i + 2] == 2048);
        }
    }
    assert(number == ms);
}

static void feel(void)
{
    int16_t xyz[3];
    assert(!mpu6050_open(NULL)); /* nothing is connected yet */
    power_up(0x68);
    assert(mpu6050_open(NULL) && registers[26] == 0);
    expect_readings(170);
    measure(171);
    assert(mpu6050_read(NULL, xyz, 1) < 0 && mpu6050_read(NULL, xyz, 1) == 0);
    expect_readings(20);
    power_up(0x70);
    assert(mpu6050_read(NULL, xyz, 1) < 0 && mpu6050_read(NULL, xyz, 1) == 0);
    expect_readings(20);
}

/* --- an owner: each byte of the input is one poll; '#' is the button held, '.' nothing, and any other a key ------ */

static int doing = '.';

void vTaskDelay(TickType_t ticks)
{
    if ((doing = getchar()) == EOF) {
        exit(0);
    }
}

int gpio_get_level(gpio_num_t pin)
{
    return doing != '#';
}

int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    if (doing == '#' || doing == '.') {
        return 0;
    }
    *(char *)into = (char)doing;
    doing = '.';
    return 1;
}

uint8_t gossamer_class(const char *name)
{
    return strcmp(name, "living room") == 0 ? 0 : strcmp(name, "7") == 0 ? 3 : GOSSAMER_UNKNOWN;
}

gossamer_light_t gossamer_light(void)
{
    return (gossamer_light_t){0};
}

gossamer_err_t gossamer_region(uint16_t frame_width, uint16_t frame_height, uint32_t region[4])
{
    const char *given = getenv("REGION");
    if (!given) {
        return GOSSAMER_NO_USE;
    }
    assert(frame_width == 240 && frame_height == 240);
    assert(sscanf(given, "%u %u %u %u", region, region + 1, region + 2, region + 3) == 4);
    return GOSSAMER_OK;
}

gossamer_err_t gossamer_undo(void)
{
    printf("[undoes]");
    return GOSSAMER_OK;
}

gossamer_err_t gossamer_forget(uint16_t board)
{
    printf("[forgets %d]", board);
    return GOSSAMER_OK;
}

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    printf("[%c]", level);
}

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    return ESP_OK;
}

void usb_serial_jtag_vfs_use_driver(void)
{
}

static void obey(void)
{
    for (controls_open();;) {
        printf("[%d]", controls_wait());
    }
}

int main(int count, char **words)
{
    (words[1][0] == 'm' ? listen : words[1][0] == 'c' ? look : words[1][0] == 'a' ? feel : obey)();
    return 0;
}
