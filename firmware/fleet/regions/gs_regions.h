/* Which rows a fleet with `unknown_beyond` knows: those near its tables, and those near any board's lessons (SPEC.md 15.25).

   A board's *region* is a few boxes around those of its lessons that lie far from the tables. Only that board extends it.
   Every board stores all regions and passes them on, so they outlast their teachers. This works alike for all learners.

   gs_regions.c has the table and the answers, gs_regions_lessons.c makes this board's region, and the other two files store
   and exchange the table. All functions but the first two need fleet->regions. */
#ifndef GS_REGIONS_H
#define GS_REGIONS_H

#include "../services/gs_services.h"
#include "gs_box.h"

#define GS_REGION_BOXES 4u
#define GS_REGIONS_MAX 32u

/* As it lies in memory, in flash and in messages. */
typedef struct {
    uint16_t board;
    uint16_t life;    /* A random number tells a board from the one that it has replaced. */
    uint32_t version; /* It is 0 in a free slot. */
    uint32_t count;
    gs_box_t boxes[GS_REGION_BOXES]; /* The oldest comes first, and unused ones are zeros. */
} gs_region_t;

_Static_assert(sizeof(gs_region_t) == GS_REGION_BYTES, "a region has no padding");

/* Where a row lies. The point is only set for an outlying row. */
typedef struct {
    gs_point_t point;
    bool is_outlying; /* It is beyond the limit, or so close to it that similar rows may be. */
    bool is_beyond;
} gs_location_t;

struct gs_regions {
    float limit;

    /* These are written behind the guard. */
    gs_region_t table[GS_REGIONS_MAX];
    gs_region_t local; /* This board's region is also in the table, unless that is full. */
    gs_location_t of_wishes[GS_FLEET_WISHES];
    gs_location_t of_windows[GS_RECENT_WINDOWS];

    /* The rest belongs to the learning task. */
    uint32_t founders[GS_REGION_BOXES]; /* The CRC of each local box's first sample, or 0 once that was evicted. */
    uint32_t reviewed_samples;
    uint32_t reviewed_position; /* in the samples' log */
    uint32_t unsaved;           /* A bit for each slot of the table. */
    uint32_t saved_sequence;    /* of the log, when the oldest record that counts was written */
    uint32_t next_to_send;
    bool is_shared;
    bool has_warned_of_table;
    bool has_warned_of_clipping;
    gs_topic_t topic;
};

/* --- gs_regions.c ----------------------------------------------------------------------------------------------- */

/* Return the bytes of fleet->regions, which are 0 without a limit. */
size_t gs_regions_bytes(const gs_config_t *config);

/* Call this before the learner opens the samples' log. `memory` is zeroed. */
void gs_regions_open(gs_fleet_t *fleet, void *memory);

/* From any task: locate a row of finite values. */
gs_location_t gs_regions_locate(const gs_fleet_t *fleet, const float *row);

/* Behind the guard: tell whether a row at this location may get a class. */
bool gs_regions_cover(const gs_fleet_t *fleet, const gs_location_t *location);

/* Return the greatest gs_box_gap at which a row is like the lessons in a box. */
uint32_t gs_regions_margin(const gs_fleet_t *fleet);

static inline uint32_t gs_region_key(const gs_region_t *region)
{
    return (uint32_t)region->board << 16 | region->life;
}

/* Put a region into the table if it is news. Returns the slot that now holds exactly it, or GS_REGIONS_MAX. This and all of
   the following are for the learning task. */
uint32_t gs_regions_merge(gs_fleet_t *fleet, const gs_region_t *region);

/* --- gs_regions_lessons.c --------------------------------------------------------------------------------------- */

/* Follow the first wish of the queue, which the learner has just carried out. */
void gs_regions_end_wish(gs_fleet_t *fleet, const gs_sample_t *sample);

/* Drop the local boxes whose lessons were withdrawn. */
void gs_regions_review(gs_fleet_t *fleet);

/* Take a region from another board. */
void gs_regions_take(gs_fleet_t *fleet, const gs_region_t *region);

/* --- gs_regions_flash.c ----------------------------------------------------------------------------------------- */

void gs_regions_restore(gs_fleet_t *fleet);

/* Store `local` and `founders`. */
void gs_regions_save_local(gs_fleet_t *fleet);

/* Store what has changed, and what the log would soon drop. */
void gs_regions_save(gs_fleet_t *fleet);

/* --- gs_regions_radio.c ----------------------------------------------------------------------------------------- */

void gs_regions_open_radio(gs_fleet_t *fleet);

/* Have the other boards told that the table has changed. */
void gs_regions_report(gs_fleet_t *fleet);

/* Take a frame of the type REGIONS. A board without fleet->regions ignores it. */
void gs_regions_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

#endif
