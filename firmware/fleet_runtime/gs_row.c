#include "gs_row.h"

#include "gs_crc.h"
#include "gs_fleet_internal.h"
#include "regions/gs_regions.h"

#define ROWS_FAR_STEPS 1024.0f /* from the mean. These are 32 spreads, of which a byte holds 4. */
#define ROWS_QUIET_MS 10000u   /* A loop over a table must not fill the log with one complaint. */

typedef enum { ROWS_LENGTH, ROWS_NOT_FINITE, ROWS_FAR, ROWS_CLASS, ROWS_FULL, ROWS_COMPLAINTS } rows_complaint_t;

struct gs_row_state {
    /* Behind the guard. */
    uint32_t said_ms[ROWS_COMPLAINTS];
    bool has_said[ROWS_COMPLAINTS];

    /* Of the learning task. */
    uint32_t count;  /* of the rows since the start */
    uint32_t crcs[]; /* of the newest `shard_max` of them. The bytes of one row follow, which are behind the guard. */
};

size_t gs_row_bytes(const gs_config_t *config, const gs_fleet_config_t *form)
{
    const bool is_rows = gs_front_get(form->front)->plan(form).is_rows;
    return is_rows ? sizeof(gs_row_state_t) + sizeof(uint32_t) * config->shard_max + form->features : 0;
}

static void rows_complain(gs_fleet_t *fleet, rows_complaint_t complaint, uint32_t first, uint32_t second)
{
    static const char *const texts[] = {
        [ROWS_LENGTH] = "a row of # values is refused; pass #, or change fleet.features",
        [ROWS_NOT_FINITE] =
            "a row is refused, because its @ value is NaN or infinite; check the sensor, and any division",
        [ROWS_FAR] =
            ("the @ value of a row is far outside the scaling, and is clipped; use the units and the order of the "
             "fleet's tables, or set fleet.ranges"),
        [ROWS_CLASS] = "a row of class # is refused; pass a position in fleet.classes, from 0 to #",
        [ROWS_FULL] = ("the store is full with # rows, so new ones replace earlier ones; raise fleet.keep to hold all, "
                       "or forget the old lessons if they no longer apply"),
    };
    gs_row_state_t *rows = fleet->rows;
    gs_fleet_enter(fleet);
    const uint32_t now_ms = gs_fleet_now(fleet);
    const bool is_due =
        !rows->has_said[complaint] || (complaint != ROWS_FULL && now_ms - rows->said_ms[complaint] >= ROWS_QUIET_MS);
    if (is_due) {
        rows->has_said[complaint] = true;
        rows->said_ms[complaint] = now_ms;
    }
    gs_fleet_leave(fleet);
    if (is_due) {
        gs_owner_log(fleet, texts[complaint], first, second);
    }
}

/* --- the application's calls ------------------------------------------------------------------------------------ */

static bool rows_check(gs_fleet_t *fleet, const float *row, size_t count)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    if (!row || count != form->features) {
        rows_complain(fleet, ROWS_LENGTH, row ? (uint32_t)count : 0, form->features);
        return false;
    }
    for (uint32_t i = 0; i < form->features; ++i) {
        if (!gs_is_finite(row[i])) {
            rows_complain(fleet, ROWS_NOT_FINITE, i + 1, 0);
            return false;
        }
    }
    for (uint32_t i = 0; i < form->features; ++i) {
        const float steps = (row[i] - form->mean[i]) * form->gain[i];
        if (steps > ROWS_FAR_STEPS || steps < -ROWS_FAR_STEPS) {
            rows_complain(fleet, ROWS_FAR, i + 1, 0);
            break;
        }
    }
    return true;
}

static gs_location_t rows_locate(const gs_fleet_t *fleet, const float *row)
{
    return fleet->regions ? gs_regions_locate(fleet, row) : (gs_location_t){0};
}

/* Behind the guard: note where the row of the newest wish lies, which its clipped bytes do not show. */
static void rows_locate_wish(gs_fleet_t *fleet, const gs_location_t *location)
{
    if (fleet->regions) {
        fleet->regions->of_wishes[(fleet->wishes_first + fleet->wishes_count - 1) % GS_FLEET_WISHES] = *location;
    }
}

/* Behind the guard: scale a row into the room that all tasks share. Their stacks may be too small for a wide one. */
static const uint8_t *rows_scaled(gs_fleet_t *fleet, const float *row)
{
    uint8_t *features = (uint8_t *)(fleet->rows->crcs + fleet->config->shard_max);
    for (uint32_t i = 0; i < fleet->fleet.features; ++i) {
        features[i] = gs_front_byte(&fleet->fleet, i, row[i]);
    }
    return features;
}

gossamer_err_t gs_row_add(gs_fleet_t *fleet, const float *row, size_t count, uint8_t label,
                          void (*on_add)(const uint8_t *features, size_t len, uint8_t label))
{
    const uint32_t classes = fleet->learner->normal ? 1 : fleet->config->model.classes;
    if (!rows_check(fleet, row, count)) {
        return GOSSAMER_BAD_INPUT;
    }
    if (label >= classes) {
        rows_complain(fleet, ROWS_CLASS, label, classes - 1);
        return GOSSAMER_BAD_LABEL;
    }
    const gs_location_t location = rows_locate(fleet, row);
    gs_fleet_enter(fleet);
    const uint8_t *features = rows_scaled(fleet, row);
    const bool is_queued = gs_fleet_wish_lesson(fleet, features, label);
    if (is_queued) {
        rows_locate_wish(fleet, &location);
        on_add(features, count, label);
    }
    gs_fleet_leave(fleet);
    return is_queued ? GOSSAMER_OK : GOSSAMER_BUSY;
}

gossamer_err_t gs_row_predict(gs_fleet_t *fleet, const float *row, size_t count, gossamer_guess_t *guess)
{
    if (!rows_check(fleet, row, count)) {
        *guess = GS_ROW_NO_GUESS;
        return GOSSAMER_BAD_INPUT;
    }
    const gs_location_t location = rows_locate(fleet, row);
    gs_fleet_enter(fleet);
    (void)gs_fleet_answer(fleet, rows_scaled(fleet, row), guess);
    if (guess->round == 0 || (fleet->regions && !gs_regions_cover(fleet, &location))) {
        guess->label = GOSSAMER_UNKNOWN;
    }
    gs_fleet_leave(fleet);
    return GOSSAMER_OK;
}

bool gs_row_has_room(const gs_fleet_t *fleet)
{
    gs_fleet_enter(fleet);
    const bool has_room = fleet->wishes_count < GS_FLEET_WISHES;
    gs_fleet_leave(fleet);
    return has_room;
}

/* --- played tables ---------------------------------------------------------------------------------------------- */

/* The front end `rows` leaves the floats of the newest reading in its scratch memory. */
void gs_row_answer_window(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    (void)gs_row_predict(fleet, fleet->sense.room, fleet->fleet.features, guess);
}

void gs_row_keep_window(gs_fleet_t *fleet, const gs_recent_window_t *window)
{
    if (fleet->regions) {
        fleet->regions->of_windows[window - fleet->recent.windows] = gs_regions_locate(fleet, fleet->sense.room);
    }
}

void gs_row_label_window(gs_fleet_t *fleet, const gs_recent_window_t *window)
{
    if (fleet->regions) {
        rows_locate_wish(fleet, &fleet->regions->of_windows[window - fleet->recent.windows]);
    }
}

/* --- repeats ---------------------------------------------------------------------------------------------------- */

static uint32_t rows_crc(const gs_fleet_t *fleet, const gs_sample_t *sample)
{
    return gs_crc32(sample->label, sample->features, fleet->fleet.features);
}

/* A table may have the same row several times, and that is part of what it teaches. So a row is a repeat only while the
   store has more copies of it than this start has been given. */
bool gs_row_admit(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    const gs_row_state_t *rows = fleet->rows;
    const uint32_t crc = rows_crc(fleet, sample);
    uint32_t given = 0;
    for (uint32_t i = 0; i < rows->count && i < fleet->config->shard_max; ++i) {
        given += rows->crcs[i] == crc;
    }
    if (gs_fleet_count_copies(fleet, sample) > given) {
        return false;
    }
    /* The other learners report this themselves, and so does a port that limits the samples. */
    if (fleet->learner->trains && fleet->keep.count == fleet->config->shard_max) {
        rows_complain(fleet, ROWS_FULL, fleet->keep.count, 0);
    }
    return true;
}

void gs_row_note(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    gs_row_state_t *rows = fleet->rows;
    const uint32_t places = fleet->config->shard_max;
    rows->crcs[rows->count++ % places] = rows_crc(fleet, sample);
}
