/* The application's side of a board: sensing, labels, answers. */
#include "../asking/gs_asking.h"
#include "gs_fleet_board.h"
#include "gs_rng.h"
#include "gs_row.h"

#define SILENT_MS 60000u
#define BACKGROUND24 ((1u << 24) / 20) /* the chance of an unnamed window to become a sample */

/* --- samples ---------------------------------------------------------------------------------------------------- */

gossamer_err_t gs_fleet_add(gs_fleet_t *fleet, const uint8_t *features, uint8_t label)
{
    if (label >= fleet->config->model.classes) {
        return GOSSAMER_BAD_LABEL;
    }
    if (fleet->learner->normal && label != 0) {
        return GOSSAMER_NO_USE; /* only what is normal can be taught */
    }
    gs_fleet_enter(fleet);
    const bool is_queued = gs_fleet_wish_lesson(fleet, features, label);
    gs_fleet_leave(fleet);
    return is_queued ? GOSSAMER_OK : GOSSAMER_BUSY;
}

static gossamer_err_t check_lessons(const gs_fleet_t *fleet, bool counts_waiting)
{
    gs_fleet_enter(fleet);
    const bool is_waiting = fleet->wishes_count > 0 || (counts_waiting && fleet->waits > 0) ||
                            (fleet->learner->has_unstored && fleet->learner->has_unstored(fleet));
    const bool has_failed = fleet->trouble & GS_TROUBLE_SAMPLES;
    gs_fleet_leave(fleet);
    if (is_waiting) {
        return GOSSAMER_BUSY;
    }
    return has_failed ? GOSSAMER_REFUSED : GOSSAMER_OK;
}

gossamer_err_t gs_fleet_check_stored(const gs_fleet_t *fleet)
{
    return check_lessons(fleet, true);
}

gossamer_err_t gs_fleet_check_queue(const gs_fleet_t *fleet)
{
    return check_lessons(fleet, false);
}

/* The windows of a stream overlap almost wholly, so only one in so many may become a sample of a state. */
static uint32_t stride(const gs_fleet_t *fleet)
{
    const uint32_t half = fleet->fleet.window / fleet->fleet.step / 2;
    return fleet->sense.plan.streams && half > 1 ? half : 1;
}

static gossamer_err_t label_window(gs_fleet_t *fleet, gs_recent_window_t *window, uint8_t label)
{
    const gs_wish_t wish = {.number = window->number, .label = label, .copies = (uint8_t)fleet->fleet.copies};
    const uint32_t number = gs_fleet_wish(fleet, wish, gs_recent_features(&fleet->recent, window));
    if (number) {
        window->number = number;
        window->correction = 0;
        gs_row_label_window(fleet, window);
        gs_asking_label(fleet, window, label);
    }
    return number ? GOSSAMER_OK : GOSSAMER_BUSY;
}

/* Make a lesson of one window, unless nothing happened in it. */
static gossamer_err_t teach_event(gs_fleet_t *fleet, gs_recent_window_t *window, uint8_t label)
{
    if (gs_lesson_is_silent(fleet, window, label)) {
        return gs_lesson_refuse(fleet, label, GS_LESSON_SILENT);
    }
    if (fleet->wishes_count == GS_FLEET_WISHES) {
        return GOSSAMER_BUSY;
    }
    ++fleet->lesson;
    gs_lesson_accept(fleet, window, label);
    return label_window(fleet, window, label);
}

/* Give a label that waits to the newest window. If there is no room, it tries again with the next. */
static void end_wait(gs_fleet_t *fleet)
{
    if (fleet->waits) {
        fleet->waits = teach_event(fleet, gs_recent_newest(&fleet->recent), fleet->waiting_label) == GOSSAMER_BUSY;
    }
}

/* A label that follows a word at once comes before the window that has the word in its middle, and waits for it. One that
   reaches back less than a window names its windows exactly. */
static gossamer_err_t label_event(gs_fleet_t *fleet, gs_recent_window_t *liveliest, uint8_t label, uint32_t last_ms)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    const bool is_newest = liveliest == gs_recent_newest(&fleet->recent);
    const bool may_rise =
        stride(fleet) > 1 && fleet->is_live && liveliest->number == 0 && last_ms >= 1000 * form->window / form->rate_hz;
    if (!is_newest) {
        end_wait(fleet);
    } else if (fleet->waits || (may_rise && fleet->wishes_count < GS_FLEET_WISHES)) {
        fleet->waits = fleet->waits ? fleet->waits : stride(fleet);
        fleet->waiting_label = label;
        return GOSSAMER_OK;
    }
    return teach_event(fleet, liveliest, label);
}

void gs_fleet_queue_corrections(gs_fleet_t *fleet)
{
    const gs_recent_t *recent = &fleet->recent;
    for (uint32_t age = gs_recent_held(recent); age > 0 && fleet->wishes_count < GS_FLEET_WISHES; --age) {
        gs_recent_window_t *window = &recent->windows[(recent->count - age) % recent->places];
        if (window->correction) {
            (void)label_window(fleet, window, (uint8_t)(window->correction - 1));
        }
    }
}

/* The windows that a label of a state is about, by their places. Of a stream, only those at a stride can become samples. */
typedef struct {
    uint32_t now_ms;
    uint32_t last_ms;
    uint32_t samples; /* among them already */
    uint32_t others;
} span_t;

static bool is_in_span(const gs_fleet_t *fleet, const span_t *span, uint32_t place)
{
    const gs_recent_window_t *window = &fleet->recent.windows[place];
    return (place % stride(fleet) == 0 || window->number) && gs_recent_is_within(window, span->now_ms, span->last_ms);
}

/* For a span that does not fit into the queue: correct its samples, and add windows at even distances until it has as many
   samples as the queue has places. Neighbouring windows are much alike, and a few long labels must not fill the store. */
static gossamer_err_t label_sparsely(gs_fleet_t *fleet, const span_t *span, uint8_t label)
{
    gs_recent_t *recent = &fleet->recent;
    const uint32_t held = gs_recent_held(recent);
    for (uint32_t place = 0; place < held; ++place) {
        if (recent->windows[place].number && is_in_span(fleet, span, place)) {
            recent->windows[place].correction = (uint8_t)(label + 1);
        }
    }
    gs_fleet_queue_corrections(fleet);
    const uint32_t taken = span->samples > fleet->wishes_count ? span->samples : fleet->wishes_count;
    const uint32_t wanted = taken < GS_FLEET_WISHES ? GS_FLEET_WISHES - taken : 0;
    uint32_t credit = span->others / 2;
    for (uint32_t age = held; age > 0; --age) {
        const uint32_t place = (recent->count - age) % recent->places;
        if (!recent->windows[place].number && is_in_span(fleet, span, place) && (credit += wanted) >= span->others) {
            credit -= span->others;
            (void)label_window(fleet, &recent->windows[place], label);
        }
    }
    return wanted > 0 || span->samples > 0 ? GOSSAMER_OK : GOSSAMER_BUSY;
}

/* Label the windows of a time, or the liveliest if the time has none that may become a sample. */
static gossamer_err_t label_state(gs_fleet_t *fleet, gs_recent_window_t *liveliest, uint8_t label, uint32_t now_ms,
                                  uint32_t last_ms)
{
    span_t span = {.now_ms = now_ms, .last_ms = last_ms};
    gs_recent_window_t *windows = fleet->recent.windows;
    const uint32_t held = gs_recent_held(&fleet->recent);
    for (uint32_t place = 0; place < held; ++place) {
        *(windows[place].number ? &span.samples : &span.others) += is_in_span(fleet, &span, place);
    }
    if (span.samples + span.others == 0) {
        return label_window(fleet, liveliest, label);
    }
    if (span.samples + span.others + fleet->wishes_count > GS_FLEET_WISHES) {
        return label_sparsely(fleet, &span, label);
    }
    for (uint32_t place = 0; place < held; ++place) {
        if (is_in_span(fleet, &span, place)) {
            (void)label_window(fleet, &windows[place], label);
        }
    }
    return GOSSAMER_OK;
}

static gossamer_err_t label_recent(gs_fleet_t *fleet, uint8_t label, uint32_t last_ms)
{
    if (label >= fleet->config->model.classes) {
        return GOSSAMER_BAD_LABEL;
    }
    if (fleet->learner->normal) {
        return label == 0 ? gs_fleet_normal(fleet, last_ms) : GOSSAMER_NO_USE;
    }
    gs_fleet_enter(fleet);
    const uint32_t now_ms = fleet->port.now_ms(fleet->port.ctx);
    gs_recent_window_t *liveliest = gs_recent_name(&fleet->recent, now_ms, last_ms);
    gossamer_err_t err = GOSSAMER_NO_SAMPLE;
    if (fleet->darkness ==
        GS_FLEET_DAWN_PICTURES) { /* the last picture was dark; earlier ones may show another class */
        err = gs_lesson_refuse(fleet, label, GS_LESSON_DARK);
    } else if (fleet->trouble & GS_TROUBLE_RATE) {
        err = gs_lesson_refuse(fleet, label, GS_LESSON_RATE);
    } else if (liveliest && fleet->fleet.meaning == GS_MEANING_STATE) {
        ++fleet->lesson;
        err = label_state(fleet, liveliest, label, now_ms, last_ms);
        if (err == GOSSAMER_OK) {
            gs_lesson_accept(fleet, liveliest, label);
        }
    } else if (liveliest && fleet->sense.plan.look) { /* Pictures have no liveliness, so an event is the newest. */
        err = label_event(fleet, gs_recent_newest(&fleet->recent), label, last_ms);
    } else if (liveliest) {
        err = label_event(fleet, gs_lesson_choose(fleet, liveliest, label, now_ms, last_ms), label, last_ms);
    }
    gs_fleet_leave(fleet);
    return err;
}

gossamer_err_t gs_fleet_label(gs_fleet_t *fleet, uint8_t label, uint32_t last_ms)
{
    return gs_signals_result(fleet, label_recent(fleet, label, last_ms));
}

/* Whether a window of motion is about as still as the stillest one that the board remembers. */
static bool is_still(const gs_fleet_t *fleet, const gs_recent_window_t *window)
{
    for (uint32_t place = 0; place < gs_recent_held(&fleet->recent); ++place) {
        if (window->lively > 2.0f * fleet->recent.windows[place].lively) {
            return false;
        }
    }
    return fleet->fleet.front == GS_FRONT_MOTION && fleet->fleet.meaning == GS_MEANING_EVENT;
}

/* Whether a window may be of the background. One that looks like an event by now was one that nobody named, more often than
   not: as background it would teach the board to miss events. But until the background has samples, every window looks
   like an event. */
static bool is_quiet(const gs_fleet_t *fleet, const gs_recent_window_t *window)
{
    gossamer_guess_t guess;
    gs_fleet_answer(fleet, gs_recent_features(&fleet->recent, window), &guess);
    return guess.round == 0 || guess.likeliest == fleet->fleet.background ||
           (fleet->lacks_background && is_still(fleet, window));
}

/* Given weights that come with outlines have learned a signal's background, so on an untaught board, quiet samples
   would only start bursts that change its answers. Beside lessons, they prevent false alarms. */
static bool knows_background(const gs_fleet_t *fleet)
{
    size_t bytes;
    return !fleet->rows && fleet->samples == 0 && gs_config_block(fleet->config, GS_BLOCK_OUTLINES, &bytes);
}

/* The window whose place is due leaves; nobody said anything about it, so now and then it is one of the background. */
static void keep_background(gs_fleet_t *fleet)
{
    const gs_recent_window_t *window = gs_recent_leaving(&fleet->recent);
    const uint32_t class = fleet->fleet.background;
    gs_rng_t rng;
    if (!window || window->is_named || !fleet->fleet.has_background || fleet->wishes_count > GS_FLEET_WISHES / 2 ||
        fleet->recent.count % stride(fleet) || knows_background(fleet)) {
        return;
    }
    const uint8_t *features = gs_recent_features(&fleet->recent, window);
    gs_rng_init(&rng, fleet->config->seed, GS_STREAM_SPLIT, UINT32_MAX, fleet->id);
    if (gs_rng_chance(gs_rng_at(&rng, fleet->recent.count), BACKGROUND24) && is_quiet(fleet, window)) {
        (void)gs_fleet_wish(fleet, (gs_wish_t){.label = (uint8_t)class, .quiet = true}, features);
    }
}

/* --- answers ---------------------------------------------------------------------------------------------------- */

void gs_fleet_guess(gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    gs_fleet_enter(fleet);
    gs_fleet_answer(fleet, features, guess);
    gs_fleet_leave(fleet);
}

/* --- sensing ---------------------------------------------------------------------------------------------------- */

static uint32_t recent_places(const gs_fleet_config_t *form)
{
    const gs_front_plan_t plan = gs_front_get(form->front)->plan(form);
    if (plan.look && form->meaning == GS_MEANING_EVENT && !form->has_background) {
        return 1; /* only the newest picture can become a sample */
    }
    return plan.streams ? GS_RECENT_STREAM_WINDOWS : GS_RECENT_WINDOWS;
}

size_t gs_fleet_sensing_bytes(const gs_fleet_config_t *form)
{
    return gs_recent_bytes(recent_places(form), gs_fleet_window_bytes(form)) + gs_sense_bytes(form);
}

gs_err_t gs_fleet_open_sensing(gs_fleet_t *fleet, void *memory)
{
    gs_fleet_config_t *form = &fleet->fleet;
    form->backbone = fleet->port.backbone;
    const size_t window_bytes = gs_fleet_window_bytes(form);
    gs_recent_init(&fleet->recent, memory, recent_places(form), window_bytes);
    gs_sense_open(&fleet->sense, form, (uint8_t *)memory + gs_recent_bytes(recent_places(form), window_bytes));
    return gs_front_refusal(form, form->backbone) ? GS_ERR_CONFIG : GS_OK;
}

/* Behind the guard: note whether the sensor gives nothing of use. One that never gives a whole window is silent too. */
static void note_silence(gs_fleet_t *fleet, bool is_silent)
{
    const uint32_t now_ms = fleet->port.now_ms(fleet->port.ctx);
    if (!is_silent) {
        fleet->trouble &= ~GS_TROUBLE_SENSOR;
    } else if (!fleet->is_silent) {
        fleet->silent_ms = now_ms;
    } else if (now_ms - fleet->silent_ms >= SILENT_MS && !fleet->rows) {
        fleet->trouble |= GS_TROUBLE_SENSOR;
    }
    fleet->is_silent = is_silent;
}

static void take_gap(gs_fleet_t *fleet)
{
    gs_sense_skip(&fleet->sense);
    if (fleet->is_live || !fleet->is_silent || fleet->port.now_ms(fleet->port.ctx) - fleet->silent_ms >= SILENT_MS) {
        gs_fleet_enter(fleet); /* only then, so that a gap does not wait for a merge and cause the next */
        note_silence(fleet, true);
        end_wait(fleet);
        fleet->is_live = false;
        gs_fleet_leave(fleet);
    }
}

void gs_fleet_wake(gs_fleet_t *fleet, uint32_t slept_ms)
{
    const uint32_t silent_ms = fleet->port.now_ms(fleet->port.ctx) - fleet->silent_ms;
    fleet->silent_ms += silent_ms < slept_ms ? silent_ms : slept_ms;
    take_gap(fleet);
}

/* Behind the guard: note whether a window of sound has come at the right rate. */
static void note_rate(gs_fleet_t *fleet)
{
    gs_audio_rate_t *rate = &fleet->sense.rate;
    const uint32_t now_ms = fleet->port.now_ms(fleet->port.ctx);
    gs_audio_rate_count(rate, fleet->fleet.rate_hz, fleet->fleet.step, now_ms, !fleet->is_live);
    fleet->trouble = rate->is_wrong ? fleet->trouble | GS_TROUBLE_RATE : fleet->trouble & ~GS_TROUBLE_RATE;
}

/* Behind the guard: keep the troubles NEW_LIGHT and BLOCKED up to date. Somebody who walks past causes neither. */
static void note_view(gs_fleet_t *fleet, uint32_t trouble)
{
    const uint32_t both = GS_TROUBLE_NEW_LIGHT | GS_TROUBLE_BLOCKED;
    fleet->other_views = trouble == (fleet->trouble & both) ? 0 : (uint8_t)(fleet->other_views + 1);
    if (fleet->other_views == GS_FLEET_DAWN_PICTURES) {
        fleet->trouble = (fleet->trouble & ~both) | trouble;
        fleet->other_views = 0;
    }
}

/* Keep and answer the window whose features are ready. */
static void take_window(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    const gs_sense_t *sense = &fleet->sense;
    if (fleet->rows) {
        gs_row_answer_window(fleet, guess);
    }
    gs_fleet_enter(fleet);
    if (fleet->is_live || !sense->is_flat) { /* after a long pause, one flat window is not a silent minute */
        note_silence(fleet, sense->is_flat);
    }
    if (sense->plan.is_sound) {
        note_rate(fleet);
    }
    fleet->trouble = sense->is_clipped ? fleet->trouble | GS_TROUBLE_CLIPPED : fleet->trouble & ~GS_TROUBLE_CLIPPED;
    fleet->trouble =
        (fleet->trouble & ~(GS_TROUBLE_SATURATED | GS_TROUBLE_STUCK)) | gs_readings_troubles(&sense->range);
    fleet->is_live = true;
    if (fleet->waits > 1 && sense->lively > gs_recent_newest(&fleet->recent)->lively) {
        --fleet->waits;
    } else {
        end_wait(fleet);
    }
    keep_background(fleet);
    gs_recent_push(&fleet->recent, sense->features, fleet->port.now_ms(fleet->port.ctx), sense->lively);
    gs_recent_newest(&fleet->recent)->is_named = fleet->waits > 0;
    gs_recent_newest(&fleet->recent)->is_clipped = gs_sense_has_clipped(sense);
    gs_fleet_see(fleet, sense->features);
    if (fleet->rows) {
        gs_row_keep_window(fleet, gs_recent_newest(&fleet->recent));
    } else {
        note_view(fleet, gs_fleet_answer(fleet, sense->features, guess));
    }
    gs_show_window(fleet, guess);
    gs_asking_see(fleet, guess);
    gs_fleet_leave(fleet);
}

bool gs_fleet_feed(gs_fleet_t *fleet, const int16_t *readings, size_t *count, gossamer_guess_t *guess)
{
    const bool has_window = readings && gs_sense_take(&fleet->sense, readings, count);
    if (has_window) {
        take_window(fleet, guess);
    } else if (!readings) {
        take_gap(fleet);
    }
    return has_window;
}

bool gs_fleet_sense(gs_fleet_t *fleet, const int16_t *channels, gossamer_guess_t *guess)
{
    size_t count = 1;
    return gs_fleet_feed(fleet, channels, &count, guess);
}

/* Keep the trouble DARK up to date, and answer a picture that shows nothing. The learner does not see it. */
static void take_light(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    gs_fleet_enter(fleet);
    fleet->darkness =
        fleet->sense.is_dark ? GS_FLEET_DAWN_PICTURES : (uint8_t)(fleet->darkness - (fleet->darkness > 0));
    fleet->trouble = fleet->darkness ? fleet->trouble | GS_TROUBLE_DARK : fleet->trouble & ~GS_TROUBLE_DARK;
    if (fleet->sense.is_dark) {
        note_silence(fleet, false);
        gs_fleet_answer(fleet, fleet->sense.features, guess); /* only for its round */
        *guess = (gossamer_guess_t){.label = GOSSAMER_UNKNOWN, .distance = 1.0f, .round = guess->round};
        gs_show_window(fleet, guess);
    }
    gs_fleet_leave(fleet);
}

bool gs_fleet_look(gs_fleet_t *fleet, const uint8_t *pixels, gossamer_guess_t *guess)
{
    const bool has_window = pixels && gs_sense_look(&fleet->sense, pixels);
    if (pixels && fleet->sense.plan.is_dark) {
        take_light(fleet, guess);
    }
    if (has_window) {
        take_window(fleet, guess);
    } else if (!pixels) {
        take_gap(fleet);
    }
    return has_window || (pixels && fleet->sense.is_dark);
}
