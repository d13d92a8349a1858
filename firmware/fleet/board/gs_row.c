#include "gs_row.h"

#include "../regions/gs_regions.h"
#include "../sensing/gs_quantity.h"
#include "gs_crc.h"
#include "gs_fleet_board.h"
#include "gs_nn.h"

#define ROWS_FAR_STEPS 1024.0f /* from the mean. These are 32 spreads, of which a byte holds 4. */
#define ROWS_HELD_STEPS 128.0f /* A byte holds so many to either side. */
#define ROWS_SPREAD_STEPS 32.0f
#define ROWS_QUIET_MS 10000u /* A loop over a table must not fill the log with one complaint. */
#define ROWS_CLIPPED_TEXT \
    "the @ value of a row is far outside the scaling, and is clipped; use the units and the order of the fleet's " \
    "tables, or "

typedef enum { ROWS_LENGTH, ROWS_NOT_FINITE, ROWS_FAR, ROWS_LESSON, ROWS_FULL, ROWS_COMPLAINTS } rows_complaint_t;

struct gs_row_state {
    /* Behind the guard. */
    uint32_t said_ms[ROWS_COMPLAINTS];
    bool has_said[ROWS_COMPLAINTS];

    /* Of the learning task. */
    uint32_t count;  /* of the rows since the start */
    uint32_t crcs[]; /* of the newest `shard_max` of them. Room for one row follows, which is behind the guard. */
};

size_t gs_row_bytes(const gs_config_t *config, const gs_fleet_config_t *form)
{
    const bool is_rows = gs_front_get(form->front)->plan(form).is_rows;
    const size_t row_bytes = form->has_quantity ? sizeof(float) * form->features : form->features;
    return is_rows ? sizeof(gs_row_state_t) + sizeof(uint32_t) * config->shard_max + row_bytes : 0;
}

static void rows_complain(gs_fleet_t *fleet, rows_complaint_t complaint, const char *text, uint32_t first,
                          uint32_t second)
{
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
        gs_owner_log(fleet, text, first, second);
    }
}

/* --- the application's calls ------------------------------------------------------------------------------------ */

static float rows_steps(const gs_fleet_config_t *form, uint32_t feature, float value)
{
    return (value - form->mean[feature]) * form->gain[feature];
}

/* A class hardly depends on how far out a value lies, but a number does. */
static void rows_report_clipping(gs_fleet_t *fleet, const float *row, uint32_t count)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    for (uint32_t i = 0; i < count; ++i) {
        if (gs_absf(rows_steps(form, i, row[i])) > (form->has_quantity ? ROWS_HELD_STEPS : ROWS_FAR_STEPS)) {
            rows_complain(fleet, ROWS_FAR,
                          fleet->config->init == GS_INIT_GIVEN /* Such weights bring their own scaling. */
                              ? ROWS_CLIPPED_TEXT "run `gossamer new` on such rows"
                              : ROWS_CLIPPED_TEXT "set fleet.ranges",
                          i + 1, 0);
            return;
        }
    }
}

static bool rows_check(gs_fleet_t *fleet, const float *row, size_t count)
{
    const uint32_t values = gs_fleet_row_values(&fleet->fleet);
    if (!row || count != values) {
        rows_complain(fleet, ROWS_LENGTH, "a row of # values is refused; pass #, or change fleet.features",
                      row ? (uint32_t)count : 0, values);
        return false;
    }
    for (uint32_t i = 0; i < values; ++i) {
        if (!gs_is_finite(row[i])) {
            rows_complain(
                fleet, ROWS_NOT_FINITE,
                "a row is refused, because its @ value is NaN or infinite; check the sensor, and any division", i + 1,
                0);
            return false;
        }
    }
    rows_report_clipping(fleet, row, values);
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

/* This is the room for one row that all tasks share behind the guard. Their stacks may be too small for a wide one. */
static void *rows_room(const gs_fleet_t *fleet)
{
    return fleet->rows->crcs + fleet->config->shard_max;
}

static uint8_t *rows_scaled(gs_fleet_t *fleet, const float *row)
{
    uint8_t *features = rows_room(fleet);
    for (uint32_t i = 0; i < gs_fleet_row_values(&fleet->fleet); ++i) {
        features[i] = gs_front_byte(&fleet->fleet, i, row[i]);
    }
    return features;
}

/* Queue a checked row. `target` is NULL in a fleet of classes. */
static gossamer_err_t rows_queue(gs_fleet_t *fleet, const float *row, uint8_t label, const uint8_t *target,
                                 void (*on_add)(const uint8_t *features, size_t len, uint8_t label))
{
    const gs_location_t location = rows_locate(fleet, row);
    gs_fleet_enter(fleet);
    uint8_t *features = rows_scaled(fleet, row);
    if (target) {
        memcpy(features + gs_fleet_row_values(&fleet->fleet), target, GS_QUANTITY_BYTES);
        gs_front_add_fine_bytes(&fleet->fleet, row, features);
    }
    const bool is_queued = gs_fleet_wish_lesson(fleet, features, label);
    if (is_queued) {
        rows_locate_wish(fleet, &location);
        on_add(features, fleet->config->row_bytes, label);
    }
    gs_fleet_leave(fleet);
    return is_queued ? GOSSAMER_OK : GOSSAMER_BUSY;
}

gossamer_err_t gs_row_add(gs_fleet_t *fleet, const float *row, size_t count, uint8_t label,
                          void (*on_add)(const uint8_t *features, size_t len, uint8_t label))
{
    const uint32_t classes = fleet->learner->normal ? 1 : fleet->config->model.classes;
    if (fleet->fleet.has_quantity) {
        rows_complain(fleet, ROWS_LESSON,
                      "a row with a class is refused, because this fleet learns a number; call gossamer_add_value", 0,
                      0);
        return GOSSAMER_NO_USE;
    }
    if (!rows_check(fleet, row, count)) {
        return GOSSAMER_BAD_INPUT;
    }
    if (label >= classes) {
        rows_complain(fleet, ROWS_LESSON, "a row of class # is refused; pass a position in fleet.classes, from 0 to #",
                      label, classes - 1);
        return GOSSAMER_BAD_LABEL;
    }
    return rows_queue(fleet, row, label, NULL, on_add);
}

gossamer_err_t gs_row_add_value(gs_fleet_t *fleet, const float *row, size_t count, float value,
                                void (*on_add)(const uint8_t *features, size_t len, uint8_t label))
{
    uint8_t target[GS_QUANTITY_BYTES];
    if (!fleet->fleet.has_quantity) {
        rows_complain(fleet, ROWS_LESSON,
                      "a row with a value is refused, because this fleet learns classes; call gossamer_add_row", 0, 0);
        return GOSSAMER_NO_USE;
    }
    if (!rows_check(fleet, row, count)) {
        return GOSSAMER_BAD_INPUT;
    }
    if (!gs_quantity_store(target, rows_steps(&fleet->fleet, (uint32_t)count, value))) {
        rows_complain(fleet, ROWS_LESSON,
                      gs_is_finite(value)
                          ? "a lesson is refused, because its target is over 32 standard deviations from the mean; use "
                            "the units of the tables, or start again from tables with such targets"
                          : "a lesson is refused, because its target is NaN or infinite; check the reference sensor",
                      0, 0);
        return GOSSAMER_BAD_LABEL;
    }
    return rows_queue(fleet, row, 0, target, on_add);
}

/* Behind the guard: answer with a number. The row is clipped as a lesson is, but not rounded. */
static void rows_estimate(const gs_fleet_t *fleet, const float *row, gossamer_guess_t *guess)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    const uint32_t values = gs_fleet_row_values(form);
    float *inputs = rows_room(fleet);
    for (uint32_t i = 0; i < form->features; ++i) {
        const float steps = i < values ? rows_steps(form, i, row[i]) : 0.0f;
        const float held = steps < -ROWS_HELD_STEPS  ? -ROWS_HELD_STEPS
                           : steps < ROWS_HELD_STEPS ? steps
                                                     : ROWS_HELD_STEPS;
        inputs[i] = held / ROWS_SPREAD_STEPS;
    }
    const gs_samples_t sample = {.features = (const uint8_t *)inputs, .type = GS_FEATURE_F32};
    const float output = *gs_nn_logits(&fleet->config->model, fleet->learned.weights, &sample, fleet->learned.scratch);
    const float value = form->mean[values] + output * ROWS_SPREAD_STEPS / form->gain[values];
    const uint32_t round = gs_is_finite(value) ? fleet->learned.rounds : 0;
    *guess = (gossamer_guess_t){
        .probability = round ? 1.0f : 0.0f, .value = value, .round = round, .event = GOSSAMER_UNKNOWN};
}

gossamer_err_t gs_row_predict(gs_fleet_t *fleet, const float *row, size_t count, gossamer_guess_t *guess)
{
    const bool is_row = rows_check(fleet, row, count);
    *guess = GS_ROW_NO_GUESS;
    if (is_row) {
        const gs_location_t location = rows_locate(fleet, row);
        gs_fleet_enter(fleet);
        if (fleet->fleet.has_quantity) {
            rows_estimate(fleet, row, guess);
        } else {
            (void)gs_fleet_answer(fleet, rows_scaled(fleet, row), guess);
        }
        if (guess->round == 0 || (fleet->regions && !gs_regions_cover(fleet, &location))) {
            guess->label = GOSSAMER_UNKNOWN;
        }
        gs_fleet_leave(fleet);
    }
    if (fleet->fleet.has_quantity && guess->label == GOSSAMER_UNKNOWN) {
        guess->value = gs_float_of(GS_CANONICAL_NAN);
    }
    return is_row ? GOSSAMER_OK : GOSSAMER_BAD_INPUT;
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
    (void)gs_row_predict(fleet, fleet->sense.room, gs_fleet_row_values(&fleet->fleet), guess);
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
    return gs_crc32(sample->label, sample->features, fleet->config->row_bytes);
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
        rows_complain(fleet, ROWS_FULL,
                      "the store is full with # rows, so new ones replace earlier ones; raise fleet.keep to hold all, "
                      "or forget the old lessons if they no longer apply",
                      fleet->keep.count, 0);
    }
    return true;
}

void gs_row_note(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    gs_row_state_t *rows = fleet->rows;
    const uint32_t places = fleet->config->shard_max;
    rows->crcs[rows->count++ % places] = rows_crc(fleet, sample);
}
