/* The buses, the microphone and the camera of a board on the PC. */
#include <string.h>

#include "driver/i2c_master.h"
#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "esp_camera.h"
#include "freertos/task.h"
#include "gs_tasks.h"

#define FRAME_MS 40u /* of the camera */

/* --- buses: nothing answers ------------------------------------------------------------------------------------- */

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    (void)config;
    *bus = NULL;
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    (void)bus;
    (void)config;
    *device = NULL;
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    (void)device;
    (void)data;
    (void)len;
    (void)timeout_ms;
    return ESP_ERR_TIMEOUT;
}

esp_err_t i2c_master_receive(i2c_master_dev_handle_t device, uint8_t *data, size_t len, int timeout_ms)
{
    (void)data;
    return i2c_master_transmit(device, NULL, len, timeout_ms);
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len, uint8_t *in,
                                      size_t in_len, int timeout_ms)
{
    (void)out;
    (void)out_len;
    return i2c_master_receive(device, in, in_len, timeout_ms);
}

/* --- microphone: silence ---------------------------------------------------------------------------------------- */

static struct i2s_channel_obj_t {
    uint64_t bytes_per_s;
    bool is_enabled;
} microphone;

esp_err_t i2s_new_channel(const i2s_chan_config_t *config, i2s_chan_handle_t *sending, i2s_chan_handle_t *receiving)
{
    (void)config;
    if (sending || !receiving) {
        return ESP_ERR_NOT_SUPPORTED;
    }
    *receiving = &microphone;
    return ESP_OK;
}

esp_err_t i2s_del_channel(i2s_chan_handle_t channel)
{
    *channel = (struct i2s_channel_obj_t){0};
    return ESP_OK;
}

static esp_err_t set_pace(i2s_chan_handle_t channel, uint32_t rate_hz, i2s_data_bit_width_t bits, i2s_slot_mode_t slots)
{
    channel->bytes_per_s = (uint64_t)rate_hz * bits / 8 * slots;
    return channel->bytes_per_s ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t i2s_channel_init_pdm_rx_mode(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    return set_pace(channel, config->clk_cfg.sample_rate_hz, config->slot_cfg.data_bit_width,
                    config->slot_cfg.slot_mode);
}

esp_err_t i2s_channel_init_std_mode(i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    return set_pace(channel, config->clk_cfg.sample_rate_hz, config->slot_cfg.data_bit_width,
                    config->slot_cfg.slot_mode);
}

esp_err_t i2s_channel_register_event_callback(i2s_chan_handle_t channel, const i2s_event_callbacks_t *callbacks,
                                              void *ctx)
{
    (void)channel;
    (void)callbacks;
    (void)ctx;
    return ESP_OK;
}

esp_err_t i2s_channel_enable(i2s_chan_handle_t channel)
{
    channel->is_enabled = channel->bytes_per_s > 0;
    return channel->is_enabled ? ESP_OK : ESP_ERR_INVALID_STATE;
}

esp_err_t i2s_channel_disable(i2s_chan_handle_t channel)
{
    channel->is_enabled = false;
    return ESP_OK;
}

esp_err_t i2s_channel_read(i2s_chan_handle_t channel, void *into, size_t bytes, size_t *read, uint32_t timeout_ms)
{
    const size_t given = channel->is_enabled ? bytes : 0;
    const uint64_t us = given ? given * 1000000u / channel->bytes_per_s : 1000 * (uint64_t)timeout_ms;
    gs_tasks_sleep_until_us(gs_tasks_now_us() + us);
    memset(into, 0, given);
    if (read) {
        *read = given;
    }
    return channel->is_enabled ? ESP_OK : ESP_ERR_INVALID_STATE;
}

/* --- camera: darkness ------------------------------------------------------------------------------------------- */

static camera_fb_t frame;

esp_err_t esp_camera_init(const camera_config_t *config)
{
    static const size_t sizes[][2] = {{96, 96}, {160, 120}, {128, 128}, {176, 144}, {240, 176}, {240, 240}, {320, 240}};
    const size_t *size = sizes[config->frame_size];
    const size_t len = size[0] * size[1] * (config->pixel_format == PIXFORMAT_GRAYSCALE ? 1 : 2);
    free(frame.buf);
    frame = (camera_fb_t){calloc(len, 1), len, size[0], size[1], config->pixel_format};
    return frame.buf ? ESP_OK : ESP_ERR_NO_MEM;
}

camera_fb_t *esp_camera_fb_get(void)
{
    vTaskDelay(pdMS_TO_TICKS(FRAME_MS));
    return frame.buf ? &frame : NULL;
}

void esp_camera_fb_return(camera_fb_t *used)
{
    (void)used;
}

static int set_nothing(sensor_t *sensor, int enable)
{
    (void)sensor;
    (void)enable;
    return 0;
}

sensor_t *esp_camera_sensor_get(void)
{
    static sensor_t sensor = {{OV2640_PID}, set_nothing, set_nothing};
    return frame.buf ? &sensor : NULL;
}
