/* Learns how a machine normally vibrates, and reports when it does not. The LED blinks once the vibration has changed, and
   is lit while it is louder than it was taught. Press the button to say "this is normal, too": each press stands for a
   minute. */
#include "controls.h"
#include "esp_log.h"
#include "gossamer.h"
#include "mpu6050.h"

enum { NORMAL, LOUDER, CHANGED };

static const char *const TAG = "machine";

/* Act on anomalies here. `label` is the present state, and `event` is set once when a notice or an alarm begins. */
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    static bool was_learning;
    const bool is_learning = guess->probability == 0;
    if (is_learning != was_learning) {
        ESP_LOGI(TAG, "%s", is_learning ? "learning what is normal" : "watching");
    }
    if (guess->event == LOUDER) {
        ESP_LOGW(TAG, "anomaly: the machine is louder than it was taught");
    } else if (guess->event == CHANGED) {
        ESP_LOGW(TAG, "anomaly: the vibration has changed; press the button if that is normal");
    }
    was_learning = is_learning;
}

void app_main(void)
{
    static const gossamer_app_t app = {.open = mpu6050_open, .read_block = mpu6050_read, .on_window = on_window};
    controls_open();
    gossamer_start(&app);
    for (;;) {
        controls_report(gossamer_normal(60000u * controls_wait()));
    }
}
