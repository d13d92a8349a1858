/* The simulated devices of port/devices on the emulated chip. ESP-IDF's own driver creates the handles of I2C, so that it
   takes its memory and checks its arguments. */
#include "driver/i2c_master.h"
#include "gs_clock.h"
#include "gs_models.h"
#include "gs_player.h"

esp_err_t __real_i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus);
esp_err_t __real_i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                           i2c_master_dev_handle_t *device);
esp_err_t __real_i2c_master_bus_rm_device(i2c_master_dev_handle_t device);
void __real_board_light(uint8_t red, uint8_t green, uint8_t blue);

uint64_t gs_port_now_us(void)
{
    return gs_clock_now_us();
}

void gs_port_sleep_until_us(uint64_t us)
{
    if (gs_clock_has_caller()) {
        gs_clock_sleep_until_us(us);
    }
    while (gs_clock_now_us() < us) { /* A task of a downloaded component does not take turns. */
        vTaskDelay(1);
    }
}

bool gs_port_is_pressed(void)
{
    gs_clock_poll();
    return !gs_player_level(0);
}

esp_err_t __wrap_i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    const esp_err_t err = __real_i2c_new_master_bus(config, bus);
    if (err == ESP_OK) {
        gs_i2c_remove(*bus); /* A deleted bus may have had this address. */
        gs_i2c_add_bus(*bus, config->sda_io_num, config->scl_io_num);
    }
    return err;
}

esp_err_t __wrap_i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                           i2c_master_dev_handle_t *device)
{
    const esp_err_t err = __real_i2c_master_bus_add_device(bus, config, device);
    if (err == ESP_OK) {
        gs_i2c_add_device(*device, bus, config->device_address, config->scl_speed_hz);
    }
    return err;
}

/* The real driver's verdict depends on the state after the last transfer, which it has not seen. */
esp_err_t __wrap_i2c_master_bus_rm_device(i2c_master_dev_handle_t device)
{
    gs_i2c_remove(device);
    return __real_i2c_master_bus_rm_device(device) == ESP_ERR_INVALID_ARG ? ESP_ERR_INVALID_ARG : ESP_OK;
}

esp_err_t __wrap_i2c_master_bus_reset(i2c_master_bus_handle_t bus)
{
    return bus ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t __wrap_i2c_master_cmd_begin(void)
{
    gs_devices_note_source();
    gs_note_trouble("the legacy driver/i2c.h is not simulated; use driver/i2c_master.h", 0, 0);
    return ESP_ERR_TIMEOUT;
}

#ifdef BOARD_NAME
void __wrap_board_light(uint8_t red, uint8_t green, uint8_t blue)
{
    __real_board_light(red, green, blue);
    gs_board_log_light(red, green, blue);
}
#endif

/* --- the component led_strip, which would wait for an RMT peripheral that QEMU lacks ------------------------------ */

esp_err_t __real_led_strip_set_pixel(void *strip, uint32_t index, uint32_t red, uint32_t green, uint32_t blue);

static bool has_lit_pixel;

esp_err_t __wrap_led_strip_set_pixel(void *strip, uint32_t index, uint32_t red, uint32_t green, uint32_t blue)
{
    has_lit_pixel = red || green || blue;
    return __real_led_strip_set_pixel(strip, index, red, green, blue);
}

esp_err_t __wrap_led_strip_refresh(void *strip)
{
    gs_board_set_strip(has_lit_pixel);
    return ESP_OK;
}
