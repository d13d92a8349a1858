#include "gs_sketch_version.h"

#include "GossamerRadio.h"

#include <WiFi.h>

#include "GossamerComplain.h"

extern "C" {
#include "esp_log.h"
#include "esp_now.h"
#include "esp_wifi.h"
#include "gs_espnow.h"
}

namespace gossamer_radio
{

Settings settings;

namespace
{

constexpr uint32_t ANNOUNCE_MS = 100;
constexpr int POWER_DBM_MIN = 2;
constexpr int POWER_DBM_MAX = 20;
constexpr int DEFAULT_CHANNEL = 1; // A station that starts is on this one.
constexpr int CHANNEL_MAX = 11;    // A station may choose no higher one by itself, unless its country is set.

bool has_network()
{
    return WiFi.isConnected() || (WiFi.getMode() & WIFI_MODE_AP);
}

bool apply_power()
{
    const int dbm = settings.power_dbm;
    return !settings.has_power || (dbm >= POWER_DBM_MIN && dbm <= POWER_DBM_MAX &&
                                   esp_wifi_set_max_tx_power(static_cast<int8_t>(4 * dbm)) == ESP_OK);
}

void on_joined(arduino_event_id_t)
{
    const int joined = WiFi.channel();
    if (joined != settings.channel && joined > CHANNEL_MAX) {
        COMPLAIN("this board is in a network on channel %d, and hears only boards on that channel; let the others "
                 "join the same access point, or set the router to a channel from 1 to 11",
                 joined);
    } else if (joined != settings.channel) {
        COMPLAIN("this board is in a network on channel %d, and hears only boards on that channel; let the others "
                 "join the same access point, or call Gossamer.setChannel(%d) on them",
                 joined, joined);
    }
}

void on_stopped(arduino_event_id_t)
{
    gs_espnow_note_station(false);
    COMPLAIN("the sketch has switched the Wi-Fi station off, so this board learns alone until it is on again; keep the "
             "mode WIFI_STA or WIFI_AP_STA, or use Gossamer.keepRadioOff() and sync()");
}

// A channel that the sketch has set meanwhile stays. The driver refuses ours while the sketch joins a network.
void on_started(arduino_event_id_t)
{
    (void)apply_power();
    if (settings.channel != DEFAULT_CHANNEL && WiFi.channel() == DEFAULT_CHANNEL && !has_network()) {
        (void)WiFi.setChannel(settings.channel);
    }
    gs_espnow_note_station(true);
}

// ESP-NOW has one callback for received packets, and the library is about to take it. The driver logs an error when it
// is asked before its start, so its log is muted meanwhile.
void check_callback()
{
    esp_now_peer_num_t peers;
    const esp_log_level_t level = esp_log_level_get("ESPNOW");
    esp_log_level_set("ESPNOW", ESP_LOG_NONE);
    const bool is_started = esp_now_get_peer_num(&peers) == ESP_OK;
    esp_log_level_set("ESPNOW", level);
    if (is_started) {
        gs_sketch_say("the sketch has started ESP-NOW, whose callbacks the library now takes; to receive your own "
                      "packets, call Gossamer.onPacket() before begin(), and register no callback of your own");
    }
}

const char *start()
{
    const bool is_in_use = WiFi.getMode() != WIFI_MODE_NULL;
    WiFi.setSleep(false); // A station that sleeps misses the other boards' frames.
    if (!WiFi.enableSTA(true)) {
        return "Wi-Fi cannot be started; leave it at least 70 kB of free heap";
    }
    if (!apply_power()) {
        return "the radio refuses the power; give Gossamer.setPower() 2 to 20 dBm";
    }
    // This also fails while the sketch joins a network.
    if (!has_network() && WiFi.setChannel(settings.channel) != ESP_OK && !is_in_use) {
        return "the radio refuses the channel; give Gossamer.setChannel() one from 1 to 11";
    }
    if (has_network()) {
        on_joined(ARDUINO_EVENT_WIFI_STA_CONNECTED);
    }
    static bool has_started;
    if (is_in_use && !has_started && !gs_espnow_on_foreign) {
        check_callback();
    }
    has_started = true;
    return nullptr;
}

} // namespace

const char *keep_on()
{
    // The core has no lock on its list of handlers, and crashes if the list grows while the radio's start is announced.
    if (WiFi.getMode() != WIFI_MODE_NULL) {
        delay(ANNOUNCE_MS);
    }
    WiFi.onEvent(on_joined, ARDUINO_EVENT_WIFI_STA_CONNECTED);
    WiFi.onEvent(on_stopped, ARDUINO_EVENT_WIFI_STA_STOP);
    WiFi.onEvent(on_started, ARDUINO_EVENT_WIFI_STA_START);
    return start();
}

gossamer_sync_t sync(uint32_t limit_ms)
{
    const uint32_t began_ms = millis();
    const wifi_mode_t mode = WiFi.getMode();
    const uint8_t channel = static_cast<uint8_t>(WiFi.channel());
    const wifi_ps_type_t saving = WiFi.getSleep();
    gossamer_sync_t end = GOSSAMER_SYNC_FAILED;
    if (const char *problem = start()) {
        COMPLAIN("%s", problem);
    } else {
        const uint32_t spent_ms = millis() - began_ms;
        end = gossamer_sync(limit_ms > spent_ms ? limit_ms - spent_ms : 0);
        if (mode == WIFI_MODE_NULL) { // Otherwise the sketch may be using ESP-NOW too.
            (void)esp_now_deinit();
        } else if (!has_network()) {
            (void)WiFi.setChannel(channel);
        }
    }
    (void)WiFi.mode(mode);
    WiFi.setSleep(saving);
    return end;
}

} // namespace gossamer_radio

extern "C" bool gs_sketch_has_wifi()
{
    return WiFi.getMode() != WIFI_MODE_NULL;
}

extern "C" void gs_sketch_watch_peers(uint32_t hosts)
{
    constexpr uint32_t SLEEP_MS = 5000;    // Without a call for so long, the chip has slept, and could hear nobody.
    constexpr uint32_t RETURN_MS = 130000; // In this time, every peer greets twice.
    static bool had_hosts;
    static bool has_warned;
    static uint32_t watched_ms;
    static uint32_t woken_ms;
    const uint32_t now_ms = millis();
    woken_ms = now_ms - watched_ms > SLEEP_MS ? now_ms : woken_ms;
    watched_ms = now_ms;
    if (hosts == 0 && now_ms - woken_ms < RETURN_MS) {
        return;
    }
    if (had_hosts && hosts == 0) {
        has_warned = true;
        gs_sketch_say("all peers have vanished; check that they are on and still use channel %d (a router can change "
                      "theirs), that Wi-Fi is on, that BLE does not scan all the time, and that the sketch calls "
                      "Gossamer.onPacket() instead of esp_now_register_recv_cb()",
                      static_cast<int>(gs_sketch_has_wifi() ? WiFi.channel() : gossamer_radio::settings.channel));
    } else if (has_warned && hosts > 0) {
        has_warned = false;
        gs_sketch_say("a peer is heard again");
    }
    had_hosts = hosts > 0;
}
