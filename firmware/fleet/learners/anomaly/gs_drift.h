/* Following slow drift (SPEC.md 15.16): the limit of anomalies rises where a healthy machine has come close to it.

   Each sample has an *allowance*, the percentage by which the limit is raised near it. Samples never change and allowances have
   a bound, so wear that goes on passes the limit in the end, however slowly it grows and however often the board restarts. */
#ifndef GS_DRIFT_H
#define GS_DRIFT_H

#include "../../store/gs_keep.h"
#include "gs_bytes.h"

#define GS_DRIFT_NEAREST 3u
#define GS_DRIFT_CALM_S 5u  /* without an anomaly, per step of an allowance */
#define GS_DRIFT_AIM 0.75f  /* allowances rise while distances are above this, and otherwise fall */
#define GS_DRIFT_SAVE_S 60u /* the least time between writes to flash */
#define GS_DRIFT_NEWEST_AT \
    6 /* in the note, behind the words that the learner `network` reads if it takes over the flash */
#define GS_DRIFT_HEAD_BYTES (GS_DRIFT_NEWEST_AT + 4u)

_Static_assert(GS_DRIFT_HEAD_BYTES + GS_DRIFT_SAMPLES_MAX <= GS_KEEP_NOTE_BYTES, "the note holds all allowances");

typedef struct {
    uint32_t bound;      /* in percent; 0: the board follows no drift, and has no allowances */
    uint8_t *allowances; /* by place */
    uint32_t calm;       /* normal windows in a row since the last step */
    uint32_t save_in;    /* windows until the flash may be written again */
    bool is_changed;     /* since then */
} gs_drift_t;

/* Read the block DRIFT; returns whether it is absent or valid. */
static inline bool gs_drift_read_bound(const gs_config_t *config, uint32_t *bound)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_DRIFT, &bytes);
    *bound = bytes == 4 ? gs_load_u32(block) : 0;
    return !block || (*bound >= 1 && *bound <= GS_DRIFT_PERCENT_MAX && config->shard_max <= GS_DRIFT_SAMPLES_MAX);
}

/* Return the allowance of a window with these nearest samples. */
static inline uint32_t gs_drift_allowance(const gs_drift_t *drift, const uint32_t nearest[GS_DRIFT_NEAREST])
{
    uint32_t greatest = 0;
    for (uint32_t i = 0; drift->bound > 0 && i < GS_DRIFT_NEAREST; ++i) {
        greatest = drift->allowances[nearest[i]] > greatest ? drift->allowances[nearest[i]] : greatest;
    }
    return greatest;
}

/* Take a window. An anomaly moves nothing, so a fault that comes suddenly is not followed. */
static inline void gs_drift_follow(gs_drift_t *drift, const uint32_t nearest[GS_DRIFT_NEAREST], float distance,
                                   uint32_t calm_windows)
{
    drift->save_in -= drift->save_in > 0;
    drift->calm = distance > 1.0f ? 0 : drift->calm + 1;
    if (drift->calm < calm_windows) {
        return;
    }
    const uint32_t before = gs_drift_allowance(drift, nearest);
    const uint32_t after = distance > GS_DRIFT_AIM ? before + (before < drift->bound) : before - (before > 0);
    for (uint32_t i = 0; i < GS_DRIFT_NEAREST; ++i) {
        drift->is_changed |= drift->allowances[nearest[i]] != after;
        drift->allowances[nearest[i]] = (uint8_t)after;
    }
    drift->calm = 0;
}

/* Write the note that keeps the allowances, and return its length. To a network it is a note with the same reserved numbers
   and no neighbours. */
static inline size_t gs_drift_pack(const gs_drift_t *drift, const gs_keep_t *keep, uint8_t note[GS_KEEP_NOTE_BYTES])
{
    gs_store_u32(note, keep->note_bytes >= 4 ? gs_load_u32(keep->note) : 0);
    gs_store_u16(note + 4, 0);
    gs_store_u32(note + GS_DRIFT_NEWEST_AT, keep->newest);
    memcpy(note + GS_DRIFT_HEAD_BYTES, drift->allowances, keep->count);
    return GS_DRIFT_HEAD_BYTES + keep->count;
}

/* Restore the allowances of the samples that are older than the note. The bound may be lower by now. */
static inline void gs_drift_unpack(gs_drift_t *drift, const gs_keep_t *keep)
{
    if (drift->bound == 0 || keep->note_bytes < GS_DRIFT_HEAD_BYTES || gs_load_u16(keep->note + 4) != 0) {
        return;
    }
    for (uint32_t place = 0; place < keep->count && place < keep->note_bytes - GS_DRIFT_HEAD_BYTES; ++place) {
        const uint8_t stored = keep->note[GS_DRIFT_HEAD_BYTES + place];
        if (keep->numbers[place] <= gs_load_u32(keep->note + GS_DRIFT_NEWEST_AT)) {
            drift->allowances[place] = stored < drift->bound ? stored : (uint8_t)drift->bound;
        }
    }
}

#endif
