#include "../services/gs_services.h"

/* The least time from one status message to the next, by what has changed. */
#define NEWS_MS 500u
#define FAST_GUESS_MS 2000u /* only the guess, of a board that guesses more often than every NEWS_MS */
#define FIGURES_MS 10000u   /* only the distance or the learning time */
#define DISTANCE_MAX 1e6f
/* The end of a long gesture can resemble a short one, but seldom as clearly as a gesture that is repeated. */
#define REPEAT_LIKENESS 0.8f

static uint32_t ms_of(const gs_fleet_config_t *form, uint32_t readings)
{
    return (uint32_t)(1000 * (uint64_t)readings / form->rate_hz);
}

/* Replace the label by the state that has lasted; returns whether that has just changed. A window counts as one step, so that
   a gap in the readings neither adds to a state's time nor ends it. Pictures come at the application's pace. */
static bool apply_hold(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    gs_show_t *show = &fleet->show;
    const uint32_t now_ms = gs_fleet_now(fleet);
    const uint32_t passed_ms = fleet->sense.plan.look ? now_ms - show->window_ms : show->spot.step_ms;
    show->window_ms = now_ms;
    if (!show->is_holding) {
        show->hold = gs_hold_start(fleet->learner->normal ? 0 : GOSSAMER_UNKNOWN);
    }
    show->is_holding = guess->probability > 0.0f; /* not before anything is learned, nor in a learning time */
    const uint8_t before = show->hold.state;
    if (show->is_holding && fleet->learner->normal) {
        guess->label = gs_hold_alarm(&show->hold, fleet->fleet.hold_ms, guess->label, passed_ms);
    } else if (show->is_holding) {
        guess->label = gs_hold_window(&show->hold, fleet->fleet.hold_ms, guess->label, passed_ms);
    }
    return show->hold.state != before;
}

/* Likewise for a learner that holds its states itself. An alarm that subsides to a notice is no news. */
static bool take_held(gs_show_t *show, gossamer_guess_t *guess)
{
    const uint8_t before = show->hold.state;
    guess->label = guess->probability > 0.0f ? *show->held : 0;
    show->hold.state = guess->label;
    return guess->label != before && before != 1;
}

/* Return the event of a window that names a class, or GOSSAMER_UNKNOWN. Rejected windows compete to be the best one of an
   utterance too. Otherwise a worse window, which holds only a part of the words, would be reported in their place. */
static uint8_t spot_event(gs_fleet_t *fleet, const gossamer_guess_t *guess, uint8_t named, float likeness)
{
    gs_show_t *show = &fleet->show;
    gs_spot_t *spot = &show->spot;
    const uint32_t now_ms = gs_fleet_now(fleet);
    const float limit = fleet->learning.unknown_below;
    const bool is_rejected = guess->verdict != GOSSAMER_VERDICT_CLEAR && (limit == 0.0f || likeness >= limit);
    const gs_spot_t before = *spot;
    const uint8_t event = gs_spot_window(spot, now_ms, is_rejected ? guess->likeliest : named, likeness);
    const bool has_waited = before.phase == GS_SPOT_WAITING; /* If not, an event is that of this very window. */
    const uint8_t verdict = has_waited ? show->verdict : guess->verdict;
    if (!has_waited || spot->ms != before.ms || spot->likeness != before.likeness) {
        show->verdict = guess->verdict;
    }
    const uint32_t event_ms = has_waited ? before.ms : now_ms;
    if (event == GOSSAMER_UNKNOWN ||
        !gs_wake_hear(&show->wake, verdict, event_ms, ms_of(&fleet->fleet, fleet->fleet.span))) {
        return GOSSAMER_UNKNOWN;
    }
    if (verdict != GOSSAMER_VERDICT_CLEAR) {
        gs_signals_verdict(fleet, verdict);
        return GOSSAMER_UNKNOWN;
    }
    const float best = has_waited ? before.likeness : likeness;
    const bool may_be_echo = fleet->fleet.spacing_ms ? best < REPEAT_LIKENESS : event == show->event;
    if (show->events > 0 && may_be_echo && event_ms - show->event_ms < fleet->fleet.hold_ms) {
        return GOSSAMER_UNKNOWN; /* For events, the hold time is `debounce_s`. */
    }
    show->event_ms = event_ms;
    return event;
}

/* A board that waits for its wake word names no class. */
static void apply_wake_word(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    gs_show_t *show = &fleet->show;
    if (gs_wake_allows(&show->wake, gs_fleet_now(fleet), ms_of(&fleet->fleet, fleet->fleet.span))) {
        return;
    }
    guess->label = guess->event;
    if (show->spot.phase != GS_SPOT_WAITING) {
        show->wake.is_awake = false; /* The wait must not return when the clock wraps. */
    }
}

void gs_show_window(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    gs_show_t *show = &fleet->show;
    const bool has_normal = fleet->learner->normal != NULL;
    const bool has_distance = !fleet->learner->trains || fleet->config->bursts.has_means;
    const float likeness = has_distance ? 1.0f - guess->distance : guess->probability;
    show->spot.span_ms = form->spacing_ms ? form->spacing_ms : ms_of(form, form->span);
    show->spot.step_ms = ms_of(form, form->step);
    show->spot.is_state = has_normal || form->meaning == GS_MEANING_STATE;
    const bool is_held = show->held || (form->hold_ms > 0 && show->spot.is_state);
    const bool is_news = show->held ? take_held(show, guess) : !is_held || apply_hold(fleet, guess);
    const bool names = is_news && guess->round > 0 && guess->label != (has_normal ? 0 : form->background);
    const uint8_t named = names ? guess->label : GOSSAMER_UNKNOWN;
    guess->event = is_held ? named : spot_event(fleet, guess, named, likeness);
    apply_wake_word(fleet, guess);
    if (guess->event != GOSSAMER_UNKNOWN) {
        show->event = guess->event;
        ++show->events;
    }
    const float distance = guess->distance < DISTANCE_MAX ? guess->distance : DISTANCE_MAX;
    show->distance = distance > 0.0f ? (uint32_t)(1000.0f * distance + 0.5f) : 0;
    fleet->guess = guess->round ? guess->label : -1;
    gs_signals_window(fleet, guess);
}

gs_status_t gs_show_status(const gs_fleet_t *fleet)
{
    const gs_show_t *show = &fleet->show;
    return (gs_status_t){.guess = fleet->trouble & GS_TROUBLE_SENSOR ? -1 : fleet->guess,
                         .percent = fleet->percent,
                         .rounds = fleet->round,
                         .samples = fleet->samples,
                         .trouble = fleet->trouble,
                         .distance = show->distance,
                         .event = show->events ? show->event : -1,
                         .events = show->events,
                         .learning_s = show->learning_s,
                         .lesson = show->lesson,
                         .level = show->level};
}

/* Return how long the changes since the last message may wait; UINT32_MAX if there are none. */
static uint32_t patience_ms(const gs_fleet_t *fleet)
{
    const gs_status_t *now = &fleet->shown;
    const gs_status_t *sent = &fleet->show.sent;
    if (now->events != sent->events || now->trouble != sent->trouble || now->rounds != sent->rounds ||
        now->samples != sent->samples || now->percent != sent->percent || !now->learning_s != !sent->learning_s ||
        now->lesson.count != sent->lesson.count) {
        return NEWS_MS;
    }
    if (now->guess != sent->guess) {
        return ms_of(&fleet->fleet, fleet->fleet.step) < NEWS_MS ? FAST_GUESS_MS : NEWS_MS;
    }
    const bool has_figures = now->distance != sent->distance || now->learning_s != sent->learning_s ||
                             memcmp(&now->level, &sent->level, sizeof now->level) != 0;
    return has_figures ? FIGURES_MS : UINT32_MAX;
}

void gs_show_publish(gs_fleet_t *fleet, bool at_once)
{
    gs_show_t *show = &fleet->show;
    const uint32_t now_ms = gs_fleet_now(fleet);
    if (!at_once && now_ms - show->sent_ms < patience_ms(fleet)) {
        return;
    }
    show->sent = fleet->shown;
    show->sent_ms = now_ms;
    if (fleet->port.show) {
        fleet->port.show(fleet->port.ctx, &show->sent);
    }
    if (fleet->fleet.home != GS_HOME_OFF) {
        gs_notes_tell(fleet, GS_NOTE_STATUS, &show->sent, sizeof show->sent);
    }
}
