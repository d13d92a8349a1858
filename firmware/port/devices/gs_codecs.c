/* What Everest's ES7210 and ES8311 send, given their registers. The fields are those that Espressif's esp_codec_dev sets
   (device/es7210 and device/es8311). Both codecs are modelled as secondaries, with the formats I2S and left-justified. */
#include "gs_models.h"

#define CODEC_GAIN_HALF_DB 60 /* A board's `microphone.gain` assumes 30 dB. */
#define OVERSAMPLING_CLOCKS 16u

/* A codec is silent unless these bits of a register have this value. */
typedef struct {
    uint8_t number;
    uint8_t mask;
    uint8_t value;
} codec_need_t;

static bool codec_runs(const uint8_t *registers, const codec_need_t *needs, size_t count)
{
    for (size_t i = 0; registers && i < count; ++i) {
        if ((registers[needs[i].number] & needs[i].mask) != needs[i].value) {
            gs_note_trouble(
                "the codec is not recording, because its register {:#04x} holds {:#04x}; see board_start_codec",
                needs[i].number, registers[needs[i].number]);
            return false;
        }
    }
    return registers != NULL;
}

static bool codec_has_clock(const gs_i2s_link_t *link, uint32_t oversampling, uint32_t divider, uint32_t multiplier)
{
    return gs_is_as_wired("MCLK is {} times the sample rate, but the codec's dividers need {}",
                          (int32_t)link->frame_master_clocks,
                          (int32_t)(OVERSAMPLING_CLOCKS * oversampling * divider / multiplier));
}

static uint32_t codec_word_bits(uint32_t field)
{
    static const uint8_t bits[8] = {24, 20, 18, 16, 32};
    return bits[field & 7u];
}

gs_slot_t gs_es7210_slot(const gs_i2s_link_t *link, bool is_right)
{
    const uint8_t *const registers = gs_board_registers(GS_ES7210_ADDRESS);
    const uint8_t amplifier = is_right ? 0x44 : 0x43;
    const codec_need_t needs[] = {
        {0x00, 0x31, 0x01},                   /* The state machine runs, and the converters are not in reset. */
        {0x01, 0x0b, 0x00},                   /* Their clocks are on. */
        {0x06, 0x07, 0x00},                   /* The digital part has power. */
        {0x08, 0x01, 0x00},                   /* It does not drive the clocks. */
        {0x11, 0x02, 0x00},                   /* The format is not DSP, */
        {0x12, 0x03, 0x00},                   /* nor TDM. */
        {0x15, is_right ? 0x02 : 0x01, 0x00}, /* The channel is not muted. */
        {0x40, 0x80, 0x00},                   /* The analog part has power, */
        {0x4b, 0xff, 0x00},                   /* and so have the microphones 1 and 2. */
        {amplifier, 0x10, 0x10},              /* The input is selected. */
    };
    if (!codec_runs(registers, needs, sizeof needs / sizeof *needs) ||
        !codec_has_clock(link, registers[0x07] & 0x3fu, registers[0x02] & 0x1fu, registers[0x02] & 0x40 ? 2 : 1)) {
        return (gs_slot_t){0};
    }
    const int32_t step = registers[amplifier] & 0x0f; /* A step has 3 dB up to 33 dB, and 1.5 dB beyond. */
    const int32_t half_db = step <= 11 ? 6 * step : 33 + 3 * step;
    return (gs_slot_t){codec_word_bits(registers[0x11] >> 5), half_db - CODEC_GAIN_HALF_DB, !(registers[0x11] & 1)};
}

gs_slot_t gs_es8311_slot(const gs_i2s_link_t *link, bool is_right)
{
    const uint8_t *const registers = gs_board_registers(GS_ES8311_ADDRESS);
    const codec_need_t needs[] = {
        {0x00, 0xdf, 0x80},                   /* It runs, nothing is in reset, and it does not drive the clocks. */
        {0x01, 0xba, 0x3a},                   /* The converter's clocks are on, and come from the pin MCLK. */
        {0x0a, 0x42, 0x00},                   /* The output is not muted, and its format is not DSP. */
        {0x0d, 0xf0, 0x00},                   /* The analog part has power, */
        {0x0e, 0x70, 0x00},                   /* and so have the amplifier and the converter. */
        {0x14, 0x50, 0x10},                   /* The analog input is selected. */
        {0x44, is_right ? 0x70 : 0x00, 0x00}, /* The right slot can carry the speaker's signal instead. */
    };
    if (!codec_runs(registers, needs, sizeof needs / sizeof *needs) ||
        !codec_has_clock(link, registers[0x03] & 0x3fu, (1u + (registers[0x02] >> 5)) * (1u + (registers[0x05] >> 4)),
                         1u << (registers[0x02] >> 3 & 3))) {
        return (gs_slot_t){0};
    }
    /* The amplifier has steps of 3 dB, the scale of 6 dB around its default, and the volume of 0.5 dB. */
    const int32_t half_db = 6 * (registers[0x14] & 0x0f) + 12 * ((registers[0x16] & 7) - 4) + registers[0x17] - 0xbf;
    return (gs_slot_t){codec_word_bits(registers[0x0a] >> 2), half_db - CODEC_GAIN_HALF_DB, !(registers[0x0a] & 1)};
}
