/* gs_espnow.c among 200 boards; this file plays a driver that holds 20 peers, as ESP-IDF's does. */
#include "gs_inbox.h"
#include "virtual_rtos.h"

#include "gs_espnow.c"

#define ALL 0xFFu /* The last byte of the broadcast address. */

static bool is_peer[256]; /* by the last byte of the address */
static uint32_t peer_count;
static uint32_t changes;
static uint8_t last_receiver;
static esp_now_send_cb_t tell_sent;

static void on_tick(void)
{
}

esp_err_t esp_now_init(void)
{
    return ESP_OK;
}

esp_err_t esp_now_register_recv_cb(esp_now_recv_cb_t cb)
{
    return cb ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_now_register_send_cb(esp_now_send_cb_t cb)
{
    tell_sent = cb;
    return ESP_OK;
}

esp_err_t esp_now_add_peer(const esp_now_peer_info_t *peer)
{
    CHECK(!is_peer[peer->peer_addr[5]] && !peer->encrypt);
    if (peer_count == 20) {
        return ESP_ERR_ESPNOW_FULL;
    }
    is_peer[peer->peer_addr[5]] = true;
    ++peer_count;
    ++changes;
    return ESP_OK;
}

esp_err_t esp_now_del_peer(const uint8_t *mac)
{
    CHECK(is_peer[mac[5]]);
    is_peer[mac[5]] = false;
    --peer_count;
    ++changes;
    return ESP_OK;
}

esp_err_t esp_now_send(const uint8_t *mac, const uint8_t *data, size_t len)
{
    CHECK(is_peer[mac[5]] && data && len);
    last_receiver = mac[5];
    tell_sent(NULL, ESP_NOW_SEND_SUCCESS);
    return ESP_OK;
}

const char *esp_err_to_name(esp_err_t code)
{
    return code == ESP_ERR_ESPNOW_FULL ? "full" : "other";
}

TaskHandle_t xTaskGetCurrentTaskHandle(void)
{
    return NULL;
}

BaseType_t xTaskGenericNotify(TaskHandle_t task, UBaseType_t index, uint32_t value, eNotifyAction action,
                              uint32_t *previous)
{
    return !task && !index && !value && action == eIncrement && !previous;
}

uint32_t ulTaskGenericNotifyTake(UBaseType_t index, BaseType_t clears, TickType_t ticks)
{
    return !index && clears && ticks;
}

static void hear(uint16_t source, uint16_t transmitter, uint8_t mac)
{
    static const uint8_t frame[40];
    uint8_t message[GS_RADIO_MESSAGE_BYTES];
    (void)gs_radio_cut(message, transmitter, 1, frame, sizeof frame, 0);
    gs_espnow_trust(&(gs_item_t){.bytes = message, .mac = {2, 0, 0, 0, 0, mac}}, source);
}

/* Board 1000 + N has the address N. */
static void hear_all(uint8_t first, uint8_t end)
{
    for (uint8_t mac = first; mac < end; ++mac) {
        hear((uint16_t)(1000 + mac), (uint16_t)(1000 + mac), mac);
    }
}

static uint8_t receiver_for(uint16_t to)
{
    static const uint8_t frame[300];
    gs_espnow_send(to, frame, sizeof frame);
    return last_receiver;
}

int main(void)
{
    gs_espnow_open(7, 1024);
    hear_all(0, 200);
    hear_all(0, 200);
    CHECK(receiver_for(65534) == ALL && receiver_for(65535) == ALL && changes == 1);

    /* The last 128 are known. One that is addressed again and again stays a peer while all others pass. */
    CHECK(receiver_for(1071) == ALL);
    for (uint8_t mac = 73; mac < 200; ++mac) {
        CHECK(receiver_for(1072) == 72 && receiver_for((uint16_t)(1000 + mac)) == mac);
    }
    CHECK(changes == 1 + 128 + (128 - 19));
    changes = 0;
    hear_all(0, 72);
    hear_all(73, 200);
    CHECK(receiver_for(1072) == 72 && changes == 0);

    hear(1199, 1005, 5); /* a repeated frame */
    CHECK(receiver_for(1199) == 199);
    hear(1199, 1199, 201); /* The board was replaced. */
    CHECK(receiver_for(1199) == 201 && !is_peer[199]);
    hear(2000, 2000, 201); /* It has got another number. */
    CHECK(receiver_for(2000) == 201 && receiver_for(1199) == ALL);

    peer_count = 21; /* The application has taken the place that the next new peer frees. */
    CHECK(receiver_for(1100) == ALL && strstr(logged, "a peer cannot be added: full"));
    return 0;
}
