/* The learning task of gs_os_idf.c with the real inbox and ESP-NOW reassembly, under a radio that delivers a fragment every 3 ms. */
#include "esp_now.h"
#include "gs_os_idf.c"
#include "virtual_rtos.h"

#define MTU 1024u /* five fragments */

static esp_now_recv_cb_t on_receive;
static uint32_t sent;
static uint32_t to_send; /* fragments */

static bool blames_late_reading;

void gs_blame_late_reading(bool is_late)
{
    blames_late_reading = is_late;
}

static void on_tick(void)
{
    static const uint8_t frame[MTU];
    uint8_t message[GS_RADIO_MESSAGE_BYTES];
    uint8_t mac[6] = {2};
    const esp_now_recv_info_t info = {.src_addr = mac};
    if (sent < to_send && clock_us % 3000 == 0) {
        on_receive(&info, message, (int)gs_radio_cut(message, 1, (uint16_t)(sent / 5), frame, MTU, sent % 5));
        ++sent;
    }
}

esp_err_t esp_now_init(void)
{
    return ESP_OK;
}

esp_err_t esp_now_register_recv_cb(esp_now_recv_cb_t cb)
{
    on_receive = cb;
    return ESP_OK;
}

esp_err_t esp_now_register_send_cb(esp_now_send_cb_t cb)
{
    return cb ? ESP_OK : ESP_FAIL;
}

esp_err_t esp_now_add_peer(const esp_now_peer_info_t *peer)
{
    return peer ? ESP_OK : ESP_FAIL;
}

const char *esp_err_to_name(esp_err_t code)
{
    exit(code);
}

TaskHandle_t xTaskGetCurrentTaskHandle(void)
{
    return NULL;
}

BaseType_t xTaskGenericNotify(TaskHandle_t task, UBaseType_t index, uint32_t value, eNotifyAction action,
                              uint32_t *previous)
{
    CHECK(index == 0 && value == 0 && action == eIncrement && !previous);
    return task != NULL;
}

/* Return how many of `frames` arrive, if the task is first busy for `busy_ms`. */
static uint32_t received(uint32_t frames, uint32_t busy_ms)
{
    gs_os_item_t item;
    uint32_t count = 0;
    to_send += 5 * frames;
    vTaskDelay(busy_ms);
    for (const int64_t end_us = clock_us + 2000000; clock_us < end_us; gs_os_rest(false)) {
        while (gs_os_receive(&item)) {
            count += item.len == MTU;
        }
    }
    return count;
}

static uint32_t reads;

static bool read_sensor(void *ctx, int16_t *channels)
{
    (void)ctx;
    (void)channels;
    ++reads;
    return true;
}

static bool is_read_after(int64_t us)
{
    static const gossamer_app_t app = {.read = read_sensor};
    clock_us += us;
    return gs_os_read(&app, NULL);
}

/* An eighth of this window is 125 ms. */
static void check_motion(void)
{
    form.front = GS_FRONT_MOTION;
    form.window = 100;
    for (uint32_t pause = 0; pause < 20; ++pause) {
        CHECK(is_read_after(130000));
        for (uint32_t i = 0; i < 12; ++i) {
            CHECK(is_read_after(0));
        }
    }
    /* A sensor that takes 40 ms for every reading never catches up. */
    CHECK(is_read_after(40000) && is_read_after(40000) && is_read_after(40000) && is_read_after(40000));
    CHECK(!strstr(logged, "windows are lost") && !blames_late_reading);
    while (reads < 2000) {
        CHECK(!is_read_after(40000));
    }
    CHECK(strstr(logged, "86 % of the signal's windows are lost, because the sensor is read too late"));
    CHECK(blames_late_reading);
}

int main(void)
{
    mtu = MTU;
    radio_mtu = MTU;
    CHECK(open_inbox());
    CHECK(received(0, 0) == 0);

    to_send = 1;
    const int64_t before_us = clock_us;
    gs_os_rest(false);
    CHECK(clock_us - before_us <= 3000); /* the first fragment ends the rest */
    to_send = 5;
    CHECK(received(0, 0) == 1);

    CHECK(received(48, 0) == 48);
    CHECK(received(12, 1000) == 12 && !strstr(logged, "dropped")); /* GOSSAMER_INBOX counts frames */
    CHECK(received(14, 1000) == 12 && strstr(logged, "dropped 10 fragments of messages; raise GOSSAMER_INBOX"));

    /* At 100 Hz an erase of 45 ms holds up five readings, which then come at once. */
    form.rate_hz = 100;
    CHECK(is_read_after(0) && is_read_after(10000) && is_read_after(19000) && is_read_after(1000));
    CHECK(!is_read_after(52000) && !is_read_after(200) && !is_read_after(200) && !is_read_after(200));
    CHECK(!is_read_after(200) && is_read_after(7200) && is_read_after(10000));
    CHECK(reads == 11);
    check_motion();
    return 0;
}
