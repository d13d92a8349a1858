/* An application whose sensor has a FIFO. It delivers the readings of STEPS, and logs how many windows each step has ended. */
#include <assert.h>

#include "esp_log.h"
#include "gossamer.h"

typedef struct {
    int empty_visits; /* before its readings; -1 is an overflow */
    size_t readings;
} step_t;

/* A window has 512 readings. The board visits the sensor every 20 ms. */
static step_t steps[] = {
    {0, 1024 + 300}, /* two windows, in many blocks */
    {10, 212 + 300}, /* A short pause loses nothing. */
    {-1, 511},       /* An overflow ends the window that had begun. */
    {0, 1 + 300},    /* The next one is whole. */
    {60, 511},       /* A sensor that stops for over a second ends the window too. */
    {0, 1},
};
static unsigned windows;

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    (void)ctx;
    (void)guess;
    ++windows;
}

static int read_block(void *ctx, int16_t *readings, size_t most)
{
    static size_t at;
    static unsigned noise;
    assert(ctx == steps);
    if (at == sizeof steps / sizeof *steps) {
        return 0;
    }
    step_t *step = &steps[at];
    if (step->empty_visits < 0) {
        step->empty_visits = 0;
        return -1;
    }
    if (step->empty_visits > 0) {
        --step->empty_visits;
        return 0;
    }
    if (step->readings == 0) {
        ESP_LOGI("app", "step %u: %u windows", (unsigned)at++, windows);
        return 0;
    }
    const size_t count = step->readings < most ? step->readings : most;
    for (size_t i = 0; i < 3 * count; ++i) {
        noise = 1664525u * noise + 1013904223u;
        readings[i] = (int16_t)(noise >> 24);
    }
    step->readings -= count;
    return (int)count;
}

void app_main(void)
{
    static const gossamer_app_t app = {.ctx = steps, .on_window = on_window, .read_block = read_block};
    gossamer_start(&app);
}
