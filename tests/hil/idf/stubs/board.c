/* The rest of a board: log, NVS, restart; and the program's begin.

   STUB_NVS: a file of the form that ESP-IDF's nvs_partition_gen reads; none: NVS is empty. */
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/signal.h>
#include <unistd.h>

#include "bootloader_random.h"
#include "esp_cpu.h"
#include "esp_log.h"
#include "esp_random.h"
#include "esp_system.h"
#include "esp_timer.h"
#include "nvs.h"
#include "nvs_flash.h"
#include "stub.h"

#define RESTARTED 42     /* the exit code of a board that restarts */
#define CONSOLE_US 50000 /* that a console with a driver may hold a line */

void app_main(void);

int main(void)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    app_main();
    for (;;) {
        pause();
    }
}

void stub_fail(const char *what)
{
    fprintf(stderr, "stub: %s\n", what);
    _exit(EXIT_FAILURE);
}

const char *stub_environment(const char *name)
{
    const char *value = getenv(name);
    if (!value) {
        stub_fail(name);
    }
    return value;
}

static _Thread_local int64_t logged_us;

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    char text[512];
    va_list more;
    va_start(more, format);
    (void)vsnprintf(text, sizeof text, format, more);
    va_end(more);
    fprintf(stderr, "%c (%s) %s\n", level, tag, text);
    logged_us = esp_timer_get_time();
}

const char *esp_err_to_name(esp_err_t code)
{
    switch (code) {
    case ESP_OK:
        return "ESP_OK";
    case ESP_ERR_NVS_NOT_FOUND:
        return "ESP_ERR_NVS_NOT_FOUND";
    case ESP_ERR_NVS_INVALID_LENGTH:
        return "ESP_ERR_NVS_INVALID_LENGTH";
    default:
        return "ESP_FAIL";
    }
}

/* Random numbers are as good as the noise: without any, each start of a chip may have the same. */
static atomic_bool has_radio;
static atomic_bool has_converter;
static atomic_bool app_has_converter;

bool stub_start_radio(void)
{
    has_radio = true;
    return !has_converter;
}

void stub_stop_radio(void)
{
    has_radio = false;
}

bool stub_has_radio(void)
{
    return has_radio;
}

void stub_use_converter(void)
{
    app_has_converter = true;
    if (has_converter) {
        stub_fail("the application uses the ADC while it is a source of noise");
    }
}

void bootloader_random_enable(void)
{
    has_converter = true;
    if (has_radio) {
        stub_fail("the ADC is made a source of noise while the radio is on");
    }
    if (app_has_converter) {
        stub_fail("the ADC is taken from the application");
    }
}

void bootloader_random_disable(void)
{
    has_converter = false;
}

void esp_fill_random(void *buf, size_t len)
{
    if (!has_radio && !has_converter) {
        ESP_LOGE("stub", "numbers without noise");
    }
    if (getrandom(buf, len, 0) != (ssize_t)len) {
        stub_fail("getrandom");
    }
}

uint32_t esp_random(void)
{
    uint32_t number;
    esp_fill_random(&number, sizeof number);
    return number;
}

esp_cpu_cycle_count_t esp_cpu_get_cycle_count(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint32_t)((uint64_t)now.tv_sec * 240000000u + (uint64_t)now.tv_nsec * 240u / 1000u);
}

esp_reset_reason_t esp_reset_reason(void)
{
    const char *reason = getenv("STUB_RESET_REASON");
    return reason ? (esp_reset_reason_t)atoi(reason) : ESP_RST_POWERON;
}

void esp_restart(void)
{
    if (esp_timer_get_time() - logged_us < CONSOLE_US) {
        stub_fail("the restart lost the last line of the log");
    }
    _exit(RESTARTED);
}

/* --- NVS -------------------------------------------------------------------------------------------------------- */

esp_err_t nvs_flash_init(void)
{
    return ESP_OK;
}

esp_err_t nvs_open(const char *namespace_name, nvs_open_mode_t open_mode, nvs_handle_t *out_handle)
{
    (void)open_mode;
    *out_handle = 1;
    return getenv("STUB_NVS") && strcmp(namespace_name, "gossamer") == 0 ? ESP_OK : ESP_ERR_NVS_NOT_FOUND;
}

void nvs_close(nvs_handle_t handle)
{
    (void)handle;
}

static size_t read_file(const char *path, char *text, size_t capacity)
{
    FILE *file = fopen(path, "r");
    const size_t len = file ? fread(text, 1, capacity - 1, file) : 0;
    if (!file) {
        stub_fail(path);
    }
    fclose(file);
    text[len] = 0;
    return len;
}

/* Find a key's value; a file's contents stand for its name. */
static bool find_value(const char *key, const char *encoding, char *value, size_t capacity)
{
    char line[512], name[16], type[8], form[16], text[256];
    FILE *file = fopen(stub_environment("STUB_NVS"), "r");
    bool found = false;
    while (file && !found && fgets(line, sizeof line, file)) {
        found = sscanf(line, "%15[^,],%7[^,],%15[^,],%255[^\n]", name, type, form, text) == 4 && !strcmp(name, key) &&
                !strcmp(form, encoding);
    }
    if (file) {
        fclose(file);
    }
    if (found && strcmp(type, "file") == 0) {
        read_file(text, value, capacity);
    } else if (found) {
        (void)snprintf(value, capacity, "%s", text);
    }
    return found;
}

esp_err_t nvs_get_str(nvs_handle_t handle, const char *key, char *out_value, size_t *length)
{
    char value[4096];
    (void)handle;
    if (!find_value(key, "string", value, sizeof value)) {
        return ESP_ERR_NVS_NOT_FOUND;
    }
    const size_t needed = strlen(value) + 1;
    if (out_value && *length < needed) {
        return ESP_ERR_NVS_INVALID_LENGTH;
    }
    if (out_value) {
        memcpy(out_value, value, needed);
    }
    *length = needed;
    return ESP_OK;
}

esp_err_t nvs_get_blob(nvs_handle_t handle, const char *key, void *out_value, size_t *length)
{
    char value[1024];
    uint8_t *bytes = out_value;
    (void)handle;
    if (!find_value(key, "hex2bin", value, sizeof value)) {
        return ESP_ERR_NVS_NOT_FOUND;
    }
    const size_t needed = strlen(value) / 2;
    if (*length < needed) {
        return ESP_ERR_NVS_INVALID_LENGTH;
    }
    for (size_t i = 0; i < needed; ++i) {
        const char pair[3] = {value[2 * i], value[2 * i + 1], 0};
        bytes[i] = (uint8_t)strtoul(pair, NULL, 16);
    }
    *length = needed;
    return ESP_OK;
}
