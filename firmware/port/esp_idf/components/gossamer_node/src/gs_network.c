#include "gs_network.h"

#include <string.h>

#include "esp_event.h"
#include "esp_log.h"
#include "esp_netif.h"
#include "freertos/FreeRTOS.h"
#include "freertos/event_groups.h"
#include "freertos/task.h"
#include "gs_options.h"
#include "gs_refuse.h"

#ifdef CONFIG_GOSSAMER_NETWORK_OPENETH
#include "esp_eth.h"
#include "esp_idf_version.h"
#else
#include "esp_now.h"
#include "esp_wifi.h"
#endif

#if defined(CONFIG_GOSSAMER_WAY_MQTT) || defined(CONFIG_GOSSAMER_RADIO)

static void begin(void)
{
    gs_require(esp_netif_init(), "the network cannot be started");
    const esp_err_t err = esp_event_loop_create_default();
    if (err != ESP_ERR_INVALID_STATE) { /* else the program around this node has made it already */
        gs_require(err, "the event loop cannot be started");
    }
}

#if defined(CONFIG_GOSSAMER_NETWORK_WIFI) || defined(CONFIG_GOSSAMER_NETWORK_OPENETH)

#define HAS_ADDRESS 1u

static EventGroupHandle_t state;

static void on_address(void *arg, esp_event_base_t base, int32_t id, void *data)
{
    (void)arg;
    (void)base;
    (void)id;
    const ip_event_got_ip_t *event = data;
    ESP_LOGI("gossamer", "address " IPSTR, IP2STR(&event->ip_info.ip));
    xEventGroupSetBits(state, HAS_ADDRESS);
}

static void await_address(void)
{
    (void)xEventGroupWaitBits(state, HAS_ADDRESS, pdFALSE, pdTRUE, portMAX_DELAY);
}

#endif

#ifndef CONFIG_GOSSAMER_NETWORK_OPENETH

static void start_radio(wifi_config_t *config)
{
    const wifi_init_config_t defaults = WIFI_INIT_CONFIG_DEFAULT();
    gs_require(esp_wifi_init(&defaults), "Wi-Fi cannot be started");
    gs_require(esp_wifi_set_storage(WIFI_STORAGE_RAM), "Wi-Fi: storage"); /* the password is in one place only */
    gs_require(esp_wifi_set_mode(WIFI_MODE_STA), "Wi-Fi: mode");
    if (config) {
        gs_require(esp_wifi_set_config(WIFI_IF_STA, config), "Wi-Fi: configuration");
    }
    gs_require(esp_wifi_start(), "Wi-Fi cannot be started");
    gs_require(esp_wifi_set_ps(WIFI_PS_NONE), "Wi-Fi: power saving"); /* it would delay every frame */
#if CONFIG_GOSSAMER_POWER_DBM < 20
    gs_require(esp_wifi_set_max_tx_power(4 * CONFIG_GOSSAMER_POWER_DBM), "Wi-Fi: transmit power"); /* in quarters */
#endif
}

void gs_network_listen(uint8_t channel)
{
    begin();
    start_radio(NULL);
    gs_require(esp_wifi_set_channel(channel, WIFI_SECOND_CHAN_NONE), "Wi-Fi: channel");
}

void gs_network_stop(void)
{
    (void)esp_now_deinit();
    (void)esp_wifi_stop();
    (void)esp_wifi_deinit();
}

#endif

#ifdef CONFIG_GOSSAMER_NETWORK_WIFI

#define JOIN_AGAIN_MS 1000u

static void on_wifi(void *arg, esp_event_base_t base, int32_t id, void *data)
{
    (void)arg;
    (void)base;
    if (id == WIFI_EVENT_STA_DISCONNECTED) {
        const wifi_event_sta_disconnected_t *event = data;
        ESP_LOGW("gossamer", "Wi-Fi: not joined, reason %u; trying again", (unsigned)event->reason);
        vTaskDelay(pdMS_TO_TICKS(JOIN_AGAIN_MS));
    }
    if (id == WIFI_EVENT_STA_START || id == WIFI_EVENT_STA_DISCONNECTED) {
        (void)esp_wifi_connect(); /* its failure comes as another event */
    }
}

void gs_network_join(const gs_settings_t *settings)
{
    wifi_config_t config = {0};
    if (!settings->wifi_ssid[0]) {
        gs_refuse("NVS: wifi_ssid is missing", "write it: docs/hardware/esp-idf.md, \"Secrets\"");
    }
    memcpy(config.sta.ssid, settings->wifi_ssid, strlen(settings->wifi_ssid));
    memcpy(config.sta.password, settings->wifi_pass, strlen(settings->wifi_pass));
    config.sta.threshold.authmode = settings->wifi_pass[0] ? WIFI_AUTH_WPA2_PSK : WIFI_AUTH_OPEN;
    config.sta.scan_method = WIFI_ALL_CHANNEL_SCAN; /* the default joins the first access point, however weak */
    config.sta.sort_method = WIFI_CONNECT_AP_BY_SIGNAL;
    state = xEventGroupCreate();
    begin();
    (void)esp_netif_create_default_wifi_sta();
    gs_require(esp_event_handler_register(WIFI_EVENT, ESP_EVENT_ANY_ID, on_wifi, NULL), "Wi-Fi: events");
    gs_require(esp_event_handler_register(IP_EVENT, IP_EVENT_STA_GOT_IP, on_address, NULL), "Wi-Fi: address events");
    start_radio(&config);
    await_address();
}

#endif

#ifdef CONFIG_GOSSAMER_NETWORK_OPENETH

#define NEGOTIATION_MS 100u /* QEMU's Ethernet never negotiates */

/* QEMU's looks like a DP83848. For this Ethernet, ESP-IDF 5 compiles only that chip's driver, although 5.4 declares
   the generic one; ESP-IDF 6 has only the generic one. */
#if ESP_IDF_VERSION >= ESP_IDF_VERSION_VAL(6, 0, 0)
#define new_phy esp_eth_phy_new_generic
#else
#define new_phy esp_eth_phy_new_dp83848
#endif

void gs_network_join(const gs_settings_t *settings)
{
    (void)settings;
    state = xEventGroupCreate();
    begin();
    const esp_netif_config_t netif_config = ESP_NETIF_DEFAULT_ETH();
    esp_netif_t *netif = esp_netif_new(&netif_config);
    const eth_mac_config_t mac_config = ETH_MAC_DEFAULT_CONFIG();
    eth_phy_config_t phy_config = ETH_PHY_DEFAULT_CONFIG();
    phy_config.autonego_timeout_ms = NEGOTIATION_MS;
    phy_config.reset_gpio_num = -1;
    const esp_eth_config_t config = ETH_DEFAULT_CONFIG(esp_eth_mac_new_openeth(&mac_config), new_phy(&phy_config));
    esp_eth_handle_t ethernet = NULL;
    gs_require(esp_eth_driver_install(&config, &ethernet), "Ethernet: driver");
    gs_require(esp_netif_attach(netif, esp_eth_new_netif_glue(ethernet)), "Ethernet: interface");
    gs_require(esp_event_handler_register(IP_EVENT, IP_EVENT_ETH_GOT_IP, on_address, NULL), "Ethernet: address events");
    gs_require(esp_eth_start(ethernet), "Ethernet cannot be started");
    await_address();
}

#endif

#endif
