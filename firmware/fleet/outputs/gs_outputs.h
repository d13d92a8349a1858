/* Outputs that the boards of a fleet share, or whose level outlives a restart (SPEC.md 15.23).

   A board keeps the last command of each such output, whether or not it has the pin. gs_outputs.c decides which command is
   the last, gs_outputs_radio.c exchanges commands with the other boards, and gs_outputs_flash.c stores them. */
#ifndef GS_OUTPUTS_H
#define GS_OUTPUTS_H

#include "../gs_fleet.h"

#define GS_OUTPUTS_LATE_MS 2000u          /* A frame or a pulse that may be older than this is not obeyed. */
#define GS_OUTPUTS_AGE_MS_MAX 0x40000000u /* Ages stop here, after 12 days, so that the clock can wrap. */
#define GS_COMMAND_BYTES 8u

typedef struct {
    uint32_t counter; /* 0 if there has been no command */
    uint16_t board;   /* that recognized it */
    uint8_t serial;   /* tells that board's commands apart, because a counter can be raised later */
    uint8_t effect;   /* GS_EFFECT_ON, _OFF or _PULSE; the board that recognizes a toggle resolves it */
    uint8_t label;    /* GOSSAMER_UNKNOWN if the command was restored from flash, so that it is older than `at_ms` */
    uint32_t at_ms;   /* on this board's clock */
} gs_command_t;

typedef struct {
    gs_action_t action;
    uint32_t name;  /* the same on all boards on which the output behaves alike */
    uint32_t place; /* among this board's pins, if it is one of them */

    /* Behind the guard. */
    gs_command_t last;
    bool has_recognized; /* This board has recognized the last command itself. */

    /* Of the learning task. */
    uint8_t saved[GS_COMMAND_BYTES];
    uint32_t saved_sequence; /* of the log when `saved` was written */
} gs_output_t;

/* A board's clock, which only has a meaning together with the nonce of its start. */
typedef struct {
    uint8_t nonce[GS_NONCE_BYTES];
    uint32_t ahead_ms; /* of this board's clock, at least */
} gs_peer_clock_t;

typedef struct {
    gs_peer_clock_t clock;
    uint16_t id;
} gs_output_peer_t;

/* What a board needs only if an output is shared. */
typedef struct {
    gs_topic_t topic;
    gs_output_peer_t peers[GS_AROUND_MAX];
    uint32_t peer_count;
} gs_outputs_radio_t;

struct gs_fleet_outputs {
    /* Behind the guard. */
    uint32_t started_ms;
    uint8_t serial;
    bool has_own_news; /* This board has recognized a command that it has not offered yet. */

    /* Of the learning task. */
    gs_outputs_radio_t *radio; /* NULL if no output is shared */
    uint32_t recent_saves;     /* falls by one at regular times, */
    uint32_t forgiven_ms;      /* of which this is the last */
    uint32_t next_to_save;

    uint32_t count;
    gs_output_t each[];
};

/* --- gs_outputs.c ----------------------------------------------------------------------------------------------- */

/* Return the bytes of memory that a board needs for a valid image; 0 if it has no such outputs. */
size_t gs_outputs_bytes(const gs_config_t *config);

/* Set up fleet->outputs in zeroed memory. Returns a bit for each of the board's pins that is restored to on. */
uint32_t gs_outputs_open(gs_fleet_t *fleet, void *memory);

/* Behind the guard: do for these outputs what gs_actions_run does for the others. */
void gs_outputs_run(gs_fleet_t *fleet, uint8_t label, bool is_news);

/* Behind the guard: obey another board's command if it is the later one. */
void gs_outputs_merge(gs_fleet_t *fleet, gs_output_t *output, const gs_command_t *command);

/* In the learning task: have a command that this board has recognized passed on. */
void gs_outputs_work(gs_fleet_t *fleet);

bool gs_command_outranks(const gs_command_t *command, const gs_command_t *other);
void gs_command_pack(const gs_command_t *command, uint8_t bytes[GS_COMMAND_BYTES]);
gs_command_t gs_command_unpack(const uint8_t bytes[GS_COMMAND_BYTES], uint8_t label, uint32_t at_ms);

/* --- gs_outputs_radio.c, in the learning task ------------------------------------------------------------------- */

/* Start sharing, once the stored commands have been read. `memory` is zeroed. */
void gs_outputs_open_radio(gs_fleet_t *fleet, gs_outputs_radio_t *memory);

/* Take a frame of the type OUTPUTS. */
void gs_outputs_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

/* Offer the commands to all boards. */
void gs_outputs_announce(gs_fleet_t *fleet);

/* --- gs_outputs_flash.c, in the learning task ------------------------------------------------------------------- */

/* Read the stored commands. This must precede the start of the learner, which may compact the log. */
void gs_outputs_restore(gs_fleet_t *fleet);

/* Store the commands that have changed, if there are any. This may have to erase a sector. */
void gs_outputs_save(gs_fleet_t *fleet);

#endif
