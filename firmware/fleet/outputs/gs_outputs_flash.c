/* The stored commands of the outputs that restore their level (SPEC.md 15.23).

   They are records in the log of the samples, which spreads the wear over all of its sectors. The learners do not know these
   records, and drop them with their sector. A record is therefore written again when the log has gone half way round. */
#include "../services/gs_services.h"
#include "gs_outputs.h"

#define RECORD_OUTPUT 24u /* This kind lies between those of the ledger and those of gs_keep.c's guests. */
#define SAVES_AT_ONCE 32u
#define SAVE_EVERY_MS 10000u /* once those are used up */

enum { SAVED_AT_SEQUENCE = 4, SAVED_AT_COMMAND = 8, SAVED_BYTES = SAVED_AT_COMMAND + GS_COMMAND_BYTES };

/* A board's own output goes by its pin, so that it keeps its level when an update changes its classes. */
static uint32_t key_of_output(const gs_output_t *output)
{
    return output->action.is_for_board ? output->action.pin : output->name;
}

static void restore_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_fleet_outputs_t *outputs = ctx;
    if (kind != RECORD_OUTPUT || len != SAVED_BYTES) {
        return;
    }
    for (gs_output_t *output = outputs->each; output < outputs->each + outputs->count; ++output) {
        if (output->action.flags & GS_OUTPUT_RESTORES && key_of_output(output) == gs_load_u32(data)) {
            memcpy(output->saved, data + SAVED_AT_COMMAND, GS_COMMAND_BYTES);
            output->saved_sequence = gs_load_u32(data + SAVED_AT_SEQUENCE);
            output->last = gs_command_unpack(output->saved, GOSSAMER_UNKNOWN, outputs->started_ms);
        }
    }
}

void gs_outputs_restore(gs_fleet_t *fleet)
{
    uint8_t room[SAVED_BYTES];
    const gs_log_owner_t owner = {.ctx = fleet->outputs, .room = room, .room_bytes = sizeof room};
    for (uint32_t i = 0; i < fleet->outputs->count; ++i) {
        if (fleet->outputs->each[i].action.flags & GS_OUTPUT_RESTORES) {
            gs_log_peek(&fleet->port.samples, &owner, restore_record);
            return;
        }
    }
}

/* Store an output's command if that is due, and return whether it was. */
static bool save_output(gs_fleet_t *fleet, gs_output_t *output)
{
    const gs_log_t *log = gs_fleet_samples_log(fleet);
    uint8_t record[SAVED_BYTES];
    gs_fleet_enter(fleet);
    const gs_command_t command = output->last;
    gs_fleet_leave(fleet);
    gs_command_pack(&command, record + SAVED_AT_COMMAND);
    const bool is_saved = memcmp(record + SAVED_AT_COMMAND, output->saved, GS_COMMAND_BYTES) == 0 &&
                          log->sequence - output->saved_sequence < log->sectors / 2;
    if (command.counter == 0 || is_saved) {
        return false;
    }
    gs_store_u32(record, key_of_output(output));
    gs_store_u32(record + SAVED_AT_SEQUENCE, log->sequence);
    if (gs_fleet_store_record(fleet, RECORD_OUTPUT, record, sizeof record)) {
        memcpy(output->saved, record + SAVED_AT_COMMAND, GS_COMMAND_BYTES);
        output->saved_sequence = log->sequence;
    }
    return true;
}

void gs_outputs_save(gs_fleet_t *fleet)
{
    gs_fleet_outputs_t *outputs = fleet->outputs;
    if (!outputs) {
        return;
    }
    const uint32_t now_ms = gs_fleet_now(fleet);
    if (outputs->recent_saves > 0 && now_ms - outputs->forgiven_ms >= SAVE_EVERY_MS) {
        outputs->forgiven_ms = now_ms;
        --outputs->recent_saves;
    }
    /* The outputs take turns, so that a busy one cannot keep the others from being saved. */
    for (uint32_t i = 0; i < outputs->count && outputs->recent_saves < SAVES_AT_ONCE; ++i) {
        gs_output_t *output = &outputs->each[outputs->next_to_save++ % outputs->count];
        if (output->action.flags & GS_OUTPUT_RESTORES && save_output(fleet, output)) {
            ++outputs->recent_saves;
        }
    }
}
