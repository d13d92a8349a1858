/* How the store is laid out in a partition: two sectors with marks, then the samples' log, and then the checkpoints. */
#ifndef GS_SKETCH_LAYOUT_H
#define GS_SKETCH_LAYOUT_H

#include <stdbool.h>
#include <stdint.h>

#define GS_SKETCH_MARK_SECTORS 2u

/* Both count sectors. */
typedef struct {
    uint8_t samples;
    uint8_t checkpoints;
} gs_sketch_layout_t;

/* This holds what partitions.fleet-4mb.csv holds, which `gossamer fleet build` checks a fleet against. With this library's
   partitions.csv, it ends just before the files of the scheme No OTA begin. */
#define GS_SKETCH_FULL_LAYOUT ((gs_sketch_layout_t){64, 126})

/* What this library's fleet asks of the flash. */
typedef struct {
    uint32_t checkpoint_sectors; /* of one checkpoint; 0 unless the learner is a network */
    uint32_t sample_bytes;       /* of one record */
    uint32_t keep;
    bool has_weights; /* It can answer without any lesson. */
} gs_sketch_needs_t;

gs_sketch_needs_t gs_sketch_needs(void);

static inline uint32_t gs_sketch_layout_sectors(gs_sketch_layout_t layout)
{
    return GS_SKETCH_MARK_SECTORS + layout.samples + layout.checkpoints;
}

static inline bool gs_sketch_layout_is_full(gs_sketch_layout_t layout)
{
    return gs_sketch_layout_sectors(layout) == gs_sketch_layout_sectors(GS_SKETCH_FULL_LAYOUT);
}

/* Divide a new partition. The result may be too small for the fleet. */
gs_sketch_layout_t gs_sketch_layout_for(const gs_sketch_needs_t *needs, uint32_t sectors);

/* Return how many samples a board can keep in a layout, which is at most `keep`, and 0 if the layout is too small. Only
   networks can keep fewer, because boards that share examples must all hold the same ones. */
uint32_t gs_sketch_layout_capacity(const gs_sketch_needs_t *needs, gs_sketch_layout_t layout);

#endif
