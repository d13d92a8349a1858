#include "gs_bursts.h"
#include "gs_node_internal.h"

/* A sector bears 100,000 erases, which in ten years is one in 3,154 s. The rest of this time allows for the bursts that do
   not wait. */
#define SPACING_LAP_MS 3600000u
/* The journal gets more time. A tenth of each sector stays unused, and the teacher that writes least calls first, so the
   others write up to a tenth more than their own pace allows. */
#define SPACING_JOURNAL_LAP_MS 4400000u
#define SPACING_JOURNAL_BYTES 0x70000u /* in partitions.fleet-4mb.csv */
#define SPACING_CHECKPOINTS 2u         /* A member saves its own result, and then the leader's. */
#define SPACING_FREE_BURSTS 24u
#define SPACING_COST_MS_MAX 86400000u
#define SPACING_SAVE_MS 30000u    /* A board that waits saves its debt this often, so that short runs pay it off too. */
#define SPACING_LOGGED_MS 300000u /* A longer wait is explained. */

_Static_assert(SPACING_COST_MS_MAX <= INT32_MAX / SPACING_FREE_BURSTS, "the greatest debt is counted without overflow");

static gs_spacing_t *spacing_of(const gs_fleet_t *fleet)
{
    return &gs_bursts_of(fleet)->spacing;
}

static uint32_t spacing_debt_ms(const gs_fleet_t *fleet)
{
    const gs_spacing_t *spacing = spacing_of(fleet);
    const uint32_t debt_ms = spacing->is_paid ? 0 : spacing->stored.debt_ms;
    return debt_ms - gs_min_u32(debt_ms, gs_fleet_since(fleet, spacing->stored_ms));
}

static uint32_t spacing_wait_ms(const gs_fleet_t *fleet)
{
    const uint32_t debt_ms = spacing_debt_ms(fleet);
    return debt_ms - gs_min_u32(debt_ms, SPACING_FREE_BURSTS * spacing_of(fleet)->stored.cost_ms);
}

/* A visitor cannot know how long it has slept, so its debt stays in RAM, and its sketch sets the pace. */
static void spacing_store(gs_fleet_t *fleet, gs_spacing_record_t record)
{
    gs_spacing_t *spacing = spacing_of(fleet);
    if (fleet->port.is_visitor) {
        spacing->stored = record;
    }
    gs_network_store(fleet, GS_RECORD_SPACING, &spacing->stored, &record, sizeof record);
    spacing->stored_ms = gs_fleet_now(fleet);
    spacing->is_paid = false;
}

void gs_spacing_open(gs_fleet_t *fleet)
{
    gs_spacing_t *spacing = spacing_of(fleet);
    const uint32_t cost_ms = spacing->stored.cost_ms;
    spacing->stored_ms = gs_fleet_now(fleet);
    const bool is_possible =
        cost_ms <= SPACING_COST_MS_MAX && spacing->stored.debt_ms <= (SPACING_FREE_BURSTS + 1) * cost_ms;
    if (!is_possible || fleet->port.is_visitor) {
        spacing->stored = (gs_spacing_record_t){0};
    }
}

/* Checkpoints and the journal are rings of their own, so the one that has turned further decides. A burst adds far less to
   the samples' log than to its checkpoints. */
static uint32_t spacing_cost_ms(const gs_fleet_t *fleet)
{
    const uint32_t places = fleet->checkpoints.places;
    const uint32_t journal_bytes = fleet->port.journal_bytes ? fleet->port.journal_bytes : SPACING_JOURNAL_BYTES;
    const uint64_t checkpoints_ms = places ? SPACING_CHECKPOINTS * SPACING_LAP_MS / places : 0;
    const uint64_t journal_ms = gs_notes_wear_bytes(fleet) * SPACING_JOURNAL_LAP_MS / journal_bytes;
    const uint64_t ms = journal_ms > checkpoints_ms ? journal_ms : checkpoints_ms;
    return ms < GS_BURST_PACE_MS_MIN  ? GS_BURST_PACE_MS_MIN
           : ms < SPACING_COST_MS_MAX ? (uint32_t)ms
                                      : SPACING_COST_MS_MAX;
}

/* A board can also be drawn into bursts that it would not have called. Those never make it wait longer than one does. */
void gs_spacing_charge(gs_fleet_t *fleet, bool is_new_burst)
{
    if (!is_new_burst) {
        return;
    }
    const uint32_t cost_ms = spacing_cost_ms(fleet);
    const uint32_t greatest_ms =
        cost_ms > spacing_of(fleet)->stored.cost_ms ? cost_ms : spacing_of(fleet)->stored.cost_ms;
    const uint32_t debt_ms = gs_min_u32(spacing_debt_ms(fleet), SPACING_FREE_BURSTS * greatest_ms) + cost_ms;
    fleet->journaled_bytes = 0;
    spacing_store(fleet, (gs_spacing_record_t){debt_ms, greatest_ms});
}

void gs_spacing_watch(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_spacing_t *spacing = &bursts->spacing;
    spacing->is_paid = spacing_debt_ms(fleet) == 0;
    const bool was_waiting = spacing->stored.debt_ms > SPACING_FREE_BURSTS * spacing->stored.cost_ms;
    if (was_waiting && gs_fleet_since(fleet, spacing->stored_ms) >= SPACING_SAVE_MS) {
        spacing_store(fleet, (gs_spacing_record_t){spacing_debt_ms(fleet), spacing->stored.cost_ms});
    }
    if (spacing->number != bursts->call.number) {
        spacing->number = bursts->call.number;
        spacing->withdrawals = bursts->tallies.census.withdrawals;
    }
    if (spacing->joined != bursts->joined) {
        spacing->joined = bursts->joined;
        spacing->has_undone = false;
    }
    if (fleet->keep.count < spacing->samples) { /* A full store replaces samples, so only an undo makes them fewer. */
        spacing->has_undone = true;
    }
    spacing->samples = fleet->keep.count;
}

bool gs_spacing_allows(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_spacing_t *spacing = &bursts->spacing;
    const bool is_urgent = spacing->has_undone || spacing->withdrawals != bursts->tallies.census.withdrawals ||
                           bursts->tallies.census.basis != bursts->stored.result.basis;
    const uint32_t wait_ms = is_urgent ? 0 : spacing_wait_ms(fleet);
    if (wait_ms > SPACING_LOGGED_MS && !spacing->has_logged) {
        spacing->has_logged = true;
        gs_owner_log(fleet,
                     "lessons keep coming, so bursts are spaced out, up to # minutes apart, to spare the flash; a new "
                     "class or an undo still acts at once",
                     (spacing->stored.cost_ms + 59999) / 60000, 0);
    }
    return wait_ms == 0;
}
