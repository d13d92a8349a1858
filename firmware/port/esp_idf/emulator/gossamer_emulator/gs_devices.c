/* The drivers of devices that QEMU lacks. As on the PC, nothing answers on I2C, and I2S hears silence. */
#include <string.h>

#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "esp_heap_caps.h"
#include "gs_clock.h"
#include "gs_waits.h"

/* --- I2C; these ignore their arguments, so they need no driver's header ------------------------------------------- */

static esp_err_t time_out(void)
{
    return ESP_ERR_TIMEOUT;
}

esp_err_t __wrap_i2c_master_transmit(void) __attribute__((alias("time_out")));
esp_err_t __wrap_i2c_master_receive(void) __attribute__((alias("time_out")));
esp_err_t __wrap_i2c_master_transmit_receive(void) __attribute__((alias("time_out")));
esp_err_t __wrap_i2c_master_probe(void) __attribute__((alias("time_out")));
esp_err_t __wrap_i2c_master_cmd_begin(void) __attribute__((alias("time_out")));

/* --- I2S ---------------------------------------------------------------------------------------------------------- */

struct i2s_channel_obj_t {
    uint32_t dma_frames;
    void *dma; /* It takes as much heap as the real driver's buffers. */
    uint64_t bytes_per_s;
    bool is_enabled;
};

esp_err_t __wrap_i2s_new_channel(const i2s_chan_config_t *config, i2s_chan_handle_t *sending,
                                 i2s_chan_handle_t *receiving)
{
    if (sending || !receiving) {
        return ESP_ERR_NOT_SUPPORTED;
    }
    *receiving = calloc(1, sizeof **receiving);
    if (!*receiving) {
        return ESP_ERR_NO_MEM;
    }
    (*receiving)->dma_frames = config->dma_desc_num * config->dma_frame_num;
    return ESP_OK;
}

esp_err_t __wrap_i2s_del_channel(i2s_chan_handle_t channel)
{
    free(channel->dma);
    free(channel);
    return ESP_OK;
}

static esp_err_t set_format(i2s_chan_handle_t channel, uint32_t rate_hz, uint32_t frame_bits)
{
    channel->bytes_per_s = (uint64_t)rate_hz * frame_bits / 8;
    if (channel->bytes_per_s == 0) {
        return ESP_ERR_INVALID_ARG;
    }
    channel->dma = heap_caps_realloc(channel->dma, channel->dma_frames * frame_bits / 8, MALLOC_CAP_DMA);
    return channel->dma ? ESP_OK : ESP_ERR_NO_MEM;
}

esp_err_t __wrap_i2s_channel_init_pdm_rx_mode(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    const i2s_pdm_rx_slot_config_t *const slots = &config->slot_cfg;
    return set_format(channel, config->clk_cfg.sample_rate_hz, slots->data_bit_width * slots->slot_mode);
}

esp_err_t __wrap_i2s_channel_init_std_mode(i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    const i2s_std_slot_config_t *const slots = &config->slot_cfg;
    return set_format(channel, config->clk_cfg.sample_rate_hz, slots->data_bit_width * slots->slot_mode);
}

esp_err_t __wrap_i2s_channel_register_event_callback(i2s_chan_handle_t channel, const i2s_event_callbacks_t *callbacks,
                                                     void *ctx)
{
    return ESP_OK;
}

esp_err_t __wrap_i2s_channel_enable(i2s_chan_handle_t channel)
{
    channel->is_enabled = channel->bytes_per_s > 0;
    return channel->is_enabled ? ESP_OK : ESP_ERR_INVALID_STATE;
}

esp_err_t __wrap_i2s_channel_disable(i2s_chan_handle_t channel)
{
    channel->is_enabled = false;
    return ESP_OK;
}

esp_err_t __wrap_i2s_channel_read(i2s_chan_handle_t channel, void *into, size_t bytes, size_t *read,
                                  uint32_t timeout_ms)
{
    const size_t given = channel->is_enabled ? bytes : 0;
    const uint64_t us = given ? given * 1000000ull / channel->bytes_per_s : 1000ull * timeout_ms;
    if (gs_clock_has_caller()) {
        gs_clock_sleep_until_us(gs_clock_now_us() + us);
    } else {
        vTaskDelay(1 + pdMS_TO_TICKS(us / 1000));
    }
    memset(into, 0, given);
    if (read) {
        *read = given;
    }
    return channel->is_enabled ? ESP_OK : ESP_ERR_INVALID_STATE;
}
