/* esp-mqtt: an MQTT 3.1.1 client over TCP, as small as the port allows.

   What ESP-IDF's does and the port must bear is here, too: events come in the client's own task, which holds the lock that
   publishing needs; long messages come in pieces, the topic with the first; a refused subscription is an answer as any
   other, but for its error; what was not acknowledged is sent again after a second, and after every reconnection; what was
   only enqueued leaves when the client's task wakes, one message each time: when something comes, or after a second.

   The outbox needs free RAM. With mqtts://, TLS takes its memory too, but nothing is encrypted. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "esp_heap_caps.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "mqtt_client.h"
#include "stub.h"

#define PIECE 200 /* bytes of an event, so that most messages take several */
#define AGAIN_MS 1000u
#define SLEEP_MS 1000
#define TLS_BYTES 28000u    /* measured on the whole-chip emulator */
#define SENDING_BYTES 5760u /* lwIP's default send buffer */
#define HEAD_START_MS 50u /* The client's task has the higher priority, so events can come before its start returns. */

enum { CONNECT = 1, CONNACK, PUBLISH, PUBACK, SUBSCRIBE = 8, SUBACK, PINGREQ = 12, DISCONNECT = 14 };

typedef struct item {
    struct item *next;
    uint16_t id;
    bool was_sent;
    bool could_go; /* at once */
    TickType_t sent;
    size_t bytes; /* of the packet's body */
    uint8_t body[];
} item_t;

struct esp_mqtt_client {
    esp_mqtt_client_config_t config;
    char host[128];
    char port[8];
    esp_event_handler_t handler;
    void *handler_arg;
    pthread_mutex_t lock;
    item_t *outbox;
    uint64_t outbox_bytes;
    uint16_t next_id;
    int line; /* -1: none */
    bool is_connected;
    bool stops;
    pthread_t task;
    TickType_t spoke;
};

static void tell(esp_mqtt_client_handle_t client, esp_mqtt_event_t event)
{
    esp_mqtt_error_codes_t none = {.error_type = MQTT_ERROR_TYPE_NONE};
    event.client = client;
    event.error_handle = event.error_handle ? event.error_handle : &none;
    client->handler(client->handler_arg, "MQTT_EVENTS", event.event_id, &event);
}

/* --- bytes ------------------------------------------------------------------------------------------------------ */

static bool put_all(esp_mqtt_client_handle_t client, const uint8_t *bytes, size_t len)
{
    while (len) {
        const ssize_t done = send(client->line, bytes, len, MSG_NOSIGNAL);
        if (done <= 0) {
            return false;
        }
        bytes += done;
        len -= (size_t)done;
    }
    client->spoke = xTaskGetTickCount();
    return true;
}

static bool put_packet(esp_mqtt_client_handle_t client, uint8_t head, const uint8_t *body, size_t len)
{
    uint8_t bytes[5] = {head};
    size_t at = 1;
    size_t left = len;
    do {
        bytes[at] = (uint8_t)(left % 128);
        left /= 128;
        bytes[at++] |= left ? 0x80 : 0;
    } while (left);
    return put_all(client, bytes, at) && put_all(client, body, len);
}

static bool get_all(esp_mqtt_client_handle_t client, uint8_t *bytes, size_t len)
{
    while (len) {
        const ssize_t got = recv(client->line, bytes, len, 0);
        if (got <= 0) {
            return false;
        }
        bytes += got;
        len -= (size_t)got;
    }
    return true;
}

static size_t add_text(uint8_t *body, size_t at, const char *text)
{
    const size_t len = strlen(text);
    body[at] = (uint8_t)(len >> 8);
    body[at + 1] = (uint8_t)len;
    memcpy(body + at + 2, text, len);
    return at + 2 + len;
}

/* --- what comes ------------------------------------------------------------------------------------------------- */

static void on_publish(esp_mqtt_client_handle_t client, uint8_t head, uint8_t *body, size_t len)
{
    const size_t topic_len = (size_t)(body[0] << 8 | body[1]);
    const int qos = head >> 1 & 3;
    const size_t begin = 2 + topic_len + (qos ? 2 : 0);
    const int total = (int)(len - begin);
    int at = 0;
    do {
        const int count = total - at < PIECE ? total - at : PIECE;
        tell(client, (esp_mqtt_event_t){.event_id = MQTT_EVENT_DATA,
                                        .data = (char *)body + begin + at,
                                        .data_len = count,
                                        .total_data_len = total,
                                        .current_data_offset = at,
                                        .topic = at ? NULL : (char *)body + 2,
                                        .topic_len = at ? 0 : (int)topic_len,
                                        .retain = head & 1,
                                        .qos = qos,
                                        .dup = head >> 3 & 1});
        at += count;
    } while (at < total);
    if (qos) {
        (void)put_packet(client, PUBACK << 4, body + begin - 2, 2);
    }
}

static void forget(esp_mqtt_client_handle_t client, uint16_t id)
{
    for (item_t **place = &client->outbox; *place; place = &(*place)->next) {
        if ((*place)->id == id) {
            item_t *item = *place;
            *place = item->next;
            client->outbox_bytes -= item->bytes;
            free(item);
            return;
        }
    }
}

static void on_suback(esp_mqtt_client_handle_t client, const uint8_t *body, size_t len)
{
    esp_mqtt_error_codes_t error = {.error_type = MQTT_ERROR_TYPE_NONE};
    for (size_t i = 2; i < len; ++i) {
        if (body[i] >= 0x80) {
            error.error_type = MQTT_ERROR_TYPE_SUBSCRIBE_FAILED;
        }
    }
    const int id = body[0] << 8 | body[1];
    tell(client, (esp_mqtt_event_t){.event_id = MQTT_EVENT_SUBSCRIBED, .msg_id = id, .error_handle = &error});
}

/* Read one packet; false: the line is gone. */
static bool get_packet(esp_mqtt_client_handle_t client, uint8_t *head, uint8_t **body, size_t *len)
{
    uint8_t byte;
    unsigned shift = 0;
    *len = 0;
    *body = NULL;
    if (!get_all(client, head, 1)) {
        return false;
    }
    do {
        if (!get_all(client, &byte, 1)) {
            return false;
        }
        *len |= (size_t)(byte & 0x7F) << shift;
        shift += 7;
    } while (byte & 0x80);
    *body = malloc(*len + 1);
    return get_all(client, *body, *len);
}

static bool hear(esp_mqtt_client_handle_t client)
{
    uint8_t head, *body;
    size_t len;
    const bool came = get_packet(client, &head, &body, &len);
    if (came && head >> 4 == PUBLISH) {
        on_publish(client, head, body, len);
    } else if (came && head >> 4 == PUBACK) {
        forget(client, (uint16_t)(body[0] << 8 | body[1]));
    } else if (came && head >> 4 == SUBACK) {
        on_suback(client, body, len);
    }
    free(body);
    return came;
}

/* --- the client's task ------------------------------------------------------------------------------------------ */

static void hang_up(esp_mqtt_client_handle_t client)
{
    close(client->line);
    client->line = -1;
    client->is_connected = false;
    for (item_t *item = client->outbox; item; item = item->next) {
        item->sent = 0;
    }
}

static bool open_line(esp_mqtt_client_handle_t client)
{
    struct addrinfo *found = NULL;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    if (getaddrinfo(client->host, client->port, &hints, &found)) {
        return false;
    }
    client->line = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool is_open = client->line >= 0 && connect(client->line, found->ai_addr, found->ai_addrlen) == 0;
    freeaddrinfo(found);
    (void)setsockopt(client->line, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)); /* A packet is two writes here. */
    return is_open;
}

static bool greet(esp_mqtt_client_handle_t client, esp_mqtt_error_codes_t *error)
{
    static const uint8_t begin[] = {0, 4, 'M', 'Q', 'T', 'T', 4};
    const esp_mqtt_client_config_t *config = &client->config;
    const char *user = config->credentials.username;
    const char *password = config->credentials.authentication.password;
    uint8_t body[512], head, *answer;
    size_t len;
    memcpy(body, begin, sizeof begin);
    const struct last_will_t *will = &config->session.last_will;
    body[7] = (uint8_t)(2 | (user ? 0x80 : 0) | (password ? 0x40 : 0));
    body[7] |= (uint8_t)(will->topic ? 4 | will->qos << 3 | will->retain << 5 : 0);
    body[8] = 0;
    body[9] = (uint8_t)config->session.keepalive;
    size_t at = add_text(body, 10, config->credentials.client_id);
    at = will->topic ? add_text(body, add_text(body, at, will->topic), will->msg) : at;
    at = user ? add_text(body, at, user) : at;
    at = password ? add_text(body, at, password) : at;
    error->error_type = MQTT_ERROR_TYPE_TCP_TRANSPORT;
    error->esp_tls_last_esp_err = ESP_FAIL;
    if (!put_packet(client, CONNECT << 4, body, at) || !get_packet(client, &head, &answer, &len)) {
        return false;
    }
    error->error_type = MQTT_ERROR_TYPE_CONNECTION_REFUSED;
    error->connect_return_code = (esp_mqtt_connect_return_code_t)answer[1];
    const bool is_taken = head >> 4 == CONNACK && answer[1] == 0;
    free(answer);
    return is_taken;
}

static bool send_item(esp_mqtt_client_handle_t client, item_t *item)
{
    const uint8_t head = (uint8_t)(PUBLISH << 4 | 1 << 1 | (item->was_sent ? 1 << 3 : 0));
    const TickType_t now = xTaskGetTickCount();
    if (!put_packet(client, head, item->body, item->bytes)) {
        return false;
    }
    item->was_sent = true;
    item->sent = now ? now : 1;
    return true;
}

/* Send the first message that waits, and no other. */
static bool send_one(esp_mqtt_client_handle_t client)
{
    const TickType_t now = xTaskGetTickCount();
    item_t *item = client->outbox;
    while (item && item->sent && now - item->sent < pdMS_TO_TICKS(AGAIN_MS)) {
        item = item->next;
    }
    if (item && item->could_go && !item->was_sent) {
        ESP_LOGE("stub", "a message waited for the client's task");
    }
    const TickType_t quiet = pdMS_TO_TICKS(1000u * (unsigned)client->config.session.keepalive / 2);
    return (!item || send_item(client, item)) &&
           (now - client->spoke < quiet || put_packet(client, PINGREQ << 4, NULL, 0));
}

static void serve(esp_mqtt_client_handle_t client)
{
    struct pollfd waiting = {.fd = client->line, .events = POLLIN};
    bool is_there = true;
    while (is_there && !client->stops) {
        pthread_mutex_lock(&client->lock);
        is_there = (poll(&waiting, 1, 0) == 0 || hear(client)) && send_one(client);
        pthread_mutex_unlock(&client->lock);
        if (is_there) {
            (void)poll(&waiting, 1, SLEEP_MS);
        }
    }
}

static void *run(void *arg)
{
    esp_mqtt_client_handle_t client = arg;
    while (!client->stops) {
        esp_mqtt_error_codes_t error = {.error_type = MQTT_ERROR_TYPE_TCP_TRANSPORT, .esp_tls_last_esp_err = ESP_FAIL};
        pthread_mutex_lock(&client->lock); /* as in esp-mqtt, for the whole attempt to connect */
        const bool is_there = open_line(client) && greet(client, &error);
        client->is_connected = is_there;
        if (is_there) {
            tell(client, (esp_mqtt_event_t){.event_id = MQTT_EVENT_CONNECTED});
        } else {
            error.esp_transport_sock_errno = errno;
            tell(client, (esp_mqtt_event_t){.event_id = MQTT_EVENT_ERROR, .error_handle = &error});
        }
        pthread_mutex_unlock(&client->lock);
        if (is_there) {
            serve(client);
        }
        pthread_mutex_lock(&client->lock);
        hang_up(client);
        tell(client, (esp_mqtt_event_t){.event_id = MQTT_EVENT_DISCONNECTED});
        pthread_mutex_unlock(&client->lock);
        if (!client->stops) {
            vTaskDelay(pdMS_TO_TICKS((unsigned)client->config.network.reconnect_timeout_ms));
        }
    }
    return NULL;
}

/* --- the interface ---------------------------------------------------------------------------------------------- */

esp_mqtt_client_handle_t esp_mqtt_client_init(const esp_mqtt_client_config_t *config)
{
    esp_mqtt_client_handle_t client = calloc(1, sizeof *client);
    pthread_mutexattr_t recursive;
    client->config = *config;
    client->line = -1;
    pthread_mutexattr_init(&recursive);
    pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
    pthread_mutex_init(&client->lock, &recursive);
    char scheme[6];
    if (sscanf(config->broker.address.uri, "%5[mqts]://%127[^:/]:%7[0-9]", scheme, client->host, client->port) != 3 ||
        (strcmp(scheme, "mqtts") == 0 && !stub_take_ram(TLS_BYTES))) {
        free(client);
        return NULL;
    }
    return client;
}

esp_err_t esp_mqtt_client_register_event(esp_mqtt_client_handle_t client, esp_mqtt_event_id_t event,
                                         esp_event_handler_t event_handler, void *event_handler_arg)
{
    client->handler = event_handler;
    client->handler_arg = event_handler_arg;
    return event == MQTT_EVENT_ANY ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t esp_mqtt_client_start(esp_mqtt_client_handle_t client)
{
    if (pthread_create(&client->task, NULL, run, client) != 0) {
        return ESP_FAIL;
    }
    vTaskDelay(pdMS_TO_TICKS(HEAD_START_MS));
    return ESP_OK;
}

esp_err_t esp_mqtt_client_stop(esp_mqtt_client_handle_t client)
{
    client->stops = true;
    pthread_mutex_lock(&client->lock);
    if (client->is_connected) {
        (void)put_packet(client, DISCONNECT << 4, NULL, 0); /* the broker hangs up, which wakes the task */
    }
    pthread_mutex_unlock(&client->lock);
    (void)pthread_join(client->task, NULL);
    return ESP_OK;
}

int esp_mqtt_client_get_outbox_size(esp_mqtt_client_handle_t client)
{
    pthread_mutex_lock(&client->lock);
    const int bytes = (int)client->outbox_bytes;
    pthread_mutex_unlock(&client->lock);
    return bytes;
}

int esp_mqtt_client_subscribe_multiple(esp_mqtt_client_handle_t client, const esp_mqtt_topic_t *topic_list, int size)
{
    uint8_t body[512];
    size_t at = 2;
    pthread_mutex_lock(&client->lock);
    const uint16_t id = ++client->next_id ? client->next_id : ++client->next_id;
    body[0] = (uint8_t)(id >> 8);
    body[1] = (uint8_t)id;
    for (int i = 0; i < size; ++i) {
        at = add_text(body, at, topic_list[i].filter);
        body[at++] = (uint8_t)topic_list[i].qos;
    }
    const bool is_sent = client->is_connected && put_packet(client, SUBSCRIBE << 4 | 2, body, at);
    pthread_mutex_unlock(&client->lock);
    return is_sent ? id : -1;
}

int esp_mqtt_client_subscribe_single(esp_mqtt_client_handle_t client, const char *topic, int qos)
{
    const esp_mqtt_topic_t one = {.filter = topic, .qos = qos};
    return esp_mqtt_client_subscribe_multiple(client, &one, 1);
}

/* Put a message into the outbox; the lock is held. */
static int keep(esp_mqtt_client_handle_t client, const char *topic, const char *data, int len, item_t **kept)
{
    const size_t bytes = 2 + strlen(topic) + 2 + (size_t)len;
    if (client->outbox_bytes + bytes + SENDING_BYTES > heap_caps_get_free_size(MALLOC_CAP_8BIT)) {
        return -1; /* "Memory exhausted" */
    }
    int id = -2;
    if (client->outbox_bytes + bytes <= client->config.outbox.limit) {
        item_t *item = calloc(1, sizeof *item + bytes);
        item_t **end = &client->outbox;
        id = item->id = ++client->next_id ? client->next_id : ++client->next_id;
        item->bytes = bytes;
        item->could_go = client->is_connected;
        const size_t at = add_text(item->body, 0, topic);
        item->body[at] = (uint8_t)(id >> 8);
        item->body[at + 1] = (uint8_t)id;
        memcpy(item->body + at + 2, data, (size_t)len);
        while (*end) {
            end = &(*end)->next;
        }
        *end = *kept = item;
        client->outbox_bytes += bytes;
    }
    return id;
}

int esp_mqtt_client_enqueue(esp_mqtt_client_handle_t client, const char *topic, const char *data, int len, int qos,
                            int retain, bool store)
{
    item_t *item = NULL;
    if (qos != 1 || retain || !store) {
        return -1;
    }
    pthread_mutex_lock(&client->lock);
    const int id = keep(client, topic, data, len, &item);
    pthread_mutex_unlock(&client->lock);
    return id;
}

/* Without acknowledgement: it leaves now, or never. */
static int publish_once(esp_mqtt_client_handle_t client, const char *topic, const char *data, int len, int retain)
{
    uint8_t *body = malloc(2 + strlen(topic) + (size_t)len);
    const size_t at = add_text(body, 0, topic);
    memcpy(body + at, data, (size_t)len);
    pthread_mutex_lock(&client->lock);
    const uint8_t head = (uint8_t)(PUBLISH << 4 | (retain ? 1 : 0));
    const bool is_sent = client->is_connected && put_packet(client, head, body, at + (size_t)len);
    pthread_mutex_unlock(&client->lock);
    free(body);
    return is_sent ? 0 : -1;
}

int esp_mqtt_client_publish(esp_mqtt_client_handle_t client, const char *topic, const char *data, int len, int qos,
                            int retain)
{
    item_t *item = NULL;
    if (qos == 0) {
        return publish_once(client, topic, data, len, retain);
    }
    if (qos != 1 || retain) {
        return -1;
    }
    pthread_mutex_lock(&client->lock);
    int id = keep(client, topic, data, len, &item);
    if (item && client->is_connected && !send_item(client, item)) {
        (void)shutdown(client->line, SHUT_RDWR); /* the client's task finds it; the message stays in the outbox */
        id = -1;
    }
    pthread_mutex_unlock(&client->lock);
    return id;
}
