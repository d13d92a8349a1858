/* An ordinary ESP-IDF application, which plays one scene after the other. rtos_app.txt has the log that it must print.
   Its tasks share core 0, so that FreeRTOS's rules leave only one order. */
#include <string.h>

#include "driver/gpio.h"
#include "esp_log.h"
#include "esp_system.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "freertos/event_groups.h"
#include "freertos/queue.h"
#include "freertos/semphr.h"
#include "freertos/task.h"
#include "freertos/timers.h"
#include "nvs_flash.h"

#define SAY(format, ...) ESP_LOGI("scene", "%d " format, (int)(xTaskGetTickCount() - began), ##__VA_ARGS__)
#define SAY_RESULT(what, call) SAY(what " %s", esp_err_to_name(call))
#define DIRECTOR_PRIORITY 5
#define LOOPED_PIN 6
#define BUTTON_PIN 7

static TickType_t began;
static TaskHandle_t director;
static QueueHandle_t queue;
static SemaphoreHandle_t semaphore;
static EventGroupHandle_t group;
static TimerHandle_t debounce;

static void run_and_end(void *run)
{
    ((void (*)(void))run)();
    vTaskDelete(NULL);
}

static TaskHandle_t start(void (*run)(void), const char *name, UBaseType_t priority)
{
    TaskHandle_t task = NULL;
    xTaskCreatePinnedToCore(run_and_end, name, 4096, run, priority, &task, 0);
    return task;
}

static void greet(void)
{
    SAY("%s runs", pcTaskGetName(NULL));
}

static void tick(void)
{
    for (;;) {
        greet();
        vTaskDelay(20);
    }
}

static void count(void)
{
    xTaskNotifyGive(director);
    vTaskSuspend(NULL);
}

static void tasks(void)
{
    start(greet, "low", 3);
    start(greet, "middle", 4);
    start(greet, "high", 6);
    vTaskPrioritySet(start(greet, "raised", 2), 7);
    greet();
    vTaskDelay(10);
    const TaskHandle_t ticker = start(tick, "ticker", 6);
    vTaskDelay(30);
    vTaskSuspend(ticker);
    vTaskDelay(50);
    SAY("suspended %d", eTaskGetState(ticker) == eSuspended);
    vTaskResume(ticker);
    vTaskDelete(ticker);
    TickType_t last = began;
    vTaskDelayUntil(&last, 150);
    greet();
    for (int i = 0; i < 40; ++i) {
        vTaskDelete(start(count, "short", 6));
    }
    vTaskDelayUntil(&last, 50);
    SAY("short tasks %d", (int)ulTaskNotifyTake(pdTRUE, 0));
}

static void receive(void)
{
    int item = 0;
    xQueueReceive(queue, &item, portMAX_DELAY);
    SAY("%s receives %d", pcTaskGetName(NULL), item);
}

static void receive_later(void)
{
    vTaskDelay(10);
    receive();
}

static void send_item(int item, TickType_t ticks)
{
    const BaseType_t result = xQueueSend(queue, &item, ticks);
    SAY("sends %d: %d", item, result);
}

static void queues(void)
{
    int item = 2;
    send_item(1, 0);
    xQueueSendToFront(queue, &item, 0);
    send_item(3, 20);
    start(receive_later, "low", 4);
    send_item(4, portMAX_DELAY);
    xQueuePeek(queue, &item, 0);
    SAY("peeks %d of %u", item, uxQueueMessagesWaiting(queue));
    xQueueReset(queue);
    start(receive_later, "late", 6);
    start(receive, "early", 6);
    start(receive_later, "high", 7);
    vTaskDelay(20);
    for (item = 5; item <= 7; ++item) {
        send_item(item, 0);
    }
    const QueueHandle_t mailbox = xQueueCreate(1, sizeof item);
    const QueueSetHandle_t set = xQueueCreateSet(1);
    xQueueAddToSet(mailbox, set);
    xQueueOverwrite(mailbox, &(int){8});
    xQueueOverwrite(mailbox, &(int){9});
    xQueueReceive(xQueueSelectFromSet(set, 10), &item, 0);
    const bool is_empty = xQueueSelectFromSet(set, 10) == NULL;
    SAY("mailbox %d, then empty %d", item, is_empty);
}

static void borrow(void)
{
    xSemaphoreTakeRecursive(semaphore, portMAX_DELAY);
    greet();
    xSemaphoreGiveRecursive(semaphore);
}

static void take_all(SemaphoreHandle_t taken, const char *kind)
{
    int times = 0;
    while (xSemaphoreTake(taken, 10)) {
        ++times;
    }
    SAY("takes %s %d times", kind, times);
    for (times = 0; xSemaphoreGive(taken); ++times) {
    }
    SAY("gives it %d times", times);
    vSemaphoreDelete(taken);
}

static void semaphores(void)
{
    static StaticSemaphore_t memory;
    take_all(xSemaphoreCreateBinaryStatic(&memory), "binary");
    take_all(xSemaphoreCreateCounting(3, 2), "counting");
    take_all(xSemaphoreCreateMutex(), "mutex");
    semaphore = xSemaphoreCreateRecursiveMutex();
    xSemaphoreTakeRecursive(semaphore, 0);
    xSemaphoreTakeRecursive(semaphore, 0);
    start(borrow, "borrower", 8);
    start(greet, "bystander", 6);
    for (int i = 0; i < 2; ++i) {
        xSemaphoreGiveRecursive(semaphore);
        SAY("priority %u", uxTaskPriorityGet(NULL));
    }
}

static void await_bits(void)
{
    const bool needs_all = strcmp(pcTaskGetName(NULL), "all") == 0;
    const EventBits_t bits = xEventGroupWaitBits(group, BIT0 | BIT1, pdTRUE, needs_all, 30);
    SAY("%s sees %d", pcTaskGetName(NULL), (int)bits);
}

static void meet(void)
{
    const EventBits_t bits = xEventGroupSync(group, BIT0, BIT0 | BIT1, portMAX_DELAY);
    SAY("meets at %d", (int)bits);
}

static void events(void)
{
    start(await_bits, "first", 4);
    start(await_bits, "second", 3);
    start(await_bits, "all", 2);
    vTaskDelete(start(await_bits, "deleted", 6));
    vTaskDelay(10);
    SAY("leaves %d", (int)xEventGroupSetBits(group, BIT0 | BIT2));
    vTaskDelay(30);
    start(meet, "partner", 6);
    xEventGroupSync(group, BIT1, BIT0 | BIT1, 0);
    SAY("leaves %d", (int)xEventGroupClearBits(group, BIT2));
}

static void await_values(void)
{
    for (int i = 0; i < 3; ++i) {
        uint32_t value = 0;
        const BaseType_t result = xTaskNotifyWait(0, BIT0, &value, 20);
        SAY("notified %d with %d", result, (int)value);
    }
}

static void notifications(void)
{
    const TaskHandle_t task = start(await_values, "waiter", 4);
    xTaskNotify(task, 1, eSetBits);
    xTaskNotify(task, 4, eSetBits);
    SAY("overwrites %d", xTaskNotify(task, 9, eSetValueWithoutOverwrite));
    vTaskDelay(10);
    xTaskNotify(task, 0, eNoAction);
    xTaskNotifyGive(director);
    xTaskNotifyGive(director);
    for (int i = 0; i < 3; ++i) {
        const uint32_t value = ulTaskNotifyTake(pdFALSE, 30);
        SAY("takes %d", (int)value);
    }
}

/* The timers' task has too small a stack for logging. */
static void on_timer(TimerHandle_t timer)
{
    xQueueSend(queue, &(int){(int)(intptr_t)pvTimerGetTimerID(timer)}, 0);
}

static void timers(void)
{
    const TimerHandle_t periodic = xTimerCreate("periodic", 30, pdTRUE, (void *)1, on_timer);
    debounce = xTimerCreate("once", 40, pdFALSE, (void *)2, on_timer);
    xTimerStart(periodic, 0);
    xTimerStart(debounce, 0);
    receive();
    xTimerReset(debounce, 0);
    receive();
    receive();
    SAY("active %d and %d", xTimerIsTimerActive(periodic), xTimerIsTimerActive(debounce));
    xTimerStop(periodic, 0);
    vTaskDelay(50);
    xTimerChangePeriod(periodic, 10, 0);
    receive();
    xTimerDelete(periodic, 0);
    vTaskDelay(30);
    SAY("left %u", uxQueueMessagesWaiting(queue));
}

static void on_esp_timer(void *arg)
{
    greet();
}

static void esp_timers(void)
{
    esp_timer_handle_t timer;
    ESP_ERROR_CHECK(esp_timer_create(&(esp_timer_create_args_t){.callback = on_esp_timer}, &timer));
    ESP_ERROR_CHECK(esp_timer_start_periodic(timer, 20000));
    SAY_RESULT("starts again", esp_timer_start_once(timer, 1000));
    SAY_RESULT("deletes", esp_timer_delete(timer));
    vTaskDelay(50);
    ESP_ERROR_CHECK(esp_timer_restart(timer, 30000));
    vTaskDelay(70);
    ESP_ERROR_CHECK(esp_timer_stop(timer));
    ESP_ERROR_CHECK(esp_timer_start_once(timer, 10000));
    vTaskDelay(40);
    SAY_RESULT("stops", esp_timer_stop(timer));
    SAY_RESULT("deletes", esp_timer_delete(timer));
}

static void storage(void)
{
    nvs_handle_t nvs;
    nvs_iterator_t iterator;
    char text[8];
    size_t len = 2;
    SAY_RESULT("opens a new namespace to read", nvs_open("other", NVS_READONLY, &nvs));
    ESP_ERROR_CHECK(nvs_open("other", NVS_READWRITE, &nvs));
    SAY_RESULT("another namespace's key", nvs_get_i32(nvs, "boots", &(int32_t){0}));
    SAY_RESULT("long key", nvs_set_u8(nvs, "sixteen_letters_", 1));
    ESP_ERROR_CHECK(nvs_set_blob(nvs, "blob", "abc", 3));
    ESP_ERROR_CHECK(nvs_set_str(nvs, "room", "kitchen"));
    ESP_ERROR_CHECK(nvs_set_str(nvs, "room", "hall"));
    SAY("wrong type fails %d", nvs_get_u8(nvs, "room", &(uint8_t){0}) != ESP_OK);
    SAY_RESULT("short buffer", nvs_get_str(nvs, "room", text, &len));
    ESP_ERROR_CHECK(nvs_erase_key(nvs, "blob"));
    ESP_ERROR_CHECK(nvs_get_str(nvs, "room", NULL, &len));
    ESP_ERROR_CHECK(nvs_get_str(nvs, "room", text, &len));
    SAY("%s has %d bytes", text, (int)len);
    for (esp_err_t err = nvs_entry_find("nvs", "other", NVS_TYPE_ANY, &iterator); !err;
         err = nvs_entry_next(&iterator)) {
        nvs_entry_info_t entry;
        nvs_entry_info(iterator, &entry);
        SAY("lists %s", entry.key);
    }
    esp_err_t err = ESP_OK;
    for (char key[] = "a"; err == ESP_OK && key[0] <= 'z'; ++key[0]) {
        static const char filling[1000];
        err = nvs_set_blob(nvs, key, filling, sizeof filling);
    }
    SAY_RESULT("26 kB", err);
    ESP_ERROR_CHECK(nvs_erase_all(nvs));
    nvs_close(nvs);
    SAY_RESULT("closed", nvs_commit(nvs));
    ESP_ERROR_CHECK(nvs_open("other", NVS_READONLY, &nvs));
    SAY_RESULT("erased", nvs_get_str(nvs, "room", NULL, &len));
    SAY_RESULT("writes", nvs_set_u8(nvs, "level", 1));
}

static void IRAM_ATTR on_edge(void *pin)
{
    BaseType_t has_woken = pdFALSE;
    const int item = 10 * xPortInIsrContext() + gpio_get_level((gpio_num_t)(intptr_t)pin);
    xQueueSendFromISR(queue, &item, &has_woken);
    portYIELD_FROM_ISR(has_woken);
}

static void IRAM_ATTR on_level(void *arg)
{
    gpio_intr_disable(LOOPED_PIN);
    vTaskNotifyGiveFromISR(director, NULL);
    xSemaphoreGiveFromISR(semaphore, NULL);
    xEventGroupSetBitsFromISR(group, BIT1, NULL);
    xTimerResetFromISR(debounce, NULL);
    portYIELD_FROM_ISR();
}

static void pins(void)
{
    SAY_RESULT("pin 23", gpio_set_direction(23, GPIO_MODE_OUTPUT));
    gpio_set_direction(LOOPED_PIN, GPIO_MODE_OUTPUT);
    gpio_set_level(LOOPED_PIN, 1);
    SAY("output reads %d", gpio_get_level(LOOPED_PIN));
    gpio_config(&(gpio_config_t){
        .pin_bit_mask = BIT64(LOOPED_PIN), .mode = GPIO_MODE_INPUT_OUTPUT, .intr_type = GPIO_INTR_NEGEDGE});
    SAY_RESULT("no service", gpio_isr_handler_add(LOOPED_PIN, on_edge, NULL));
    ESP_ERROR_CHECK(gpio_install_isr_service(0));
    gpio_isr_handler_add(LOOPED_PIN, on_edge, (void *)LOOPED_PIN);
    for (int i = 0; i < 2; ++i) {
        gpio_set_level(LOOPED_PIN, !gpio_get_level(LOOPED_PIN));
        SAY("toggled to %d, edges %u", gpio_get_level(LOOPED_PIN), uxQueueMessagesWaiting(queue));
    }
    receive();
    semaphore = xSemaphoreCreateBinary();
    gpio_isr_handler_remove(LOOPED_PIN);
    gpio_set_intr_type(LOOPED_PIN, GPIO_INTR_HIGH_LEVEL);
    gpio_isr_handler_add(LOOPED_PIN, on_level, NULL);
    SAY("level notifies %d, gives %d", (int)ulTaskNotifyTake(pdTRUE, 0), xSemaphoreTake(semaphore, 0));
    await_bits();
    receive();
}

static void play(void (*scene)(void))
{
    vTaskDelay(10);
    began = xTaskGetTickCount();
    scene();
}

static void direct(void)
{
    director = xTaskGetCurrentTaskHandle();
    queue = xQueueCreate(2, sizeof(int));
    group = xEventGroupCreate();
    play(tasks);
    play(queues);
    play(semaphores);
    play(events);
    play(notifications);
    play(timers);
    play(esp_timers);
    play(storage);
    play(pins);
    began = 0;
    gpio_config(
        &(gpio_config_t){.pin_bit_mask = BIT64(BUTTON_PIN), .mode = GPIO_MODE_INPUT, .intr_type = GPIO_INTR_ANYEDGE});
    gpio_isr_handler_add(BUTTON_PIN, on_edge, (void *)BUTTON_PIN);
    for (;;) {
        receive();
    }
}

void app_main(void)
{
    nvs_handle_t nvs;
    int32_t boots = 0;
    ESP_ERROR_CHECK(nvs_flash_init());
    ESP_ERROR_CHECK(nvs_open("app", NVS_READWRITE, &nvs));
    nvs_get_i32(nvs, "boots", &boots);
    ESP_ERROR_CHECK(nvs_set_i32(nvs, "boots", ++boots));
    ESP_ERROR_CHECK(nvs_commit(nvs));
    SAY("boot %d, up %d s", (int)boots, (int)(esp_timer_get_time() / 1000000));
    if (boots == 1) {
        start(direct, "director", DIRECTOR_PRIORITY);
    } else if (boots == 2) {
        start(tick, "ticker", 2);
        esp_restart();
    }
}
