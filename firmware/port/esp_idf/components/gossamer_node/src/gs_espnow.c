#include "gs_espnow.h"

#include <stdatomic.h>
#include <string.h>

#include "esp_heap_caps.h"
#include "esp_idf_version.h"
#include "esp_log.h"
#include "esp_now.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gs_bytes.h"
#include "gs_options.h"
#include "gs_radio.h"
#include "gs_refuse.h"

#ifdef CONFIG_GOSSAMER_RADIO

#define SENT_MS 200u                            /* that one message may take */
#define FAILURES_TOLD 2u                        /* A single failure may be a moment without buffers. */
#define PEERS (ESP_NOW_MAX_TOTAL_PEER_NUM - 1u) /* one place is everybody's */
#define HEARD 128u
#define SOURCE_AT 4u /* in the header of a fragment */

typedef struct {
    uint16_t node;
    uint8_t mac[ESP_NOW_ETH_ALEN];
} address_t;

/* A list whose most recently used address comes first. */
typedef struct {
    address_t *addresses;
    uint32_t count;
} addresses_t;

static const uint8_t everybody[ESP_NOW_ETH_ALEN] = {0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF};

static gs_radio_place_t places[CONFIG_GOSSAMER_RADIO_FRAMES];
static gs_radio_t radio;
static address_t heard_room[HEARD];
static address_t peer_room[PEERS];
static addresses_t heard; /* the nodes whose frames were true */
static addresses_t peers; /* those that frames were sent to, and that the driver therefore knows */
static uint16_t own;
static uint16_t number;
static TaskHandle_t node_task;
static atomic_bool was_delivered; /* the last message */
static atomic_bool has_restarted; /* the station */

void (*gs_espnow_on_foreign)(const uint8_t *mac, const uint8_t *data, size_t len);

/* --- in the radio's task ---------------------------------------------------------------------------------------- */

static void on_receive(const esp_now_recv_info_t *info, const uint8_t *data, int len)
{
    gs_item_t item = {.kind = GS_ITEM_RADIO};
    if (len <= 0) {
        return;
    }
    const bool is_ours = gs_radio_is_fragment(data, (size_t)len) &&
                         (len == GS_RADIO_MESSAGE_BYTES || data[1] + 1 == data[2]); /* Only the last one is short. */
    if (!is_ours) {
        if (gs_espnow_on_foreign) {
            gs_espnow_on_foreign(info->src_addr, data, (size_t)len);
        }
        return;
    }
    item.bytes = gs_inbox_claim(0);
    if (!item.bytes) {
        gs_inbox_count_loss(); /* the Wi-Fi task must not wait */
        return;
    }
    item.len = (uint32_t)len;
    memcpy(item.bytes, data, item.len);
    memcpy(item.mac, info->src_addr, sizeof item.mac);
    (void)gs_inbox_post(&item);
}

#if ESP_IDF_VERSION >= ESP_IDF_VERSION_VAL(5, 5, 0)
static void on_sent(const esp_now_send_info_t *info, esp_now_send_status_t status)
#else
static void on_sent(const uint8_t *info, esp_now_send_status_t status)
#endif
{
    (void)info;
    was_delivered = status == ESP_NOW_SEND_SUCCESS;
    (void)xTaskNotifyGive(node_task);
}

/* --- in the node's task ----------------------------------------------------------------------------------------- */

static bool add_peer(const uint8_t mac[ESP_NOW_ETH_ALEN])
{
    static bool has_told;
    esp_now_peer_info_t peer = {.ifidx = WIFI_IF_STA}; /* channel 0: the one that the radio is on */
    memcpy(peer.peer_addr, mac, ESP_NOW_ETH_ALEN);
    const esp_err_t err = esp_now_add_peer(&peer);
    const bool is_added = err == ESP_OK || err == ESP_ERR_ESPNOW_EXIST;
    if (!is_added && !has_told) {
        has_told = true;
        ESP_LOGW("gossamer", "ESP-NOW: a peer cannot be added: %s", esp_err_to_name(err));
    }
    return is_added;
}

/* The driver forgets its callbacks and peers in esp_now_deinit, and ignores a second start. */
static esp_err_t start_driver(void)
{
    has_restarted = false;
    esp_err_t err = esp_now_init();
    err = err == ESP_OK ? esp_now_register_recv_cb(on_receive) : err;
    err = err == ESP_OK ? esp_now_register_send_cb(on_sent) : err;
    if (err == ESP_OK) {
        (void)add_peer(everybody);
        for (uint32_t i = 0; i < peers.count; ++i) {
            (void)add_peer(peers.addresses[i].mac);
        }
    }
    return err;
}

void gs_espnow_note_station(bool is_on)
{
    has_restarted = is_on;
}

/* A failure is reported when frames cannot be sent. */
bool gs_espnow_follow_station(void)
{
    return has_restarted && start_driver() == ESP_OK;
}

static bool take_memory(uint32_t mtu, gs_failure_t *failure)
{
    if (!gs_radio_fragments(mtu)) {
        *failure = (gs_failure_t){"ESP-NOW: frames are longer than 61,710 bytes", "choose a smaller link.mtu_bytes"};
        return false;
    }
    uint8_t *bytes = heap_caps_malloc(CONFIG_GOSSAMER_RADIO_FRAMES * (size_t)mtu, MALLOC_CAP_8BIT);
    if (!bytes) {
        *failure = (gs_failure_t){"there is not enough memory for frames over ESP-NOW",
                                  "leave Wi-Fi 70 kB of free heap, or choose a smaller link.mtu_bytes"};
        return false;
    }
    gs_radio_init(&radio, places, bytes, mtu, CONFIG_GOSSAMER_RADIO_FRAMES);
    heard.addresses = heard_room;
    peers.addresses = peer_room;
    return true;
}

bool gs_espnow_start(uint16_t node, uint32_t mtu, gs_failure_t *failure)
{
    if (!heard.addresses && !take_memory(mtu, failure)) {
        return false;
    }
    own = node;
    node_task = xTaskGetCurrentTaskHandle();
    return gs_succeeds(start_driver(), "ESP-NOW cannot be started", failure);
}

void gs_espnow_open(uint16_t node, uint32_t mtu)
{
    gs_failure_t failure;
    if (!gs_espnow_start(node, mtu, &failure)) {
        gs_refuse(failure.what, failure.mend);
    }
}

/* Return the place of a node, or the length of the list. */
static uint32_t place_of(const addresses_t *list, uint16_t node)
{
    uint32_t at = 0;
    while (at < list->count && list->addresses[at].node != node) {
        ++at;
    }
    return at;
}

static void remove_at(addresses_t *list, uint32_t at)
{
    --list->count;
    memmove(list->addresses + at, list->addresses + at + 1, (list->count - at) * sizeof(address_t));
}

static void put_first(addresses_t *list, address_t address)
{
    memmove(list->addresses + 1, list->addresses, list->count * sizeof address);
    list->addresses[0] = address;
    ++list->count;
}

static void drop_peer(uint32_t at)
{
    (void)esp_now_del_peer(peers.addresses[at].mac);
    remove_at(&peers, at);
}

/* Return the address to send to, which is everybody's if the node's is unknown or the driver does not take it. The driver
   only needs peers for sending, so its few places go to the nodes that were addressed last. */
static const uint8_t *address_for(uint16_t node)
{
    address_t address;
    uint32_t at = place_of(&peers, node);
    if (at < peers.count) {
        address = peers.addresses[at];
        remove_at(&peers, at);
    } else {
        at = place_of(&heard, node);
        if (at == heard.count) {
            return everybody;
        }
        address = heard.addresses[at];
        if (peers.count == PEERS) {
            drop_peer(PEERS - 1);
        }
        if (!add_peer(address.mac)) {
            return everybody;
        }
    }
    put_first(&peers, address);
    return peers.addresses[0].mac;
}

/* Report once that the radio itself keeps failing. */
static void note_outcome(esp_err_t err)
{
    static uint32_t failures;
    static bool has_told;
    failures = err == ESP_OK ? 0 : failures + 1;
    if (failures == FAILURES_TOLD && !has_told) {
        has_told = true;
        ESP_LOGW("gossamer",
                 "ESP-NOW cannot send (%s), so no board hears this one; keep the Wi-Fi station on and awake, leave the "
                 "radio some free heap, and check the power supply",
                 esp_err_to_name(err));
    }
}

static esp_err_t send_message(const uint8_t *mac, const uint8_t *message, size_t len)
{
    (void)ulTaskNotifyTake(pdTRUE, 0); /* A notice may have come too late to be waited for. */
    const esp_err_t err = esp_now_send(mac, message, len);
    if (err != ESP_OK) {
        return err;
    }
    if (ulTaskNotifyTake(pdTRUE, pdMS_TO_TICKS(SENT_MS)) == 0) {
        return ESP_ERR_TIMEOUT;
    }
    /* A peer that does not acknowledge may just be gone, but a broadcast needs no acknowledgement. */
    return was_delivered || mac != everybody ? ESP_OK : ESP_FAIL;
}

void gs_espnow_send(uint16_t to, const uint8_t *frame, size_t len)
{
    uint8_t message[GS_RADIO_MESSAGE_BYTES];
    const uint8_t *mac = address_for(to);
    const uint32_t fragments = gs_radio_fragments(len);
    ++number;
    for (uint32_t at = 0; at < fragments; ++at) {
        const size_t count = gs_radio_cut(message, own, number, frame, len, at);
        const esp_err_t err = send_message(mac, message, count);
        note_outcome(err);
        if (err != ESP_OK) {
            return; /* The other fragments are useless without this one. */
        }
    }
}

const uint8_t *gs_espnow_take(const gs_item_t *item, size_t *len)
{
    return gs_radio_take(&radio, item->bytes, item->len, len);
}

void gs_espnow_trust(const gs_item_t *item, uint16_t from)
{
    address_t address = {.node = from};
    if (gs_load_u16(item->bytes + SOURCE_AT) != from) {
        return; /* Another node has repeated the frame, and this is that node's address. */
    }
    memcpy(address.mac, item->mac, sizeof address.mac);
    /* A board may have got another number, or a number another board. */
    for (uint32_t at = peers.count; at-- > 0;) {
        const bool has_mac = memcmp(peers.addresses[at].mac, address.mac, sizeof address.mac) == 0;
        if (has_mac != (peers.addresses[at].node == from)) {
            drop_peer(at);
        }
    }
    for (uint32_t at = heard.count; at-- > 0;) {
        if (heard.addresses[at].node == from || memcmp(heard.addresses[at].mac, address.mac, sizeof address.mac) == 0) {
            remove_at(&heard, at);
        }
    }
    if (heard.count == HEARD) {
        --heard.count;
    }
    put_first(&heard, address);
}

#endif
