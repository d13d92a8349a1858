/* When a board obeys a spoken command: the block COMMANDS, and the wake word (SPEC.md 15.22). */
#ifndef GS_COMMANDS_H
#define GS_COMMANDS_H

#include "gossamer.h"
#include "gs_bytes.h"
#include "gs_config.h"

#define GS_COMMANDS_HEAD_BYTES 12u
#define GS_AWAKE_MS 5000u /* A command must begin within this time after the wake word. */

/* All fields are 0 for an image without the block. */
typedef struct {
    float margin;         /* Every other class must be so much farther away than a command that is obeyed. */
    uint32_t rivals;      /* The number of texts that resemble commands but are none, such as their opposites. */
    uint32_t wake_words;  /* The number of texts of the wake word. */
    const uint8_t *texts; /* [rivals + wake_words][features], in the image */
} gs_commands_t;

/* Returns false if the image has the block and it is not valid. */
static inline bool gs_commands_load(gs_commands_t *commands, const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_COMMANDS, &bytes);
    *commands = (gs_commands_t){0};
    if (bytes < GS_COMMANDS_HEAD_BYTES) {
        return !block;
    }
    commands->margin = gs_load_f32(block);
    commands->rivals = gs_load_u32(block + 4);
    commands->wake_words = gs_load_u32(block + 8);
    commands->texts = block + GS_COMMANDS_HEAD_BYTES;
    const size_t text_bytes = ((size_t)commands->rivals + commands->wake_words) * config->row_bytes;
    return commands->margin >= 0.0f && commands->margin <= 1.0f && commands->rivals <= GS_WORDINGS_MAX &&
           commands->wake_words <= GS_WORDINGS_MAX && bytes - GS_COMMANDS_HEAD_BYTES == (text_bytes + 3) / 4 * 4;
}

typedef struct {
    bool is_needed; /* The fleet has a wake word. */
    bool is_awake;
    uint32_t woken_ms;
} gs_wake_t;

/* Whether a command counts if its best window ends at `ms`. That is up to a span after the command began. */
static inline bool gs_wake_allows(const gs_wake_t *wake, uint32_t ms, uint32_t span_ms)
{
    return !wake->is_needed || (wake->is_awake && ms - wake->woken_ms < GS_AWAKE_MS + span_ms);
}

/* Whether there is still time to begin a command. */
static inline bool gs_wake_is_waiting(const gs_wake_t *wake, uint32_t now_ms)
{
    return wake->is_awake && now_ms - wake->woken_ms < GS_AWAKE_MS;
}

/* Take the best window of an utterance, and return whether it was meant for the board. A command ends the wait, whereas a
   rejected one begins it again, so that it can be repeated without the wake word. */
static inline bool gs_wake_hear(gs_wake_t *wake, uint8_t verdict, uint32_t ms, uint32_t span_ms)
{
    const bool is_meant = verdict == GOSSAMER_VERDICT_WAKE || gs_wake_allows(wake, ms, span_ms);
    wake->is_awake = wake->is_needed && is_meant && verdict != GOSSAMER_VERDICT_CLEAR;
    wake->woken_ms = ms;
    return is_meant;
}

#endif
