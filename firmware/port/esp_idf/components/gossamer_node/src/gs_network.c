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

static bool try_to_begin(gs_failure_t *failure)
{
    if (!gs_succeeds(esp_netif_init(), "the network cannot be started", failure)) {
        return false;
    }
    const esp_err_t err = esp_event_loop_create_default();
    /* The program around this node may have made it already. */
    return err == ESP_ERR_INVALID_STATE || gs_succeeds(err, "the event loop cannot be started", failure);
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

static void begin(void)
{
    gs_failure_t failure;
    if (!try_to_begin(&failure)) {
        gs_refuse(failure.what, failure.mend);
    }
}

static void await_address(void)
{
    (void)xEventGroupWaitBits(state, HAS_ADDRESS, pdFALSE, pdTRUE, portMAX_DELAY);
}

#endif

#ifndef CONFIG_GOSSAMER_NETWORK_OPENETH

#define STOP_WIFI "stop Wi-Fi first, and let no event handler connect during the sync"

/* The application's Wi-Fi, as gs_network_borrow has found it. */
static struct {
    bool has_driver;
    bool runs;
    wifi_mode_t mode;
    wifi_ps_type_t saving;
} found;

/* A station that gs_network_borrow has started itself. */
static struct {
    uint8_t channel; /* The channel that it should be on, or 0 if there is no such station. */
    bool was_refused;
} borrowed;

static bool install_driver(gs_failure_t *failure)
{
    const wifi_init_config_t defaults = WIFI_INIT_CONFIG_DEFAULT();
    /* With RAM as the storage, the password is in one place only. */
    return gs_succeeds(esp_wifi_init(&defaults), "Wi-Fi cannot be started", failure) &&
           gs_succeeds(esp_wifi_set_storage(WIFI_STORAGE_RAM), "Wi-Fi: storage", failure);
}

/* Saving power would delay every frame. */
static bool stay_awake(gs_failure_t *failure)
{
    return gs_succeeds(esp_wifi_set_ps(WIFI_PS_NONE), "Wi-Fi: power saving", failure);
}

static bool start_station(wifi_config_t *config, gs_failure_t *failure)
{
    return gs_succeeds(esp_wifi_set_mode(WIFI_MODE_STA), "Wi-Fi: mode", failure) &&
           (!config || gs_succeeds(esp_wifi_set_config(WIFI_IF_STA, config), "Wi-Fi: configuration", failure)) &&
           gs_succeeds(esp_wifi_start(), "Wi-Fi cannot be started", failure) && stay_awake(failure) &&
           (CONFIG_GOSSAMER_POWER_DBM >= 20 || /* The driver takes quarters of a dBm. */
            gs_succeeds(esp_wifi_set_max_tx_power(4 * CONFIG_GOSSAMER_POWER_DBM), "Wi-Fi: transmit power", failure));
}

void gs_network_listen(uint8_t channel)
{
    gs_failure_t failure;
    if (!try_to_begin(&failure) || !install_driver(&failure) || !start_station(NULL, &failure)) {
        gs_refuse(failure.what, failure.mend);
    }
    gs_require(esp_wifi_set_channel(channel, WIFI_SECOND_CHAN_NONE), "Wi-Fi: channel");
}

/* Many applications connect at every WIFI_EVENT_STA_START, as ESP-IDF's example does, and the driver then refuses a channel
   with ESP_FAIL. Disconnecting would only make their handler try again. So the sync goes on, since it still works if the
   access point is on the fleet's channel. */
static bool start_borrowed_station(uint8_t channel, gs_failure_t *failure)
{
    if (!start_station(NULL, failure)) {
        return false;
    }
    const esp_err_t err = esp_wifi_set_channel(channel, WIFI_SECOND_CHAN_NONE);
    borrowed.was_refused = err == ESP_FAIL;
    borrowed.channel = err == ESP_OK || borrowed.was_refused ? channel : 0;
    return borrowed.was_refused || gs_succeeds(err, "Wi-Fi: channel", failure);
}

/* The handler runs in another task, and may come after the channel was set. So this is checked when the sync ends. */
static void warn_of_connection(void)
{
    uint8_t present;
    wifi_second_chan_t second;
    const bool has_moved = esp_wifi_get_channel(&present, &second) == ESP_OK && present != borrowed.channel;
    if (borrowed.was_refused || has_moved ||
        esp_wifi_set_channel(borrowed.channel, WIFI_SECOND_CHAN_NONE) == ESP_FAIL) {
        ESP_LOGW("gossamer",
                 "the application has connected the station that a sync started, which takes it off channel %u unless "
                 "the access point is there; do not call esp_wifi_connect() at WIFI_EVENT_STA_START during a sync",
                 borrowed.channel);
    }
}

/* The channel is not set, since that is forbidden while a station connects, which cannot be seen from here. */
static bool share_station(uint8_t channel, gs_failure_t *failure)
{
    static uint8_t reported;
    uint8_t present;
    wifi_second_chan_t second;
    if (found.mode != WIFI_MODE_STA && found.mode != WIFI_MODE_APSTA) {
        *failure = (gs_failure_t){"the application's Wi-Fi runs without a station, which a sync needs",
                                  "use WIFI_MODE_APSTA, or " STOP_WIFI};
        return false;
    }
    if (esp_wifi_get_channel(&present, &second) == ESP_OK && present != channel && present != reported) {
        reported = present;
        ESP_LOGW("gossamer",
                 "the application's Wi-Fi is on channel %u, so a sync finds only boards on that channel; set "
                 "GOSSAMER_RADIO_CHANNEL to %u on all boards, or " STOP_WIFI,
                 present, present);
    }
    return stay_awake(failure);
}

bool gs_network_borrow(uint8_t channel, gs_failure_t *failure)
{
    int8_t power;
    found.has_driver = esp_wifi_get_mode(&found.mode) == ESP_OK && esp_wifi_get_ps(&found.saving) == ESP_OK;
    found.runs = found.has_driver && esp_wifi_get_max_tx_power(&power) == ESP_OK; /* It fails in a stopped driver. */
    const bool is_ready = found.has_driver || (try_to_begin(failure) && install_driver(failure));
    if (is_ready && (found.runs ? share_station(channel, failure) : start_borrowed_station(channel, failure))) {
        return true;
    }
    gs_network_give_back();
    return false;
}

void gs_network_give_back(void)
{
    wifi_mode_t mode;
    if (esp_wifi_get_mode(&mode) != ESP_OK) {
        return; /* There is no driver, which ESP-NOW would need even to end. */
    }
    if (borrowed.channel) {
        warn_of_connection();
        borrowed.channel = 0;
    }
    if (!found.runs) {
        (void)esp_now_deinit();
        (void)esp_wifi_stop();
    }
    if (!found.has_driver) {
        (void)esp_wifi_deinit();
        return;
    }
    (void)esp_wifi_set_ps(found.saving);
    if (!found.runs) {
        (void)esp_wifi_set_mode(found.mode);
    }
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
    gs_failure_t failure;
    if (!install_driver(&failure) || !start_station(&config, &failure)) {
        gs_refuse(failure.what, failure.mend);
    }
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
