/* The I2C sensor that an owner describes in `fleet.device`: byte registers, of which some show the trace's channels. */
#include "gs_models.h"

static struct {
    uint8_t registers[GS_DEVICE_REGISTERS];
    uint8_t pointer;
} described;

static void described_reset(void)
{
    memcpy(described.registers, gs_device.initial, sizeof described.registers);
    described.pointer = 0;
}

static void described_write(const uint8_t *bytes, size_t len)
{
    described.pointer = bytes[0] & gs_device.register_mask;
    for (size_t i = 1; i < len; ++i) {
        described.registers[described.pointer++] = bytes[i];
    }
}

static bool described_is_set_up(void)
{
    for (uint32_t number = 0; number < GS_DEVICE_REGISTERS; ++number) {
        if ((described.registers[number] ^ gs_device.needed_values[number]) & gs_device.needed_masks[number]) {
            gs_note_trouble("the register {:#04x} holds {:#04x}, which is not what fleet.device.needs asks for",
                            (int32_t)number, described.registers[number]);
            return false;
        }
    }
    return true;
}

static uint8_t described_byte(const int16_t *values, uint32_t offset)
{
    const uint32_t width = gs_device.value_bytes;
    const int64_t codes = (int64_t)1 << 8 * width;
    const int64_t least = gs_device.is_signed ? -codes / 2 : 0;
    const int64_t code = gs_clamp(gs_divide(values[offset / width] * gs_device.scale, 65536), least, least + codes - 1);
    return (uint8_t)((uint64_t)code >> 8 * (gs_device.is_big_endian ? width - 1 - offset % width : offset % width));
}

static void described_read(uint8_t *bytes, size_t len)
{
    int16_t values[GS_FLEET_CHANNELS_MAX] = {0};
    bool has_measured = false;
    if (len > 1 && gs_device.data_register >= 0) {
        gs_note_setting("the driver reads {} bytes from the register {:#04x}", (int32_t)len, described.pointer);
    }
    for (uint32_t i = 0; i < len; ++i, ++described.pointer) {
        const uint32_t offset =
            gs_device.data_register < 0 ? i : (uint32_t)(described.pointer - gs_device.data_register);
        const bool is_data = offset < gs_device.channels * gs_device.value_bytes;
        if (is_data && !has_measured && described_is_set_up()) {
            (void)gs_scene_read(gs_port_now_us(), values);
            has_measured = true;
        }
        bytes[i] = is_data ? described_byte(values, offset) : described.registers[described.pointer];
    }
}

const gs_i2c_model_t gs_register_model = {1000000, described_reset, described_write, described_read};
