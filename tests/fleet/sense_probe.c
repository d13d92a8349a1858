/* A board without a learning task: tests feed it, label, and look at what it sensed. Its clock follows the readings. */
#include <stdlib.h>

#include "gs_fleet.h"

#define FLASH_BYTES 0x40000u

#pragma weak gs_backbone

static gs_fleet_t fleet;
static uint8_t flash[2][FLASH_BYTES];
static uint64_t readings; /* so far */
static bool is_locked;
static gossamer_guess_t guess;
uint32_t probe_rate_hz; /* at which the readings really come; 0: the fleet's */
uint32_t probe_runs[2]; /* of the backbone: without the lock, and with it */

static uint32_t on_now_ms(void *ctx)
{
    (void)ctx;
    return (uint32_t)(1000 * readings / (probe_rate_hz ? probe_rate_hz : fleet.fleet.rate_hz));
}

static void on_guard(void *ctx, bool enter)
{
    (void)ctx;
    is_locked = enter;
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    (void)ctx, (void)frame, (void)len;
}

static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, (uint8_t *)ctx + offset, len);
    return GS_OK;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    memset((uint8_t *)ctx + offset, 0xFF, GS_FLASH_SECTOR_BYTES);
    return GS_OK;
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    memcpy((uint8_t *)ctx + offset, data, len);
    return GS_OK;
}

static const int8_t *run_and_count(void)
{
    ++probe_runs[is_locked];
    return gs_backbone.run();
}

int probe_open(const uint8_t *image, size_t len)
{
    static const uint8_t key[GS_KEY_BYTES];
    static gs_backbone_t counted;
    static void *memory;
    const gs_fleet_port_t port = {.now_ms = on_now_ms,
                                  .guard = on_guard,
                                  .send = on_send,
                                  .samples = {flash[0], on_read, on_erase, on_program, FLASH_BYTES},
                                  .checkpoints = {flash[1], on_read, on_erase, on_program, FLASH_BYTES},
                                  .backbone = &counted};
    uint32_t bad_word;
    const size_t bytes = gs_fleet_bytes(image, len, &bad_word);
    if (&gs_backbone) {
        counted = gs_backbone;
        counted.run = run_and_count;
    }
    readings = probe_rate_hz = probe_runs[0] = probe_runs[1] = 0;
    memset(flash, 0xFF, sizeof flash);
    free(memory);
    memory = aligned_alloc(16, bytes + 16 - bytes % 16);
    return gs_fleet_init(&fleet, 0, key, &port, image, len, memory, bytes);
}

/* `features` has room for those of a window and its copies.
   Feed readings, or a picture, up to the end of a window. Returns how many were taken, negated if a window ended. */
int probe_feed(const void *data, size_t count, uint8_t *features, float *lively)
{
    const bool has_window =
        fleet.sense.plan.look ? gs_fleet_look(&fleet, data, &guess) : gs_fleet_feed(&fleet, data, &count, &guess);
    readings += count;
    memcpy(features, fleet.sense.features, gs_fleet_window_bytes(&fleet.fleet));
    *lively = fleet.sense.lively;
    return has_window ? -(int)count : (int)count;
}

int probe_label(uint8_t label, uint32_t last_ms)
{
    return gs_fleet_label(&fleet, label, last_ms);
}

/* Take the oldest sample that the board wants to keep; returns its label, or -1 if there is none. */
int probe_sample(uint8_t *features)
{
    if (fleet.wishes_count == 0) {
        return -1;
    }
    const uint32_t first = fleet.wishes_first;
    memcpy(features, fleet.wished + first * gs_fleet_window_bytes(&fleet.fleet), gs_fleet_window_bytes(&fleet.fleet));
    fleet.wishes_first = (first + 1) % GS_FLEET_WISHES;
    --fleet.wishes_count;
    return fleet.wishes[first].label;
}

/* Do the work of the learning task, after an undo if that is asked for; returns the number of samples. */
uint32_t probe_learn(bool undoes)
{
    if (undoes) {
        (void)gs_fleet_undo(&fleet);
    }
    while (gs_fleet_work(&fleet)) {
    }
    return fleet.samples;
}

/* The label of the last window. */
uint8_t probe_guess(void)
{
    return guess.label;
}

uint32_t probe_lesson(void)
{
    return fleet.show.lesson.outcome;
}

uint32_t probe_trouble(void)
{
    return fleet.trouble & (GS_TROUBLE_SENSOR | GS_TROUBLE_CLIPPED | GS_TROUBLE_RATE | GS_TROUBLE_DARK |
                            GS_TROUBLE_NEW_LIGHT | GS_TROUBLE_BLOCKED);
}
