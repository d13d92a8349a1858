/* Learns from a power meter when a washing machine has finished. Press the button once to say "it is running", and
   twice to say "it has finished". The LED is lit while the machine runs. */
#include "clamp.h"
#include "controls.h"
#include "esp_log.h"
#include "gossamer.h"

#define LESSON_MS 2500 /* a little more than the step in meter.toml, so it covers a window */

enum { RUNNING, FINISHED }; /* as `classes` in meter.toml */

static const char *const TAG = "meter";

/* Act on a finished wash here. `label` changes only after `hold_s`, so it needs no debouncing. */
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    static bool was_running;
    const bool is_running = guess->probability > 0 && guess->label == RUNNING;
    if (was_running && guess->event == FINISHED) {
        ESP_LOGI(TAG, "the machine has finished");
    }
    controls_light(is_running);
    was_running = is_running;
}

void app_main(void)
{
    static const gossamer_app_t app = {.open = clamp_open, .read = clamp_read, .on_window = on_window};
    controls_open();
    gossamer_start(&app);
    for (;;) {
        controls_report(gossamer_label((uint8_t)(controls_wait() - 1), LESSON_MS));
    }
}
