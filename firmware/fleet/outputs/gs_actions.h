/* The pins that classes switch, as the block ACTIONS describes them (SPEC.md 15.23). */
#ifndef GS_ACTIONS_H
#define GS_ACTIONS_H

#include "gs_config.h"

typedef enum {
    GS_PIN_START,     /* The pin takes its safe or restored state. */
    GS_PIN_CLASS,     /* The board has recognized `label`, which is GOSSAMER_UNKNOWN if a state has merely ended. */
    GS_PIN_PULSE_END, /* The time of a pulse is over. */
    GS_PIN_SHARED, /* Another board has recognized `label`, which is GOSSAMER_UNKNOWN if it has restored the level. */
} gs_pin_cause_t;

typedef struct {
    uint8_t pin;
    bool is_on;
    bool is_high; /* the level to drive, which is the opposite of `is_on` for an active-low output */
    gs_pin_cause_t cause;
    uint8_t label;
} gs_pin_change_t;

/* Drive a pin. A pin's first call has GS_PIN_START: set the level before enabling the output, so that it has no glitch.
   A pin may get the level that it already has. The function must not call the fleet. */
typedef void (*gs_set_pin_t)(void *ctx, const gs_pin_change_t *change);

/* The outputs of one board. A port fills in the last two fields after gs_pins_load. */
typedef struct {
    const uint8_t *block; /* in the image; NULL if that has none */
    size_t bytes;
    uint32_t classes;
    uint16_t board;
    gs_set_pin_t set_pin; /* may be NULL */
    void *ctx;
} gs_pins_t;

typedef struct {
    gs_pins_t pins;
    uint32_t on; /* This and the next have a bit for each of the board's outputs, in the order of the block. */
    uint32_t pulsing;
    uint32_t began_ms[GS_ACTIONS_MAX]; /* of the pulses */
} gs_actions_t;

/* One row of the block. */
typedef struct {
    uint8_t pin;
    uint8_t flags; /* GS_OUTPUT_... */
    uint32_t pulse_ms;
    const uint8_t *effects; /* GS_EFFECT_... of each class */
    bool is_for_board;
    size_t end; /* the offset of the next row */
} gs_action_t;

/* Replace a row by the one after it, or an empty row by the first. Returns false if there is no further whole row. */
bool gs_actions_read(const gs_pins_t *pins, gs_action_t *action);

/* Return whether an output is one of gs_outputs.h, which gs_actions_run leaves alone. */
static inline bool gs_action_keeps_command(const gs_action_t *action)
{
    return action->flags & (GS_OUTPUT_SHARED | GS_OUTPUT_RESTORES);
}

/* Find a board's outputs in an image. Returns whether the block is absent or valid; if not, there are none. */
bool gs_pins_load(gs_pins_t *pins, const gs_config_t *config, uint16_t board);

/* Return whether an image has a shared output. */
bool gs_actions_are_shared(const gs_config_t *config);

/* Drive all outputs to their safe states, and return a bit for each that is on. This needs nothing but the image, so a
   port can call it long before gs_fleet_init does, and again before it restarts. */
uint32_t gs_pins_reset(const gs_pins_t *pins);

/* Do the same, but switch on the outputs that have a bit in `on`. */
uint32_t gs_pins_start(const gs_pins_t *pins, uint32_t on);

/* Apply GS_EFFECT_ON, _OFF or _PULSE to the output at a place among the board's. */
void gs_actions_switch(gs_actions_t *actions, const gs_action_t *action, uint32_t place, uint8_t effect,
                       gs_pin_cause_t cause, uint8_t label, uint32_t now_ms);

/* Carry out the actions of a class, or of GOSSAMER_UNKNOWN. Without `is_news`, nothing is toggled or pulsed. */
void gs_actions_run(gs_actions_t *actions, uint8_t label, bool is_news, uint32_t now_ms);

/* End the pulses that are due. Returns how many ms may pass until the next call, even if a pulse begins meanwhile;
   UINT32_MAX if the board has no output that pulses. */
uint32_t gs_actions_end_pulses(gs_actions_t *actions, uint32_t now_ms);

#endif
