/* The example `activity` logs guesses of classes that a release has added, and wakes its sensor again. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"
#include "../../../examples/activity/main/main.c"

static char said[64];

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    va_list more;
    va_start(more, format);
    (void)vsnprintf(said, sizeof said, format, more);
    va_end(more);
}

static bool says(uint8_t label, const char *expected)
{
    said[0] = 0;
    on_window(NULL, &(gossamer_guess_t){.label = label, .probability = 0.9f});
    return strcmp(said, expected) == 0;
}

/* The sensor has lost its power, so it gives zeros until it is woken. */
static bool is_awake;

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *bytes, size_t len, int timeout_ms)
{
    is_awake = len == 2 && bytes[0] == 0x6b && !(bytes[1] & 0x40);
    return ESP_OK;
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *bytes, size_t len, uint8_t *into,
                                      size_t into_len, int timeout_ms)
{
    memset(into, 0, into_len);
    into[into_len - 1] = is_awake ? 7 : 0;
    return ESP_OK;
}

int main(void)
{
    int16_t channels[CHANNELS];
    if (read_sensor(NULL, channels) || !read_sensor(NULL, channels) || channels[5] != 7) {
        return 2;
    }
    return !(says(3, "badminton") && says(4, "class 5") && says(GOSSAMER_UNKNOWN, "") && says(0, "standing"));
}
