/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "driver/i2s_common.h"

typedef enum { I2S_PDM_DSR_8S, I2S_PDM_DSR_16S } i2s_pdm_dsr_t;
typedef enum { I2S_PDM_SLOT_RIGHT = 1, I2S_PDM_SLOT_LEFT = 2, I2S_PDM_SLOT_BOTH = 3 } i2s_pdm_slot_mask_t;

typedef struct {
    struct {
        uint32_t sample_rate_hz;
        i2s_pdm_dsr_t dn_sample_mode;
    } clk_cfg;
    struct {
        i2s_data_bit_width_t data_bit_width;
        i2s_slot_mode_t slot_mode;
        i2s_pdm_slot_mask_t slot_mask;
    } slot_cfg;
    struct {
        gpio_num_t clk;
        gpio_num_t din;
        struct {
            uint32_t clk_inv : 1;
        } invert_flags;
    } gpio_cfg;
} i2s_pdm_rx_config_t;

#define I2S_PDM_RX_CLK_DEFAULT_CONFIG(rate) {.sample_rate_hz = rate}
#define I2S_PDM_RX_SLOT_DEFAULT_CONFIG(bits, mode) {.data_bit_width = bits, .slot_mode = mode}

esp_err_t i2s_channel_init_pdm_rx_mode(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config);
