/* What gossamer_board.c drives: the button, the light, the power switches, and the chips on the board's own bus.

   Those chips are plain registers that start as zeros, at whichever addresses are used. */
#include "gs_board_pins.h"
#include "gs_line_messages.h"
#include "gs_models.h"

#define BOARD_CHIPS_MAX 6u

typedef struct {
    uint16_t address;
    uint8_t pointer;
    uint8_t registers[GS_DEVICE_REGISTERS];
} board_chip_t;

/* This is a row of the lists in gossamer_pins.h. */
typedef struct {
    uint8_t address;
    uint8_t number;
    uint8_t value;
    uint8_t mask;
} board_bits_t;

static struct {
    uint64_t inputs;
    uint64_t outputs;
    uint64_t levels;
    bool is_strip_lit;
    bool has_power;
    board_chip_t *chips[BOARD_CHIPS_MAX];
} wiring;

/* --- chips -------------------------------------------------------------------------------------------------------- */

static board_chip_t *board_chip(uint16_t address)
{
    for (board_chip_t **chip = wiring.chips; chip < wiring.chips + BOARD_CHIPS_MAX; ++chip) {
        if (!*chip && (*chip = calloc(1, sizeof **chip)) != NULL) {
            (*chip)->address = address;
        }
        if (*chip && (*chip)->address == address) {
            return *chip;
        }
    }
    return NULL;
}

uint8_t *gs_board_registers(uint16_t address)
{
    board_chip_t *const chip = board_chip(address);
    return chip ? chip->registers : NULL;
}

#if defined(BOARD_POWER) || defined(BOARD_LIGHT_ON)
/* Return whether the registers hold what a sequence of writes leaves behind. */
static bool board_holds(const board_bits_t *writes, size_t count)
{
    for (const board_bits_t *bits = writes; bits < writes + count; ++bits) {
        const uint8_t *const registers = gs_board_registers(bits->address);
        int mask = bits->mask;
        for (const board_bits_t *later = bits + 1; later < writes + count; ++later) {
            mask &= later->address == bits->address && later->number == bits->number ? ~later->mask : mask;
        }
        if (!registers || (registers[bits->number] ^ bits->value) & mask) {
            return false;
        }
    }
    return true;
}
#endif

bool gs_board_has_bus_at(int sda, int scl)
{
#ifdef BOARD_BUS_SDA
    return sda == BOARD_BUS_SDA && scl == BOARD_BUS_SCL;
#else
    (void)sda;
    (void)scl;
    return false;
#endif
}

/* Return the bit of a register that a press of the button sets, and that writing a 1 clears. */
static uint8_t button_flag(const board_chip_t *chip)
{
#ifdef BOARD_BUTTON_FLAG
    static const board_bits_t flag[] = {BOARD_BUTTON_FLAG};
    return chip->address == flag->address && chip->pointer == flag->number ? flag->value : 0;
#else
    (void)chip;
    return 0;
#endif
}

bool gs_board_transfer(uint16_t address, const uint8_t *out, size_t out_len, uint8_t *in, size_t in_len)
{
    board_chip_t *const chip = out_len + in_len > 0 ? board_chip(address) : NULL;
    if (!chip) {
        return out_len + in_len == 0;
    }
    chip->pointer = out_len > 0 ? out[0] : chip->pointer;
    for (size_t i = 1; i < out_len; ++i, ++chip->pointer) {
        uint8_t *const value = &chip->registers[chip->pointer];
        *value = button_flag(chip) ? (uint8_t)(*value & ~out[i]) : out[i];
    }
    for (size_t i = 0; i < in_len; ++i, ++chip->pointer) {
        chip->registers[chip->pointer] |= gs_port_is_pressed() ? button_flag(chip) : 0;
        in[i] = chip->registers[chip->pointer];
    }
    return true;
}

/* --- pins --------------------------------------------------------------------------------------------------------- */

esp_err_t gs_board_gpio_config(const gpio_config_t *config)
{
    const uint64_t pins = config->pin_bit_mask;
    wiring.inputs = config->mode & GPIO_MODE_INPUT ? wiring.inputs | pins : wiring.inputs & ~pins;
    wiring.outputs = config->mode & GPIO_MODE_OUTPUT ? wiring.outputs | pins : wiring.outputs & ~pins;
#ifdef GS_WRAPS_DRIVERS
    return gpio_config(config);
#else
    return ESP_OK;
#endif
}

esp_err_t gs_board_gpio_set_level(gpio_num_t pin, uint32_t level)
{
    wiring.levels = level ? wiring.levels | 1ull << pin : wiring.levels & ~(1ull << pin);
    return ESP_OK;
}

/* Pin 0 of a trace is the button of every board, so that one trace serves them all. GPIO 0 is an input from the reset. */
int gs_board_gpio_get_level(gpio_num_t pin)
{
    return !(gs_port_is_pressed() && (pin == GPIO_NUM_0 || wiring.inputs >> pin & 1u));
}

/* --- power and light ---------------------------------------------------------------------------------------------- */

bool gs_board_has_power(void)
{
    if (wiring.has_power) {
        return true;
    }
    wiring.has_power = true;
#ifdef BOARD_POWER
    static const board_bits_t power[] = {BOARD_POWER};
    wiring.has_power &= board_holds(power, sizeof power / sizeof *power);
#endif
#ifdef BOARD_HIGH_PINS
    wiring.has_power &= (wiring.outputs & wiring.levels & BOARD_HIGH_PINS) == BOARD_HIGH_PINS &&
                        (wiring.outputs & ~wiring.levels & BOARD_LOW_PINS) == BOARD_LOW_PINS;
#endif
    if (!wiring.has_power) {
        gs_note_trouble("the board's parts have no power; call board_open first", 0, 0);
    }
    return wiring.has_power;
}

void gs_board_set_strip(bool is_lit)
{
    wiring.is_strip_lit = is_lit;
}

void gs_board_log_light(uint8_t red, uint8_t green, uint8_t blue)
{
    const unsigned colour = (unsigned)red << 16 | (unsigned)green << 8 | blue;
#if defined(BOARD_STRIP_PIN)
    const bool is_lit = wiring.is_strip_lit;
#elif defined(BOARD_LED_PIN)
    const bool is_lit =
        (wiring.outputs >> BOARD_LED_PIN & 1u) && (wiring.levels >> BOARD_LED_PIN & 1u) == BOARD_LED_LIT_LEVEL;
#elif defined(BOARD_LIGHT_ON)
    static const board_bits_t on[] = {BOARD_LIGHT_ON};
    const bool is_lit = board_holds(on, sizeof on / sizeof *on);
#else
    const bool is_lit = colour != 0; /* The same tests then serve a board without a light. */
#endif
    gs_line_send_light(!is_lit ? 0 : colour ? colour : 0xffffffu);
}
