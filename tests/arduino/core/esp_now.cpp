// ESP-NOW, whose packets the room carries. As on a chip, there is one callback of each kind, and the Wi-Fi task calls them.
#include <WiFi.h>

#include <deque>
#include <set>

#include "parts.h"

extern "C" {
#include "esp_now.h"
}

constexpr unsigned WIFI_PRIORITY = 23;

// A packet from `mac`, or without a packet, the outcome of sending to it.
struct Notice {
    int64_t mac;
    std::string packet;
    bool is_delivered;
};

static bool is_open;
static std::set<int64_t> peers;
static std::deque<Notice> notices;
static esp_now_recv_cb_t on_receive;
static esp_now_send_cb_t on_sent;

static int64_t number_of(const uint8_t *mac)
{
    int64_t number = 0;
    for (int i = 0; i < ESP_NOW_ETH_ALEN; ++i) {
        number = number << 8 | mac[i];
    }
    return number;
}

static void call_back(void *)
{
    for (;; notices.pop_front()) {
        tasks::await(NEVER, [](void *) { return !notices.empty(); });
        const auto &[mac, packet, is_delivered] = notices.front();
        uint8_t other[ESP_NOW_ETH_ALEN], own[ESP_NOW_ETH_ALEN];
        write_mac(other, mac);
        write_mac(own, chip->mac);
        if (!packet.empty() && on_receive) {
            const esp_now_recv_info_t info = {other, own, nullptr};
            on_receive(&info, reinterpret_cast<const uint8_t *>(packet.data()), static_cast<int>(packet.size()));
        } else if (packet.empty() && on_sent) {
            on_sent(other, is_delivered ? ESP_NOW_SEND_SUCCESS : ESP_NOW_SEND_FAIL);
        }
    }
}

void esp_now::receive(int64_t from, const std::string &packet)
{
    if (is_open) {
        notices.push_back({from, packet, true});
    }
}

void esp_now::confirm(int64_t to, bool is_delivered)
{
    if (is_open) {
        notices.push_back({to, "", is_delivered});
    }
}

esp_err_t esp_now_init()
{
    static TaskHandle_t task;
    require(wifi::has_driver(), "ESP-NOW starts without the Wi-Fi driver");
    if (chip->lacks_esp_now) {
        return ESP_FAIL;
    }
    if (!task) {
        xTaskCreatePinnedToCore(call_back, "wifi", 0, nullptr, WIFI_PRIORITY, &task, 0);
    }
    is_open = true;
    return ESP_OK;
}

esp_err_t esp_now_deinit()
{
    is_open = false;
    on_receive = nullptr;
    on_sent = nullptr;
    peers.clear();
    return ESP_OK;
}

esp_err_t esp_now_register_recv_cb(esp_now_recv_cb_t callback)
{
    on_receive = is_open ? callback : nullptr;
    return is_open ? ESP_OK : ESP_ERR_ESPNOW_NOT_INIT;
}

esp_err_t esp_now_register_send_cb(esp_now_send_cb_t callback)
{
    on_sent = is_open ? callback : nullptr;
    return is_open ? ESP_OK : ESP_ERR_ESPNOW_NOT_INIT;
}

esp_err_t esp_now_unregister_recv_cb()
{
    return esp_now_register_recv_cb(nullptr);
}

esp_err_t esp_now_unregister_send_cb()
{
    return esp_now_register_send_cb(nullptr);
}

esp_err_t esp_now_add_peer(const esp_now_peer_info_t *peer)
{
    if (!is_open) {
        return ESP_ERR_ESPNOW_NOT_INIT;
    }
    if (peers.count(number_of(peer->peer_addr))) {
        return ESP_ERR_ESPNOW_EXIST;
    }
    if (peers.size() == ESP_NOW_MAX_TOTAL_PEER_NUM) {
        return ESP_ERR_ESPNOW_FULL;
    }
    peers.insert(number_of(peer->peer_addr));
    return ESP_OK;
}

esp_err_t esp_now_get_peer_num(esp_now_peer_num_t *num)
{
    *num = {static_cast<int>(peers.size()), 0};
    return is_open ? ESP_OK : ESP_ERR_ESPNOW_NOT_INIT;
}

esp_err_t esp_now_del_peer(const uint8_t *mac)
{
    return peers.erase(number_of(mac)) ? ESP_OK : ESP_ERR_ESPNOW_NOT_FOUND;
}

esp_err_t esp_now_send(const uint8_t *mac, const uint8_t *data, size_t len)
{
    require(len > 0 && len <= ESP_NOW_MAX_DATA_LEN, "a packet is empty or too long");
    if (!is_open) {
        return ESP_ERR_ESPNOW_NOT_INIT;
    }
    if (!chip->channel) {
        return ESP_ERR_ESPNOW_IF;
    }
    if (!peers.count(number_of(mac))) {
        return ESP_ERR_ESPNOW_NOT_FOUND;
    }
    require(!WiFi.isConnected() || WiFi.getSleep() == WIFI_PS_NONE, "a station that sleeps misses the answer");
    if (chip->cannot_send) {
        return ESP_ERR_ESPNOW_NO_MEM;
    }
    chip_report("send", number_of(mac), data, len);
    return ESP_OK;
}
