/* Poll a sensor through gs_polling.h on a virtual clock. The arguments are the fleet's rate and window, the sensor's rate and
   phase, the length of a tick, and a pause that comes every second. The output is what 60 s of the fleet's polls gave. */
#include <stdio.h>
#include <stdlib.h>

#include "gs_polling.h"
#include "sensing/gs_sense.c"

static uint64_t clock_us;
static uint64_t tick_us;
static double sensor_hz;
static double phase_us;
static unsigned calls;
static unsigned repeats;

uint64_t gs_os_now_us(void)
{
    return clock_us;
}

void gs_os_sleep_until_us(uint64_t us)
{
    clock_us = us > clock_us ? (us + tick_us - 1) / tick_us * tick_us : clock_us;
}

void gs_owner_log(const gs_fleet_t *fleet, const char *form, uint32_t first, uint32_t second)
{
    (void)fleet;
    fprintf(stderr, "%u of %u per %s\n", (unsigned)first, (unsigned)second,
            strstr(form, "minute") ? "minute" : "second");
}

/* Both channels hold the reading's number. A call without a new one spoils the second. */
static bool read_sensor(void *ctx, int16_t *channels)
{
    int16_t *given = ctx;
    const int16_t number = (int16_t)(((double)clock_us + phase_us) * sensor_hz / 1e6);
    const bool is_new = number != *given;
    ++calls;
    *given = number;
    channels[0] = number;
    channels[1] = is_new ? number : -1;
    return is_new;
}

static void on_repeat(void)
{
    ++repeats;
}

static gs_front_plan_t plan_nothing(const gs_fleet_config_t *form)
{
    (void)form;
    return (gs_front_plan_t){0};
}

const gs_front_t *gs_front_get(uint32_t number)
{
    static const gs_front_t front = {.plan = plan_nothing};
    (void)number;
    return &front;
}

float gs_front_read(const gs_fleet_config_t *form, const int16_t *readings, uint32_t oldest, float *room,
                    uint8_t *features)
{
    (void)form, (void)readings, (void)oldest, (void)room, (void)features;
    abort();
}

/* Return how many readings of 100 channels fit between the ring and the features. */
static long count_spare_rows(uint32_t window)
{
    static float memory[1000];
    const gs_fleet_config_t form = {.channels = 100, .window = window};
    gs_sense_t sense;
    gs_sense_open(&sense, &form, memory);
    return ((int16_t *)(void *)sense.features - gs_sense_wide_reading(&sense)) / 100;
}

int main(int count, char **words)
{
    static gs_fleet_t fleet;
    int16_t given;
    int16_t channels[2];
    int16_t newest[2];
    const gossamer_app_t app = {.ctx = &given, .read = read_sensor};
    gs_polling_t polling = {.app = &app, .fleet = &fleet, .on_repeat = on_repeat, .newest = newest};
    if (count != 7 || count_spare_rows(1) != 1 || count_spare_rows(2) != 2) {
        return 2;
    }
    const uint32_t rate_hz = (uint32_t)atoi(words[1]);
    fleet.fleet = (gs_fleet_config_t){.channels = 2, .rate_hz = rate_hz, .window = (uint32_t)atoi(words[2])};
    sensor_hz = atof(words[3]);
    phase_us = atof(words[4]);
    tick_us = (uint64_t)atoi(words[5]);
    const uint64_t pause_us = (uint64_t)atoi(words[6]);
    given = sensor_hz > 0 ? -1 : 0;
    uint64_t start_us = 0;
    unsigned gaps = 0;
    for (uint64_t number = 0; number < 60 * rate_hz; ++number) {
        polling.due_us = start_us + number * 1000000u / rate_hz;
        gs_os_sleep_until_us(polling.due_us);
        if (number % rate_hz == rate_hz / 2) {
            clock_us += pause_us;
            if (pause_us > GS_OS_SLEEP_US) {
                gs_polling_wake(&polling, (uint32_t)(pause_us / 1000));
                start_us += pause_us;
                polling.due_us += pause_us;
            }
        }
        if (!gs_polling_read(&polling, channels)) {
            ++gaps;
        } else if (channels[0] != given || channels[1] != given) {
            return 1;
        }
    }
    printf("%u %u %u\n", calls, repeats, gaps);
    return 0;
}
