#include "microphone.h"

#include <string.h>

#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "esp_attr.h"
#include "gossamer_board.h"

/* The microphone's clock is 64 times its rate. At 8 kHz that is too slow for many, so it runs at 16 kHz. */
#define RAW_HZ 16000
#define RAW_BLOCK (2 * MICROPHONE_BLOCK)
#define DMA_BLOCKS 6       /* the driver keeps one less: 200 ms */
#define OFFSET_RATE 0.008f /* removes the offset, and what is below 20 Hz */

/* The low-pass filter before every second sample is dropped: flat up to 3.4 kHz, and 75 dB down from 4.6 kHz on. It has 63
   taps in a Kaiser window (beta 7). The middle one is 0.5, those at even distances are 0, and these are at 1, 3, 5, ... */
static const float TAPS[] = {0.3172424f, -0.1029273f, 0.0584880f, -0.0384740f, 0.0267702f, -0.0190063f,
                             0.0135094f, -0.0094947f, 0.0065345f, -0.0043636f, 0.0027989f, -0.0017021f,
                             0.0009628f, -0.0004903f, 0.0002099f, -0.0000609f};
#define REACH 31

static i2s_chan_handle_t channel;
static volatile uint32_t overflows;

#if defined(BOARD_MICROPHONE_PDM)

typedef int16_t raw_t;
#define RAW_PER_COUNT 1.0f

static esp_err_t set_mode(void)
{
    i2s_pdm_rx_config_t config = {
        .clk_cfg = I2S_PDM_RX_CLK_DEFAULT_CONFIG(RAW_HZ),
        .slot_cfg = I2S_PDM_RX_SLOT_DEFAULT_CONFIG(I2S_DATA_BIT_WIDTH_16BIT, I2S_SLOT_MODE_MONO),
        .gpio_cfg = {.clk = BOARD_MICROPHONE_CLOCK, .din = BOARD_MICROPHONE_DATA},
    };
    config.slot_cfg.slot_mask = BOARD_MICROPHONE_IS_RIGHT ? I2S_PDM_SLOT_RIGHT : I2S_PDM_SLOT_LEFT;
    return i2s_channel_init_pdm_rx_mode(channel, &config);
}

#else

#if defined(BOARD_MICROPHONE_I2S)
typedef int32_t raw_t; /* The upper 24 bits are the sample. */
#define RAW_PER_COUNT 65536.0f
#define RAW_BITS I2S_DATA_BIT_WIDTH_32BIT
#else
typedef int16_t raw_t; /* A codec sends 16 bits. */
#define RAW_PER_COUNT 1.0f
#define RAW_BITS I2S_DATA_BIT_WIDTH_16BIT
#endif

static esp_err_t set_mode(void)
{
    i2s_std_config_t config = {
        .clk_cfg = I2S_STD_CLK_DEFAULT_CONFIG(RAW_HZ), /* The master clock is 256 times as fast. */
        .slot_cfg = I2S_STD_PHILIPS_SLOT_DEFAULT_CONFIG(RAW_BITS, I2S_SLOT_MODE_MONO),
        .gpio_cfg = {.mclk = BOARD_MICROPHONE_MASTER_CLOCK,
                     .bclk = BOARD_MICROPHONE_CLOCK,
                     .ws = BOARD_MICROPHONE_WORD_SELECT,
                     .dout = I2S_GPIO_UNUSED,
                     .din = BOARD_MICROPHONE_DATA},
    };
    config.slot_cfg.slot_mask = BOARD_MICROPHONE_IS_RIGHT ? I2S_STD_SLOT_RIGHT : I2S_STD_SLOT_LEFT;
    return i2s_channel_init_std_mode(channel, &config);
}

#endif

static IRAM_ATTR bool on_overflow(i2s_chan_handle_t handle, i2s_event_data_t *event, void *ctx)
{
    overflows = overflows + 1;
    return false;
}

esp_err_t microphone_open(void)
{
    const i2s_event_callbacks_t callbacks = {.on_recv_q_ovf = on_overflow};
    const i2s_role_t role = BOARD_MICROPHONE_IS_SECONDARY ? I2S_ROLE_SLAVE : I2S_ROLE_MASTER;
    i2s_chan_config_t config = I2S_CHANNEL_DEFAULT_CONFIG(I2S_NUM_0, role); /* Only port 0 decodes PDM. */
    config.dma_desc_num = DMA_BLOCKS;
    config.dma_frame_num = RAW_BLOCK;
    esp_err_t err = board_open();
    if (err != ESP_OK || (err = i2s_new_channel(&config, NULL, &channel)) != ESP_OK) {
        return err;
    }
    if ((err = set_mode()) != ESP_OK ||
        (err = i2s_channel_register_event_callback(channel, &callbacks, NULL)) != ESP_OK ||
        (err = i2s_channel_enable(channel)) != ESP_OK) {
        i2s_del_channel(channel);
    } else if ((err = board_start_codec(RAW_HZ)) != ESP_OK) { /* A codec needs its clocks before it is set up. */
        i2s_channel_disable(channel);
        i2s_del_channel(channel);
    }
    return err;
}

static void decimate(const raw_t raw[RAW_BLOCK], int16_t samples[MICROPHONE_BLOCK])
{
    static float line[2 * REACH + RAW_BLOCK]; /* the end of the last block, and this one */
    static float offset;
    memmove(line, line + RAW_BLOCK, 2 * REACH * sizeof *line);
    for (int i = 0; i < RAW_BLOCK; ++i) {
        const float value = (float)raw[i] * (BOARD_MICROPHONE_GAIN / RAW_PER_COUNT) - offset;
        offset += OFFSET_RATE * value;
        line[2 * REACH + i] = value;
    }
    for (int i = 0; i < MICROPHONE_BLOCK; ++i) {
        const float *middle = line + REACH + 2 * i;
        float sum = 0.5f * *middle;
        for (int away = 1; away <= REACH; away += 2) {
            sum += TAPS[away / 2] * (middle[away] + middle[-away]);
        }
        samples[i] = (int16_t)(sum >= INT16_MAX   ? INT16_MAX
                               : sum <= INT16_MIN ? INT16_MIN
                                                  : sum + (sum < 0 ? -0.5f : 0.5f));
    }
}

esp_err_t microphone_read(int16_t samples[MICROPHONE_BLOCK])
{
    static raw_t raw[RAW_BLOCK];
    static uint32_t reported;
    size_t bytes;
    const esp_err_t err = i2s_channel_read(channel, raw, sizeof raw, &bytes, 1000);
    if (err != ESP_OK || bytes != sizeof raw) {
        return err != ESP_OK ? err : ESP_FAIL;
    }
    decimate(raw, samples);
    const uint32_t now = overflows;
    const bool is_whole = now == reported;
    reported = now;
    return is_whole ? ESP_OK : ESP_FAIL;
}
