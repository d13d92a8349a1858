/* The transfers of ESP-IDF's I2C master driver, with the results of its release 5.5 (esp_driver_i2c/i2c_master.c). */
#include "driver/i2c_master.h"
#include "gs_models.h"

#define BYTE_CLOCKS 9u
#define DRIVER_US 50u /* This is an estimate of what a call takes besides its clocks. */
#define PROBE_HZ 100000u
#define NOT_ACKNOWLEDGED ESP_ERR_INVALID_STATE

/* A bus, or an address on one. */
typedef struct endpoint {
    struct endpoint *next;
    const void *handle;
    int sda;
    int scl;
    uint16_t address;
    uint32_t clock_hz;
    uint64_t byte_ns;
} endpoint_t;

static endpoint_t *endpoints;

static endpoint_t **link_to(const void *handle)
{
    endpoint_t **link = &endpoints;
    while (*link && (*link)->handle != handle) {
        link = &(*link)->next;
    }
    return link;
}

static void add_endpoint(endpoint_t endpoint)
{
    endpoint.next = endpoints;
    endpoint.byte_ns = 1000ull * BYTE_CLOCKS * GS_SECOND_US / endpoint.clock_hz;
    endpoints = malloc(sizeof endpoint);
    if (!endpoints) {
        abort();
    }
    *endpoints = endpoint;
}

void gs_i2c_add_bus(const void *handle, int sda, int scl)
{
    add_endpoint((endpoint_t){.handle = handle, .sda = sda, .scl = scl, .clock_hz = PROBE_HZ});
}

void gs_i2c_add_device(const void *handle, const void *bus_handle, uint16_t address, uint32_t clock_hz)
{
    const endpoint_t *const parent = *link_to(bus_handle);
    if (parent) {
        add_endpoint((endpoint_t){NULL, handle, parent->sda, parent->scl, address, clock_hz, 0});
    }
}

void gs_i2c_remove(const void *handle)
{
    endpoint_t **const link = link_to(handle);
    endpoint_t *const removed = *link;
    if (removed) {
        *link = removed->next;
        free(removed);
    }
}

static const gs_i2c_model_t *sensor_model(void)
{
    switch (gs_device.kind) {
    case GS_DEVICE_MPU6050:
    case GS_DEVICE_MPU6500:
        return &gs_mpu6050_model;
    case GS_DEVICE_ADS1115:
        return &gs_ads1115_model;
    case GS_DEVICE_I2C:
        return &gs_register_model;
    default:
        return NULL;
    }
}

static bool reaches_sensor(const endpoint_t *to, const gs_i2c_model_t *model)
{
    if (to->clock_hz > model->max_hz) {
        gs_note_trouble("the I2C clock is {} Hz, but the sensor allows {} Hz", (int32_t)to->clock_hz,
                        (int32_t)model->max_hz);
        return false;
    }
    return (gs_device.sda < 0 ||
            (gs_is_as_wired("the bus has SDA on GPIO {}, but the sensor's is on {}", to->sda, gs_device.sda) &&
             gs_is_as_wired("the bus has SCL on GPIO {}, but the sensor's is on {}", to->scl, gs_device.scl))) &&
           gs_is_as_wired("nothing answers at the I2C address {:#04x}; the sensor is at {:#04x}", to->address,
                          gs_device.address) &&
           !gs_device_state.is_unplugged && gs_board_has_power();
}

static esp_err_t transfer(const endpoint_t *to, const uint8_t *out, size_t out_len, uint8_t *in, size_t in_len,
                          int timeout_ms)
{
    const gs_i2c_model_t *const model = sensor_model();
    if (!to) {
        gs_note_trouble("an I2C transfer has a handle that i2c_master_bus_add_device did not give", 0, 0);
        return ESP_ERR_INVALID_ARG;
    }
    /* The board's own chips answer at once, because a codec gets more transfers on the chip than on the PC. */
    if (gs_board_has_bus_at(to->sda, to->scl) && !(model && to->address == gs_device.address)) {
        return gs_board_transfer(to->address, out, out_len, in, in_len) ? ESP_OK : NOT_ACKNOWLEDGED;
    }
    if (!model) {
        gs_devices_note_source();
        return ESP_ERR_TIMEOUT;
    }
    const uint64_t begun_us = gs_port_now_us();
    const uint64_t bytes = 1u + out_len + in_len + (out_len > 0 && in_len > 0); /* Each start sends the address. */
    const uint64_t takes_us = DRIVER_US + bytes * to->byte_ns / 1000;
    const uint64_t deadline_us = timeout_ms < 0 ? UINT64_MAX : begun_us + 1000 * (uint64_t)timeout_ms;
    gs_delivery_spend_until_us(begun_us + takes_us);
    if (!reaches_sensor(to, model)) {
        return NOT_ACKNOWLEDGED;
    }
    if (begun_us + takes_us > deadline_us) {
        gs_note_trouble("an I2C transfer takes {} us, but its timeout is {} ms", (int32_t)takes_us, timeout_ms);
        return ESP_ERR_TIMEOUT;
    }
    if (!gs_await_device(deadline_us)) {
        return ESP_ERR_TIMEOUT;
    }
    if (!gs_device_state.is_reset) {
        gs_device_state.is_reset = true;
        gs_note_setting("the I2C clock is {} Hz", (int32_t)to->clock_hz, 0);
        model->reset();
    }
    if (out_len > 0) {
        model->write(out, out_len);
    }
    if (in_len > 0) {
        model->read(in, in_len);
    }
    return ESP_OK;
}

esp_err_t GS_STAND_IN(i2c_master_transmit)(i2c_master_dev_handle_t device, const uint8_t *data, size_t len,
                                           int timeout_ms)
{
    return data && len ? transfer(*link_to(device), data, len, NULL, 0, timeout_ms) : ESP_ERR_INVALID_ARG;
}

esp_err_t GS_STAND_IN(i2c_master_receive)(i2c_master_dev_handle_t device, uint8_t *data, size_t len, int timeout_ms)
{
    return data && len ? transfer(*link_to(device), NULL, 0, data, len, timeout_ms) : ESP_ERR_INVALID_ARG;
}

esp_err_t GS_STAND_IN(i2c_master_transmit_receive)(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len,
                                                   uint8_t *in, size_t in_len, int timeout_ms)
{
    if (!out || !out_len || !in || !in_len) {
        return ESP_ERR_INVALID_ARG;
    }
    return transfer(*link_to(device), out, out_len, in, in_len, timeout_ms);
}

esp_err_t GS_STAND_IN(i2c_master_probe)(i2c_master_bus_handle_t handle, uint16_t address, int timeout_ms)
{
    if (!*link_to(handle)) {
        return ESP_ERR_INVALID_ARG;
    }
    endpoint_t probed = **link_to(handle);
    probed.address = address;
    const esp_err_t err = transfer(&probed, NULL, 0, NULL, 0, timeout_ms);
    return err == NOT_ACKNOWLEDGED ? ESP_ERR_NOT_FOUND : err;
}
