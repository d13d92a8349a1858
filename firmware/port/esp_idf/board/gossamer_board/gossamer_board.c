#include <stddef.h>

#include "driver/gpio.h"
#include "driver/i2c_master.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer_board.h"
#include "sdkconfig.h"

#if defined(BOARD_STRIP_PIN)
#include "gs_strip.h"
#endif
#if defined(GS_HAS_CODEC)
#include "gs_codec.h"
#endif

/* A chip whose PSRAM is started in the wrong mode does not boot. */
#if defined(CONFIG_SPIRAM) && defined(BOARD_PSRAM_IS_OCTAL) && BOARD_PSRAM_IS_OCTAL != defined(CONFIG_SPIRAM_MODE_OCT)
#error "sdkconfig has another PSRAM mode than this board; delete the file sdkconfig"
#endif

#define COUNT(array) (sizeof(array) / sizeof *(array))

static const char *const TAG = "board";

/* --- the bus of the board's own chips ----------------------------------------------------------------------------- */

#if defined(BOARD_BUS_SDA)

#define BUS_HZ 100000
#define TIMEOUT_MS 50

static i2c_master_bus_handle_t bus;

static esp_err_t open_bus(void)
{
    const i2c_master_bus_config_t config = {.i2c_port = BOARD_BUS_PORT,
                                            .sda_io_num = BOARD_BUS_SDA,
                                            .scl_io_num = BOARD_BUS_SCL,
                                            .clk_source = I2C_CLK_SRC_DEFAULT,
                                            .glitch_ignore_cnt = 7,
                                            .flags.enable_internal_pullup = true};
    return bus ? ESP_OK : i2c_new_master_bus(&config, &bus);
}

#endif

#if defined(BOARD_POWER) || defined(BOARD_LIGHT_ON) || defined(BOARD_BUTTON_FLAG) || \
    defined(BOARD_MICROPHONE_SETUP_SEND)

/* Each user of a chip keeps a handle of its own, so that tasks share nothing but the bus, which has a lock. */
static esp_err_t attach(uint8_t address, i2c_master_dev_handle_t *chip)
{
    const i2c_device_config_t config = {.device_address = address, .scl_speed_hz = BUS_HZ};
    if (!bus) {
        return ESP_ERR_INVALID_STATE;
    }
    return *chip ? ESP_OK : i2c_master_bus_add_device(bus, &config, chip);
}

#endif

#if defined(BOARD_POWER) || defined(BOARD_LIGHT_ON) || defined(BOARD_BUTTON_FLAG)

/* Some bits of a chip's register. The generated header gives the first four fields. */
typedef struct {
    uint8_t address;
    uint8_t number;
    uint8_t value;
    uint8_t mask;
} bits_t;

static esp_err_t write_bits(const bits_t *bits, i2c_master_dev_handle_t *chips, size_t count)
{
    esp_err_t err = ESP_OK;
    for (size_t i = 0; i < count && err == ESP_OK; ++i) {
        uint8_t before = 0;
        err = attach(bits[i].address, &chips[i]);
        if (err == ESP_OK && bits[i].mask != UINT8_MAX) {
            err = i2c_master_transmit_receive(chips[i], &bits[i].number, 1, &before, 1, TIMEOUT_MS);
        }
        const uint8_t bytes[] = {bits[i].number, (uint8_t)((before & ~bits[i].mask) | (bits[i].value & bits[i].mask))};
        if (err == ESP_OK) {
            err = i2c_master_transmit(chips[i], bytes, sizeof bytes, TIMEOUT_MS);
        }
    }
    return err;
}

#endif

/* --- power -------------------------------------------------------------------------------------------------------- */

#define SETTLE_MS 100 /* A camera needs this long after its reset. */

/* The level comes first, so that the pin never shows the other one. */
static esp_err_t open_output(int pin, gpio_mode_t mode, bool level)
{
    const gpio_config_t config = {.pin_bit_mask = 1ull << pin, .mode = mode};
    gpio_set_level((gpio_num_t)pin, level);
    return gpio_config(&config);
}

#if defined(BOARD_POWER_UNLESS)

/* Find out whether a step of BOARD_POWER has conditions under `unless`, and all of them hold. */
static esp_err_t check_unless(size_t step, bool *is_skipped)
{
    static const struct {
        size_t step;
        uint8_t address;
        uint8_t number;
        uint8_t mask;
        uint8_t lowest;
        uint8_t highest;
    } conditions[] = {BOARD_POWER_UNLESS};
    static i2c_master_dev_handle_t chips[COUNT(conditions)];
    for (size_t i = 0; i < COUNT(conditions); ++i) {
        if (conditions[i].step != step) {
            continue;
        }
        vTaskDelay(pdMS_TO_TICKS(SETTLE_MS)); /* An earlier step may have started the measurement. */
        uint8_t value = 0;
        esp_err_t err = attach(conditions[i].address, &chips[i]);
        if (err == ESP_OK) {
            err = i2c_master_transmit_receive(chips[i], &conditions[i].number, 1, &value, 1, TIMEOUT_MS);
        }
        value &= conditions[i].mask;
        *is_skipped = err == ESP_OK && value >= conditions[i].lowest && value <= conditions[i].highest;
        if (!*is_skipped) {
            return err;
        }
    }
    return ESP_OK;
}

#endif

static esp_err_t power_up(void)
{
    esp_err_t err = ESP_OK;
    for (int pin = 0; pin < GPIO_NUM_MAX && err == ESP_OK; ++pin) {
        if ((BOARD_HIGH_PINS | BOARD_LOW_PINS) >> pin & 1) {
            err = open_output(pin, GPIO_MODE_OUTPUT, BOARD_HIGH_PINS >> pin & 1);
        }
    }
#if defined(BOARD_BUS_SDA)
    err = err == ESP_OK ? open_bus() : err;
#endif
#if defined(BOARD_POWER)
    static const bits_t power[] = {BOARD_POWER};
    static i2c_master_dev_handle_t chips[COUNT(power)];
    for (size_t step = 0; step < COUNT(power) && err == ESP_OK; ++step) {
        bool is_skipped = false;
#if defined(BOARD_POWER_UNLESS)
        err = check_unless(step, &is_skipped);
#endif
        if (is_skipped) {
            ESP_LOGW(TAG, "a supply is left as it is, because `unless` holds for power[%u] of %s", (unsigned)step,
                     BOARD_NAME);
        } else if (err == ESP_OK) {
            err = write_bits(&power[step], &chips[step], 1);
        }
    }
#endif
#if defined(BOARD_POWER) || BOARD_HIGH_PINS || BOARD_LOW_PINS
    vTaskDelay(pdMS_TO_TICKS(SETTLE_MS));
#endif
    return err;
}

/* --- the light ---------------------------------------------------------------------------------------------------- */

static esp_err_t show(uint8_t red, uint8_t green, uint8_t blue)
{
#if defined(BOARD_STRIP_PIN)
    return gs_strip_fill(red, green, blue);
#elif defined(BOARD_LED_PIN)
    return gpio_set_level(BOARD_LED_PIN, (red || green || blue) == BOARD_LED_LIT_LEVEL);
#elif defined(BOARD_LIGHT_ON)
    static const bits_t on[] = {BOARD_LIGHT_ON};
    static const bits_t off[] = {BOARD_LIGHT_OFF};
    static i2c_master_dev_handle_t on_chips[COUNT(on)];
    static i2c_master_dev_handle_t off_chips[COUNT(off)];
    return red || green || blue ? write_bits(on, on_chips, COUNT(on)) : write_bits(off, off_chips, COUNT(off));
#else
    return ESP_OK;
#endif
}

static esp_err_t open_light(void)
{
    esp_err_t err = ESP_OK;
#if defined(BOARD_STRIP_PIN)
    err = gs_strip_open(BOARD_STRIP_PIN, BOARD_STRIP_COUNT);
#elif defined(BOARD_LED_PIN)
    err = open_output(BOARD_LED_PIN, BOARD_LED_IS_OPEN_DRAIN ? GPIO_MODE_OUTPUT_OD : GPIO_MODE_OUTPUT,
                      !BOARD_LED_LIT_LEVEL);
#endif
    return err == ESP_OK ? show(0, 0, 0) : err;
}

void board_light(uint8_t red, uint8_t green, uint8_t blue)
{
    (void)show(red, green, blue);
}

/* --- the button --------------------------------------------------------------------------------------------------- */

bool board_is_pressed(void)
{
#if defined(BOARD_BUTTON_PIN)
    return gpio_get_level(BOARD_BUTTON_PIN) == 0;
#elif defined(BOARD_BUTTON_FLAG)
    static const bits_t flag[] = {BOARD_BUTTON_FLAG};
    static i2c_master_dev_handle_t chip;
    uint8_t flags;
    return attach(flag->address, &chip) == ESP_OK &&
           i2c_master_transmit_receive(chip, &flag->number, 1, &flags, 1, TIMEOUT_MS) == ESP_OK &&
           (flags & flag->value) != 0 && write_bits(flag, &chip, 1) == ESP_OK;
#else
    return false;
#endif
}

static esp_err_t open_button(void)
{
#if defined(BOARD_BUTTON_PIN)
    const gpio_config_t config = {
        .pin_bit_mask = 1ull << BOARD_BUTTON_PIN, .mode = GPIO_MODE_INPUT, .pull_up_en = GPIO_PULLUP_ENABLE};
    return gpio_config(&config);
#else
    (void)board_is_pressed(); /* The press that switched the board on is no lesson. */
    return ESP_OK;
#endif
}

/* --- the audio processor ------------------------------------------------------------------------------------------ */

static esp_err_t open_audio_processor(void)
{
#if defined(BOARD_MICROPHONE_SETUP_SEND)
    static const uint8_t message[] = {BOARD_MICROPHONE_SETUP_SEND};
    static i2c_master_dev_handle_t chip;
    vTaskDelay(pdMS_TO_TICKS(BOARD_MICROPHONE_SETUP_AFTER_MS));
    const esp_err_t err = attach(BOARD_MICROPHONE_SETUP_ADDRESS, &chip);
    return err == ESP_OK ? i2c_master_transmit(chip, message, sizeof message, TIMEOUT_MS) : err;
#else
    return ESP_OK;
#endif
}

/* --- all parts ---------------------------------------------------------------------------------------------------- */

esp_err_t board_open(void)
{
    static const struct {
        const char *name;
        esp_err_t (*open)(void);
    } parts[] = {{"power supply", power_up},
                 {"button", open_button},
                 {"light", open_light},
                 {"audio processor", open_audio_processor}};
    static bool is_open[COUNT(parts)];
    esp_err_t first = ESP_OK;
    for (size_t i = 0; i < COUNT(parts); ++i) {
        const esp_err_t err = is_open[i] ? ESP_OK : parts[i].open();
        is_open[i] = err == ESP_OK;
        if (err != ESP_OK) {
            ESP_LOGE(TAG, "the %s does not start: %s; is this board a %s?", parts[i].name, esp_err_to_name(err),
                     BOARD_NAME);
            first = first == ESP_OK ? err : first;
        }
    }
    return first;
}

esp_err_t board_start_codec(uint32_t rate_hz)
{
#if !defined(BOARD_MICROPHONE_ES7210) && !defined(BOARD_MICROPHONE_ES8311)
    return ESP_OK;
#elif !defined(GS_HAS_CODEC)
    return ESP_ERR_NOT_SUPPORTED; /* Only fleets that listen are built with the codec's driver. */
#elif defined(BOARD_MICROPHONE_ES7210)
    return gs_codec_start_es7210(bus, rate_hz);
#else
    return gs_codec_start_es8311(bus, rate_hz);
#endif
}
