/* The event loop, Wi-Fi and Ethernet: whoever joins has an address at once, but Wi-Fi fails the first time. The access
   point is on STUB_ROUTER_CHANNEL, or on channel 1. With STUB_PROMPT_EVENTS, the event loop outranks who starts Wi-Fi. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "esp_eth.h"
#include "esp_event.h"
#include "esp_netif.h"
#include "esp_wifi.h"
#include "stub.h"

esp_event_base_t const IP_EVENT = "IP_EVENT";
esp_event_base_t const WIFI_EVENT = "WIFI_EVENT";

#define HANDLERS 8
#define ATTEMPT_US 50000u /* that it takes to join or to fail */
#define WIFI_BYTES 50000u /* that esp_wifi_init of ESP-IDF 5 allocates */

static _Atomic int is_password_wrong;

static struct {
    esp_event_base_t base;
    int32_t id;
    esp_event_handler_t handler;
    void *arg;
} handlers[HANDLERS];
static int n_handlers;

typedef struct {
    esp_event_base_t base;
    int32_t id;
    wifi_event_sta_disconnected_t disconnected;
    ip_event_got_ip_t got_ip;
} event_t;

void stub_post(esp_event_base_t base, int32_t id, void *data)
{
    for (int i = 0; i < n_handlers; ++i) {
        if (handlers[i].base == base && (handlers[i].id == ESP_EVENT_ANY_ID || handlers[i].id == id)) {
            handlers[i].handler(handlers[i].arg, base, id, data);
        }
    }
}

static void *dispatch(void *arg)
{
    event_t *event = arg;
    stub_post(event->base, event->id, event->base == IP_EVENT ? (void *)&event->got_ip : &event->disconnected);
    free(event);
    return NULL;
}

/* Events are handled by another task than the one that causes them. */
static void post_later(esp_event_base_t base, int32_t id)
{
    pthread_t thread;
    event_t *event = calloc(1, sizeof *event);
    event->base = base;
    event->id = id;
    event->disconnected.reason = is_password_wrong ? 15 : 201;
    event->got_ip.ip_info.ip.addr = 0x0100007F;
    pthread_create(&thread, NULL, dispatch, event);
    pthread_detach(thread);
}

esp_err_t esp_event_loop_create_default(void)
{
    static int loops;
    return loops++ ? ESP_ERR_INVALID_STATE : ESP_OK;
}

esp_err_t esp_event_handler_register(esp_event_base_t event_base, int32_t event_id, esp_event_handler_t event_handler,
                                     void *event_handler_arg)
{
    if (n_handlers == HANDLERS) {
        return ESP_ERR_NO_MEM;
    }
    handlers[n_handlers].base = event_base;
    handlers[n_handlers].id = event_id;
    handlers[n_handlers].handler = event_handler;
    handlers[n_handlers++].arg = event_handler_arg;
    return ESP_OK;
}

esp_err_t esp_netif_init(void)
{
    return ESP_OK;
}

esp_netif_t *esp_netif_new(const esp_netif_config_t *esp_netif_config)
{
    return (esp_netif_t *)(uintptr_t)esp_netif_config;
}

esp_err_t esp_netif_attach(esp_netif_t *esp_netif, void *driver_handle)
{
    return esp_netif && driver_handle ? ESP_OK : ESP_ERR_INVALID_ARG;
}

/* --- Wi-Fi ------------------------------------------------------------------------------------------------------ */

static _Atomic uintptr_t attempts;
static _Atomic uintptr_t connection; /* the attempt that is under way or has succeeded, or 0 */
static bool has_driver;
static _Atomic uint8_t channel = 1;
static wifi_mode_t present_mode;
static _Atomic wifi_ps_type_t saving;
static wifi_config_t configured;

esp_netif_t *esp_netif_create_default_wifi_sta(void)
{
    return NULL;
}

esp_err_t esp_wifi_init(const wifi_init_config_t *config)
{
    if (!stub_take_ram(WIFI_BYTES)) {
        return ESP_ERR_NO_MEM;
    }
    has_driver = true;
    present_mode = WIFI_MODE_AP; /* as on a chip */
    saving = WIFI_PS_MIN_MODEM;
    return config->magic == 0x1F2F3F4F ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t esp_wifi_deinit(void)
{
    if (stub_has_radio()) {
        stub_fail("the Wi-Fi driver is removed before it is stopped");
    }
    has_driver = false;
    stub_return_ram();
    return ESP_OK;
}

esp_err_t esp_wifi_set_storage(wifi_storage_t storage)
{
    return storage == WIFI_STORAGE_RAM ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_wifi_set_mode(wifi_mode_t mode)
{
    present_mode = mode;
    return has_driver ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_set_config(wifi_interface_t interface, wifi_config_t *conf)
{
    configured = *conf;
    return interface == WIFI_IF_STA ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_wifi_set_max_tx_power(int8_t power)
{
    return power >= 8 && power <= 84 ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_wifi_get_max_tx_power(int8_t *power)
{
    *power = 80;
    return !has_driver ? ESP_ERR_WIFI_NOT_INIT : stub_has_radio() ? ESP_OK : ESP_ERR_WIFI_NOT_STARTED;
}

esp_err_t esp_wifi_start(void)
{
    if (!has_driver) {
        return ESP_ERR_WIFI_NOT_INIT;
    }
    const bool is_undisturbed = stub_start_radio();
    if (getenv("STUB_PROMPT_EVENTS")) {
        stub_post(WIFI_EVENT, WIFI_EVENT_STA_START, NULL);
    } else {
        post_later(WIFI_EVENT, WIFI_EVENT_STA_START);
    }
    return is_undisturbed ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_wifi_stop(void)
{
    stub_stop_radio();
    connection = 0;
    channel = 1;
    post_later(WIFI_EVENT, WIFI_EVENT_STA_STOP);
    return has_driver ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_get_mode(wifi_mode_t *mode)
{
    *mode = present_mode;
    return has_driver ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_get_channel(uint8_t *primary, wifi_second_chan_t *second)
{
    *primary = channel;
    *second = WIFI_SECOND_CHAN_NONE;
    return has_driver ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

/* The network has two access points, and the one on the lower channel is too weak to be joined. */
static void *attempt(void *number)
{
    usleep(ATTEMPT_US);
    if (connection != (uintptr_t)number) {
        return NULL;
    }
    const int is_strongest =
        configured.sta.scan_method == WIFI_ALL_CHANNEL_SCAN && configured.sta.sort_method == WIFI_CONNECT_AP_BY_SIGNAL;
    const char *ssid = getenv("STUB_SSID") ? getenv("STUB_SSID") : "a network";
    const char *password = getenv("STUB_WIFI_PASSWORD");
    is_password_wrong = password && strcmp((const char *)configured.sta.password, password) != 0;
    const bool is_awake_station = present_mode == WIFI_MODE_STA && saving == WIFI_PS_NONE;
    const int joined = (uintptr_t)number > 1 && is_awake_station && is_strongest && !is_password_wrong &&
                       strcmp((const char *)configured.sta.ssid, ssid) == 0;
    if (joined) {
        post_later(IP_EVENT, IP_EVENT_STA_GOT_IP);
    } else {
        connection = 0;
        post_later(WIFI_EVENT, WIFI_EVENT_STA_DISCONNECTED);
    }
    return NULL;
}

esp_err_t esp_wifi_connect(void)
{
    pthread_t thread;
    if (!stub_has_radio()) {
        return has_driver ? ESP_ERR_WIFI_NOT_STARTED : ESP_ERR_WIFI_NOT_INIT;
    }
    const uintptr_t number = ++attempts;
    connection = number;
    channel = (uint8_t)(getenv("STUB_ROUTER_CHANNEL") ? atoi(getenv("STUB_ROUTER_CHANNEL")) : 1);
    pthread_create(&thread, NULL, attempt, (void *)number);
    pthread_detach(thread);
    return ESP_OK;
}

esp_err_t esp_wifi_set_ps(wifi_ps_type_t type)
{
    saving = type;
    return has_driver ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_get_ps(wifi_ps_type_t *type)
{
    *type = saving;
    return has_driver ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

/* esp_wifi.h forbids this while the station connects. The driver then returns ESP_FAIL, as it does once it is connected. */
esp_err_t esp_wifi_set_channel(uint8_t primary, wifi_second_chan_t second)
{
    if (!stub_has_radio()) {
        return ESP_ERR_WIFI_NOT_STARTED;
    }
    if (primary < 1 || primary > 13 || second != WIFI_SECOND_CHAN_NONE) {
        return ESP_ERR_INVALID_ARG;
    }
    if (connection) {
        return ESP_FAIL;
    }
    channel = primary;
    return ESP_OK;
}

/* --- Ethernet --------------------------------------------------------------------------------------------------- */

static char parts[3];

esp_eth_mac_t *esp_eth_mac_new_openeth(const eth_mac_config_t *config)
{
    return config ? (esp_eth_mac_t *)(void *)&parts[0] : NULL;
}

#if ESP_IDF_VERSION >= ESP_IDF_VERSION_VAL(6, 0, 0)
esp_eth_phy_t *esp_eth_phy_new_generic(const eth_phy_config_t *config)
#else
esp_eth_phy_t *esp_eth_phy_new_dp83848(const eth_phy_config_t *config)
#endif
{
    return config->autonego_timeout_ms == 100 ? (esp_eth_phy_t *)(void *)&parts[1] : NULL;
}

esp_err_t esp_eth_driver_install(const esp_eth_config_t *config, esp_eth_handle_t *out_hdl)
{
    *out_hdl = &parts[2];
    return config->mac && config->phy ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_eth_netif_glue_handle_t esp_eth_new_netif_glue(esp_eth_handle_t eth_hdl)
{
    return eth_hdl;
}

esp_err_t esp_eth_start(esp_eth_handle_t hdl)
{
    post_later(IP_EVENT, IP_EVENT_ETH_GOT_IP);
    return hdl ? ESP_OK : ESP_ERR_INVALID_ARG;
}
