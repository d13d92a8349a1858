/* The simulated devices on the PC, and the parts of their drivers for which the emulated chip has Espressif's code. */
#include "../gs_trace.h"

#include "../../devices/gs_ads1115_model.c"
#include "../../devices/gs_board_model.c"
#include "../../devices/gs_camera.c"
#include "../../devices/gs_codecs.c"
#include "../../devices/gs_delivery.c"
#include "../../devices/gs_device_state.c"
#include "../../devices/gs_i2c.c"
#include "../../devices/gs_i2s.c"
#include "../../devices/gs_microphone.c"
#include "../../devices/gs_mpu6050_model.c"
#include "../../devices/gs_register_model.c"
#include "../../devices/gs_scene.c"
#include "../gs_tasks.h"
#include "esp_log.h"

uint64_t gs_port_now_us(void)
{
    return gs_tasks_now_us();
}

void gs_port_sleep_until_us(uint64_t us)
{
    gs_tasks_sleep_until_us(us);
}

bool gs_port_is_pressed(void)
{
    gs_tasks_poll();
    return !gs_trace_level((uint32_t)(gs_tasks_now_us() / 1000), 0);
}

bool gs_port_row(uint32_t at, gs_trace_row_t *row)
{
    return gs_trace_row(at, row);
}

uint32_t gs_port_row_numbers(void)
{
    return gs_trace_channels();
}

void gs_port_copy_numbers(uint32_t at, uint32_t first, uint32_t count, int16_t *into)
{
    gs_trace_row_t row;
    if (gs_trace_row(at, &row)) {
        memcpy(into, row.readings + first * sizeof *into, count * sizeof *into);
    }
}

/* --- the handles of I2C ------------------------------------------------------------------------------------------- */

static struct i2c_master_bus_t {
    bool is_taken;
    uint32_t devices;
} i2c_ports[I2C_NUM_MAX];

struct i2c_master_dev_t {
    i2c_master_bus_handle_t port;
};

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *handle)
{
    const int port = config->i2c_port == -1 ? i2c_ports[0].is_taken : config->i2c_port;
    if (port < 0 || port >= I2C_NUM_MAX || config->sda_io_num < 0 || config->scl_io_num < 0) {
        gs_note_trouble("i2c_new_master_bus has an invalid port or pin", 0, 0);
        return ESP_ERR_INVALID_ARG;
    }
    if (i2c_ports[port].is_taken) {
        gs_note_trouble("i2c_new_master_bus is called for the port {}, which already has a bus", port, 0);
        return config->i2c_port == -1 ? ESP_ERR_NOT_FOUND : ESP_ERR_INVALID_STATE;
    }
    if (!config->flags.enable_internal_pullup) { /* ESP-IDF warns too, whatever resistors the bus has. */
        ESP_LOGW("i2c.master", "the bus needs pull-up resistors; set flags.enable_internal_pullup to use the chip's");
    }
    i2c_ports[port].is_taken = true;
    *handle = &i2c_ports[port];
    gs_i2c_add_bus(*handle, config->sda_io_num, config->scl_io_num);
    return ESP_OK;
}

esp_err_t i2c_master_get_bus_handle(i2c_port_num_t port, i2c_master_bus_handle_t *handle)
{
    if (port < 0 || port >= I2C_NUM_MAX) {
        return ESP_ERR_INVALID_ARG;
    }
    if (!i2c_ports[port].is_taken) {
        return ESP_ERR_INVALID_STATE;
    }
    *handle = &i2c_ports[port];
    return ESP_OK;
}

esp_err_t i2c_master_bus_reset(i2c_master_bus_handle_t handle)
{
    return handle ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t i2c_del_master_bus(i2c_master_bus_handle_t handle)
{
    if (!handle || handle->devices > 0) {
        return handle ? ESP_ERR_INVALID_STATE : ESP_ERR_INVALID_ARG;
    }
    handle->is_taken = false;
    gs_i2c_remove(handle);
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t handle, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    if (!handle || config->scl_speed_hz == 0) {
        gs_note_trouble("i2c_master_bus_add_device lacks a bus or scl_speed_hz", 0, 0);
        return ESP_ERR_INVALID_ARG;
    }
    *device = malloc(sizeof **device);
    if (!*device) {
        return ESP_ERR_NO_MEM;
    }
    (*device)->port = handle;
    ++handle->devices;
    gs_i2c_add_device(*device, handle, config->device_address, config->scl_speed_hz);
    return ESP_OK;
}

esp_err_t i2c_master_bus_rm_device(i2c_master_dev_handle_t device)
{
    if (!device) {
        return ESP_ERR_INVALID_ARG;
    }
    --device->port->devices;
    gs_i2c_remove(device);
    free(device);
    return ESP_OK;
}
