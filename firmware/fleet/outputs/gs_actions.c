#include "gs_actions.h"

#include "gossamer.h"
#include "gs_bytes.h"

#define ACTION_HEAD_BYTES 8u
#define ACTION_FLAGS (GS_OUTPUT_ACTIVE_LOW | GS_OUTPUT_STARTS_ON | GS_OUTPUT_SHARED | GS_OUTPUT_RESTORES)
#define ACTION_PINS 64u
#define ACTION_PULSE_MS_MAX 86400000u

bool gs_actions_read(const gs_pins_t *pins, gs_action_t *action)
{
    const size_t left = pins->bytes - action->end;
    if (left < ACTION_HEAD_BYTES) {
        return false;
    }
    const uint8_t *row = pins->block + action->end;
    const size_t boards = gs_load_u16(row + 2);
    const size_t bytes = (ACTION_HEAD_BYTES + 2 * boards + pins->classes + 3) / 4 * 4;
    if (bytes > left) {
        return false;
    }
    *action = (gs_action_t){.pin = row[0],
                            .flags = row[1],
                            .pulse_ms = gs_load_u32(row + 4),
                            .effects = row + ACTION_HEAD_BYTES + 2 * boards,
                            .is_for_board = boards == 0,
                            .end = action->end + bytes};
    for (size_t i = 0; i < boards; ++i) {
        action->is_for_board |= gs_load_u16(row + ACTION_HEAD_BYTES + 2 * i) == pins->board;
    }
    return true;
}

/* Do the same, but skip the rows of other boards. */
static bool next_action(const gs_pins_t *pins, gs_action_t *action)
{
    while (gs_actions_read(pins, action)) {
        if (action->is_for_board) {
            return true;
        }
    }
    return false;
}

static bool is_valid_action(const gs_action_t *action, uint32_t classes)
{
    for (uint32_t label = 0; label < classes; ++label) {
        const uint8_t effect = action->effects[label];
        if (effect > GS_EFFECT_DURING || (effect == GS_EFFECT_PULSE && action->pulse_ms == 0) ||
            (effect == GS_EFFECT_DURING && gs_action_keeps_command(action))) {
            return false;
        }
    }
    const bool has_two_starts = action->flags & GS_OUTPUT_STARTS_ON && action->flags & GS_OUTPUT_RESTORES;
    return action->pin < ACTION_PINS && action->flags <= ACTION_FLAGS && !has_two_starts &&
           action->pulse_ms <= ACTION_PULSE_MS_MAX;
}

bool gs_pins_load(gs_pins_t *pins, const gs_config_t *config, uint16_t board)
{
    gs_pins_t found = {.classes = config->model.classes, .board = board};
    gs_action_t action = {0};
    uint64_t taken = 0;
    uint32_t count = 0;
    uint32_t shared = 0;
    *pins = found;
    found.block = gs_config_block(config, GS_BLOCK_ACTIONS, &found.bytes);
    while (gs_actions_read(&found, &action)) {
        if (!is_valid_action(&action, found.classes) ||
            (action.flags & GS_OUTPUT_SHARED && ++shared > GS_ACTIONS_MAX)) {
            return false;
        }
        if (action.is_for_board && (taken >> action.pin & 1 || ++count > GS_ACTIONS_MAX)) {
            return false;
        }
        taken |= (uint64_t)action.is_for_board << action.pin;
    }
    if (action.end != found.bytes) {
        return false;
    }
    *pins = found;
    return true;
}

bool gs_actions_are_shared(const gs_config_t *config)
{
    gs_pins_t pins;
    gs_action_t action = {0};
    (void)gs_pins_load(&pins, config, GS_COORDINATOR);
    while (gs_actions_read(&pins, &action)) {
        if (action.flags & GS_OUTPUT_SHARED) {
            return true;
        }
    }
    return false;
}

static void drive_pin(const gs_pins_t *pins, const gs_action_t *action, bool is_on, gs_pin_cause_t cause, uint8_t label)
{
    const bool is_active_low = action->flags & GS_OUTPUT_ACTIVE_LOW;
    if (pins->set_pin) {
        pins->set_pin(pins->ctx, &(gs_pin_change_t){action->pin, is_on, is_on != is_active_low, cause, label});
    }
}

uint32_t gs_pins_reset(const gs_pins_t *pins)
{
    return gs_pins_start(pins, 0);
}

uint32_t gs_pins_start(const gs_pins_t *pins, uint32_t on)
{
    gs_action_t action = {0};
    for (uint32_t bit = 1; next_action(pins, &action); bit <<= 1) {
        const bool is_on = on & bit || action.flags & GS_OUTPUT_STARTS_ON;
        drive_pin(pins, &action, is_on, GS_PIN_START, GOSSAMER_UNKNOWN);
        on |= is_on ? bit : 0;
    }
    return on;
}

/* Return what a class does to an output. One that is on during some states goes off in all others. */
static uint8_t effect_of(const gs_action_t *action, uint32_t classes, uint8_t label, bool is_on)
{
    const uint8_t effect = label < classes ? action->effects[label] : GS_EFFECT_NONE;
    if (effect == GS_EFFECT_DURING) {
        return GS_EFFECT_ON;
    }
    if (effect == GS_EFFECT_TOGGLE) {
        return is_on ? GS_EFFECT_OFF : GS_EFFECT_ON;
    }
    for (uint32_t other = 0; effect == GS_EFFECT_NONE && is_on && other < classes; ++other) {
        if (action->effects[other] == GS_EFFECT_DURING) {
            return GS_EFFECT_OFF;
        }
    }
    return effect;
}

void gs_actions_switch(gs_actions_t *actions, const gs_action_t *action, uint32_t place, uint8_t effect,
                       gs_pin_cause_t cause, uint8_t label, uint32_t now_ms)
{
    const uint32_t bit = 1u << place;
    actions->on = effect == GS_EFFECT_OFF ? actions->on & ~bit : actions->on | bit;
    actions->pulsing = effect == GS_EFFECT_PULSE ? actions->pulsing | bit : actions->pulsing & ~bit;
    actions->began_ms[place] = now_ms;
    drive_pin(&actions->pins, action, effect != GS_EFFECT_OFF, cause, label);
}

void gs_actions_run(gs_actions_t *actions, uint8_t label, bool is_news, uint32_t now_ms)
{
    const gs_pins_t *pins = &actions->pins;
    gs_action_t action = {0};
    for (uint32_t place = 0; next_action(pins, &action); ++place) {
        const uint32_t bit = 1u << place;
        const uint8_t listed = label < pins->classes ? action.effects[label] : GS_EFFECT_NONE;
        const uint8_t effect = effect_of(&action, pins->classes, label, actions->on & bit);
        if (effect == GS_EFFECT_NONE || gs_action_keeps_command(&action) ||
            (!is_news && (listed == GS_EFFECT_TOGGLE || listed == GS_EFFECT_PULSE))) {
            continue;
        }
        gs_actions_switch(actions, &action, place, effect, GS_PIN_CLASS, label, now_ms);
    }
}

uint32_t gs_actions_end_pulses(gs_actions_t *actions, uint32_t now_ms)
{
    gs_action_t action = {0};
    uint32_t wait_ms = UINT32_MAX;
    for (uint32_t place = 0; next_action(&actions->pins, &action); ++place) {
        const uint32_t bit = 1u << place;
        const uint32_t lasted_ms = now_ms - actions->began_ms[place];
        if (actions->pulsing & bit && lasted_ms >= action.pulse_ms) {
            actions->pulsing &= ~bit;
            actions->on &= ~bit;
            drive_pin(&actions->pins, &action, false, GS_PIN_PULSE_END, GOSSAMER_UNKNOWN);
        }
        const uint32_t left_ms = actions->pulsing & bit ? action.pulse_ms - lasted_ms : action.pulse_ms;
        if (action.pulse_ms > 0 && left_ms < wait_ms) {
            wait_ms = left_ms;
        }
    }
    return wait_ms;
}
