/* An application that misbehaves, or only seems to, in the way that the variable LOOP names. */
#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "driver/gpio.h"
#include "esp_log.h"
#include "esp_timer.h"
#include "freertos/task.h"
#include "gossamer.h"

static bool is(const char *name)
{
    return strcmp(getenv("LOOP"), name) == 0;
}

static bool succeed(void *ctx)
{
    return true;
}

static bool read_sensor(void *ctx, int16_t *channels)
{
    return true;
}

static int *volatile nowhere;
static volatile int zero;

static int recurse(int depth)
{
    volatile int kept[16] = {depth};
    return zero ? 0 : recurse(depth + 1) + kept[zero];
}

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    if (is("null")) {
        *nowhere = 1;
    }
    while (is("waiting callback")) {
        vTaskDelay(10);
    }
    if (is("suspended callback")) {
        vTaskDelay(portMAX_DELAY);
    }
    if (is("slow callback")) {
        vTaskDelay(pdMS_TO_TICKS(120000));
    }
    if (is("honest")) {
        vTaskDelay(1);
    }
    while (is("callback")) {
    }
}

static void compute(double seconds)
{
    for (const clock_t begun = clock(); clock() - begun < seconds * CLOCKS_PER_SEC;) {
    }
}

static void honest(void)
{
    for (int turn = 0; turn < 3; ++turn) {
        compute(0.25);
        nanosleep(&(struct timespec){.tv_nsec = 250000000}, NULL); /* as if the PC had other work */
        vTaskDelay(1);
    }
    for (const int64_t end_us = esp_timer_get_time() + 100000; esp_timer_get_time() < end_us;) {
    }
    ESP_LOGI("app", "polled");
    sleep(3);
    usleep(500000);
    ESP_LOGI("app", "slept");
}

static void work(void *arg)
{
    vTaskDelay(pdMS_TO_TICKS(500));
    ESP_LOGI("app", "begins");
    if (is("honest")) {
        honest();
    }
    assert(!is("assert"));
    if (is("recurse")) {
        zero = recurse(0);
    }
    while (is("lock")) {
        static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
        pthread_mutex_lock(&lock);
    }
    while (is("sleep")) {
        nanosleep(&(struct timespec){.tv_nsec = 50000000}, NULL);
    }
    while (is("silent")) {
    }
    while (is("log")) {
        ESP_LOGI("app", "waiting");
    }
    while (is("stderr")) {
        fputs("waiting\n", stderr);
    }
    while (is("pin") && gpio_get_level(GPIO_NUM_0)) {
    }
    while (is("clock") && esp_timer_get_time() < 60000000) {
    }
    while (is("keyboard") && getchar() == EOF) {
    }
    while (is("yield")) {
        taskYIELD();
    }
    while (is("zero")) {
        vTaskDelay(0);
    }
    while (is("zero and log")) {
        puts("waiting");
        vTaskDelay(0);
    }
    while (is("zero and compute")) {
        compute(0.001);
        vTaskDelay(0);
    }
    for (int block = 0; is("allocate") && block < 4096; ++block) {
        char *volatile leaked = malloc(1 << 20);
        memset(leaked, 1, 1 << 20);
    }
    vTaskDelete(NULL);
}

void app_main(void)
{
    static const gossamer_app_t app = {.open = succeed, .read = read_sensor, .on_window = on_window};
    gossamer_start(&app);
    xTaskCreate(work, "worker", 4096, NULL, 1, NULL);
}
