/* Texas Instruments' ADS1115, without its comparator. The names are those of its data sheet, SBAS444.

   A channel of the trace is the voltage at a pair of inputs, or the RMS value of a sine of the mains' frequency there. */
#include "gs_models.h"

enum { ADS_CONVERSION, ADS_CONFIG, ADS_LO_THRESH, ADS_HI_THRESH, ADS_REGISTERS };
enum { ADS_OS = 0x8000, ADS_SINGLE_SHOT = 0x0100 };
enum { ADS_MUX_AT = 12, ADS_PGA_AT = 9, ADS_DR_AT = 5 }; /* These fields have three bits. */

#define ADS_IDLE UINT64_MAX

static struct {
    uint16_t registers[ADS_REGISTERS];
    uint8_t pointer;
    uint64_t ready_us; /* The running conversion ends at this time. */
    uint32_t period_us;
    int32_t range_mv;
    int64_t peak; /* This is the amplitude that it measures of a sine whose RMS value is 65,536. */
    bool has_converted;
} ads;

static uint32_t ads_field(uint32_t lowest_bit)
{
    return ads.registers[ADS_CONFIG] >> lowest_bit & 7u;
}

static void ads_reset(void)
{
    memset(&ads, 0, sizeof ads);
    ads.registers[ADS_CONFIG] = 0x8583;
    ads.registers[ADS_LO_THRESH] = 0x8000;
    ads.registers[ADS_HI_THRESH] = 0x7fff;
    ads.ready_us = ADS_IDLE;
}

static void ads_configure(uint16_t config)
{
    static const uint16_t ranges_mv[] = {6144, 4096, 2048, 1024, 512, 256, 256, 256};
    static const uint16_t rates_hz[] = {8, 16, 32, 64, 128, 250, 475, 860};
    const int64_t root_2_over_pi = 29502; /* It has 16 fractional bits. */
    const bool starts = (config & ADS_OS) || !(config & ADS_SINGLE_SHOT);
    ads.registers[ADS_CONFIG] = (uint16_t)(starts ? config & ~ADS_OS : config | ADS_OS);
    const uint32_t rate_hz = rates_hz[ads_field(ADS_DR_AT)];
    ads.range_mv = ranges_mv[ads_field(ADS_PGA_AT)];
    ads.period_us = GS_SECOND_US / rate_hz;
    ads.ready_us = starts ? gs_port_now_us() + ads.period_us : ADS_IDLE;
    if (gs_device.mains_hz > 0) { /* A conversion averages over its period, which weakens a sine by sin(x) / x. */
        ads.peak =
            root_2_over_pi * gs_sine(gs_device.mains_hz, 2 * rate_hz) * rate_hz / gs_device.mains_hz / GS_SINE_ONE;
    }
    gs_note_setting("the range is {} mV, at {} conversions per second", ads.range_mv, (int32_t)rate_hz);
}

static int16_t ads_convert(uint64_t us, uint64_t scene_us)
{
    const uint8_t *const input = memchr(gs_device.inputs, (int)ads_field(ADS_MUX_AT), gs_device.channels);
    int16_t values[GS_DEVICE_INPUTS] = {0};
    (void)gs_scene_read(scene_us, values);
    if (!input) {
        gs_note_trouble("MUX is {:03b}, which selects inputs without a signal; the signal needs {:03b}",
                        (int32_t)ads_field(ADS_MUX_AT), gs_device.inputs[0]);
        return 0;
    }
    int64_t microvolts = values[input - gs_device.inputs] * gs_device.scale / 65536;
    if (gs_device.mains_hz > 0) {
        microvolts = microvolts * (ads.peak * gs_sine(us * gs_device.mains_hz, GS_SECOND_US) / GS_SINE_ONE) / 65536;
    }
    const int64_t code = gs_divide(microvolts * 32768, 1000 * ads.range_mv);
    if (code < INT16_MIN || code > INT16_MAX) {
        gs_note_trouble("the signal exceeds the range of {} mV", ads.range_mv, 0);
    }
    return (int16_t)gs_clamp(code, INT16_MIN, INT16_MAX);
}

static void ads_catch_up(void)
{
    const uint64_t us = gs_port_now_us();
    if (us < ads.ready_us) {
        return;
    }
    const bool is_single = ads.registers[ADS_CONFIG] & ADS_SINGLE_SHOT;
    const uint64_t ended_us = is_single ? ads.ready_us : us - (us - ads.ready_us) % ads.period_us;
    /* A trace steps just when the driver begins to measure, so a sine takes its present amplitude. */
    ads.registers[ADS_CONVERSION] = (uint16_t)ads_convert(ended_us, gs_device.mains_hz && !is_single ? us : ended_us);
    ads.registers[ADS_CONFIG] |= is_single ? ADS_OS : 0;
    ads.ready_us = is_single ? ADS_IDLE : ended_us + ads.period_us;
    ads.has_converted = true;
}

static void ads_write(const uint8_t *bytes, size_t len)
{
    ads.pointer = bytes[0] % ADS_REGISTERS;
    if (len < 3 || ads.pointer == ADS_CONVERSION) {
        return;
    }
    ads_catch_up();
    ads.registers[ads.pointer] = (uint16_t)(bytes[1] << 8 | bytes[2]);
    if (ads.pointer == ADS_CONFIG) {
        ads_configure(ads.registers[ADS_CONFIG]);
    }
}

static void ads_read(uint8_t *bytes, size_t len)
{
    ads_catch_up();
    if (ads.pointer == ADS_CONVERSION) {
        if (ads.ready_us == ADS_IDLE && !ads.has_converted) {
            gs_note_trouble("the converter is in single-shot mode, and no new conversion was started", 0, 0);
        }
        ads.has_converted = false;
    }
    for (size_t i = 0; i < len; ++i) {
        bytes[i] = (uint8_t)(ads.registers[ads.pointer] >> (i % 2 ? 0 : 8));
    }
}

/* Its high-speed mode needs a master code, which the ESP32-S3 does not send. */
const gs_i2c_model_t gs_ads1115_model = {400000, ads_reset, ads_write, ads_read};
