#include "gs_signals.h"

#include "../services/gs_services.h"
#include "gs_outputs.h"

#define ECHO_MS_MAX 5000u /* The windows of a slow sensor last for minutes. */
#define BURST_MS 2500u    /* Arrivals with shorter pauses between them are one lesson, or one catch-up. */

static bool follows_states(const gs_fleet_t *fleet)
{
    /* Every picture that shows a class is an event, which would toggle a pin all the time. */
    return fleet->learner->normal || fleet->fleet.meaning == GS_MEANING_STATE || fleet->sense.plan.look;
}

/* --- muting ----------------------------------------------------------------------------------------------------- */

/* Return for how many more ms the board is muted. */
static uint32_t muted_left_ms(gs_signals_t *signals, uint32_t now_ms)
{
    const uint32_t passed_ms = now_ms - signals->muted_ms;
    if (passed_ms >= signals->muted_for_ms) {
        signals->muted_for_ms = 0;
        return 0;
    }
    return signals->muted_for_ms - passed_ms;
}

/* Mute the board for a lesson that lasts so much longer, and then until no window can report it: a word stays in the
   windows for their span, and its event comes up to a quarter of that later (gs_spot.h). */
static void mute(gs_fleet_t *fleet, uint32_t lesson_ms)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    gs_signals_t *signals = &fleet->signals;
    const uint32_t now_ms = gs_fleet_now(fleet);
    const uint64_t echo_ms = (1250 * (uint64_t)form->span + 2000 * (uint64_t)form->step) / form->rate_hz;
    const uint32_t for_ms = lesson_ms + (echo_ms < ECHO_MS_MAX ? (uint32_t)echo_ms : ECHO_MS_MAX);
    if (for_ms > muted_left_ms(signals, now_ms)) {
        signals->muted_ms = now_ms;
        signals->muted_for_ms = for_ms;
    }
}

gossamer_err_t gs_fleet_cue(gs_fleet_t *fleet, uint32_t for_ms)
{
    if (fleet->learner->normal) {
        return GOSSAMER_NO_USE; /* nothing may delay an alarm */
    }
    if (for_ms > GS_CUE_MS_MAX) {
        return GOSSAMER_BAD_INPUT;
    }
    gs_fleet_enter(fleet);
    fleet->signals.feedback =
        (gs_feedback_t){.signal = GOSSAMER_SIGNAL_CUE, .began_ms = gs_fleet_now(fleet), .for_ms = for_ms};
    mute(fleet, for_ms);
    gs_fleet_leave(fleet);
    return GOSSAMER_OK;
}

uint16_t gs_signals_cue_ms(gs_fleet_t *fleet)
{
    gs_feedback_t *feedback = &fleet->signals.feedback;
    uint32_t left_ms = 0;
    gs_fleet_enter(fleet);
    const uint32_t now_ms = gs_fleet_now(fleet);
    if (gs_feedback_signal(feedback, now_ms) == GOSSAMER_SIGNAL_CUE) {
        left_ms = feedback->for_ms - (now_ms - feedback->began_ms);
    }
    gs_fleet_leave(fleet);
    return (uint16_t)left_ms;
}

void gs_signals_hear_cue(gs_fleet_t *fleet, uint16_t for_ms)
{
    gs_fleet_enter(fleet);
    mute(fleet, for_ms);
    gs_fleet_leave(fleet);
}

/* --- lessons ---------------------------------------------------------------------------------------------------- */

static void begin_signal(gs_fleet_t *fleet, gossamer_signal_t signal, uint8_t label)
{
    gs_feedback_begin(&fleet->signals.feedback, signal, label, gs_fleet_now(fleet));
}

void gs_signals_lesson(gs_fleet_t *fleet, uint32_t outcome)
{
    switch (outcome) {
    case GS_LESSON_TAUGHT:
    case GS_LESSON_CLIPPED:
        mute(fleet, 0); /* the word that was just learned is still in the next windows */
        begin_signal(fleet, GOSSAMER_SIGNAL_STORED, 0);
        break;
    case GS_LESSON_UNDONE:
        begin_signal(fleet, GOSSAMER_SIGNAL_STORED, 0);
        break;
    case GS_LESSON_SILENT:
    case GS_LESSON_DARK:
    case GS_LESSON_RATE:
    case GS_LESSON_NO_UNDO:
        begin_signal(fleet, GOSSAMER_SIGNAL_REFUSED, 0);
        break;
    default: /* a remark about a lesson that was stored */
        break;
    }
}

void gs_signals_show(gs_fleet_t *fleet, gossamer_signal_t signal)
{
    if (gs_feedback_signal(&fleet->signals.feedback, gs_fleet_now(fleet)) != GOSSAMER_SIGNAL_CUE) {
        begin_signal(fleet, signal, 0);
    }
}

gossamer_err_t gs_signals_result(gs_fleet_t *fleet, gossamer_err_t err)
{
    gs_fleet_enter(fleet);
    if (err != GOSSAMER_OK) {
        begin_signal(fleet, GOSSAMER_SIGNAL_REFUSED, 0);
    } else if (fleet->learner->normal) {
        begin_signal(fleet, GOSSAMER_SIGNAL_STORED, 0);
    }
    gs_fleet_leave(fleet);
    return err;
}

void gs_signals_arrival(gs_fleet_t *fleet, bool is_sample)
{
    gs_signals_t *signals = &fleet->signals;
    gs_fleet_enter(fleet);
    const uint32_t now_ms = gs_fleet_now(fleet);
    const bool is_first = !signals->has_arrival || now_ms - signals->arrived_ms >= BURST_MS;
    if (is_first && gs_feedback_signal(&signals->feedback, now_ms) != GOSSAMER_SIGNAL_CUE) {
        begin_signal(fleet, GOSSAMER_SIGNAL_NEIGHBOUR, 0);
    }
    if (is_first && is_sample) {
        mute(fleet, 0); /* this board may have heard the word, too */
    }
    signals->has_arrival = true;
    signals->arrived_ms = now_ms;
    gs_fleet_leave(fleet);
}

/* --- triggers --------------------------------------------------------------------------------------------------- */

/* Without `is_news`, a state is shown and followed, but nothing happens that marks a moment. */
static void trigger(gs_fleet_t *fleet, uint8_t label, bool is_news)
{
    gs_signals_t *signals = &fleet->signals;
    gs_actions_run(&signals->actions, label, is_news, gs_fleet_now(fleet));
    gs_outputs_run(fleet, label, is_news);
    if (label == GOSSAMER_UNKNOWN) {
        return;
    }
    if (!fleet->learner->normal && label != fleet->fleet.background) {
        begin_signal(fleet, GOSSAMER_SIGNAL_CLASS, label);
    }
    if (is_news && signals->trigger_count == GS_TRIGGERS) {
        memmove(signals->triggers, signals->triggers + 1, --signals->trigger_count);
    }
    if (is_news) {
        signals->triggers[signals->trigger_count++] = label;
    }
}

/* Return the state after a window. Without a hold time, a state outlasts single windows that miss it, as its event does. */
static uint8_t state_after(const gs_fleet_t *fleet, const gossamer_guess_t *guess)
{
    const gs_spot_t *spot = &fleet->show.spot;
    if (guess->round == 0) {
        return GOSSAMER_UNKNOWN;
    }
    return spot->is_state && spot->phase == GS_SPOT_REPORTED ? spot->label : guess->label;
}

/* Return whether the board knew its state before this window. The state that it finds after a start is no news, or a
   buzzer would report a finished wash after every power cut. A hold finds a state within three times its length. */
static bool was_settled(gs_fleet_t *fleet, const gossamer_guess_t *guess, uint8_t state)
{
    gs_signals_t *signals = &fleet->signals;
    const uint32_t now_ms = gs_fleet_now(fleet);
    if (signals->phase == GS_SIGNALS_SETTLED) {
        return true;
    }
    if (signals->phase == GS_SIGNALS_UNTAUGHT && guess->round > 0) {
        signals->phase = GS_SIGNALS_SETTLING;
        signals->answered_ms = now_ms;
    }
    if (signals->phase == GS_SIGNALS_SETTLING &&
        (state != GOSSAMER_UNKNOWN || now_ms - signals->answered_ms >= 3 * fleet->fleet.hold_ms)) {
        signals->phase = GS_SIGNALS_SETTLED;
    }
    return false;
}

static bool is_alarm(const gs_fleet_t *fleet, uint8_t state)
{
    return fleet->learner->normal && state == 1;
}

void gs_signals_window(gs_fleet_t *fleet, const gossamer_guess_t *guess)
{
    gs_signals_t *signals = &fleet->signals;
    const bool is_muted = muted_left_ms(signals, gs_fleet_now(fleet)) > 0;
    if (!follows_states(fleet)) {
        if (guess->event != GOSSAMER_UNKNOWN && !is_muted) {
            trigger(fleet, guess->event, true);
        }
        return;
    }
    const uint8_t state = state_after(fleet, guess);
    const bool is_news = (was_settled(fleet, guess, state) && !signals->is_deferred) || is_alarm(fleet, state);
    signals->is_deferred = is_muted && state != signals->state;
    if (!is_muted && state != signals->state) {
        signals->state = state;
        trigger(fleet, state, is_news);
    }
}

void gs_signals_verdict(gs_fleet_t *fleet, uint8_t verdict)
{
    if (muted_left_ms(&fleet->signals, gs_fleet_now(fleet)) == 0) {
        /* AWAKE is a lasting signal, which shows as soon as no other does. */
        begin_signal(fleet, verdict == GOSSAMER_VERDICT_WAKE ? GOSSAMER_SIGNAL_NONE : GOSSAMER_SIGNAL_UNSURE, 0);
    }
}

void gs_signals_publish(gs_fleet_t *fleet)
{
    gs_signals_t *signals = &fleet->signals;
    uint8_t labels[GS_TRIGGERS];
    if (!fleet->port.show_trigger) {
        return;
    }
    gs_fleet_enter(fleet);
    const uint8_t count = signals->trigger_count;
    memcpy(labels, signals->triggers, sizeof labels);
    signals->trigger_count = 0;
    gs_fleet_leave(fleet);
    for (uint8_t i = 0; i < count; ++i) {
        fleet->port.show_trigger(fleet->port.ctx, &fleet->shown, labels[i]);
    }
}

/* --- for the port ----------------------------------------------------------------------------------------------- */

void gs_signals_open(gs_fleet_t *fleet, void *memory)
{
    gs_actions_t *actions = &fleet->signals.actions;
    (void)gs_pins_load(&actions->pins, fleet->config, fleet->id); /* the image has been checked */
    actions->pins.set_pin = fleet->port.set_pin;
    actions->pins.ctx = fleet->port.ctx;
    actions->on = gs_pins_start(&actions->pins, gs_outputs_open(fleet, memory));
    fleet->signals.state = GOSSAMER_UNKNOWN;
}

static gossamer_signal_t lasting_signal(const gs_fleet_t *fleet)
{
    const uint8_t state = fleet->signals.state;
    if (gs_wake_is_waiting(&fleet->show.wake, gs_fleet_now(fleet))) {
        return GOSSAMER_SIGNAL_AWAKE;
    }
    if (is_alarm(fleet, state)) {
        return GOSSAMER_SIGNAL_ALARM;
    }
    return fleet->learner->normal && state == 2 ? GOSSAMER_SIGNAL_NOTICE : GOSSAMER_SIGNAL_NONE;
}

gossamer_light_t gs_fleet_light(gs_fleet_t *fleet)
{
    gs_signals_t *signals = &fleet->signals;
    gs_fleet_enter(fleet);
    const gossamer_light_t light = gs_feedback_light(&signals->feedback, lasting_signal(fleet), gs_fleet_now(fleet));
    gs_fleet_leave(fleet);
    return light;
}

uint32_t gs_fleet_end_pulses(gs_fleet_t *fleet)
{
    gs_fleet_enter(fleet);
    const uint32_t wait_ms = gs_actions_end_pulses(&fleet->signals.actions, gs_fleet_now(fleet));
    gs_fleet_leave(fleet);
    return wait_ms;
}
