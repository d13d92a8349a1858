#include "gs_topics.h"

#include "gs_client.h"

#ifdef CONFIG_GOSSAMER_WAY_MQTT

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "esp_log.h"
#include "esp_timer.h"
#include "gs_bytes.h"
#include "gs_inbox.h"
#include "gs_network.h"
#include "gs_spec.h"

#define TOPIC_BYTES 72u  /* "gossamer/", a fleet of 32 characters, "/to/65533/from/65533" */
#define BUSY_MS 200u     /* that the client's task waits for a place in the inbox, while TCP holds back what follows */
#define ECHO_US 30000000 /* after which a broker has returned this board's HERE, unless it dropped it */

/* NULL while there is no connection: the client holds its lock during every attempt to connect, and publishing would wait. */
static _Atomic(esp_mqtt_client_handle_t) client;
static atomic_bool awaits_echo;
static atomic_bool hears_broadcasts; /* The broker has returned one of this board's since it connected. */
static atomic_uint publishers;       /* How many tasks are publishing, or waiting for the client's lock to do so. */
static const char *fleet;
static uint16_t own;
static char here_topic[TOPIC_BYTES];
static char all_topic[TOPIC_BYTES];
static char in_topic[TOPIC_BYTES];
static char broadcast_topic[TOPIC_BYTES];  /* of this board */
static char broadcasts_topic[TOPIC_BYTES]; /* of all boards */
static char do_topic[TOPIC_BYTES];
static char label_topic[TOPIC_BYTES]; /* empty: the board takes none */

/* --- in the client's task --------------------------------------------------------------------------------------- */

/* The message that comes, perhaps in several pieces; NULL: it is dropped. */
static uint8_t *coming;
static int broadcasts_request; /* The number of the subscription to broadcasts. */

static bool has_topic(const esp_mqtt_event_t *event, const char *topic)
{
    return *topic && (size_t)event->topic_len == strlen(topic) && memcmp(event->topic, topic, strlen(topic)) == 0;
}

/* The board whose HERE a topic has; GS_COORDINATOR: it is another topic. */
static uint16_t board_of(const esp_mqtt_event_t *event)
{
    char number[8] = {0};
    const size_t head = strlen(all_topic) - 1; /* it ends in + */
    const size_t len = (size_t)event->topic_len;
    if (len <= head || len - head >= sizeof number || memcmp(event->topic, all_topic, head) != 0) {
        return GS_COORDINATOR;
    }
    memcpy(number, event->topic + head, len - head);
    return (uint16_t)strtoul(number, NULL, 10);
}

/* Read a text that is a word, one space and a number up to `most`; returns whether it is one. */
static bool is_request(const char *text, const char *word, unsigned long most, unsigned long *number)
{
    const size_t len = strlen(word);
    char *end;
    if (strncmp(text, word, len) != 0 || text[len] != ' ' || text[len + 1] < '0' || text[len + 1] > '9') {
        return false;
    }
    *number = strtoul(text + len + 1, &end, 10);
    return !*end && *number <= most;
}

static void report_request(const char *text, gossamer_err_t err)
{
    if (err) {
        ESP_LOGW("gossamer", "broker: \"%s\" has no effect: %s", text,
                 err == GOSSAMER_NO_USE ? "this board's learner does not offer it" : "send it again later");
    }
}

static void take_label(const esp_mqtt_event_t *event)
{
    char text[20] = {0};
    char *end;
    unsigned long number;
    if (event->retain) {
        return; /* it is about another time */
    }
    if (event->data_len > 0 && event->data_len < (int)sizeof text) {
        memcpy(text, event->data, (size_t)event->data_len);
    }
    if (strcmp(text, "undo") == 0) {
        report_request(text, gossamer_undo());
        return;
    }
    if (is_request(text, "normal", INT32_MAX, &number)) {
        report_request(text, gossamer_normal((uint32_t)number));
        return;
    }
    if (is_request(text, "forget", GS_COORDINATOR - 1, &number)) {
        report_request(text, gossamer_forget((uint16_t)number));
        return;
    }
    const unsigned long label = strtoul(text, &end, 10);
    const unsigned long last_ms = strtoul(end, &end, 10);
    if (*end || label > UINT8_MAX || last_ms == 0 || last_ms > INT32_MAX) {
        ESP_LOGW("gossamer", "broker: invalid label; send a class number and milliseconds, such as \"1 3000\", or "
                             "\"undo\", \"normal MS\" or \"forget BOARD\"");
    } else {
        (void)gossamer_label((uint8_t)label, (uint32_t)last_ms);
    }
}

static void announce_again(void)
{
    const gs_item_t open = {.kind = GS_ITEM_CONNECTED};
    (void)gs_inbox_post(&open);
}

static void begin_message(const esp_mqtt_event_t *event)
{
    const uint16_t board = board_of(event);
    gs_inbox_free(coming); /* of one whose end never came */
    coming = NULL;
    if (board == own && event->retain) {
        return; /* what this board said before its restart */
    }
    if (board == own) {
        atomic_store(&awaits_echo, false);
    }
    if (has_topic(event, broadcast_topic)) {
        atomic_store(&hears_broadcasts, true);
    } else if (has_topic(event, label_topic)) {
        take_label(event);
    } else if (event->total_data_len == 0 && board == own) {
        announce_again(); /* the will of an earlier connection, or another client, has said that this board left */
    } else if (event->total_data_len == 0 && board != GS_COORDINATOR) {
        const gs_item_t gone = {.kind = GS_ITEM_GONE, .len = board};
        (void)gs_inbox_post(&gone);
    } else if (event->total_data_len > 0 && (size_t)event->total_data_len <= gs_inbox_place_bytes()) {
        /* This task holds the client's lock, so a task that publishes cannot make room in the inbox meanwhile. */
        coming = gs_inbox_claim(atomic_load(&publishers) ? 0 : BUSY_MS);
        if (!coming) {
            gs_inbox_count_loss();
        }
    }
}

static void on_data(const esp_mqtt_event_t *event)
{
    const int end = event->current_data_offset + event->data_len;
    if (event->current_data_offset < 0 || event->data_len < 0 || end > event->total_data_len) {
        return;
    }
    if (event->current_data_offset == 0) {
        begin_message(event);
    }
    if (!coming) {
        return;
    }
    memcpy(coming + event->current_data_offset, event->data, (size_t)event->data_len);
    if (end == event->total_data_len) {
        const gs_item_t item = {.kind = GS_ITEM_MESSAGE, .bytes = coming, .len = (uint32_t)end};
        coming = NULL;
        (void)gs_inbox_post(&item);
    }
}

static void on_event(void *arg, esp_event_base_t base, int32_t id, void *data)
{
    const esp_mqtt_event_t *event = data;
    const esp_mqtt_topic_t topics[] = {
        {.filter = in_topic}, {.filter = all_topic}, {.filter = do_topic}, {.filter = label_topic}};
    const esp_mqtt_topic_t broadcasts = {.filter = broadcasts_topic};
    (void)arg;
    (void)base;
    switch ((esp_mqtt_event_id_t)id) {
    case MQTT_EVENT_CONNECTED:
        ESP_LOGI("gossamer", "broker: connected");
        atomic_store(&awaits_echo, false);
        atomic_store(&hears_broadcasts, false);
        atomic_store(&client, event->client);
        /* This request is separate, because a board also works where the broker denies it. */
        broadcasts_request = esp_mqtt_client_subscribe_multiple(event->client, &broadcasts, 1);
        (void)esp_mqtt_client_subscribe_multiple(event->client, topics, *label_topic ? 4 : 3);
        break;
    case MQTT_EVENT_SUBSCRIBED:
        if (event->msg_id == broadcasts_request) {
            break;
        }
        if (event->error_handle->error_type == MQTT_ERROR_TYPE_SUBSCRIBE_FAILED) {
            ESP_LOGE("gossamer", "broker: the access list denies the subscription; allow this user %s %s %s %s",
                     in_topic, all_topic, do_topic, label_topic);
        } else {
            announce_again();
        }
        break;
    case MQTT_EVENT_DATA:
        on_data(event);
        break;
    case MQTT_EVENT_DISCONNECTED:
        atomic_store(&client, NULL);
        ESP_LOGW("gossamer", "broker: disconnected; this board learns alone until it reconnects");
        break;
    case MQTT_EVENT_ERROR:
        gs_client_log_error(event->error_handle);
        break;
    default:
        break;
    }
}

/* --- in the board's tasks --------------------------------------------------------------------------------------- */

static void name_topic(char topic[TOPIC_BYTES], const char *kind)
{
    (void)snprintf(topic, TOPIC_BYTES, "gossamer/%s/%s/%u", fleet, kind, (unsigned)own);
}

void gs_topics_open(const gs_settings_t *settings, uint16_t board, uint32_t mtu, bool takes_labels)
{
    gs_settings_require_broker(settings);
    fleet = settings->run;
    own = board;
    name_topic(here_topic, "here");
    name_topic(do_topic, "do");
    if (takes_labels) {
        name_topic(label_topic, "label");
    }
    (void)snprintf(all_topic, sizeof all_topic, "gossamer/%s/here/+", fleet);
    (void)snprintf(in_topic, sizeof in_topic, "gossamer/%s/to/%u/from/+", fleet, (unsigned)board);
    name_topic(broadcast_topic, "to/all/from");
    (void)snprintf(broadcasts_topic, sizeof broadcasts_topic, "gossamer/%s/to/all/from/+", fleet);
    gs_network_join(settings);
    const uint32_t told_bytes = GS_SEALED_FRAME_BYTES(GS_PIECE_BYTES);
    const int buffer_bytes = (int)((mtu > told_bytes ? mtu : told_bytes) + TOPIC_BYTES) + GS_CLIENT_HEAD_BYTES;
    (void)gs_client_start(settings, board, buffer_bytes, here_topic, on_event);
}

static void publish(esp_mqtt_client_handle_t open, const char *topic, const void *data, size_t len, bool is_retained)
{
    (void)atomic_fetch_add(&publishers, 1u);
    (void)esp_mqtt_client_publish(open, topic, data, (int)len, 0, is_retained);
    (void)atomic_fetch_sub(&publishers, 1u);
}

/* Call before sending HERE. Mosquitto grants subscriptions that its access list forbids and then drops the messages, so
   the only sign of such a list is that this board's own HERE does not come back. */
static void check_echo(void)
{
    static int64_t sent_us;
    if (!atomic_exchange(&awaits_echo, true)) {
        sent_us = esp_timer_get_time();
    } else if (esp_timer_get_time() - sent_us > ECHO_US) {
        ESP_LOGE("gossamer", "broker: messages are dropped on %s; allow the fleet's topics in its access list",
                 here_topic);
    }
}

/* Access lists from before there were broadcasts let boards write their topic, but not read it, and Mosquitto does not say
   so. All boards may read `here_topic`, but so does Home Assistant, which is spared the frames where that is possible. */
static void broadcast(esp_mqtt_client_handle_t open, const uint8_t *frame, size_t len)
{
    const bool needs_detour = !atomic_load(&hears_broadcasts);
    publish(open, broadcast_topic, frame, len, false);
    if (needs_detour) {
        publish(open, here_topic, frame, len, false);
    }
}

void gs_topics_send(const uint8_t *frame, size_t len)
{
    char topic[TOPIC_BYTES];
    const uint16_t to = gs_load_u16(frame + 6);
    const esp_mqtt_client_handle_t open = atomic_load(&client);
    if (!open) {
        return;
    }
    if (to == GS_EVERYBODY) {
        broadcast(open, frame, len);
        return;
    }
    const bool is_here = frame[1] == GS_MESSAGE_HELLO;
    if (is_here) {
        check_echo();
    }
    if (to == GS_COORDINATOR) {
        name_topic(topic, is_here ? "here" : "tell");
    } else {
        (void)snprintf(topic, sizeof topic, "gossamer/%s/to/%u/from/%u", fleet, (unsigned)to, (unsigned)own);
    }
    publish(open, topic, frame, len, is_here);
}

/* Publish the status with the JSON members in `more`. */
static void publish_status(const gs_status_t *status, uint32_t classes_crc, const char *more, bool is_retained)
{
    char topic[TOPIC_BYTES];
    char text[384];
    char level[64] = "";
    const esp_mqtt_client_handle_t open = atomic_load(&client);
    if (!open) {
        return;
    }
    name_topic(topic, "state");
    if (status->level.is_known && status->level.band_to_hz > 0) {
        (void)snprintf(level, sizeof level, ",\"level\":%d,\"band\":[%u,%u]", (int)status->level.tenths_db,
                       (unsigned)status->level.band_from_hz, (unsigned)status->level.band_to_hz);
    } else if (status->level.is_known) {
        (void)snprintf(level, sizeof level, ",\"level\":%d", (int)status->level.tenths_db);
    }
    const int len = snprintf(text, sizeof text,
                             "{\"format\":%u,\"guess\":%d,\"accuracy\":%d,\"rounds\":%u,\"samples\":%u,\"trouble\":%u,"
                             "\"distance\":%u,\"event\":%d,\"events\":%u,\"learning_s\":%u,\"classes\":%u,"
                             "\"lesson\":%u,\"taught\":%u,\"resembles\":%u%s%s}",
                             GS_FLEET_VERSION, (int)status->guess, (int)status->percent, (unsigned)status->rounds,
                             (unsigned)status->samples, (unsigned)status->trouble, (unsigned)status->distance,
                             (int)status->event, (unsigned)status->events, (unsigned)status->learning_s,
                             (unsigned)classes_crc, (unsigned)status->lesson.outcome, (unsigned)status->lesson.label,
                             (unsigned)status->lesson.other, level, more);
    publish(open, topic, text, (size_t)len, is_retained);
}

void gs_topics_show(const gs_status_t *status, uint32_t classes_crc)
{
    publish_status(status, classes_crc, "", true);
}

/* It uses the topic of the status, which the access lists of existing brokers allow. With QoS 0 and without being retained,
   it arrives once at most. */
void gs_topics_trigger(const gs_status_t *status, uint32_t classes_crc, uint8_t label)
{
    char member[16];
    (void)snprintf(member, sizeof member, ",\"trigger\":%u", label);
    publish_status(status, classes_crc, member, false);
}

#endif
