/* A receiving channel of ESP-IDF's I2S driver, with the states and the queue of DMA buffers of esp_driver_i2s/i2s_common.c.

   Buffers are filled only when they are read, so `on_recv_q_ovf` is called by the next read, and `on_recv` never. */
#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "gs_models.h"

#define I2S_PORTS 2u
#define DMA_BUFFER_BYTES_MAX 4092u
#define PIECE_FRAMES 128u

struct i2s_channel_obj_t {
    enum { CHANNEL_FREE, CHANNEL_REGISTERED, CHANNEL_READY, CHANNEL_RUNNING } state;
    gs_i2s_link_t link;
    uint32_t slots;
    bool is_right; /* This selects the slot in mono. */
    uint32_t sample_bytes;
    uint32_t buffers;
    uint32_t buffer_frames;
    uint32_t buffer_bytes;
    uint8_t *dma;          /* It takes as much heap as the real buffers, but only the first is used. */
    uint32_t unread_bytes; /* These are at the end of that buffer. */
    uint64_t next_frame;   /* The next buffer begins with this frame, counted from the fleet's start. */
    i2s_isr_callback_t on_overflow;
    void *ctx;
};

static struct i2s_channel_obj_t i2s_channels[I2S_PORTS];

static esp_err_t refuse_i2s(esp_err_t err, const char *reason)
{
    gs_note_trouble(reason, 0, 0);
    return err;
}

esp_err_t GS_STAND_IN(i2s_new_channel)(const i2s_chan_config_t *config, i2s_chan_handle_t *sending,
                                       i2s_chan_handle_t *receiving)
{
    if (sending || !receiving) {
        return refuse_i2s(ESP_ERR_NOT_SUPPORTED,
                          "i2s_new_channel is asked for a sending channel, which is not simulated");
    }
    if (config->dma_desc_num < 2 || config->dma_frame_num == 0) {
        return refuse_i2s(ESP_ERR_INVALID_ARG, "I2S needs at least two DMA buffers, which are not empty");
    }
    for (uint32_t port = 0; port < I2S_PORTS; ++port) {
        if (i2s_channels[port].state == CHANNEL_FREE && (config->id == I2S_NUM_AUTO || (uint32_t)config->id == port)) {
            *receiving = &i2s_channels[port];
            **receiving = (struct i2s_channel_obj_t){.state = CHANNEL_REGISTERED,
                                                     .link.drives_clocks = config->role == I2S_ROLE_MASTER,
                                                     .buffers = config->dma_desc_num,
                                                     .buffer_frames = config->dma_frame_num};
            return ESP_OK;
        }
    }
    return refuse_i2s(ESP_ERR_NOT_FOUND, "the I2S port already has a channel");
}

esp_err_t GS_STAND_IN(i2s_del_channel)(i2s_chan_handle_t channel)
{
    if (!channel || channel->state == CHANNEL_RUNNING) {
        return channel ? ESP_ERR_INVALID_STATE : ESP_ERR_INVALID_ARG;
    }
    free(channel->dma);
    memset(channel, 0, sizeof *channel);
    return ESP_OK;
}

static esp_err_t init_channel(i2s_chan_handle_t channel, gs_i2s_link_t link, uint32_t bits, uint32_t slots,
                              bool is_right)
{
    const uint32_t frame_bytes = bits / 8 * slots;
    if (!channel || frame_bytes == 0 || bits > 32 || link.rate_hz == 0) {
        return refuse_i2s(ESP_ERR_INVALID_ARG, "the I2S mode lacks a channel, a rate or a valid width");
    }
    if (channel->state != CHANNEL_REGISTERED) {
        return refuse_i2s(ESP_ERR_INVALID_STATE, "the I2S channel is initialized twice");
    }
    link.drives_clocks = channel->link.drives_clocks;
    channel->link = link;
    channel->slots = slots;
    channel->is_right = is_right;
    channel->sample_bytes = bits / 8;
    channel->buffer_frames = (uint32_t)gs_clamp(channel->buffer_frames, 1, DMA_BUFFER_BYTES_MAX / frame_bytes);
    channel->buffer_bytes = channel->buffer_frames * frame_bytes;
    channel->dma = GS_CALLOC(channel->buffers * channel->buffer_bytes, MALLOC_CAP_DMA);
    if (!channel->dma) {
        return refuse_i2s(ESP_ERR_NO_MEM, "there is no memory for the I2S buffers");
    }
    channel->state = CHANNEL_READY;
    gs_note_setting(slots == 1 ? "I2S runs at {} Hz with {} bits, in mono"
                               : "I2S runs at {} Hz with {} bits, in stereo",
                    (int32_t)link.rate_hz, (int32_t)bits);
    return ESP_OK;
}

esp_err_t GS_STAND_IN(i2s_channel_init_pdm_rx_mode)(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    const gs_i2s_link_t link = {.is_pdm = true,
                                .rate_hz = config->clk_cfg.sample_rate_hz,
                                .frame_clocks = config->clk_cfg.dn_sample_mode == I2S_PDM_DSR_16S ? 128 : 64,
                                .clock_pin = config->gpio_cfg.clk,
                                .data_pin = config->gpio_cfg.din};
    if (channel && channel != &i2s_channels[0]) {
        return refuse_i2s(ESP_ERR_INVALID_ARG, "only the I2S port 0 decodes PDM");
    }
    const bool is_right = (config->slot_cfg.slot_mask == I2S_PDM_SLOT_RIGHT) != config->gpio_cfg.invert_flags.clk_inv;
    return init_channel(channel, link, config->slot_cfg.data_bit_width, config->slot_cfg.slot_mode, is_right);
}

esp_err_t GS_STAND_IN(i2s_channel_init_std_mode)(i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    const i2s_std_slot_config_t *const slot = &config->slot_cfg;
    const uint32_t bits = slot->data_bit_width;
    const gs_i2s_link_t link = {.skips_a_bit = slot->bit_shift,
                                .rate_hz = config->clk_cfg.sample_rate_hz,
                                .frame_clocks = 2 * (uint32_t)gs_clamp(slot->slot_bit_width, bits, 32),
                                .frame_master_clocks = config->clk_cfg.mclk_multiple,
                                .master_clock_pin = config->gpio_cfg.mclk,
                                .clock_pin = config->gpio_cfg.bclk,
                                .word_select_pin = config->gpio_cfg.ws,
                                .data_pin = config->gpio_cfg.din};
    const bool swaps_slots = slot->ws_pol != config->gpio_cfg.invert_flags.ws_inv;
    return init_channel(channel, link, bits, slot->slot_mode, (slot->slot_mask == I2S_STD_SLOT_RIGHT) != swaps_slots);
}

esp_err_t GS_STAND_IN(i2s_channel_register_event_callback)(i2s_chan_handle_t channel,
                                                           const i2s_event_callbacks_t *callbacks, void *ctx)
{
    if (!channel || channel->state == CHANNEL_RUNNING) {
        return refuse_i2s(ESP_ERR_INVALID_STATE, "I2S callbacks must be registered before the channel is enabled");
    }
    if (callbacks->on_recv) {
        gs_note_setting("the simulated I2S driver never calls on_recv", 0, 0);
    }
    channel->on_overflow = callbacks->on_recv_q_ovf;
    channel->ctx = ctx;
    return ESP_OK;
}

static uint64_t present_frame(i2s_chan_handle_t channel)
{
    return gs_port_now_us() * gs_microphone_rate_hz(&channel->link) / GS_SECOND_US;
}

esp_err_t GS_STAND_IN(i2s_channel_enable)(i2s_chan_handle_t channel)
{
    if (!channel || channel->state != CHANNEL_READY) {
        return refuse_i2s(ESP_ERR_INVALID_STATE, "the I2S channel is enabled twice, or before its mode is initialized");
    }
    gs_devices_note_source();
    channel->state = CHANNEL_RUNNING;
    channel->next_frame = present_frame(channel);
    channel->unread_bytes = 0;
    return ESP_OK;
}

esp_err_t GS_STAND_IN(i2s_channel_disable)(i2s_chan_handle_t channel)
{
    if (!channel || channel->state != CHANNEL_RUNNING) {
        return ESP_ERR_INVALID_STATE;
    }
    channel->state = CHANNEL_READY;
    return ESP_OK;
}

/* The queue holds all buffers but the one that is being filled, and drops the oldest. */
static void drop_overflow(i2s_chan_handle_t channel)
{
    while (present_frame(channel) >= channel->next_frame + channel->buffers * channel->buffer_frames) {
        i2s_event_data_t event = {.size = channel->buffer_bytes};
        channel->next_frame += channel->buffer_frames;
        gs_note_trouble("the {} I2S buffers of {} frames have overflowed, because they were read too late",
                        (int32_t)channel->buffers, (int32_t)channel->buffer_frames);
        if (channel->on_overflow) {
            (void)channel->on_overflow(channel, &event, channel->ctx);
        }
    }
}

static bool await_buffer(i2s_chan_handle_t channel, uint32_t timeout_ms)
{
    const uint64_t deadline_us = gs_port_now_us() + 1000 * (uint64_t)timeout_ms;
    const uint32_t rate_hz = gs_microphone_rate_hz(&channel->link);
    if (gs_device.kind == GS_DEVICE_MICROPHONE && gs_device_state.is_stalled) {
        (void)gs_await_device(deadline_us);
        channel->next_frame = present_frame(channel);
    }
    drop_overflow(channel);
    const uint64_t end_frame = channel->next_frame + channel->buffer_frames;
    const uint64_t full_us = rate_hz ? (end_frame * GS_SECOND_US + rate_hz - 1) / rate_hz : UINT64_MAX;
    if (full_us > gs_port_now_us()) {
        gs_port_sleep_until_us(full_us < deadline_us ? full_us : deadline_us);
    }
    return full_us <= deadline_us;
}

static void fill_buffer(i2s_chan_handle_t channel)
{
    static uint32_t words[PIECE_FRAMES];
    const uint32_t bytes = channel->sample_bytes;
    const uint32_t slots = channel->slots;
    for (uint32_t first = 0; first < channel->buffer_frames; first += PIECE_FRAMES) {
        const uint32_t count = (uint32_t)gs_clamp(channel->buffer_frames - first, 1, PIECE_FRAMES);
        for (uint32_t slot = 0; slot < slots; ++slot) {
            uint8_t *const samples = channel->dma + (first * slots + slot) * bytes;
            gs_microphone_send(&channel->link, slots == 1 ? channel->is_right : slot == 1, channel->next_frame + first,
                               count, words);
            for (uint32_t byte = 0; byte < bytes; ++byte) {
                for (uint32_t i = 0; i < count; ++i) {
                    samples[i * slots * bytes + byte] = (uint8_t)(words[i] >> 8 * (sizeof *words - bytes + byte));
                }
            }
        }
    }
    channel->next_frame += channel->buffer_frames;
    channel->unread_bytes = channel->buffer_bytes;
}

esp_err_t GS_STAND_IN(i2s_channel_read)(i2s_chan_handle_t channel, void *into, size_t bytes, size_t *read,
                                        uint32_t timeout_ms)
{
    size_t unreported;
    size_t *const done = read ? read : &unreported;
    *done = 0;
    if (!channel || channel->state != CHANNEL_RUNNING) {
        gs_port_sleep_until_us(gs_port_now_us() + 1000 * (uint64_t)timeout_ms);
        return refuse_i2s(ESP_ERR_INVALID_STATE, "the I2S channel is read without i2s_channel_enable");
    }
    while (*done < bytes) {
        if (channel->unread_bytes == 0) {
            if (!await_buffer(channel, timeout_ms)) {
                gs_note_trouble("i2s_channel_read times out after {} ms", (int32_t)timeout_ms, 0);
                return ESP_ERR_TIMEOUT;
            }
            if (channel->state != CHANNEL_RUNNING) { /* Another task has stopped it meanwhile. */
                break;
            }
            fill_buffer(channel);
        }
        const uint32_t part = bytes - *done < channel->unread_bytes ? (uint32_t)(bytes - *done) : channel->unread_bytes;
        memcpy((uint8_t *)into + *done, channel->dma + channel->buffer_bytes - channel->unread_bytes, part);
        channel->unread_bytes -= part;
        *done += part;
    }
    return ESP_OK;
}
