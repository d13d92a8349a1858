#include "gs_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "esp_log.h"
#include "gs_options.h"
#include "gs_refuse.h"
#include "nvs.h"
#include "nvs_flash.h"

#define NAMESPACE "gossamer"

static const char mend[] = "write it anew: docs/hardware/esp-idf.md, \"Secrets\"";

#ifdef CONFIG_GOSSAMER_EMBED_CA
extern const char embedded_ca[] __asm__("_binary_ca_pem_start");
#endif

static _Noreturn void refuse_key(const char *name, esp_err_t err)
{
    char what[96];
    (void)snprintf(what, sizeof what, "NVS: %s: %s", name, esp_err_to_name(err));
    gs_refuse(what, mend);
}

static void load_text(nvs_handle_t nvs, const char *name, char *text, size_t capacity)
{
    size_t len = capacity;
    const esp_err_t err = nvs_get_str(nvs, name, text, &len);
    if (err == ESP_ERR_NVS_NOT_FOUND) {
        text[0] = 0;
    } else if (err != ESP_OK) {
        refuse_key(name, err);
    }
}

static void load_key(nvs_handle_t nvs, gs_settings_t *settings)
{
    size_t len = sizeof settings->key;
    const esp_err_t err = nvs_get_blob(nvs, "run_key", settings->key, &len);
    settings->has_key = err == ESP_OK && len == sizeof settings->key;
    if (!settings->has_key && err != ESP_ERR_NVS_NOT_FOUND) {
        refuse_key("run_key", err == ESP_OK ? ESP_ERR_NVS_INVALID_LENGTH : err);
    }
}

static const char *load_ca(nvs_handle_t nvs)
{
    size_t len = 0;
    esp_err_t err = nvs_get_str(nvs, "mqtt_ca", NULL, &len);
    if (err == ESP_ERR_NVS_NOT_FOUND) {
#ifdef CONFIG_GOSSAMER_EMBED_CA
        return embedded_ca;
#else
        return NULL;
#endif
    }
    char *text = err == ESP_OK ? malloc(len) : NULL;
    if (text) {
        err = nvs_get_str(nvs, "mqtt_ca", text, &len);
    }
    if (!text || err != ESP_OK) {
        refuse_key("mqtt_ca", err == ESP_OK ? ESP_ERR_NO_MEM : err);
    }
    return text;
}

void gs_settings_load(gs_settings_t *settings)
{
    nvs_handle_t nvs;
    memset(settings, 0, sizeof *settings);
    gs_require(nvs_flash_init(), "NVS cannot be opened"); /* never erased here: it holds what only its owner has */
    const esp_err_t err = nvs_open(NAMESPACE, NVS_READONLY, &nvs);
    if (err == ESP_ERR_NVS_NOT_FOUND) {
        return;
    }
    gs_require(err, "NVS: the namespace " NAMESPACE " cannot be opened");
    load_text(nvs, "wifi_ssid", settings->wifi_ssid, sizeof settings->wifi_ssid);
    load_text(nvs, "wifi_pass", settings->wifi_pass, sizeof settings->wifi_pass);
    load_text(nvs, "broker_uri", settings->broker_uri, sizeof settings->broker_uri);
    load_text(nvs, "mqtt_user", settings->mqtt_user, sizeof settings->mqtt_user);
    load_text(nvs, "mqtt_pass", settings->mqtt_pass, sizeof settings->mqtt_pass);
    load_text(nvs, "run", settings->run, sizeof settings->run);
    load_key(nvs, settings);
    settings->ca = load_ca(nvs);
    nvs_close(nvs);
}

static bool is_run_name(const char *text)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-";
    return text[0] && strspn(text, allowed) == strlen(text);
}

void gs_settings_require_broker(const gs_settings_t *settings)
{
    const bool plain = strncmp(settings->broker_uri, "mqtt://", 7) == 0;
    const bool tls = strncmp(settings->broker_uri, "mqtts://", 8) == 0;
    if (!plain && !tls) {
        gs_refuse("NVS: broker_uri is neither mqtt://HOST nor mqtts://HOST", mend);
    }
    if (strchr(settings->broker_uri, '@')) {
        gs_refuse("NVS: broker_uri names a user", "put user and password into mqtt_user and mqtt_pass");
    }
    if (tls && !settings->ca) {
        gs_refuse("NVS: mqtt_ca is missing, so the broker's certificate cannot be verified", mend);
    }
    if (plain && settings->mqtt_pass[0]) {
        ESP_LOGW("gossamer", "the password goes to the broker in the clear; choose mqtts://");
    }
    if (!is_run_name(settings->run)) {
        gs_refuse("NVS: run may contain only letters, digits, _ and -", mend);
    }
}
