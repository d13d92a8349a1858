/* An application that feeds its board sound, a picture and wrong input, and logs the results. The test defines BACKBONE_CRC
   for a backbone of 16 x 16 RGB pixels. With READS in the environment it also has `read`; with STOPS it then stops
   feeding for a while. It is linked with --wrap=esp_timer_get_time, so that it can skip that time. */
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"
#include "gs_backbone.h"

#define PICTURE_BYTES 768u

static int8_t tensor[PICTURE_BYTES];
static unsigned windows;
static _Atomic int64_t skipped_us;

int64_t __real_esp_timer_get_time(void);

int64_t __wrap_esp_timer_get_time(void)
{
    return __real_esp_timer_get_time() + skipped_us;
}

static void reset(void)
{
}

static int8_t *input(void)
{
    return tensor;
}

static const int8_t *run(void)
{
    return tensor;
}

const gs_backbone_t gs_backbone = {BACKBONE_CRC, PICTURE_BYTES, 12, reset, input, run};

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    (void)ctx;
    (void)guess;
    ++windows;
}

static bool read_nothing(void *ctx, int16_t *channels)
{
    (void)ctx;
    (void)channels;
    return false;
}

/* Let time pass in small steps, which the other tasks see. One long step would be a light sleep. */
static void stay_awake(int seconds)
{
    for (int passed = 0; passed < seconds; passed += 5) {
        skipped_us += 5000000;
        vTaskDelay(pdMS_TO_TICKS(150));
    }
}

/* A sleep of 100 s is harmless, and so are two pauses of 40 s with sound between them. The second then grows to 80 s, and ends
   when the test creates the file that STOPS names. */
static void stop_feeding(const char *resume)
{
    static const int16_t sound[1280] = {[100] = 900, [740] = 900};
    skipped_us += 100000000;
    vTaskDelay(pdMS_TO_TICKS(300));
    for (int pause = 0; pause < 2; ++pause) {
        (void)gossamer_feed(sound, 1280);
        stay_awake(40);
    }
    ESP_LOGI("app", "the long pause begins");
    stay_awake(40);
    while (access(resume, F_OK) != 0) {
        vTaskDelay(pdMS_TO_TICKS(10));
    }
    (void)gossamer_feed(sound, 1280);
}

void app_main(void)
{
    static gossamer_app_t app = {.on_window = on_window};
    static const int16_t sound[16000];
    static const uint8_t pixels[PICTURE_BYTES] = {200};
    app.read = getenv("READS") ? read_nothing : NULL;
    gossamer_start(&app);
    while (gossamer_feed(NULL, 0) == GOSSAMER_BUSY) {
        vTaskDelay(pdMS_TO_TICKS(10));
    }
    const gossamer_err_t of_sound = gossamer_feed(sound, 16000);
    const gossamer_err_t of_picture = gossamer_feed_picture(pixels, PICTURE_BYTES);
    const gossamer_err_t of_half = gossamer_feed_picture(pixels, PICTURE_BYTES / 2);
    ESP_LOGI("app", "sound %d, picture %d, half %d, forget %d, normal %d, windows %u, input %d.", of_sound, of_picture,
             of_half, gossamer_forget(1), gossamer_normal(1000), windows, tensor[0]);
    uint32_t region[4];
    if (gossamer_region(320, 240, region) == GOSSAMER_OK) {
        ESP_LOGI("app", "region %u %u %u %u, picture %d.", (unsigned)region[0], (unsigned)region[1],
                 (unsigned)region[2], (unsigned)region[3], gossamer_feed_picture(pixels, PICTURE_BYTES));
    }
    if (getenv("STOPS")) {
        stop_feeding(getenv("STOPS"));
    }
}
