/* ESP-NOW: the air is a folder, STUB_AIR, with a datagram socket for every radio. Whoever is broadcast to loses every
   seventh message; whoever is spoken to by address gets all, as a real radio repeats them. Only radios on the same channel
   hear each other.

   STUB_UNICAST and STUB_BROADCAST, each "BYTES_PER_SECOND,LOSS_PERCENT", describe another radio, whose messages take
   their time on the clock of stub_spend_ns. */
#include <dirent.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "esp_now.h"
#include "esp_random.h"
#include "esp_wifi.h"
#include "stub.h"

#define LOST_EVERY 7u
#define HEAD_BYTES 13

typedef struct {
    uint8_t src[6];
    uint8_t dst[6];
    uint8_t channel;
    uint8_t data[250];
} in_the_air_t;

static int radio = -1;
static bool is_open;
static uint8_t own[6];
static uint8_t peers[ESP_NOW_MAX_TOTAL_PEER_NUM][6];
static size_t n_peers;
static uint32_t broadcasts;
static _Atomic esp_now_recv_cb_t on_receive;
static esp_now_send_cb_t on_sent;

static void name(const uint8_t *mac, struct sockaddr_un *address)
{
    address->sun_family = AF_UNIX;
    (void)snprintf(address->sun_path, sizeof address->sun_path, "%s/%02x%02x%02x%02x%02x%02x",
                   stub_environment("STUB_AIR"), mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
}

static uint8_t present_channel(void)
{
    uint8_t channel;
    wifi_second_chan_t second;
    return esp_wifi_get_channel(&channel, &second) == ESP_OK ? channel : 0;
}

static void *listen_to_air(void *arg)
{
    (void)arg;
    for (;;) {
        in_the_air_t message;
        const ssize_t got = recv(radio, &message, sizeof message, 0);
        const esp_now_recv_cb_t receive = on_receive;
        if (got > HEAD_BYTES && receive && stub_has_radio() && message.channel == present_channel()) {
            esp_now_recv_info_t info = {.src_addr = message.src, .des_addr = message.dst};
            receive(&info, message.data, (int)(got - HEAD_BYTES));
        }
    }
    return NULL;
}

esp_err_t esp_now_init(void)
{
    struct sockaddr_un address;
    pthread_t thread;
    if (getenv("STUB_NO_ESP_NOW")) {
        return ESP_FAIL;
    }
    is_open = true;
    if (radio >= 0) {
        return ESP_OK;
    }
    const uint32_t number = esp_random();
    memcpy(own, &number, sizeof number);
    own[0] = 2;
    name(own, &address);
    radio = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (radio < 0 || bind(radio, (const struct sockaddr *)&address, sizeof address)) {
        return ESP_FAIL;
    }
    return pthread_create(&thread, NULL, listen_to_air, NULL) == 0 ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_now_deinit(void)
{
    wifi_mode_t mode;
    if (esp_wifi_get_mode(&mode) != ESP_OK) {
        stub_fail("ESP-NOW is ended without the Wi-Fi driver");
    }
    (void)esp_now_unregister_recv_cb();
    (void)esp_now_unregister_send_cb();
    n_peers = 0;
    is_open = false;
    return ESP_OK;
}

esp_err_t esp_now_unregister_recv_cb(void)
{
    return esp_now_register_recv_cb(NULL);
}

esp_err_t esp_now_unregister_send_cb(void)
{
    return esp_now_register_send_cb(NULL);
}

esp_err_t esp_now_register_recv_cb(esp_now_recv_cb_t cb)
{
    on_receive = cb;
    return ESP_OK;
}

esp_err_t esp_now_register_send_cb(esp_now_send_cb_t cb)
{
    on_sent = cb;
    return ESP_OK;
}

static size_t find(const uint8_t *mac)
{
    size_t i = 0;
    while (i < n_peers && memcmp(peers[i], mac, 6) != 0) {
        ++i;
    }
    return i;
}

esp_err_t esp_now_add_peer(const esp_now_peer_info_t *peer)
{
    if (find(peer->peer_addr) < n_peers) {
        return ESP_ERR_ESPNOW_EXIST;
    }
    if (n_peers == ESP_NOW_MAX_TOTAL_PEER_NUM) {
        return ESP_ERR_ESPNOW_FULL;
    }
    memcpy(peers[n_peers++], peer->peer_addr, 6);
    return ESP_OK;
}

esp_err_t esp_now_get_peer_num(esp_now_peer_num_t *num)
{
    *num = (esp_now_peer_num_t){.total_num = (int)n_peers};
    return is_open ? ESP_OK : ESP_ERR_ESPNOW_NOT_INIT;
}

esp_err_t esp_now_del_peer(const uint8_t *peer_addr)
{
    const size_t at = find(peer_addr);
    if (at == n_peers) {
        return ESP_ERR_ESPNOW_NOT_FOUND;
    }
    memmove(peers[at], peers[at + 1], (--n_peers - at) * sizeof peers[0]);
    return ESP_OK;
}

typedef struct {
    unsigned bytes_per_s; /* 0 for the usual radio */
    unsigned loss_percent;
} quality_t;

static quality_t quality(bool is_broadcast)
{
    const char *text = getenv(is_broadcast ? "STUB_BROADCAST" : "STUB_UNICAST");
    quality_t found = {0};
    if (text && sscanf(text, "%u,%u", &found.bytes_per_s, &found.loss_percent) != 2) {
        stub_fail(text);
    }
    return found;
}

/* Losses are spread evenly, so that a few hundred messages show their share. */
static bool is_lost(bool is_broadcast)
{
    static unsigned owed_percent[2];
    const unsigned sum = owed_percent[is_broadcast] + quality(is_broadcast).loss_percent;
    owed_percent[is_broadcast] = sum % 100;
    return sum >= 100;
}

static void put(const struct sockaddr_un *address, const in_the_air_t *message, size_t len)
{
    (void)sendto(radio, message, HEAD_BYTES + len, 0, (const struct sockaddr *)address, sizeof *address);
}

static void put_to_all(const in_the_air_t *message, size_t len)
{
    const char *folder = stub_environment("STUB_AIR");
    struct sockaddr_un mine;
    DIR *air = opendir(folder);
    name(own, &mine);
    for (struct dirent *entry = air ? readdir(air) : NULL; entry; entry = readdir(air)) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        (void)snprintf(address.sun_path, sizeof address.sun_path, "%s/%.12s", folder, entry->d_name);
        if (strlen(entry->d_name) == 12 && strcmp(address.sun_path, mine.sun_path) != 0 &&
            (quality(true).bytes_per_s || ++broadcasts % LOST_EVERY != 0)) {
            put(&address, message, len);
        }
    }
    if (air) {
        closedir(air);
    }
}

#if ESP_IDF_VERSION >= ESP_IDF_VERSION_VAL(5, 5, 0)
static void tell_sent(uint8_t *mac)
{
    const esp_now_send_info_t info = {.des_addr = mac, .src_addr = own};
    on_sent(&info, ESP_NOW_SEND_SUCCESS);
}
#else
static void tell_sent(uint8_t *mac)
{
    on_sent(mac, ESP_NOW_SEND_SUCCESS);
}
#endif

esp_err_t esp_now_send(const uint8_t *peer_addr, const uint8_t *data, size_t len)
{
    in_the_air_t message;
    static const uint8_t everybody[6] = {0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF};
    wifi_mode_t mode;
    wifi_ps_type_t saving;
    if (!stub_has_radio() || esp_wifi_get_mode(&mode) != ESP_OK || !(mode & WIFI_MODE_STA)) {
        return ESP_ERR_ESPNOW_IF;
    }
    if (esp_wifi_get_ps(&saving) != ESP_OK || saving != WIFI_PS_NONE) {
        stub_fail("a station that sleeps misses the answer");
    }
    if (find(peer_addr) == n_peers || len > sizeof message.data) {
        return ESP_ERR_ESPNOW_NOT_FOUND;
    }
    memcpy(message.src, own, 6);
    memcpy(message.dst, peer_addr, 6);
    message.channel = present_channel();
    memcpy(message.data, data, len);
    const bool is_broadcast = memcmp(peer_addr, everybody, 6) == 0;
    const unsigned bytes_per_s = quality(is_broadcast).bytes_per_s;
    stub_spend_ns(bytes_per_s ? (int64_t)len * 1000000000 / bytes_per_s : 0);
    const bool arrives = !is_lost(is_broadcast);
    if (arrives && is_broadcast) {
        put_to_all(&message, len);
    } else if (arrives) {
        struct sockaddr_un address;
        name(peer_addr, &address);
        put(&address, &message, len);
    }
    if (on_sent) {
        tell_sent(message.dst);
    }
    return ESP_OK;
}
