/* Watching a machine that changes slowly (SPEC.md 15.16); the numpy form is gossamer/spec/watching.py.

   A window has *changed* if it is far from the taught samples and from the followed ones, which trail the machine. It is
   *louder* if it exceeds the taught samples alone, so that following cannot hide wear. All arithmetic is in whole numbers. */
#ifndef GS_WATCH_H
#define GS_WATCH_H

#include <string.h>

#include "../../sensing/gs_hold.h"
#include "../../sensing/gs_vibration.h"

enum { GS_WATCH_NORMAL, GS_WATCH_LOUDER, GS_WATCH_CHANGED }; /* These are the classes of the fleet. */

#define GS_WATCH_NEAREST 3u
#define GS_WATCH_FLOOR 12u /* The least limit, as a mean square per feature. It is 1.7 dB. */
#define GS_WATCH_FOLLOWED 128u
#define GS_WATCH_FOLLOW_FROM 65u /* A window is followed if its score is between these percentages of its limit. */
#define GS_WATCH_FOLLOW_TO 130u
#define GS_WATCH_YOUNG_MS 300000u    /* A sample is young for this long after it was followed. */
#define GS_WATCH_YOUNG_GAIN 3u       /* Young samples lower a score by this factor at most, so fast wear is a change. */
#define GS_WATCH_WARM_UP_MS 3600000u /* No sample is young that was followed so soon after a start or a lesson. */
#define GS_WATCH_HYSTERESIS (2 * GS_VIBRATION_STEPS_PER_DB) /* While the alarm is on, its limits are this much lower. */
#define GS_WATCH_LOUDER_LEVEL (6 * GS_VIBRATION_STEPS_PER_DB)
#define GS_WATCH_LOUDER_BANDS (3 * 12 * GS_VIBRATION_STEPS_PER_DB) /* The sum of the three greatest rises. */
#define GS_WATCH_BURSTS_HOLDS 2u /* Bursts are an alarm once they add up to this many hold times. */
#define GS_WATCH_PAUSE_HOLDS 8u  /* A pause of this many hold times ends a series of bursts. */

/* What one window is like. */
typedef struct {
    uint32_t score;
    uint32_t limit;
    uint32_t nearest; /* The place of the nearest taught sample. */
    int32_t rise;     /* By this many steps its level exceeds that of the nearest taught samples. */
    bool is_changed;
    bool is_louder; /* than each of the nearest taught samples */
    bool is_burst;  /* It has changed, and is louder than every taught sample, unlike a change between speeds. */
} gs_finding_t;

typedef struct {
    uint32_t loud_ms;    /* The sum of the bursts of this series. */
    uint32_t pause_ms;   /* The time since the last burst. */
    uint32_t longest_ms; /* The longest pause within the series. */
} gs_bursts_t;

typedef struct {
    uint8_t state;                /* GS_WATCH_... */
    uint16_t sensitivity_percent; /* It divides the limit of "changed". */
    gs_hold_t changed;
    gs_hold_t louder;
    gs_bursts_t bursts;

    uint8_t *followed; /* This has room for GS_WATCH_FOLLOWED samples. */
    uint32_t count;
    uint32_t newest;                      /* The place of the last one that was added. */
    bool is_unsaved;                      /* That one is not in flash. */
    uint32_t young_ms[GS_WATCH_FOLLOWED]; /* How long each stays young. */
    uint32_t running_ms;                  /* It stops counting at the end of the warm-up. */

    /* A sample waits here for one span. Otherwise a window that covers half of a sudden fault would lead the way for the rest. */
    uint8_t *waiting;
    bool has_waiting;
    uint32_t skip; /* The windows until one has no reading in common with the last that was considered. */
} gs_watch_t;

static inline size_t gs_watch_bytes(size_t features)
{
    return (GS_WATCH_FOLLOWED + 1) * features;
}

static inline uint32_t gs_watch_square(const uint8_t *a, const uint8_t *b, size_t len)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < len; ++i) {
        const int32_t apart = a[i] - b[i];
        sum += (uint32_t)(apart * apart);
    }
    return sum;
}

/* Return the lower place of the two samples that are closest to each other. */
static inline uint32_t gs_watch_most_crowded(const uint8_t *samples, uint32_t count, size_t len)
{
    uint32_t least = UINT32_MAX;
    uint32_t found = 0;
    for (uint32_t place = 0; place < count; ++place) {
        for (uint32_t other = place + 1; other < count; ++other) {
            const uint32_t square = gs_watch_square(samples + place * len, samples + other * len, len);
            found = square < least ? place : found;
            least = square < least ? square : least;
        }
    }
    return found;
}

/* --- one window ------------------------------------------------------------------------------------------------- */

/* Return the greatest rise of a channel's level above a sample. */
static inline int32_t gs_watch_level_rise(const gs_fleet_config_t *form, const uint8_t *sample, const uint8_t *features)
{
    int32_t greatest = INT32_MIN;
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        const size_t at = gs_vibration_at(form, channel);
        greatest = features[at] - sample[at] > greatest ? features[at] - sample[at] : greatest;
    }
    return greatest;
}

/* Offer a rise to the three greatest so far, which are in falling order. */
static inline void gs_watch_keep_greatest(int32_t top[3], int32_t rise)
{
    for (size_t rank = 0; rank < 3; ++rank) {
        const int32_t lesser = rise < top[rank] ? rise : top[rank];
        top[rank] = rise < top[rank] ? top[rank] : rise;
        rise = lesser;
    }
}

/* Return the sum of the three greatest rises of bands. Each band is compared with the loudest of the sample's same band and
   its two neighbours, because a tone that moves into the next band is not louder. */
static inline int32_t gs_watch_bands_rise(const gs_fleet_config_t *form, const uint8_t *sample, const uint8_t *features)
{
    int32_t top[3] = {-UINT8_MAX, -UINT8_MAX, -UINT8_MAX};
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        const size_t first = gs_vibration_at(form, channel) + 1;
        const size_t end = first + gs_vibration_bands(form);
        for (size_t at = first; at < end; ++at) {
            uint8_t before = sample[at];
            before = at > first && sample[at - 1] > before ? sample[at - 1] : before;
            before = at + 1 < end && sample[at + 1] > before ? sample[at + 1] : before;
            gs_watch_keep_greatest(top, features[at] - before);
        }
    }
    return top[0] + top[1] + top[2];
}

/* Copy bands in falling order. Spectra mostly fall already, which suits an insertion sort. */
static inline void gs_watch_sort(const uint8_t *bands, size_t count, uint8_t sorted[GS_VIBRATION_BANDS_MAX])
{
    for (size_t band = 0; band < count; ++band) {
        size_t at = band;
        for (; at > 0 && sorted[at - 1] < bands[band]; --at) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = bands[band];
    }
}

/* Return the sum of the three greatest rises by rank: a channel's k-th loudest band is compared with the sample's k-th
   loudest. A tone keeps its rank however far it moves, as it does while a machine gathers speed. */
static inline int32_t gs_watch_ranks_rise(const gs_fleet_config_t *form, const uint8_t *sample, const uint8_t *features)
{
    const size_t bands = gs_vibration_bands(form);
    int32_t top[3] = {-UINT8_MAX, -UINT8_MAX, -UINT8_MAX};
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        const size_t first = gs_vibration_at(form, channel) + 1;
        uint8_t before[GS_VIBRATION_BANDS_MAX];
        uint8_t now[GS_VIBRATION_BANDS_MAX];
        gs_watch_sort(sample + first, bands, before);
        gs_watch_sort(features + first, bands, now);
        for (size_t rank = 0; rank < bands; ++rank) {
            gs_watch_keep_greatest(top, now[rank] - before[rank]);
        }
    }
    return top[0] + top[1] + top[2];
}

static inline bool gs_watch_exceeds(const gs_fleet_config_t *form, const uint8_t *sample, const uint8_t *features,
                                    int32_t margin)
{
    const int32_t allowed = GS_WATCH_LOUDER_BANDS - 3 * margin;
    return gs_watch_level_rise(form, sample, features) > GS_WATCH_LOUDER_LEVEL - margin ||
           (gs_watch_bands_rise(form, sample, features) > allowed &&
            gs_watch_ranks_rise(form, sample, features) > allowed);
}

/* Lower a window's score against the taught samples by means of the followed ones. */
static inline uint32_t gs_watch_score(const gs_watch_t *watch, const uint8_t *features, size_t len, uint32_t score)
{
    uint32_t without_young = score;
    for (uint32_t place = 0; place < watch->count; ++place) {
        const uint32_t other = GS_WATCH_NEAREST * gs_watch_square(watch->followed + place * len, features, len);
        score = other < score ? other : score;
        without_young = other < without_young && watch->young_ms[place] == 0 ? other : without_young;
    }
    return score > without_young / GS_WATCH_YOUNG_GAIN ? score : without_young / GS_WATCH_YOUNG_GAIN;
}

/* Judge a window, given its score and limit against the `count` taught samples, and the places of the nearest of them. */
static inline gs_finding_t gs_watch_judge(const gs_watch_t *watch, const gs_fleet_config_t *form, const uint8_t *taught,
                                          uint32_t count, const uint32_t nearest[GS_WATCH_NEAREST],
                                          const uint8_t *features, uint32_t score, uint32_t limit)
{
    const size_t len = form->features;
    const uint32_t least = GS_WATCH_NEAREST * GS_WATCH_FLOOR * form->features;
    const int32_t margin = watch->louder.state ? GS_WATCH_HYSTERESIS : 0;
    gs_finding_t found = {.nearest = nearest[0], .rise = INT32_MAX, .is_louder = true};
    /* A limit is below 2^30 and the sensitivity at least a quarter, so this fits. */
    found.limit = (uint32_t)(100 * (uint64_t)(limit > least ? limit : least) / watch->sensitivity_percent);
    found.score = gs_watch_score(watch, features, len, score);
    found.is_changed = found.score > found.limit;
    for (uint32_t i = 0; i < GS_WATCH_NEAREST; ++i) {
        const int32_t rise = gs_watch_level_rise(form, taught + nearest[i] * len, features);
        found.rise = rise < found.rise ? rise : found.rise;
        found.is_louder = found.is_louder && gs_watch_exceeds(form, taught + nearest[i] * len, features, margin);
    }
    found.is_burst = found.is_changed && found.is_louder;
    for (uint32_t place = 0; found.is_burst && place < count; ++place) {
        found.is_burst = gs_watch_exceeds(form, taught + place * len, features, 0);
    }
    return found;
}

/* Return the band that differs most from a sample, over all channels. */
static inline uint32_t gs_watch_band(const gs_fleet_config_t *form, const uint8_t *sample, const uint8_t *features)
{
    uint32_t greatest = 0;
    uint32_t found = 0;
    for (uint32_t band = 0; band < gs_vibration_bands(form); ++band) {
        uint32_t sum = 0;
        for (uint32_t channel = 0; channel < form->channels; ++channel) {
            const size_t at = gs_vibration_at(form, channel) + 1 + band;
            sum += gs_watch_square(sample + at, features + at, 1);
        }
        found = sum > greatest ? band : found;
        greatest = sum > greatest ? sum : greatest;
    }
    return found;
}

/* --- over time -------------------------------------------------------------------------------------------------- */

static inline bool gs_watch_has_bursts(const gs_watch_t *watch, uint32_t hold_ms)
{
    return watch->bursts.loud_ms > GS_WATCH_BURSTS_HOLDS * hold_ms;
}

/* Begin in a state, as after a lesson or a restart. The followed samples stay. */
static inline void gs_watch_start(gs_watch_t *watch, uint8_t state, bool has_bursts, uint32_t hold_ms)
{
    const gs_bursts_t series = {GS_WATCH_BURSTS_HOLDS * hold_ms + 1, 0, GS_WATCH_PAUSE_HOLDS * hold_ms};
    watch->state = state;
    watch->changed = gs_hold_start(state != GS_WATCH_NORMAL);
    watch->louder = gs_hold_start(state == GS_WATCH_LOUDER);
    watch->bursts = has_bursts ? series : (gs_bursts_t){0};
    watch->has_waiting = false;
    watch->skip = 0;
    watch->running_ms = 0;
}

/* An alarm for bursts ends once twice their longest pause has passed. A fault that is steady has no bursts, so its alarm ends
   after the hold time. */
static inline void gs_watch_count_bursts(gs_watch_t *watch, bool is_burst, uint32_t hold_ms, uint32_t step_ms)
{
    gs_bursts_t *bursts = &watch->bursts;
    const bool is_on = gs_watch_has_bursts(watch, hold_ms);
    if (watch->louder.state && !is_on) {
        *bursts = (gs_bursts_t){0};
    } else if (is_burst) {
        bursts->loud_ms += is_on ? 0 : step_ms;
        bursts->longest_ms = bursts->pause_ms > bursts->longest_ms ? bursts->pause_ms : bursts->longest_ms;
        bursts->pause_ms = 0;
    } else if (bursts->loud_ms > 0) {
        bursts->pause_ms += step_ms;
        if (bursts->pause_ms > GS_WATCH_PAUSE_HOLDS * hold_ms ||
            (is_on && bursts->pause_ms > hold_ms + 2 * bursts->longest_ms)) {
            *bursts = (gs_bursts_t){0};
        }
    }
}

/* Take a window's finding, and update the state. */
static inline void gs_watch_report(gs_watch_t *watch, const gs_finding_t *found, uint32_t hold_ms, uint32_t step_ms)
{
    const bool has_changed = gs_hold_alarm(&watch->changed, hold_ms, found->is_changed, step_ms);
    const bool is_louder = gs_hold_alarm(&watch->louder, hold_ms, found->is_louder, step_ms);
    gs_watch_count_bursts(watch, found->is_burst, hold_ms, step_ms);
    /* The two holds switch a few windows apart, which must not wrap each alarm in two notices. */
    const bool awaits_alarm = watch->state == GS_WATCH_NORMAL && found->is_louder;
    const bool awaits_calm = watch->state == GS_WATCH_LOUDER && !found->is_changed;
    if (is_louder || gs_watch_has_bursts(watch, hold_ms)) {
        watch->state = GS_WATCH_LOUDER;
    } else if (!has_changed) {
        watch->state = GS_WATCH_NORMAL;
    } else if (!awaits_alarm && !awaits_calm) {
        watch->state = GS_WATCH_CHANGED;
    }
}

/* Before a window is judged: let time pass, and follow the waiting sample if its span is over. */
static inline void gs_watch_admit(gs_watch_t *watch, size_t len, uint32_t step_ms)
{
    watch->running_ms += watch->running_ms < GS_WATCH_WARM_UP_MS ? step_ms : 0;
    for (uint32_t place = 0; place < watch->count; ++place) {
        watch->young_ms[place] -= step_ms < watch->young_ms[place] ? step_ms : watch->young_ms[place];
    }
    if (!watch->has_waiting || watch->skip > 0) {
        return;
    }
    watch->newest =
        watch->count < GS_WATCH_FOLLOWED ? watch->count++ : gs_watch_most_crowded(watch->followed, watch->count, len);
    watch->young_ms[watch->newest] = watch->running_ms < GS_WATCH_WARM_UP_MS ? 0 : GS_WATCH_YOUNG_MS;
    watch->is_unsaved = true;
    watch->has_waiting = false;
    memcpy(watch->followed + watch->newest * len, watch->waiting, len);
}

/* After the report: let one window in `stride` wait to be followed. A jump, a notice or a doubtful sensor drops it. */
static inline void gs_watch_consider(gs_watch_t *watch, const gs_finding_t *found, const uint8_t *features, size_t len,
                                     uint32_t stride, bool is_trusted)
{
    const uint64_t percent = 100 * (uint64_t)found->score;
    const bool has_jumped = percent > GS_WATCH_FOLLOW_TO * (uint64_t)found->limit;
    const bool is_due = watch->skip == 0;
    watch->skip = (is_due ? stride : watch->skip) - 1;
    if (has_jumped || !is_trusted || watch->changed.state || watch->state != GS_WATCH_NORMAL) {
        watch->has_waiting = false;
    } else if (is_due && !found->is_louder && percent > GS_WATCH_FOLLOW_FROM * (uint64_t)found->limit) {
        memcpy(watch->waiting, features, len);
        watch->has_waiting = true;
    } else if (watch->has_waiting && watch->skip == 0) {
        /* The machine must have stayed there. Stray samples, as from a change of speed, would hide faint faults. */
        watch->has_waiting = GS_WATCH_NEAREST * gs_watch_square(watch->waiting, features, len) <= found->score;
    }
}

#endif
