/* What the learner `anomaly` does on a board with the front end `vibration` (SPEC.md 15.16). It passes windows to gs_watch.h,
   distrusts a sensor that is not in order, tells the owner, and keeps the state and some followed samples over a restart.

   In the store, the taught samples come first. Followed ones lie behind them, with the label GS_WATCH_CHANGED. */
#ifndef GS_MACHINE_H
#define GS_MACHINE_H

#include "../../board/gs_fleet_board.h"
#include "gs_watch.h"

#define GS_MACHINE_SAVE_MS 60000u /* The least time between two samples in flash, and before a calmer state is saved. */
#define GS_MACHINE_TURN_MS 5000u  /* The hold time of the trouble MOVED. */
#define GS_MACHINE_QUIETER (4 * GS_VIBRATION_STEPS_PER_DB) /* So far below all taught samples, a machine may be off. */

/* The note begins with the words that the learner `network` reads if it takes over the flash. */
enum { GS_MACHINE_STATE_AT = 6, GS_MACHINE_BURSTS_AT, GS_MACHINE_NOTE_BYTES };

/* What the learning task has yet to log. */
enum { GS_MACHINE_REPORT = 1, GS_MACHINE_STOPPED = 2, GS_MACHINE_REFUSED = 4, GS_MACHINE_RESTARTED = 8 };

/* Everything is behind the guard, apart from the last three members, which belong to the learning task. */
typedef struct {
    gs_watch_t watch;
    gs_hold_t moved;
    bool has_turned; /* in the newest window */
    bool is_trusted; /* Likewise: the sensor has not turned, saturated or stuck. */
    uint8_t news;    /* GS_MACHINE_... */
    int32_t lowest;  /* The level of the quietest taught sample. */
    uint32_t sample_due_ms;
    uint32_t note_due_ms;

    uint8_t saved_state;
    bool saved_bursts;
    uint8_t *copy; /* of the sample that is being saved */
} gs_machine_t;

static inline size_t gs_machine_bytes(size_t features)
{
    return sizeof(gs_machine_t) + gs_watch_bytes(features) + features;
}

static inline uint32_t gs_machine_ms(const gs_fleet_t *fleet, uint32_t readings)
{
    return 1000 * readings / fleet->fleet.rate_hz; /* A span has at most 65,536 readings. */
}

/* Return the percentage in the block SENSITIVITY: 100 if there is no such block, and 0 if it is malformed. */
static inline uint16_t gs_machine_sensitivity(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_SENSITIVITY, &bytes);
    if (!block) {
        return 100;
    }
    const uint32_t percent = bytes == 4 ? gs_load_u32(block) : 0;
    return percent >= GS_SENSITIVITY_PERCENT_MIN && percent <= GS_SENSITIVITY_PERCENT_MAX ? (uint16_t)percent : 0;
}

/* Go on with what the store has; returns the number of its taught samples. `machine` has gs_machine_bytes of zeros. */
static inline uint32_t gs_machine_open(gs_fleet_t *fleet, gs_machine_t *machine)
{
    const gs_keep_t *keep = &fleet->keep;
    const size_t len = fleet->fleet.features;
    gs_watch_t *watch = &machine->watch;
    watch->sensitivity_percent = gs_machine_sensitivity(fleet->config);
    machine->copy = (uint8_t *)(machine + 1);
    watch->waiting = machine->copy + len;
    watch->followed = watch->waiting + len;
    uint32_t taught = 0;
    while (taught < keep->count && keep->labels[taught] == GS_WATCH_NORMAL) {
        ++taught;
    }
    watch->count = keep->count - taught < GS_WATCH_FOLLOWED ? keep->count - taught : GS_WATCH_FOLLOWED;
    memcpy(watch->followed, keep->features + taught * len, watch->count * len);
    if (keep->note_bytes == GS_MACHINE_NOTE_BYTES && keep->note[GS_MACHINE_STATE_AT] <= GS_WATCH_CHANGED) {
        machine->saved_state = keep->note[GS_MACHINE_STATE_AT];
        machine->saved_bursts = keep->note[GS_MACHINE_BURSTS_AT] != 0;
    }
    if (taught > 0 && machine->saved_state != GS_WATCH_NORMAL) {
        gs_watch_start(watch, machine->saved_state, machine->saved_bursts, fleet->fleet.hold_ms);
        machine->news = GS_MACHINE_RESTARTED;
    }
    fleet->show.held = &watch->state;
    return taught;
}

/* --- behind the guard ------------------------------------------------------------------------------------------- */

/* Take every window first; returns whether it may be learned. `first` is the first taught sample, or NULL. */
static inline bool gs_machine_check_sensor(gs_fleet_t *fleet, gs_machine_t *machine, const uint8_t *first,
                                           const uint8_t *features)
{
    const uint32_t step_ms = gs_machine_ms(fleet, fleet->fleet.step);
    const bool is_spoiled = fleet->sense.range.spoiled > 0;
    machine->has_turned = first && !is_spoiled && gs_vibration_has_turned(&fleet->fleet, first, features);
    machine->is_trusted = !is_spoiled && !machine->has_turned;
    const bool has_moved = gs_hold_alarm(&machine->moved, GS_MACHINE_TURN_MS, machine->has_turned, step_ms);
    fleet->trouble = has_moved ? fleet->trouble | GS_TROUBLE_MOVED : fleet->trouble & ~GS_TROUBLE_MOVED;
    machine->sample_due_ms -= step_ms < machine->sample_due_ms ? step_ms : machine->sample_due_ms;
    machine->note_due_ms -= step_ms < machine->note_due_ms ? step_ms : machine->note_due_ms;
    return machine->is_trusted;
}

/* Take a window of a learning time, with which the owner has accepted whatever was reported. */
static inline void gs_machine_learn(gs_fleet_t *fleet, gs_machine_t *machine)
{
    gs_watch_start(&machine->watch, GS_WATCH_NORMAL, false, fleet->fleet.hold_ms);
    machine->note_due_ms = 0;
    fleet->show.level = (gs_level_t){0};
}

static inline void gs_machine_forget(gs_fleet_t *fleet, gs_machine_t *machine)
{
    gs_machine_learn(fleet, machine);
    machine->watch.count = 0;
    machine->watch.is_unsaved = false;
    fleet->trouble &= ~GS_TROUBLE_WAITING;
}

static inline bool gs_machine_refuses_lesson(const gs_fleet_t *fleet, gs_machine_t *machine)
{
    const bool refuses = fleet->trouble & (GS_TROUBLE_SATURATED | GS_TROUBLE_STUCK | GS_TROUBLE_MOVED);
    machine->news |= refuses ? GS_MACHINE_REFUSED : 0;
    return refuses;
}

/* Return the frequency between a band and the one below it. */
static inline uint32_t gs_machine_edge_hz(const gs_fleet_config_t *form, uint32_t band)
{
    const uint32_t hz = ((2 * gs_vibration_edge(form, band) + 1) * form->rate_hz + form->window) / (2 * form->window);
    return band == gs_vibration_bands(form) ? (form->rate_hz + 1) / 2 : hz;
}

static inline void gs_machine_show(gs_fleet_t *fleet, uint8_t state, const gs_finding_t *found, const uint8_t *features)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    gs_level_t *level = &fleet->show.level;
    level->is_known = 1;
    level->tenths_db = found->rise * (10 / GS_VIBRATION_STEPS_PER_DB);
    if (state == GS_WATCH_NORMAL) {
        level->band_from_hz = 0;
        level->band_to_hz = 0;
    } else if (found->is_changed || found->is_louder) { /* Between bursts, the last band stays. */
        const uint32_t band =
            gs_watch_band(form, fleet->keep.features + found->nearest * (size_t)form->features, features);
        level->band_from_hz = gs_machine_edge_hz(form, band);
        level->band_to_hz = gs_machine_edge_hz(form, band + 1);
    }
}

/* Take a window outside the learning times. Returns whether a machine that the board waits for has started. */
static inline bool gs_machine_watch(gs_fleet_t *fleet, gs_machine_t *machine, gs_finding_t found,
                                    const uint8_t *features, uint32_t stride)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    gs_watch_t *watch = &machine->watch;
    const uint8_t before = watch->state;
    found.is_changed = found.is_changed || machine->has_turned;
    gs_watch_report(watch, &found, form->hold_ms, gs_machine_ms(fleet, form->step));
    if (fleet->trouble & GS_TROUBLE_WAITING) {
        return watch->state != GS_WATCH_NORMAL && machine->is_trusted;
    }
    gs_watch_consider(watch, &found, features, form->features, stride, machine->is_trusted);
    gs_machine_show(fleet, watch->state, &found, features);
    if (watch->state != before && watch->state != GS_WATCH_NORMAL && machine->is_trusted) {
        const bool has_stopped = gs_vibration_level(form, features) < machine->lowest - GS_MACHINE_QUIETER;
        machine->news |= has_stopped ? GS_MACHINE_STOPPED : GS_MACHINE_REPORT;
    }
    return false;
}

/* --- in the learning task --------------------------------------------------------------------------------------- */

/* At the end of a learning time: wait for the machine if fewer than `wanted` of the samples show it running. */
static inline void gs_machine_check_rest(gs_fleet_t *fleet, gs_machine_t *machine, uint32_t taught, uint32_t wanted)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    machine->lowest =
        gs_vibration_lowest(form, fleet->keep.features, taught); /* No window reads it before this ends. */
    gs_fleet_set_trouble(fleet, GS_TROUBLE_WAITING,
                         gs_vibration_is_rest(form, fleet->keep.features, taught, wanted, machine->lowest));
}

static inline bool gs_machine_tell(gs_fleet_t *fleet, gs_machine_t *machine)
{
    gs_fleet_enter(fleet);
    const uint8_t news = machine->news;
    const gs_level_t level = fleet->show.level;
    machine->news = 0;
    gs_fleet_leave(fleet);
    if (news & GS_MACHINE_RESTARTED) {
        gs_fleet_log(fleet, "the board has restarted during a notice or an alarm, which goes on");
    }
    if (news & GS_MACHINE_REFUSED) {
        gs_fleet_log(fleet, "this is not learned as normal, because the sensor saturates, is stuck or has turned");
    }
    if (news & GS_MACHINE_STOPPED) {
        gs_fleet_log(fleet, "the machine vibrates far less than it did while the board learned; check that the sensor "
                            "has not fallen off, and if the machine is switched off on purpose, teach that as normal");
    }
    if (news & GS_MACHINE_REPORT) {
        gs_owner_log(fleet, "the vibration differs most between # and # Hz", level.band_from_hz, level.band_to_hz);
    }
    return news != 0;
}

/* Save a new state. An alarm is saved at once and its end after a while, so a state that flaps writes little. */
static inline bool gs_machine_save_state(gs_fleet_t *fleet, gs_machine_t *machine)
{
    gs_fleet_enter(fleet);
    const bool is_waiting = fleet->trouble & GS_TROUBLE_WAITING;
    const uint8_t state = is_waiting ? GS_WATCH_NORMAL : machine->watch.state;
    const bool has_bursts = !is_waiting && gs_watch_has_bursts(&machine->watch, fleet->fleet.hold_ms);
    const bool is_urgent =
        state != machine->saved_state && (state == GS_WATCH_LOUDER || machine->saved_state == GS_WATCH_NORMAL);
    const bool differs = state != machine->saved_state || has_bursts != machine->saved_bursts;
    const bool is_due = is_urgent || (differs && machine->note_due_ms == 0);
    machine->note_due_ms = is_due ? GS_MACHINE_SAVE_MS : machine->note_due_ms;
    gs_fleet_leave(fleet);
    if (is_due) {
        uint8_t note[GS_MACHINE_NOTE_BYTES] = {[GS_MACHINE_STATE_AT] = state, [GS_MACHINE_BURSTS_AT] = has_bursts};
        gs_store_u32(note, fleet->keep.note_bytes >= 4 ? gs_load_u32(fleet->keep.note) : 0);
        machine->saved_state = state;
        machine->saved_bursts = has_bursts;
        (void)gs_keep_write_note(&fleet->keep, note, sizeof note);
    }
    return is_due;
}

/* Save the newest followed sample, if one is due. The others stay in RAM, to spare the flash. */
static inline bool gs_machine_save_sample(gs_fleet_t *fleet, gs_machine_t *machine, uint32_t taught)
{
    gs_keep_t *keep = &fleet->keep;
    gs_watch_t *watch = &machine->watch;
    const size_t len = fleet->fleet.features;
    gs_fleet_enter(fleet);
    const bool is_due = watch->is_unsaved && machine->sample_due_ms == 0 && taught < fleet->config->shard_max;
    if (is_due) {
        memcpy(machine->copy, watch->followed + watch->newest * len, len);
        watch->is_unsaved = false;
        machine->sample_due_ms = GS_MACHINE_SAVE_MS;
    }
    gs_fleet_leave(fleet);
    if (is_due) {
        const uint32_t saved = keep->count - taught;
        const bool has_room = keep->count < fleet->config->shard_max && saved < GS_WATCH_FOLLOWED;
        const uint32_t place =
            taught + (has_room ? saved : gs_watch_most_crowded(keep->features + taught * len, saved, len));
        const gs_sample_t sample = {keep->newest + 1, GS_WATCH_CHANGED, false, machine->copy};
        (void)gs_keep_put_at(keep, place, &sample);
        gs_notes_add_sample(fleet, place);
        fleet->samples = keep->count;
    }
    return is_due;
}

/* Do one thing that the windows have left; returns whether there was any. */
static inline bool gs_machine_work(gs_fleet_t *fleet, gs_machine_t *machine, uint32_t taught)
{
    return gs_machine_save_state(fleet, machine) || gs_machine_tell(fleet, machine) ||
           gs_machine_save_sample(fleet, machine, taught);
}

#endif
