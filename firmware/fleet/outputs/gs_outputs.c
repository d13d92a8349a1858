#include "gs_outputs.h"

#include "../services/gs_services.h"
#include "gs_crc.h"

/* Boards report one utterance within a window's span of each other. These are the limits of that time. */
#define TOGETHER_MS_MIN 1000u
#define TOGETHER_MS_MAX 5000u
#define CLOCK_ERROR_DIVISOR 1024u /* Two crystals differ by far less than one part in so many. */

/* --- commands --------------------------------------------------------------------------------------------------- */

static uint64_t rank_of(const gs_command_t *command)
{
    return (uint64_t)command->counter << 32 | (uint32_t)command->board << 16 | (uint32_t)command->serial << 8 |
           command->effect;
}

/* Counters lie on a circle, as in RFC 1982, so every command can be followed by another. The counter 0 precedes all others. */
bool gs_command_outranks(const gs_command_t *command, const gs_command_t *other)
{
    const bool is_greater = rank_of(command) > rank_of(other);
    const uint32_t apart = is_greater ? command->counter - other->counter : other->counter - command->counter;
    const bool has_wrapped = apart > INT32_MAX && command->counter != 0 && other->counter != 0;
    return is_greater != has_wrapped;
}

static uint32_t advance_counter(uint32_t counter, uint32_t steps)
{
    return counter + steps != 0 ? counter + steps : 1;
}

void gs_command_pack(const gs_command_t *command, uint8_t bytes[GS_COMMAND_BYTES])
{
    gs_store_u32(bytes, command->counter);
    gs_store_u16(bytes + 4, command->board);
    bytes[6] = command->serial;
    bytes[7] = command->effect;
}

gs_command_t gs_command_unpack(const uint8_t bytes[GS_COMMAND_BYTES], uint8_t label, uint32_t at_ms)
{
    return (gs_command_t){gs_load_u32(bytes), gs_load_u16(bytes + 4), bytes[6], bytes[7], label, at_ms};
}

/* --- starting --------------------------------------------------------------------------------------------------- */

size_t gs_outputs_bytes(const gs_config_t *config)
{
    gs_pins_t pins;
    gs_action_t action = {0};
    size_t rows_bytes = 0;
    (void)gs_pins_load(&pins, config, GS_COORDINATOR);
    while (gs_actions_read(&pins, &action)) {
        if (gs_action_keeps_command(&action)) {
            rows_bytes += sizeof(gs_output_t);
        }
    }
    const size_t radio_bytes = gs_actions_are_shared(config) ? sizeof(gs_outputs_radio_t) : 0;
    return rows_bytes ? sizeof(gs_fleet_outputs_t) + rows_bytes + radio_bytes : 0;
}

/* The wiring is left out, so that boards still agree while a lamp moves to another pin or board. */
static uint32_t name_of_output(const gs_action_t *action, uint32_t classes)
{
    uint8_t head[5] = {(uint8_t)(action->flags & ~GS_OUTPUT_ACTIVE_LOW)};
    gs_store_u32(head + 1, action->pulse_ms);
    return gs_crc32(gs_crc32(0, head, sizeof head), action->effects, classes);
}

static void list_outputs(gs_fleet_outputs_t *outputs, const gs_pins_t *pins)
{
    gs_action_t action = {0};
    for (uint32_t place = 0; gs_actions_read(pins, &action); place += action.is_for_board) {
        const bool is_shared = action.flags & GS_OUTPUT_SHARED;
        if (is_shared || (action.is_for_board && gs_action_keeps_command(&action))) {
            const uint8_t effect = action.flags & GS_OUTPUT_STARTS_ON ? GS_EFFECT_ON : GS_EFFECT_OFF;
            outputs->each[outputs->count++] = (gs_output_t){.action = action,
                                                            .name = name_of_output(&action, pins->classes),
                                                            .place = place,
                                                            .last = {.effect = effect, .label = GOSSAMER_UNKNOWN}};
        }
    }
}

uint32_t gs_outputs_open(gs_fleet_t *fleet, void *memory)
{
    if (gs_outputs_bytes(fleet->config) == 0) {
        return 0;
    }
    gs_fleet_outputs_t *outputs = memory;
    fleet->outputs = outputs;
    outputs->started_ms = gs_fleet_now(fleet);
    outputs->serial = (uint8_t)gs_crc32(0, fleet->port.nonce, GS_NONCE_BYTES);
    list_outputs(outputs, &fleet->signals.actions.pins);
    gs_outputs_restore(fleet);
    if (gs_actions_are_shared(fleet->config)) {
        gs_outputs_open_radio(fleet, (void *)(outputs->each + outputs->count));
    }
    uint32_t on = 0;
    for (const gs_output_t *output = outputs->each; output < outputs->each + outputs->count; ++output) {
        if (output->action.is_for_board && output->last.effect == GS_EFFECT_ON) {
            on |= 1u << output->place;
        }
    }
    return on;
}

/* --- switching -------------------------------------------------------------------------------------------------- */

/* Return whether a board's recognition may be of the same utterance as the output's last command. */
static bool is_same_utterance(const gs_fleet_t *fleet, const gs_output_t *output, const gs_command_t *command)
{
    const gs_command_t *last = &output->last;
    if (last->label == GOSSAMER_UNKNOWN || command->label == GOSSAMER_UNKNOWN ||
        output->action.effects[last->label] != output->action.effects[command->label]) {
        return false;
    }
    if (command->board == last->board) {
        return command->serial == last->serial;
    }
    const uint64_t span_ms = 1000 * (uint64_t)fleet->fleet.span / fleet->fleet.rate_hz;
    const uint32_t after_ms = command->at_ms - last->at_ms;
    const uint32_t apart_ms = after_ms <= INT32_MAX ? after_ms : last->at_ms - command->at_ms;
    return apart_ms < TOGETHER_MS_MIN || (apart_ms < span_ms && apart_ms < TOGETHER_MS_MAX);
}

static bool is_output_on(const gs_output_t *output, uint32_t now_ms)
{
    const gs_command_t *last = &output->last;
    if (last->effect == GS_EFFECT_PULSE) {
        return last->label != GOSSAMER_UNKNOWN && now_ms - last->at_ms < output->action.pulse_ms;
    }
    return last->effect == GS_EFFECT_ON;
}

static void switch_output(gs_fleet_t *fleet, const gs_output_t *output, uint8_t effect, gs_pin_cause_t cause)
{
    if (output->action.is_for_board) {
        gs_actions_switch(&fleet->signals.actions, &output->action, output->place, effect, cause, output->last.label,
                          gs_fleet_now(fleet));
    }
}

/* The counter advances by the seconds between commands, so it also orders commands whose ages a restart has erased. */
static uint32_t next_counter(const gs_command_t *last, uint32_t now_ms)
{
    const uint32_t age_s = (now_ms - last->at_ms + 500) / 1000;
    return advance_counter(last->counter, age_s > 0 ? age_s : 1);
}

static void run_output(gs_fleet_t *fleet, gs_output_t *output, uint8_t label, bool is_news)
{
    gs_command_t command = {.counter = next_counter(&output->last, gs_fleet_now(fleet)),
                            .board = fleet->id,
                            .serial = fleet->outputs->serial,
                            .effect = output->action.effects[label],
                            .label = label,
                            .at_ms = gs_fleet_now(fleet)};
    const bool must_not_repeat = command.effect == GS_EFFECT_TOGGLE || command.effect == GS_EFFECT_PULSE;
    if (command.effect == GS_EFFECT_NONE || (must_not_repeat && !is_news)) {
        return;
    }
    const bool is_done = must_not_repeat && !output->has_recognized && is_same_utterance(fleet, output, &command);
    output->has_recognized = true;
    if (is_done) {
        return;
    }
    if (command.effect == GS_EFFECT_TOGGLE) {
        command.effect = is_output_on(output, command.at_ms) ? GS_EFFECT_OFF : GS_EFFECT_ON;
    }
    output->last = command;
    fleet->outputs->has_own_news |= (output->action.flags & GS_OUTPUT_SHARED) != 0;
    switch_output(fleet, output, command.effect, GS_PIN_CLASS);
}

void gs_outputs_run(gs_fleet_t *fleet, uint8_t label, bool is_news)
{
    gs_fleet_outputs_t *outputs = fleet->outputs;
    if (!outputs || label >= fleet->config->model.classes) {
        return;
    }
    ++outputs->serial;
    for (uint32_t i = 0; i < outputs->count; ++i) {
        run_output(fleet, &outputs->each[i], label, is_news);
    }
}

/* Return whether a command was given after another, by more than delays and the clocks' errors explain. */
static bool is_clearly_later(const gs_command_t *command, const gs_command_t *other, uint32_t now_ms)
{
    const uint32_t age_ms = now_ms - command->at_ms;
    return command->label != GOSSAMER_UNKNOWN &&
           age_ms + age_ms / CLOCK_ERROR_DIVISOR + GS_OUTPUTS_LATE_MS < now_ms - other->at_ms;
}

/* A pulse from before this board's start is late too, because the board may have carried it out already. */
static bool is_late_pulse(const gs_fleet_outputs_t *outputs, const gs_command_t *command, uint32_t now_ms)
{
    const uint32_t age_ms = now_ms - command->at_ms;
    return command->effect == GS_EFFECT_PULSE && (command->label == GOSSAMER_UNKNOWN || age_ms > GS_OUTPUTS_LATE_MS ||
                                                  age_ms >= now_ms - outputs->started_ms);
}

/* Bring the pin into line with a command that has come from another board. */
static void follow_command(gs_fleet_t *fleet, const gs_output_t *output)
{
    const gs_actions_t *actions = &fleet->signals.actions;
    const bool is_late = is_late_pulse(fleet->outputs, &output->last, gs_fleet_now(fleet));
    const uint8_t effect = is_late ? GS_EFFECT_OFF : output->last.effect;
    const uint8_t level = actions->on >> output->place & 1 ? GS_EFFECT_ON : GS_EFFECT_OFF;
    const bool is_pulsing = actions->pulsing >> output->place & 1;
    if (is_pulsing ? !is_late : effect != level) {
        switch_output(fleet, output, effect, GS_PIN_SHARED);
    }
}

void gs_outputs_merge(gs_fleet_t *fleet, gs_output_t *output, const gs_command_t *command)
{
    if (output->last.label == GOSSAMER_UNKNOWN && command->label != GOSSAMER_UNKNOWN &&
        rank_of(command) == rank_of(&output->last)) {
        output->last = *command; /* The other board still knows the class and the age of a restored command. */
    }
    if (!gs_command_outranks(command, &output->last)) {
        return;
    }
    /* A board that restarted out of reach has lost count, but its command must win if it is the later one. */
    if (is_clearly_later(&output->last, command, gs_fleet_now(fleet))) {
        output->last.counter = advance_counter(command->counter, 1);
        return;
    }
    const bool is_done = command->effect == output->last.effect && is_same_utterance(fleet, output, command);
    output->last = *command;
    if (!is_done) {
        output->has_recognized = false;
        follow_command(fleet, output);
    }
}

static void limit_age(uint32_t *at_ms, uint32_t now_ms)
{
    if (now_ms - *at_ms > GS_OUTPUTS_AGE_MS_MAX) {
        *at_ms = now_ms - GS_OUTPUTS_AGE_MS_MAX;
    }
}

void gs_outputs_work(gs_fleet_t *fleet)
{
    gs_fleet_outputs_t *outputs = fleet->outputs;
    if (!outputs) {
        return;
    }
    gs_fleet_enter(fleet);
    const uint32_t now_ms = gs_fleet_now(fleet);
    const bool has_own_news = outputs->has_own_news;
    outputs->has_own_news = false;
    limit_age(&outputs->started_ms, now_ms);
    for (uint32_t i = 0; i < outputs->count; ++i) {
        limit_age(&outputs->each[i].last.at_ms, now_ms);
    }
    gs_fleet_leave(fleet);
    if (has_own_news) {
        gs_outputs_announce(fleet);
    }
}
