/* Learns how a machine normally vibrates, and reports when it does not. The LED is lit during an anomaly. Press the
   button to say "this is normal, too": each press stands for a minute. */
#include "controls.h"
#include "esp_log.h"
#include "gossamer.h"
#include "mpu6050.h"

enum { NORMAL, ANOMALY };

static const char *const TAG = "machine";

/* Act on anomalies here. A distance above 1 is beyond what the board has learned to be normal. */
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    static bool was_learning;
    const bool is_learning = guess->probability == 0;
    if (is_learning != was_learning) {
        ESP_LOGI(TAG, "%s", is_learning ? "learning what is normal" : "watching");
    }
    if (guess->event == ANOMALY) {
        ESP_LOGW(TAG, "anomaly, at %d%% of the limit", (int)(100 * guess->distance));
    }
    was_learning = is_learning;
}

void app_main(void)
{
    static const gossamer_app_t app = {.open = mpu6050_open, .read = mpu6050_read, .on_window = on_window};
    controls_open();
    gossamer_start(&app);
    for (;;) {
        controls_report(gossamer_normal(60000u * controls_wait()));
    }
}
