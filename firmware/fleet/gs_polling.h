/* The part of gossamer.c that bridges short gaps in the readings of a polled sensor.

   Many drivers return false until the sensor has a new reading. Its clock differs from the board's, so some polls find
   nothing even at the right rate, and each of them would discard a whole window. The previous reading is therefore
   repeated, as a sensor that always answers would do. */
#ifndef GS_POLLING_H
#define GS_POLLING_H

#include "board/gs_fleet_board.h"
#include "gs_os.h"
#include "sensing/gs_reading_rate.h"

#define GS_POLLING_REPEATS 3u
#define GS_POLLING_PER_MINUTE_HZ 10u /* Below this, a rate in whole hertz would be too coarse. */
#define GS_POLLING_RATE_TEXT(unit) \
    "the sensor gives # new readings per " unit ", but the fleet expects #; set the sensor to at least that rate, " \
    "and keep the reading function quick"

/* The caller sets the first five fields, and the others start as zeros. */
typedef struct {
    const gossamer_app_t *app;
    const gs_fleet_t *fleet;
    void (*on_repeat)(void); /* It may be NULL. */
    int16_t *newest;         /* A buffer for one reading. It is not used if a window has only one. */
    uint64_t due_us;         /* The time for which the next poll is scheduled. */

    bool has_reading;
    uint64_t read_us; /* The time at which the newest reading came. */
    uint32_t misses;  /* So many polls were due since then, and found nothing. */
    gs_reading_rate_t rate;
} gs_polling_t;

/* Count a reading, and warn once of a sensor that is too slow. */
static inline void gs_polling_count(gs_polling_t *polling)
{
    const uint32_t rate_hz = polling->fleet->fleet.rate_hz;
    if (gs_reading_rate_count(&polling->rate, rate_hz, (uint32_t)(gs_os_now_us() / 1000))) {
        const bool is_per_minute = rate_hz < GS_POLLING_PER_MINUTE_HZ;
        const uint32_t unit_s = is_per_minute ? 60 : 1;
        gs_owner_log(polling->fleet, is_per_minute ? GS_POLLING_RATE_TEXT("minute") : GS_POLLING_RATE_TEXT("second"),
                     (uint32_t)((float)unit_s * polling->rate.found_hz + 0.5f), unit_s * rate_hz);
    }
}

/* Polls fall on ticks, so they jitter. If a sensor has its readings ready at about their times, polls alternate between
   being too early and skipping one. A second attempt half a period later gets every reading, and shows the true rate. */
static inline bool gs_polling_read_new(const gs_polling_t *polling, int16_t *channels)
{
    const gossamer_app_t *app = polling->app;
    const uint64_t again_us = polling->due_us + 500000u / polling->fleet->fleet.rate_hz;
    if (app->read(app->ctx, channels)) {
        return true;
    }
    if (!polling->has_reading || polling->misses > 0 || gs_os_now_us() >= again_us) {
        return false;
    }
    gs_os_sleep_until_us(again_us);
    return app->read(app->ctx, channels);
}

/* Note a poll that has found nothing, and return whether the newest reading may stand for it. */
static inline bool gs_polling_may_repeat(gs_polling_t *polling)
{
    const uint32_t window = polling->fleet->fleet.window;
    const uint64_t ahead_us = polling->read_us > polling->due_us ? polling->read_us - polling->due_us : 0;
    /* The polls that catch up after a pause were due before the newest reading, so the sensor is not to blame. */
    const bool catches_up = ahead_us > 0 && ahead_us < GS_OS_SLEEP_US;
    if (!catches_up && polling->misses <= GS_POLLING_REPEATS) {
        ++polling->misses;
    }
    if (catches_up && ahead_us > GS_OS_JITTER_US) { /* Ticks that are slower than the fleet's rate do lower it. */
        gs_polling_count(polling);
    }
    /* Every window keeps at least one reading of its own time. */
    return polling->has_reading && window > 1 && polling->misses < window && polling->misses <= GS_POLLING_REPEATS;
}

/* The `read` of a gossamer_app_t whose `ctx` is a gs_polling_t. */
static inline bool gs_polling_read(void *ctx, int16_t *channels)
{
    gs_polling_t *polling = ctx;
    const gs_fleet_config_t *form = &polling->fleet->fleet;
    const size_t bytes = form->channels * sizeof *channels;
    if (gs_polling_read_new(polling, channels)) {
        if (form->window > 1) {
            memcpy(polling->newest, channels, bytes);
        }
        polling->has_reading = true;
        polling->read_us = gs_os_now_us();
        polling->misses = 0;
        gs_polling_count(polling);
        return true;
    }
    if (!gs_polling_may_repeat(polling)) {
        return false;
    }
    memcpy(channels, polling->newest, bytes); /* A call that fails may have written some channels. */
    if (polling->on_repeat) {
        polling->on_repeat();
    }
    return true;
}

/* Forget the reading from before a sleep, and do not count that time against the sensor's rate. */
static inline void gs_polling_wake(gs_polling_t *polling, uint32_t slept_ms)
{
    polling->has_reading = false;
    gs_reading_rate_skip(&polling->rate, slept_ms, (uint32_t)(gs_os_now_us() / 1000));
}

#endif
