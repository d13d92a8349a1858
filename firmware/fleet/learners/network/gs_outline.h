/* An outline says where one board's samples of one class lie, without containing any of them (SPEC.md 16.13).

   It models a sample as the mean, plus or minus each of two axes, plus noise with the spread of what is left. So it has four
   clusters, and shows features that move together. */
#ifndef GS_OUTLINE_H
#define GS_OUTLINE_H

#include "../../store/gs_keep.h"
#include "gs_node.h"

#define GS_OUTLINE_LACKED 0x8000u /* In `absent`: its teacher is present, and it stands for what this board lacks. */
#define GS_OUTLINE_ZERO 128       /* the byte of an axis that is 0 */

enum { GS_OUTLINE_MEAN, GS_OUTLINE_AXIS, GS_OUTLINE_SPREAD = GS_OUTLINE_AXIS + GS_OUTLINE_AXES, GS_OUTLINE_ROWS };

/* As it lies in memory, in flash, in messages and in the journal. */
typedef struct {
    uint32_t key;     /* This and the next four are those of its tally, when it was made. */
    uint32_t version; /* 0: the place is free */
    uint16_t board;
    uint16_t count;
    uint8_t withdrawals;
    uint8_t place;   /* among those of its class; 0 in messages */
    uint16_t absent; /* the samples that it stands for in the present round; 0 in messages */
    uint8_t rows[];  /* [GS_OUTLINE_ROWS][features] */
} gs_outline_t;

_Static_assert(sizeof(gs_outline_t) == GS_OUTLINE_HEAD_BYTES, "an outline has no padding");

static inline size_t gs_outline_bytes(const gs_config_t *config)
{
    return sizeof(gs_outline_t) + GS_OUTLINE_ROWS * (size_t)config->model.inputs;
}

static inline uint8_t gs_outline_byte(int32_t value)
{
    return (uint8_t)(value < 0 ? 0 : value > UINT8_MAX ? UINT8_MAX : value);
}

/* Write the rows of an outline, and return the number of its samples. `scratch` has two numbers for each feature. */
uint32_t gs_outline_make(const gs_keep_t *keep, uint32_t label, int32_t *scratch, uint8_t *rows);

#endif
