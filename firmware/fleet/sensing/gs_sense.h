/* From readings or pictures to the features of windows (SPEC.md 15.2). All of it belongs to the one task that senses, so it
   needs no lock. */
#ifndef GS_SENSE_H
#define GS_SENSE_H

#include "gs_audio_rate.h"
#include "gs_front.h"
#include "gs_readings.h"

typedef struct {
    uint8_t *features; /* of the newest window, averaged over `mean_of`; then those of its copies */
    float lively;
    bool is_flat;    /* sound: the samples of the last step were all but equal */
    bool is_clipped; /* sound: it has hit the limits repeatedly of late */
    bool is_dark;    /* pictures: the last one showed nothing */
    gs_audio_rate_t rate;
    gs_readings_t range; /* It is used where plan.checks_range is set. */

    const gs_fleet_config_t *form;
    gs_front_plan_t plan;
    float *room;
    int16_t *readings; /* a ring of a window, or of a step for a front end that streams */
    uint32_t next_row;
    uint32_t whole;   /* rows since the last gap, up to `window` */
    uint32_t due;     /* rows until the next window */
    uint32_t windows; /* so far; with `mean_of` it stays below twice that */
    float *past_lively;
    uint8_t *past; /* the features of the last `mean_of` windows */
    uint32_t clipped_steps;
    uint32_t clean_rows; /* since the last of them */
} gs_sense_t;

/* Bytes of memory for a fleet that was loaded. */
size_t gs_sense_bytes(const gs_fleet_config_t *form);

/* `memory` is zeros, aligned to 4; `form` stays in place. */
void gs_sense_open(gs_sense_t *sense, const gs_fleet_config_t *form, void *memory);

/* Room for the sensor's task to read one reading into, if it has over GS_FLEET_CHANNELS_MAX channels; otherwise NULL.
   Unless a window has only one reading, there is room for a second. */
int16_t *gs_sense_wide_reading(const gs_sense_t *sense);

/* Readings are missing: no window will span this point. */
void gs_sense_skip(gs_sense_t *sense);

/* Take some of *count readings, at least one, and set *count to their number. Returns whether a window ends with them. */
bool gs_sense_take(gs_sense_t *sense, const int16_t *readings, size_t *count);

/* Whether a step of the newest window of sound was clipped. */
static inline bool gs_sense_has_clipped(const gs_sense_t *sense)
{
    return sense->clipped_steps > 0 && sense->clean_rows < sense->form->span;
}

/* Take a picture, where plan.look is set; returns likewise. One that is dark gives no window. */
bool gs_sense_look(gs_sense_t *sense, const uint8_t *pixels);

#endif
