/* Encrypted frames over MQTT, as gossamer/link/mqtt.py has them: this board is the end of one node.

   The client's own task receives; what it must not do is wait for the node's task, which may be waiting for the client:
   where the inbox stays full, a message is dropped, and asked for again by its number.

   The node sends no further ahead of the coordinator's receipts than it keeps messages. So whatever a broker loses can be
   sent again, and a pause anywhere only makes the node wait. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "esp_heap_caps.h"
#include "esp_log.h"
#include "esp_random.h"
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"
#include "gs_bytes.h"
#include "gs_client.h"
#include "gs_ctl.h"
#include "gs_link_cipher.h"
#include "gs_numbers.h"
#include "gs_options.h"
#include "gs_refuse.h"
#include "gs_way.h"

#ifdef CONFIG_GOSSAMER_WAY_MQTT

#include "mbedtls/base64.h"

#define QOS 1
#define REST_BYTES 24u  /* "ctl/coordinator", "node/4294967295/out" */
#define TOPIC_BYTES 72u /* "gossamer/", a run of 32 characters, "/" and the rest */
#define FULL_MS 20u     /* between two attempts at a full outbox */
#define BUSY_MS 200u    /* that the client's task waits for a place of the inbox */
#define LAST_WORDS_MS 5000u
#define ASK_AGAIN_MS 3000u /* between two attempts at a subscription that was not taken */
#define RECEIPT_BYTES (GS_ENVELOPE_BYTES + 8u)
#define RECEIPTS 4u          /* that may wait for the node's task */
#define RESEND_MS 2000u      /* without a receipt; then twice as long, and so on */
#define RESEND_MOST_MS 8000u /* well below the coordinator's patience */
#define STARVED_MS 10000u    /* of failures to send, until a lack of memory is reported */
#define TELL_AGAIN_MS 10000u
#define WHY_BYTES 144u
#define LOG_BYTES 288u
#define NOTICE "notice"      /* What is authenticated with a notice. */
#define SENDING_BYTES 17300u /* of heap that sending was measured to take */

static esp_mqtt_client_handle_t client;
static gs_numbers_t numbers; /* of the node's task alone */
static uint32_t own;
static char out_topic[TOPIC_BYTES];
static char in_topic[TOPIC_BYTES];
static char own_ctl_topic[TOPIC_BYTES];
static char their_ctl_topic[TOPIC_BYTES];
static atomic_bool missed;       /* something was dropped here */
static atomic_bool deaf;         /* the broker has not taken our subscription */
static atomic_bool is_sending;   /* the node's task needs the client, and frees no place of the inbox until then */
static atomic_bool is_dismissed; /* a new coordinator has come */
static QueueHandle_t receipts;   /* of gs_mark_t; a node that is sending does not read its inbox */

/* --- in the client's task --------------------------------------------------------------------------------------- */

/* The message that comes, perhaps in several pieces. */
static struct {
    uint8_t *bytes; /* of a frame's message; NULL: it is none, or dropped */
    bool is_words;
    gs_ctl_t words;
} coming;

static bool is_topic(const esp_mqtt_event_t *event, const char *topic)
{
    return event->topic_len >= 0 && (size_t)event->topic_len == strlen(topic) &&
           memcmp(event->topic, topic, (size_t)event->topic_len) == 0;
}

static void begin_message(const esp_mqtt_event_t *event)
{
    const size_t total = (size_t)event->total_data_len;
    gs_inbox_free(coming.bytes); /* of one whose end never came */
    coming.bytes = NULL;
    coming.is_words = !event->retain && is_topic(event, their_ctl_topic);
    if (coming.is_words) {
        gs_ctl_begin(&coming.words, own);
    } else if (!event->retain && is_topic(event, in_topic) && total <= gs_inbox_place_bytes()) {
        coming.bytes = gs_inbox_claim(atomic_load(&is_sending) ? 0 : BUSY_MS);
        if (!coming.bytes) {
            atomic_store(&missed, true);
        }
    }
}

static void post(const gs_item_t *item)
{
    if (!gs_inbox_post(item)) {
        atomic_store(&missed, true);
    }
}

static void end_message(uint32_t total)
{
    if (coming.is_words && (coming.words.restart || coming.words.has_have) && !coming.words.encrypts) {
        post(&(gs_item_t){.kind = GS_ITEM_UNENCRYPTED});
    } else if (coming.is_words && coming.words.restart) {
        atomic_store(&is_dismissed, true);
        post(&(gs_item_t){.kind = GS_ITEM_RESTART});
    } else if (coming.is_words && coming.words.has_have) {
        const gs_item_t item = {.kind = GS_ITEM_WORDS, .mark = coming.words.mark, .ask = coming.words.ask};
        (void)xQueueSend(receipts, &item.mark, 0);
        post(&item);
    } else if (coming.bytes) {
        const gs_item_t item = {.kind = GS_ITEM_MESSAGE, .bytes = coming.bytes, .len = total};
        post(&item);
    }
    coming.bytes = NULL;
    coming.is_words = false;
}

/* Pass a receipt on to the node's task; false: the message is none. One that finds no room is asked for again. */
static bool take_receipt(const esp_mqtt_event_t *event)
{
    const uint8_t *bytes = (const uint8_t *)event->data;
    if (event->retain || !is_topic(event, in_topic) || event->total_data_len != (int)RECEIPT_BYTES ||
        event->data_len != (int)RECEIPT_BYTES || gs_load_u32(bytes + 4) != 0) {
        return false;
    }
    const gs_mark_t mark = {gs_load_u32(bytes + GS_ENVELOPE_BYTES), gs_load_u32(bytes + GS_ENVELOPE_BYTES + 4)};
    (void)xQueueSend(receipts, &mark, 0);
    return true;
}

static void on_data(const esp_mqtt_event_t *event)
{
    const int end = event->current_data_offset + event->data_len;
    if (event->current_data_offset < 0 || event->data_len < 0 || end > event->total_data_len || take_receipt(event)) {
        return;
    }
    if (event->current_data_offset == 0) {
        begin_message(event);
    }
    if (coming.is_words) {
        gs_ctl_feed(&coming.words, event->data, (size_t)event->data_len);
    } else if (coming.bytes && (size_t)event->total_data_len <= gs_inbox_place_bytes()) {
        memcpy(coming.bytes + event->current_data_offset, event->data, (size_t)event->data_len);
    }
    if (end == event->total_data_len) {
        end_message((uint32_t)event->total_data_len);
    }
}

/* Both topics at once, so that there is one answer. Called in the node's task, too. */
static void subscribe(esp_mqtt_client_handle_t through)
{
    const esp_mqtt_topic_t topics[] = {{.filter = their_ctl_topic, .qos = QOS}, {.filter = in_topic, .qos = QOS}};
    atomic_store(&deaf, false); /* before: the answer may be here at once */
    if (esp_mqtt_client_subscribe_multiple(through, topics, 2) < 0) {
        atomic_store(&deaf, true);
    }
}

/* The broker's answer. A refusal is one as well: the client calls it an error only inside. */
static void on_subscribed(const esp_mqtt_error_codes_t *error)
{
    const gs_item_t item = {.kind = GS_ITEM_CONNECTED};
    if (error->error_type == MQTT_ERROR_TYPE_SUBSCRIBE_FAILED) {
        ESP_LOGE("gossamer", "broker: the access list denies the subscription; allow %s and %s to this user",
                 their_ctl_topic, in_topic);
        atomic_store(&deaf, true);
        return;
    }
    post(&item); /* not before: an answer would be lost */
}

static void on_event(void *arg, esp_event_base_t base, int32_t id, void *data)
{
    const esp_mqtt_event_t *event = data;
    (void)arg;
    (void)base;
    switch ((esp_mqtt_event_id_t)id) {
    case MQTT_EVENT_CONNECTED:
        ESP_LOGI("gossamer", "broker: connected");
        subscribe(event->client); /* `client` is not set until the start of this task has returned. */
        break;
    case MQTT_EVENT_SUBSCRIBED:
        on_subscribed(event->error_handle);
        break;
    case MQTT_EVENT_DATA:
        on_data(event);
        break;
    case MQTT_EVENT_DISCONNECTED:
        ESP_LOGW("gossamer", "broker: lost; connecting again");
        atomic_store(&deaf, false); /* all is asked for anew then */
        break;
    case MQTT_EVENT_ERROR:
        gs_client_log_error(event->error_handle);
        break;
    default:
        break;
    }
}

/* --- in the node's task ----------------------------------------------------------------------------------------- */

static void name_topic(char topic[TOPIC_BYTES], const char *run, const char *form, uint32_t node)
{
    char rest[REST_BYTES];
    (void)snprintf(rest, sizeof rest, form, (unsigned)node);
    (void)snprintf(topic, TOPIC_BYTES, "gossamer/%s/%s", run, rest);
}

size_t gs_way_message_bytes(uint32_t mtu)
{
    return GS_ENVELOPE_BYTES + GS_LINK_CIPHER_BYTES + mtu;
}

void gs_way_open(const gs_settings_t *settings, uint32_t node, uint32_t mtu)
{
    const uint32_t messages = CONFIG_GOSSAMER_KEPT_MESSAGES;
    const int buffer_bytes = (int)(gs_way_message_bytes(mtu) + TOPIC_BYTES) + GS_CLIENT_HEAD_BYTES;
    uint8_t *kept = heap_caps_malloc(gs_numbers_bytes(GS_LINK_CIPHER_BYTES + mtu, messages), MALLOC_CAP_8BIT);
    receipts = xQueueCreate(RECEIPTS, sizeof(gs_mark_t));
    if (!kept || !receipts) {
        gs_refuse("there is not enough memory for the messages to keep", "choose fewer GOSSAMER_KEPT_MESSAGES");
    }
    gs_numbers_init(&numbers, esp_random(), kept, GS_LINK_CIPHER_BYTES + mtu, messages);
    own = node;
    name_topic(out_topic, settings->run, "node/%u/out", node);
    name_topic(in_topic, settings->run, "node/%u/in", node);
    name_topic(own_ctl_topic, settings->run, "ctl/node-%u", node);
    name_topic(their_ctl_topic, settings->run, "ctl/coordinator", node);
    client = gs_client_start(settings, node, buffer_bytes, NULL, on_event);
}

/* Tell the log and the coordinator why this node cannot go on. A message without acknowledgement needs no place in the
   outbox, so it can leave without memory. */
static void report_lost(const char *why)
{
    char text[WHY_BYTES + 32];
    ESP_LOGE("gossamer", "%s", why);
    const int len = snprintf(text, sizeof text, "{\"lost\": %u, \"why\": \"%s\"}", (unsigned)own, why);
    (void)esp_mqtt_client_publish(client, own_ctl_topic, text, len, 0, 0);
}

static size_t free_bytes(void)
{
    return heap_caps_get_free_size(MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT);
}

static void report_starvation(void)
{
    char why[WHY_BYTES];
    (void)snprintf(
        why, sizeof why,
        "it has run out of memory for messages, with %u bytes free; choose a smaller model, shard or FIFO, or "
        "a module with PSRAM",
        (unsigned)free_bytes());
    report_lost(why);
}

static void report_unencrypted_coordinator(void)
{
    static bool has_told;
    static TickType_t told;
    const TickType_t now = xTaskGetTickCount();
    if (!has_told || now - told >= pdMS_TO_TICKS(TELL_AGAIN_MS)) {
        has_told = true;
        told = now;
        report_lost("the coordinator runs Gossamer 0.28.0 or earlier, which does not encrypt its frames; upgrade it");
    }
}

/* Mbed TLS copies a message to the heap. Give the outbox time to free some, and report a shortage that lasts. */
static void await_cipher_memory(uint32_t *waited_ms, uint32_t pause_ms)
{
    vTaskDelay(pdMS_TO_TICKS(pause_ms));
    *waited_ms += pause_ms;
    if (*waited_ms % STARVED_MS == 0) {
        report_starvation();
    }
}

/* Send a message from this task: what is only enqueued lies until the client's task wakes, up to a second, and leaves
   one by one. Waits while the outbox is full, as long as the broker is away. What could not be sent may be in the outbox
   all the same, and go twice: numbers tell. */
static void publish(const char *topic, const uint8_t *message, size_t len)
{
    uint32_t waited_ms = 0;
    const bool was_sending = atomic_exchange(&is_sending, true);
    while (esp_mqtt_client_publish(client, topic, (const char *)message, (int)len, QOS, 0) < 0) {
        vTaskDelay(pdMS_TO_TICKS(FULL_MS));
        waited_ms += FULL_MS;
        if (waited_ms % STARVED_MS == 0 && free_bytes() < SENDING_BYTES) {
            report_starvation();
        }
    }
    atomic_store(&is_sending, was_sending);
}

/* The line goes in an encrypted notice, as a gateway's do (gossamer/link/mqtt.py). Without memory it is dropped. */
void gs_way_send_log(const char *text)
{
    static const char head[] = "{\"notice\": \"";
    const size_t context_len = sizeof NOTICE - 1;
    uint8_t encrypted[sizeof NOTICE + LOG_BYTES + GS_LINK_CIPHER_BYTES] = NOTICE;
    uint8_t message[sizeof head + sizeof encrypted / 3 * 4 + 8];
    size_t len =
        (size_t)snprintf((char *)message, LOG_BYTES, "{\"log\": %u, \"text\": \"%.250s\"}", (unsigned)own, text);
    if (!gs_link_encrypt(encrypted, context_len, message, len)) {
        return;
    }
    uint8_t *base64 = message + sizeof head - 1;
    (void)mbedtls_base64_encode(base64, sizeof message - sizeof head, &len, encrypted + context_len,
                                len + GS_LINK_CIPHER_BYTES);
    memcpy(message, head, sizeof head - 1);
    base64[len++] = '"';
    base64[len++] = '}';
    publish(own_ctl_topic, message, sizeof head - 1 + len);
}

static void say_what_we_have(bool ask)
{
    char text[GS_CTL_BYTES];
    const gs_mark_t got = numbers.heard ? numbers.got : (gs_mark_t){0};
    const size_t len = gs_ctl_write(text, own, got, ask);
    publish(own_ctl_topic, (const uint8_t *)text, len);
}

static void ask_for_receipt(void)
{
    static const char text[] = "{\"receipt\": true}";
    publish(own_ctl_topic, (const uint8_t *)text, sizeof text - 1);
}

/* Read all receipts, waiting so long for the first. */
static void read_receipts(uint32_t timeout_ms)
{
    for (gs_mark_t mark; xQueueReceive(receipts, &mark, pdMS_TO_TICKS(timeout_ms)) == pdTRUE; timeout_ms = 0) {
        gs_numbers_confirm(&numbers, mark);
    }
}

static void resend_unconfirmed(void)
{
    if (!numbers.heard) {
        return; /* HELLO is said again anyway */
    }
    for (uint32_t number = numbers.confirmed + 1; number <= numbers.sent.number; ++number) {
        size_t len;
        const uint8_t *message = gs_numbers_kept(&numbers, number, &len);
        publish(out_topic, message, len);
    }
}

static void restart_if_dismissed(void)
{
    if (atomic_exchange(&is_dismissed, false) && numbers.heard) {
        ESP_LOGW("gossamer", "a new coordinator has come; starting again");
        gs_restart();
    }
}

static void subscribe_if_deaf(void)
{
    static TickType_t asked;
    const TickType_t now = xTaskGetTickCount();
    if (atomic_load(&deaf) && now - asked >= pdMS_TO_TICKS(ASK_AGAIN_MS)) {
        asked = now;
        subscribe(client);
    }
}

/* Wait until there is a place to keep another message. The inbox is not read meanwhile, so what it drops is not asked
   for yet: the answer would be dropped too, and those questions would keep the outbox from ever being empty. */
static void await_place(void)
{
    uint32_t pause_ms = RESEND_MS;
    TickType_t since = xTaskGetTickCount();
    atomic_store(&is_sending, true); /* Otherwise each message ahead of the receipt would delay it by BUSY_MS. */
    read_receipts(0);
    while (gs_numbers_is_full(&numbers)) {
        restart_if_dismissed();
        subscribe_if_deaf();
        if (xTaskGetTickCount() - since >= pdMS_TO_TICKS(pause_ms)) {
            if (esp_mqtt_client_get_outbox_size(client) == 0) { /* Otherwise the client is still sending them. */
                resend_unconfirmed();
                ask_for_receipt();
                pause_ms = 2 * pause_ms < RESEND_MOST_MS ? 2 * pause_ms : RESEND_MOST_MS;
            }
            since = xTaskGetTickCount();
        }
        read_receipts(FULL_MS);
    }
    atomic_store(&is_sending, false);
}

void gs_way_send(const uint8_t *frame, size_t len)
{
    if (!numbers.heard) {
        atomic_store(&is_dismissed, false); /* There is no run to leave yet. */
    }
    await_place();
    size_t message_len;
    uint8_t *message = gs_numbers_next(&numbers, GS_LINK_CIPHER_BYTES + len, &message_len);
    uint32_t waited_ms = 0;
    while (!gs_link_encrypt(message, GS_ENVELOPE_BYTES, frame, len)) {
        await_cipher_memory(&waited_ms, FULL_MS);
    }
    publish(out_topic, message, message_len);
    if (numbers.sent.number % (numbers.places / 2) == 0) { /* early, so that the receipt comes before it is needed */
        ask_for_receipt();
    }
}

static const uint8_t *take_message(const gs_item_t *item, size_t *len)
{
    static uint32_t waited_ms;
    bool lacks_memory;
    const uint8_t *frame = gs_link_decrypt(item->bytes, GS_ENVELOPE_BYTES, item->len, len, &lacks_memory);
    if (lacks_memory) { /* The attempt may have overwritten the message, so it is asked for again. */
        atomic_store(&missed, true);
        await_cipher_memory(&waited_ms, BUSY_MS);
    }
    if (!frame) {
        return NULL;
    }
    waited_ms = 0;
    switch (gs_numbers_take(&numbers, item->bytes, item->len)) {
    case GS_NUMBERS_FRAME:
        return frame;
    case GS_NUMBERS_ASK:
        say_what_we_have(false);
        break;
    default:
        break;
    }
    return NULL;
}

const uint8_t *gs_way_take(const gs_item_t *item, size_t *len)
{
    switch (item->kind) {
    case GS_ITEM_MESSAGE:
        return take_message(item, len);
    case GS_ITEM_WORDS:
        read_receipts(0);
        gs_numbers_confirm(&numbers, item->mark);
        resend_unconfirmed();
        if (item->ask) {
            say_what_we_have(false);
        }
        break;
    case GS_ITEM_RESTART:
        restart_if_dismissed();
        break;
    case GS_ITEM_UNENCRYPTED:
        report_unencrypted_coordinator();
        break;
    case GS_ITEM_CONNECTED: /* what the broker held when it went is gone */
        say_what_we_have(true);
        break;
    default:
        break;
    }
    return NULL;
}

void gs_way_idle(void)
{
    subscribe_if_deaf();
    if (atomic_exchange(&missed, false)) {
        say_what_we_have(true);
    }
}

uint32_t gs_way_garbage(void)
{
    return 0;
}

void gs_way_close(void)
{
    for (uint32_t ms = 0; ms < LAST_WORDS_MS && esp_mqtt_client_get_outbox_size(client) > 0; ms += FULL_MS) {
        vTaskDelay(pdMS_TO_TICKS(FULL_MS));
    }
    (void)esp_mqtt_client_stop(client);
}

#endif
