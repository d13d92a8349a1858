#include "gs_sense.h"

#define CLIPPED_LEVEL 32000 /* converters and their filters stop a little short of 32767 */
#define CLIPPED_SHARE 100u  /* a step is clipped if more than one sample in so many is at that level */
#define CLIPPED_STEPS 8u    /* before it is a trouble: one slammed door is none */
#define CLEAN_S 30u         /* without a clipped step, after which they are forgotten */

static uint32_t ring_rows(const gs_fleet_config_t *form, const gs_front_plan_t *plan)
{
    return plan->look ? 0 : plan->streams ? form->step : form->window;
}

static size_t past_windows(const gs_fleet_config_t *form)
{
    return form->mean_of > 1 ? form->mean_of : 0;
}

/* The ring is followed by room for a reading and its predecessor, if they are too wide for a task's stack. */
static uint32_t all_rows(const gs_fleet_config_t *form, const gs_front_plan_t *plan)
{
    const bool is_wide = !plan->look && form->channels > GS_FLEET_CHANNELS_MAX;
    const uint32_t spare_rows = form->window > 1 ? 2 : 1;
    return ring_rows(form, plan) + (is_wide ? spare_rows : 0u);
}

int16_t *gs_sense_wide_reading(const gs_sense_t *sense)
{
    const uint32_t rows = ring_rows(sense->form, &sense->plan);
    return all_rows(sense->form, &sense->plan) > rows ? sense->readings + rows * sense->form->channels : NULL;
}

size_t gs_sense_bytes(const gs_fleet_config_t *form)
{
    const gs_front_plan_t plan = gs_front_get(form->front)->plan(form);
    return sizeof(float) * (plan.room_floats + past_windows(form)) +
           sizeof(int16_t) * all_rows(form, &plan) * form->channels +
           (1 + past_windows(form)) * gs_fleet_window_bytes(form);
}

void gs_sense_open(gs_sense_t *sense, const gs_fleet_config_t *form, void *memory)
{
    *sense = (gs_sense_t){.form = form, .plan = gs_front_get(form->front)->plan(form), .room = memory};
    sense->past_lively = sense->room + sense->plan.room_floats;
    sense->readings = (void *)(sense->past_lively + past_windows(form));
    sense->features = (void *)(sense->readings + all_rows(form, &sense->plan) * form->channels);
    sense->past = sense->features + gs_fleet_window_bytes(form);
}

void gs_sense_skip(gs_sense_t *sense)
{
    if (sense->plan.streams && sense->whole > 0) {
        memset(sense->room, 0, sense->plan.room_floats * sizeof(float));
        sense->next_row = 0;
    }
    sense->whole = 0;
}

/* Replace the newest window by the mean of the last `mean_of`; returns whether there are so many. */
static bool average(gs_sense_t *sense)
{
    const uint32_t count = sense->form->mean_of;
    const uint32_t features = (uint32_t)gs_fleet_window_bytes(sense->form);
    const uint32_t place = sense->windows++ % count;
    if (count == 1) {
        return true;
    }
    memcpy(sense->past + place * features, sense->features, features);
    sense->past_lively[place] = sense->lively;
    sense->windows -= sense->windows == 2 * count ? count : 0;
    for (uint32_t feature = 0; feature < features; ++feature) {
        uint32_t sum = count / 2;
        for (uint32_t i = 0; i < count; ++i) {
            sum += sense->past[i * features + feature];
        }
        sense->features[feature] = (uint8_t)(sum / count);
    }
    sense->lively = 0.0f;
    for (uint32_t i = 1; i <= count; ++i) {
        sense->lively = sense->lively + sense->past_lively[(place + i) % count];
    }
    return sense->windows >= count;
}

/* Look at the level of the step in the ring. */
static void check_level(gs_sense_t *sense)
{
    const uint32_t count = sense->form->step;
    int32_t least = INT16_MAX;
    int32_t greatest = INT16_MIN;
    uint32_t clipped = 0;
    for (uint32_t i = 0; i < count; ++i) {
        const int32_t sample = sense->readings[i];
        least = sample < least ? sample : least;
        greatest = sample > greatest ? sample : greatest;
        clipped += sample >= CLIPPED_LEVEL || sample <= -CLIPPED_LEVEL;
    }
    sense->is_flat = greatest - least <= 1;
    if (clipped > count / CLIPPED_SHARE) {
        sense->clipped_steps += sense->clipped_steps < CLIPPED_STEPS;
        sense->clean_rows = 0;
    } else if ((sense->clean_rows += count) >= CLEAN_S * sense->form->rate_hz) {
        sense->clipped_steps = sense->clean_rows = 0;
    }
    sense->is_clipped = sense->clipped_steps == CLIPPED_STEPS;
}

/* Copy readings into the ring, up to its end or that of the next window; returns how many. */
static uint32_t store(gs_sense_t *sense, const int16_t *readings, size_t offered)
{
    const gs_fleet_config_t *form = sense->form;
    const uint32_t rows = ring_rows(form, &sense->plan);
    const uint32_t missing = form->window - sense->whole;
    /* The next window is ready once the ring holds a whole one, and a step has passed since the last. A front end that
       streams takes a full ring each time instead. */
    const uint32_t until_window = missing > sense->due ? missing : sense->due;
    const uint32_t wanted = sense->plan.streams ? rows : until_window;
    uint32_t count = rows - sense->next_row < wanted ? rows - sense->next_row : wanted;
    count = offered < count ? (uint32_t)offered : count;
    memcpy(sense->readings + sense->next_row * form->channels, readings, count * form->channels * sizeof *readings);
    sense->next_row = sense->next_row + count < rows ? sense->next_row + count : 0;
    sense->whole += count < missing ? count : missing;
    sense->due -= count < sense->due ? count : sense->due;
    return count;
}

bool gs_sense_take(gs_sense_t *sense, const int16_t *readings, size_t *count)
{
    const gs_fleet_config_t *form = sense->form;
    *count = store(sense, readings, *count);
    const bool is_whole = sense->whole == form->window;
    if (sense->plan.streams ? sense->next_row > 0 : !is_whole || sense->due > 0) {
        return false;
    }
    if (sense->plan.is_sound) {
        check_level(sense);
    }
    if (sense->plan.checks_range) {
        gs_readings_check(&sense->range, form, sense->readings);
    }
    sense->due = form->step;
    sense->lively = gs_front_read(form, sense->readings, sense->next_row, sense->room, sense->features);
    return is_whole && average(sense);
}

bool gs_sense_look(gs_sense_t *sense, const uint8_t *pixels)
{
    sense->is_dark = sense->plan.is_dark && sense->plan.is_dark(sense->form, pixels);
    if (sense->is_dark) {
        return false;
    }
    sense->plan.look(sense->form, pixels, sense->features);
    sense->lively = 0.0f;
    return average(sense);
}
