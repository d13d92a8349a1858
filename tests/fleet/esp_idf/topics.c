/* gs_topics.c with the real inbox; this file plays the MQTT client. */
#include "gs_topics.c"
#include "virtual_rtos.h"

static struct esp_mqtt_client {
    uint32_t published;
    char last[300];
    char unretained[200]; /* the topics of such messages */
    char filters[300];
    int requests;
} broker;
static bool is_reading; /* the learning task takes one item per millisecond */
static uint32_t taken;
static bool is_contended; /* Each publication has to wait for the client's task, which is delivering a message. */

static void arrive(char *topic, int len);

static void on_tick(void)
{
    gs_item_t item;
    if (is_reading && gs_inbox_take(&item, 0)) {
        gs_inbox_free(item.bytes);
        ++taken;
    }
}

void gs_settings_require_broker(const gs_settings_t *settings)
{
    (void)settings;
}

void gs_network_join(const gs_settings_t *settings)
{
    (void)settings;
}

void gs_client_log_error(const esp_mqtt_error_codes_t *error)
{
    (void)error;
}

gossamer_err_t gossamer_label(uint8_t label, uint32_t last_ms)
{
    return label && last_ms ? GOSSAMER_OK : GOSSAMER_BUSY;
}

static long normal_ms = -1;
static long forgotten = -1;

gossamer_err_t gossamer_normal(uint32_t for_ms)
{
    normal_ms = for_ms;
    return GOSSAMER_OK;
}

static uint32_t undone;

gossamer_err_t gossamer_undo(void)
{
    ++undone;
    return GOSSAMER_OK;
}

gossamer_err_t gossamer_forget(uint16_t board)
{
    forgotten = board;
    return GOSSAMER_NO_USE;
}

esp_mqtt_client_handle_t gs_client_start(const gs_settings_t *settings, uint32_t node, int buffer_bytes,
                                         const char *gone_topic, esp_event_handler_t handler)
{
    CHECK(settings && node == 3 && buffer_bytes > 1024 && gone_topic && handler == on_event);
    return &broker;
}

int esp_mqtt_client_subscribe_multiple(esp_mqtt_client_handle_t to, const esp_mqtt_topic_t *topics, int size)
{
    for (int i = 0; i < size; ++i) {
        snprintf(strchr(to->filters, 0), 40, "%s ", topics[i].filter);
    }
    return ++to->requests;
}

int esp_mqtt_client_publish(esp_mqtt_client_handle_t to, const char *topic, const char *data, int len, int qos,
                            int retain)
{
    CHECK(topic && data && len && !qos);
    if (is_contended) {
        arrive("gossamer/f/to/3/from/4", 1024);
    }
    if (!retain) {
        snprintf(strchr(to->unretained, 0), 40, "%s ", topic);
    }
    snprintf(to->last, sizeof to->last, "%.*s", len, data);
    return (int)++to->published;
}

static void happen(esp_mqtt_event_id_t id)
{
    on_event(NULL, NULL, id, &(esp_mqtt_event_t){.client = &broker});
}

static void arrive(char *topic, int len)
{
    static char data[1024];
    esp_mqtt_event_t event = {
        .topic = topic, .topic_len = (int)strlen(topic), .data = data, .data_len = len, .total_data_len = len};
    on_event(NULL, NULL, MQTT_EVENT_DATA, &event);
}

/* Return how many of HERE and the state reach the client. */
static uint32_t published(void)
{
    uint8_t here[GS_HEADER_BYTES] = {GS_WIRE_VERSION, GS_MESSAGE_HELLO};
    gs_store_u16(here + 6, GS_COORDINATOR);
    broker.published = 0;
    gs_topics_send(here, sizeof here);
    gs_topics_show(&(gs_status_t){0}, 0);
    CHECK(!*broker.unretained);
    return broker.published;
}

static void request(char *text, bool is_retained)
{
    static char topic[] = "gossamer/f/label/3";
    const int len = (int)strlen(text);
    esp_mqtt_event_t event = {.topic = topic,
                              .topic_len = (int)strlen(topic),
                              .data = text,
                              .data_len = len,
                              .total_data_len = len,
                              .retain = is_retained};
    on_event(NULL, NULL, MQTT_EVENT_DATA, &event);
}

static void check_requests(const gs_settings_t *settings)
{
    request("forget 2", false);
    CHECK(forgotten == -1); /* teaching is off */
    gs_topics_open(settings, 3, 1024, true);
    request("forget 2", true);
    request("forget", false);
    request("forget ", false);
    request("forget -1", false);
    request("forget 65536", false);
    request("forget 2 3", false);
    request("normal soon", false);
    CHECK(forgotten == -1 && normal_ms == -1);
    request("forget 0", false);
    request("normal 60000", false);
    CHECK(forgotten == 0 && normal_ms == 60000);
    request("undo", true);
    request("undo 2", false);
    request("undo", false);
    CHECK(undone == 1);

    gs_topics_show(&(gs_status_t){255, -1, UINT32_MAX, 18, 0, 412, 1, 7, 0, {GS_LESSON_CLOSE, 2, 1, 9}, {0}},
                   UINT32_MAX);
    CHECK(strcmp(strchr(broker.last, ','),
                 ",\"guess\":255,\"accuracy\":-1,\"rounds\":4294967295,\"samples\":18,\"trouble\":0,"
                 "\"distance\":412,\"event\":1,\"events\":7,\"learning_s\":0,\"classes\":4294967295,"
                 "\"lesson\":5,\"taught\":2,\"resembles\":1}") == 0);
    gs_topics_show(&(gs_status_t){.level = {1, -35, 26, 32}}, 0);
    CHECK(strstr(broker.last, "\"resembles\":0,\"level\":-35,\"band\":[26,32]}") != NULL);
}

static bool is_broadcast_on(const char *topics)
{
    uint8_t frame[GS_HEADER_BYTES] = {GS_WIRE_VERSION, GS_MESSAGE_SEGMENT, 0, 0, 9, 0, 0xFE, 0xFF}; /* of board 9 */
    gs_topics_send(frame, sizeof frame);
    const bool is_so = strcmp(broker.unretained, topics) == 0;
    *broker.unretained = 0;
    return is_so;
}

static void answer_request(int number, bool is_denied)
{
    esp_mqtt_error_codes_t error = {.error_type = is_denied ? MQTT_ERROR_TYPE_SUBSCRIBE_FAILED : 0};
    on_event(NULL, NULL, MQTT_EVENT_SUBSCRIBED, &(esp_mqtt_event_t){.msg_id = number, .error_handle = &error});
}

static void check_broadcasts(void)
{
    static const char both[] = "gossamer/f/to/all/from/3 gossamer/f/here/3 ";
    gs_item_t item;
    *broker.filters = 0;
    happen(MQTT_EVENT_CONNECTED);
    CHECK(!strcmp(broker.filters, "gossamer/f/to/all/from/+ gossamer/f/to/3/from/+ gossamer/f/here/+ gossamer/f/do/3 "));
    answer_request(broker.requests - 1, true);
    answer_request(broker.requests, false);
    CHECK(!strstr(logged, "denies") && gs_inbox_take(&item, 0) && item.kind == GS_ITEM_CONNECTED);

    arrive("gossamer/f/to/all/from/33", 90);
    CHECK(gs_inbox_take(&item, 0) && item.kind == GS_ITEM_MESSAGE && item.len == 90);
    gs_inbox_free(item.bytes);
    CHECK(is_broadcast_on(both));
    arrive("gossamer/f/to/all/from/3", 90);
    CHECK(!gs_inbox_take(&item, 0) && is_broadcast_on("gossamer/f/to/all/from/3 "));
    happen(MQTT_EVENT_CONNECTED); /* The broker may have another access list now. */
    CHECK(is_broadcast_on(both));
}

/* The inbox is full, and the task that would empty it is the one that publishes. */
static void check_publishing_with_a_full_inbox(void)
{
    const TickType_t begin = xTaskGetTickCount();
    is_contended = true;
    CHECK(published() == 2 && is_broadcast_on("gossamer/f/to/all/from/3 gossamer/f/here/3 "));
    CHECK(xTaskGetTickCount() == begin);
    is_contended = false;
    arrive("gossamer/f/to/3/from/4", 1024);
    CHECK(xTaskGetTickCount() - begin == pdMS_TO_TICKS(200));
    vTaskDelay(10000);
    gs_inbox_log_losses();
    CHECK(strstr(logged, "dropped 5 fragments"));
}

int main(void)
{
    static const gs_settings_t settings = {.run = "f"};
    gs_item_t item;
    CHECK(gs_inbox_open(12, 1024));
    gs_topics_open(&settings, 3, 1024, false);

    /* The real client holds its lock while it connects, so nothing may be published then. */
    CHECK(published() == 0);
    happen(MQTT_EVENT_CONNECTED);
    CHECK(published() == 2);
    happen(MQTT_EVENT_DISCONNECTED);
    CHECK(published() == 0);
    happen(MQTT_EVENT_CONNECTED);

    check_broadcasts();

    arrive("gossamer/f/here/4", 0);
    CHECK(gs_inbox_take(&item, 0) && item.kind == GS_ITEM_GONE && item.len == 4);
    arrive("gossamer/f/here/3", 0); /* its own: the board announces itself again */
    CHECK(gs_inbox_take(&item, 0) && item.kind == GS_ITEM_CONNECTED);

    is_reading = true;
    for (int i = 0; i < 18; ++i) {
        arrive("gossamer/f/to/3/from/4", 1024);
    }
    vTaskDelay(20);
    gs_inbox_log_losses();
    CHECK(taken == 18 && !strstr(logged, "dropped"));

    for (int minute = 0; minute < 3; ++minute) {
        CHECK(published() == 2 && !strstr(logged, "access list"));
        if (minute < 2) {
            arrive("gossamer/f/here/3", 70);
        }
        vTaskDelay(60000);
    }
    CHECK(published() == 2 && strstr(logged, "messages are dropped on gossamer/f/here/3"));

    is_reading = false;
    for (int i = 0; i < 13; ++i) {
        arrive("gossamer/f/to/3/from/4", 1024);
    }
    gs_inbox_log_losses();
    CHECK(strstr(logged, "dropped 1 fragments"));
    check_publishing_with_a_full_inbox();
    check_requests(&settings);
    return 0;
}
