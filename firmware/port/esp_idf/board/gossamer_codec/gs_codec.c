#include "gs_codec.h"

#include <stdbool.h>
#include <stddef.h>

#include "esp_codec_dev_defaults.h"

#define ES7210_GAIN_DB 30.0f
#define ES8311_SCALE_DB 24.0f /* This is the chip's default. The driver sets the amplifier before it to 30 dB. */

/* Both are made once, so that repeated attempts take no more memory. */
static const audio_codec_ctrl_if_t *control;
static const audio_codec_if_t *codec;

static bool attach(i2c_master_bus_handle_t bus, uint8_t address)
{
    audio_codec_i2c_cfg_t config = {.addr = address, .bus_handle = bus};
    if (!control) {
        control = audio_codec_new_i2c_ctrl(&config);
    }
    return control != NULL;
}

static bool set_format(uint32_t rate_hz, uint8_t bits)
{
    esp_codec_dev_sample_info_t format = {.bits_per_sample = bits, .channel = 2, .sample_rate = rate_hz};
    return codec->set_fs(codec, &format) == ESP_CODEC_DEV_OK;
}

/* Enabling resets the ES7210's gain, so the gain comes last. */
static bool start(uint32_t rate_hz, float gain_db)
{
    return set_format(rate_hz, 16) && codec->enable(codec, true) == ESP_CODEC_DEV_OK &&
           codec->set_mic_gain(codec, gain_db) == ESP_CODEC_DEV_OK;
}

esp_err_t gs_codec_start_es7210(i2c_master_bus_handle_t bus, uint32_t rate_hz)
{
    if (!codec && attach(bus, ES7210_CODEC_DEFAULT_ADDR)) {
        es7210_codec_cfg_t config = {.ctrl_if = control, .mic_selected = ES7210_SEL_MIC1 | ES7210_SEL_MIC2};
        codec = es7210_codec_new(&config);
    }
    if (!codec) {
        return ESP_ERR_NOT_FOUND;
    }
    return start(rate_hz, ES7210_GAIN_DB) && codec->mute_mic(codec, false) == ESP_CODEC_DEV_OK ? ESP_OK : ESP_FAIL;
}

esp_err_t gs_codec_start_es8311(i2c_master_bus_handle_t bus, uint32_t rate_hz)
{
    if (!codec && attach(bus, ES8311_CODEC_DEFAULT_ADDR)) {
        es8311_codec_cfg_t config = {.ctrl_if = control,
                                     .codec_mode = ESP_CODEC_DEV_WORK_MODE_ADC,
                                     .pa_pin = -1,
                                     .use_mclk = true,
                                     .no_dac_ref = true};
        codec = es8311_codec_new(&config);
    }
    if (!codec) {
        return ESP_ERR_NOT_FOUND;
    }
    /* The chip keeps the word length of earlier firmware, and the driver clears that field only for 24 bits. */
    return set_format(rate_hz, 24) && start(rate_hz, ES8311_SCALE_DB) ? ESP_OK : ESP_FAIL;
}
